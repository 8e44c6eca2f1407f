"""The example inventory goes from an empty account to a cluster and back, with the documented permissions."""

from __future__ import annotations

import json
import re
import shutil
from pathlib import Path
from typing import Any

import pytest
from tests.unit.ec2_lab.s3_lab import fresh_s3
from tests.unit.ec2_lab.test_api_endpoints import DOCUMENT
from tests.unit.ec2_lab.test_api_rights import allow
from tests.unit.roles.region import ROOT, Region

from primacy.controller.preflight import permissions

GRAVITON = {"db": "m7g.large", "app": "t3.small", "nat": "t4g.micro"}
KINDS: dict[str, dict[str, object]] = {
    "backups": {"primacy_backup": True, "primacy_reader_balancer": True, "primacy_check_port": 8010},
    "gateways": {
        "primacy_egress": "nat-gateway",
        "primacy_node_count": 2,
        "primacy_fencing": {"method": "isolate"},
    },
}


def documented() -> dict[str, set[str]]:
    """The controller's actions by the first column of their rows."""
    found: dict[str, set[str]] = {}
    purpose = ""
    page = (ROOT / "docs/reference/iam-ports-costs.md").read_text()
    for first, service, actions in re.findall(r"^\|([^|]*)\| `([a-z0-9-]+)` \|(.*)\|$", page, re.MULTILINE):
        purpose = first.strip(" `") or purpose
        found.setdefault(purpose, set()).update(f"{service}:{a}" for a in re.findall(r"`([\w*]+)`", actions))
    return found


def checked() -> set[str]:
    return {action for _, actions in permissions.CHECKED.values() for action in actions}


def test_the_reference_has_the_rows_that_preflight_checks_and_iam_policy_prints() -> None:
    rows = permissions.CHECKED | permissions.UNCHECKED

    assert documented() == {title.strip("`"): set(actions) for title, (_, actions) in rows.items()}


def grant(region: Region, actions: set[str]) -> None:
    policy = json.dumps({"Version": "2012-10-17", "Statement": [allow(*sorted(actions))]})
    region.lab.client("iam").put_role_policy(RoleName="controller", PolicyName="only", PolicyDocument=policy)


def with_the_example(region: Region) -> Region:
    """Give the region the example inventory, an AWS CLI, and a role without permissions."""
    region.inventory = Path(shutil.copytree(ROOT / "inventory/example", region.place / "inventory"))
    (region.place / "bin").mkdir()
    (region.place / "bin/aws").write_text("#!/bin/sh\necho aws-cli/2.31.2\n")
    (region.place / "bin/aws").chmod(0o755)
    role = region.lab.client("iam").create_role(RoleName="controller", AssumeRolePolicyDocument=DOCUMENT)
    session = region.lab.client("sts").assume_role(RoleArn=role["Role"]["Arn"], RoleSessionName="person")
    region.access_key = session["Credentials"]["AccessKeyId"]
    return region


def endpoints(region: Region) -> list[dict[str, Any]]:
    return list(region.ec2.describe_instance_connect_endpoints()["InstanceConnectEndpoints"])


@pytest.mark.playbook
@pytest.mark.parametrize("kind", KINDS)
def test_the_documented_permissions_suffice_for_two_runs_and_teardown(tmp_path: Path, kind: str) -> None:
    settings: dict[str, Any] = {"primacy_instance_types": GRAVITON, **KINDS[kind]}
    with fresh_s3(tmp_path) as s3:
        region = with_the_example(Region(s3.region, s3.here))
        grant(region, checked() | documented()["reading"])

        region.run(ROOT / "playbooks/provision.yml", **settings)

        [endpoint] = endpoints(region)
        assert (endpoint["State"], endpoint["PreserveClientIp"]) == ("create-complete", False)
        launched = [i for r in region.ec2.describe_instances()["Reservations"] for i in r["Instances"]]
        assert {(i["InstanceType"], i["Architecture"]) for i in launched} == {
            ("m7g.large", "arm64"),
            ("t3.small", "x86_64"),
            *([("t4g.micro", "arm64")] if kind == "backups" else []),
        }
        assert endpoint["SubnetId"] not in {
            i["SubnetId"] for i in launched if i["InstanceType"] == "m7g.large"
        }
        assert region.asked("CreateInstanceConnectEndpoint", "RunInstances")[0]["action"] != "RunInstances"

        second = region.run(ROOT / "playbooks/provision.yml", **settings)

        grant(region, documented()["teardown.yml"] | documented()["reading"])
        volumes = [
            mapping["Ebs"]["VolumeId"]
            for instance in launched
            for mapping in instance["BlockDeviceMappings"]
            if mapping["DeviceName"] == "/dev/sdf"
        ]
        gone = {
            "teardown_confirm": "primacy",
            "teardown_final_snapshot": False,
            "teardown_data_volumes": volumes,
        }
        region.run(ROOT / "playbooks/teardown.yml", **settings, **gone)

        assert [one["State"] for one in endpoints(region)] == ["delete-complete"]
        assert [vpc["VpcId"] for vpc in region.ec2.describe_vpcs()["Vpcs"]] == [region.lab.vpc]
        assert region.lab.client("dynamodb").list_tables()["TableNames"] == []
        assert [task for task in second.split("\nTASK ") if "\nchanged: " in task] == []
        # The modules ignore some denials.
        refused = [call for call in region.lab.api.region.history(10_000) if "Denied" in str(call["code"])]
        assert [call["action"] for call in refused] == []
