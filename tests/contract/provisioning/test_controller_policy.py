"""`primacy iam-policy` fits IAM and reaches only the cluster; preflight names a missing tag or boundary."""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from ec2_lab.api import ACCOUNT
from ec2_lab.api.policies import Decision, Request, decide
from primacy.controller.preflight import caller, controller_policy, permissions
from primacy.controller.preflight.findings import Finding, Problem
from tests.contract.provisioning.operators import EVERY_FEATURE, TAG, VALUE, guardrails
from tests.unit.ec2_lab.api_lab import Lab, fresh_lab
from tests.unit.ec2_lab.test_api_governance import policy
from tests.unit.ec2_lab.test_api_rights import Node, allow, deny

BOUNDARY = f"arn:aws:iam::{ACCOUNT}:policy/boundary"
HERE = f"eu-central-1:{ACCOUNT}"
INVENTORY = EVERY_FEATURE | {
    "primacy_region": "eu-central-1",
    "primacy_iam_boundary": BOUNDARY,
    "primacy_iam_path": "/db/",
    "primacy_iam_prefix": "shop-eu",
    "primacy_egress": "nat-gateway",
    "primacy_partner": {"cluster": "shop-dr", "region": "eu-west-1"},
    "primacy_witness_region": "eu-north-1",
    "ansible_ssh_common_args": "aws ec2-instance-connect open-tunnel",
}
POLICY = controller_policy.build(controller_policy.Settings(INVENTORY))
WISH: dict[str, Any] = {
    "cluster": "shop",
    "region": "eu-central-1",
    "table": "primacy",
    "kms_key": "create",
    "iam_boundary": BOUNDARY,
    "iam_path": "/db/",
    "iam_prefix": "shop-eu",
    "tags": {TAG: VALUE},
    "cloudwatch": True,
    "secrets_manager": True,
    "parameters": ["report"],
    "reader_balancer": True,
    "network": {"vpc_id": "", "way_out": "nat-gateway"},
    "ssh_arguments": INVENTORY["ansible_ssh_common_args"],
}


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    with fresh_lab(tmp_path_factory.mktemp("lab")) as made:
        yield made


@pytest.fixture(scope="module")
def operator(lab: Lab) -> Node:
    """Has the parts of the policy as managed policies, and the guardrails."""
    node = Node(lab)
    node.iam.create_policy(PolicyName="boundary", PolicyDocument=policy(allow("*")))
    for number, text in enumerate((*map(json.dumps, controller_policy.split(POLICY)), guardrails(BOUNDARY))):
        made = node.iam.create_policy(PolicyName=f"part-{number}", PolicyDocument=text)
        node.iam.attach_role_policy(RoleName="node", PolicyArn=made["Policy"]["Arn"])
    return node


def preflight(operator: Node, **changes: Any) -> list[Finding]:
    wish = WISH | changes
    wanted = permissions.wanted(wish, cluster=True, bucket=True, connect_endpoint=True)
    return caller.rights(operator.client, wish, wanted)


def refused(findings: list[Finding]) -> dict[str, str]:
    return {one.object: one.remedy for one in findings if isinstance(one, Problem)}


def test_preflight_accepts_the_policy(operator: Node) -> None:
    assert refused(preflight(operator)) == {}


def test_preflight_names_the_tag_that_a_policy_demands(operator: Node) -> None:
    found = refused(preflight(operator, tags={"team": "a"}))

    assert found.keys() >= {"ec2:RunInstances", "ec2:CreateSubnet", "iam:CreateRole", "s3:CreateBucket"}
    assert [action for action, remedy in found.items() if TAG not in remedy] == []
    assert refused(preflight(operator, tags={TAG: "another"})).keys() == found.keys()


def test_preflight_names_a_missing_boundary(operator: Node) -> None:
    [(action, remedy)] = refused(preflight(operator, iam_boundary="")).items()

    assert (action, "set primacy_iam_boundary" in remedy) == ("iam:CreateRole", True)


def test_a_dry_run_finds_the_tag_that_an_organization_demands(lab: Lab, operator: Node) -> None:
    untagged = {"Null": {"aws:RequestTag/team": "true"}}
    lab.api.front.iam.organization = [allow("*"), deny("ec2:CreateVpc", Condition=untagged)]
    try:
        assert refused(preflight(operator)).keys() == {"ec2:CreateVpc"}
        assert refused(preflight(operator, tags={TAG: VALUE, "team": "a"})) == {}
    finally:
        lab.api.front.iam.organization = []


@pytest.mark.parametrize(
    ("action", "resource", "key"),
    [
        ("iam:DeleteRole", f"arn:aws:iam::{ACCOUNT}:role/db/{{}}-eu-db", ""),
        ("s3:GetObject", f"arn:aws:s3:::primacy-{{}}-{ACCOUNT}-eu-central-1/backup", ""),
        ("secretsmanager:PutSecretValue", f"arn:aws:secretsmanager:{HERE}:secret:primacy/{{}}/a-AbCdEf", ""),
        ("cloudwatch:DeleteAlarms", f"arn:aws:cloudwatch:{HERE}:alarm:primacy-{{}}-no-primary", ""),
        ("ec2:TerminateInstances", f"arn:aws:ec2:{HERE}:instance/i-0", "aws:resourcetag/primacy:cluster"),
        ("dynamodb:DeleteItem", f"arn:aws:dynamodb:{HERE}:table/primacy", "dynamodb:leadingkeys"),
    ],
)
def test_the_policy_does_not_reach_a_cluster_with_a_longer_name(action: str, resource: str, key: str) -> None:
    ours, theirs = (Request(action, resource.format(name), {key: [name]}) for name in ("shop", "shop-dr"))

    assert decide(POLICY["Statement"], ours) is Decision.ALLOWED
    assert decide(POLICY["Statement"], theirs) is Decision.NOT_ALLOWED


@pytest.mark.playbook
def test_the_command_needs_no_credentials_and_reports_when_the_policy_must_be_split(
    lab: Lab, tmp_path: Path
) -> None:
    (tmp_path / "group_vars").mkdir()
    (tmp_path / "aws_ec2.yml").write_text("plugin: amazon.aws.aws_ec2\n")
    templated = INVENTORY | {"primacy_iam_prefix": "{{ primacy_cluster }}-eu", "primacy_backup": "yes"}
    (tmp_path / "group_vars/all.yml").write_text(json.dumps(templated))
    offline = {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{lab.port}", "AWS_EC2_METADATA_DISABLED": "true"}
    calls = len(lab.api.region.history(10_000))

    def printed(*more: str) -> tuple[Any, bool]:
        done = subprocess.run(
            [Path(sys.executable).parent / "primacy", "-i", tmp_path, "iam-policy", *more],
            env=offline | {"LC_ALL": "C.UTF-8"},
            capture_output=True,
            text=True,
        )
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout), "--part 2" in done.stderr

    assert printed() == (POLICY, True)
    assert printed("--part", "2") == (controller_policy.split(POLICY)[1], False)
    assert len(lab.api.region.history(10_000)) == calls
