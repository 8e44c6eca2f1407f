"""A cluster's inventory and its operator, who runs the real playbooks against the lab's API."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import yaml

from primacy.controller.preflight.controller_policy import split
from tests.unit.ec2_lab.api_lab import Lab
from tests.unit.ec2_lab.test_api_endpoints import DOCUMENT
from tests.unit.ec2_lab.test_api_governance import policy
from tests.unit.ec2_lab.test_api_rights import deny
from tests.unit.roles.region import ROOT, Region

TAG, VALUE = "cost-center", "4711"
EVERY_FEATURE: dict[str, Any] = {
    "primacy_cluster": "shop",
    "primacy_azs": ["eu-central-1a", "eu-central-1b"],
    "primacy_private_cidrs": ["10.0.11.0/24", "10.0.12.0/24"],
    "primacy_public_cidrs": ["10.0.1.0/24", "10.0.2.0/24"],
    "primacy_kms_key": "create",
    "primacy_backup": True,
    "primacy_backup_copy_region": "eu-north-1",
    "primacy_secrets": "secrets-manager",
    "primacy_secrets_parameters": ["report"],
    "postgresql_roles": [
        {"name": "app", "password_file": "app", "rotate_days": 30},
        {"name": "report", "password_file": "report"},
    ],
    "primacy_monitoring": ["cloudwatch", "prometheus"],
    "primacy_sns_topic": "arn:aws:sns:eu-central-1:123456789012:shop",
    "primacy_reader_balancer": True,
    "primacy_check_port": 8010,
    "primacy_replicas": {"min": 1, "max": 1},
    "primacy_data_volume_max_gib": 200,
    "primacy_writer_dns": {"name": "shop.db.internal"},
    "primacy_fencing": {"method": "stop-instance"},
    "primacy_iam_policies": ["arn:aws:iam::aws:policy/AmazonSSMManagedInstanceCore"],
}
CREATED_IN_EC2 = {
    "AllocateAddress": ["elastic-ip"],
    "CreateInstanceConnectEndpoint": ["instance-connect-endpoint"],
    "CreateInternetGateway": ["internet-gateway"],
    "CreateNatGateway": ["natgateway"],
    "CreateNetworkAcl": ["network-acl"],
    "CreateRouteTable": ["route-table"],
    "CreateSecurityGroup": ["security-group"],
    "CreateSubnet": ["subnet"],
    "CreateVolume": ["volume"],
    "CreateVpc": ["vpc"],
    "CreateVpcEndpoint": ["vpc-endpoint"],
    "CreateVpcPeeringConnection": ["vpc-peering-connection"],
    "ImportKeyPair": ["key-pair"],
    "RunInstances": ["instance", "volume", "network-interface"],
}
CREATED_ELSEWHERE = (
    *("iam:CreateRole", "iam:CreateInstanceProfile", "iam:CreatePolicy", "kms:CreateKey", "s3:CreateBucket"),
    *(
        "cloudformation:CreateStack",
        "dynamodb:CreateTable",
        "secretsmanager:CreateSecret",
        "ssm:PutParameter",
    ),
    *("sns:CreateTopic", "logs:CreateLogGroup", "cloudwatch:PutMetricAlarm", "elasticloadbalancing:Create*"),
)
# The steps of site.yml that create AWS resources once PostgreSQL runs.
LATER_STEPS = """
- hosts: localhost
  gather_facts: false
  roles: [primacy]
  tasks:
    - ansible.builtin.include_role: {name: cluster_secrets, tasks_from: store}
    - ansible.builtin.include_role: {name: cluster_secrets, tasks_from: publish}
    - ansible.builtin.include_role: {name: monitor, tasks_from: cloudwatch}
      vars: {monitor__step: watch}
      when: primacy_has_cloudwatch
"""


def guardrails(boundary: str) -> str:
    """Return the policy that denies any creation without the tag, and any role without the boundary."""
    untagged = {"StringNotEquals": {f"aws:RequestTag/{TAG}": VALUE}}
    in_ec2 = (
        deny(f"ec2:{action}", Resource=[f"arn:aws:ec2:*:*:{kind}/*" for kind in kinds], Condition=untagged)
        for action, kinds in CREATED_IN_EC2.items()
    )
    unbounded = {"StringNotEquals": {"iam:PermissionsBoundary": boundary}}
    return policy(
        *in_ec2, deny(*CREATED_ELSEWHERE, Condition=untagged), deny("iam:CreateRole", Condition=unbounded)
    )


class Operator(Region):
    """Has a copy of the example inventory with these settings, at first no backups, and full access."""

    programs = Path(sys.executable).parent

    def __init__(self, lab: Lab, place: Path, **settings: Any) -> None:
        super().__init__(lab, place, Path(shutil.copytree(ROOT / "inventory/example", place / "inventory")))
        file = self.inventory / "group_vars/all/cluster.yml"
        self.settings = yaml.safe_load(file.read_text()) | {"primacy_backup": False} | settings
        file.write_text(yaml.safe_dump(self.settings))
        (place / "bin").mkdir()
        (place / "bin/aws").write_text("#!/bin/sh\necho aws-cli/2.31.2\n")  # so SSH reaches no host
        (place / "bin/aws").chmod(0o755)

    def environment(self) -> dict[str, str]:
        return super().environment() | {
            "PRIMACY_SECRETS_DIR": "",
            "XDG_CACHE_HOME": str(self.place / "cache"),
        }

    def governed_by(self, guardrails_arn: str) -> Operator:
        """Leave the operator only what `primacy iam-policy` prints, less what the guardrails deny."""
        printed = self._call("primacy", "-i", str(self.inventory), "iam-policy")
        assert printed.returncode == 0, printed.stderr
        iam, named = self.lab.client("iam"), {"RoleName": f"operator-{self.place.name}"}
        role = iam.create_role(**named, AssumeRolePolicyDocument=DOCUMENT)["Role"]
        for number, part in enumerate(split(json.loads(printed.stdout))):
            made = iam.create_policy(
                PolicyName=f"{self.place.name}-{number}", PolicyDocument=json.dumps(part)
            )
            iam.attach_role_policy(**named, PolicyArn=made["Policy"]["Arn"])
        iam.attach_role_policy(**named, PolicyArn=guardrails_arn)
        session = self.lab.client("sts").assume_role(RoleArn=role["Arn"], RoleSessionName="person")
        self.access_key = session["Credentials"]["AccessKeyId"]
        return self

    def tries(self, playbook: str, **extra: object) -> tuple[bool, str]:
        """Return whether the playbook succeeded, and its output on one line. The log is kept in `place`."""
        file = ROOT / "playbooks" / playbook
        done = self._call("ansible-playbook", "-i", str(self.inventory), "-e", json.dumps(extra), str(file))
        (self.place / f"{file.stem}.log").write_text(done.stdout + done.stderr)
        return done.returncode == 0, " ".join((done.stderr + done.stdout).split())

    def runs(self, playbook: str, **extra: object) -> None:
        succeeded, said = self.tries(playbook, **extra)
        assert succeeded, f"{self.place}/{Path(playbook).stem}.log ends: {said[-3000:]}"

    def takes_the_later_steps(self) -> None:
        (self.place / "later.yml").write_text(LATER_STEPS)
        self.runs(str(self.place / "later.yml"))

    def tears_down_everything(self, volumes: list[str]) -> None:
        self.runs(
            "teardown.yml",
            teardown_confirm=self.settings["primacy_cluster"],
            teardown_final_snapshot=False,
            teardown_data_volumes=volumes,
            teardown_logs=True,
            teardown_secrets=True,
        )

    def _call(self, program: str, *arguments: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [str(self.programs / program), *arguments],
            cwd=ROOT,
            env=self.environment(),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=1800,
        )
