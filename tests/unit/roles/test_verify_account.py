"""What is assumed of an account is tried on it, told line by line, and nothing stays behind.

Method: the playbook and its program against the lab's API; one of EC2's refusals is taken away.
"""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import cast

import pytest
from tests.contract.provisioning.operators import TAG, VALUE, Operator, guardrails
from tests.unit.ec2_lab.test_api_endpoints import DOCUMENT
from tests.unit.ec2_lab.test_api_governance import policy
from tests.unit.ec2_lab.test_api_rights import allow
from tests.unit.roles.region import ROOT, PlayFailed, Region, empty_region

from ec2_lab.api import rules
from primacy.controller.verify_account import iam_tokens

pytestmark = pytest.mark.playbook

PLAYBOOK = ROOT / "playbooks/verify_account.yml"
PROGRAM = ("-m", "primacy.controller.verify_account")
WHERE = {"primacy_region": "eu-central-1", "primacy_azs": ["eu-central-1a"]}
YES = {**WHERE, "verify_account_confirm": "yes"}
GROWN = b"primacy-verify-volume: it grew while mounted.\r\n"


@pytest.fixture
def region(tmp_path: Path) -> Iterator[Region]:
    with empty_region(tmp_path) as region:
        region.lab.machines.on_console = GROWN + b"primacy-verify-account: the connection was reset.\r\n"
        yield region


def left(region: Region) -> int:
    """How many things bear the tag of these trials."""
    ours = [{"Name": "tag:primacy:verify", "Values": ["account"]}]
    ec2 = region.ec2
    machines = [i for r in ec2.describe_instances(Filters=ours)["Reservations"] for i in r["Instances"]]
    return sum(
        (
            len(ec2.describe_vpcs(Filters=ours)["Vpcs"]),
            len(ec2.describe_internet_gateways(Filters=ours)["InternetGateways"]),
            len(ec2.describe_security_groups(Filters=ours)["SecurityGroups"]),
            len([machine for machine in machines if machine["State"]["Name"] != "terminated"]),
        )
    )


def test_nothing_is_created_without_confirmation(region: Region) -> None:
    with pytest.raises(PlayFailed, match="NotConfirmed:"):
        region.run(PLAYBOOK, **WHERE, verify_account_confirm="")

    assert region.asked("CreateVpc", "RunInstances")[1:] == []  # the first is the test's own VPC


def test_aws_behaviour_that_differs_is_named_and_explained(
    region: Region, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert region.run(PLAYBOOK, **YES).count("as assumed: ") == 10
    assert left(region) == 0

    lenient = tuple(rule for rule in rules._RULES["CreateRoute"] if rule is not rules._route_is_new)
    monkeypatch.setitem(rules._RULES, "CreateRoute", lenient)
    region.lab.machines.on_console = GROWN + b"primacy-verify-account: the client kept waiting.\r\n"
    with pytest.raises(PlayFailed) as told:
        region.run(PLAYBOOK, **YES, primacy_instance_types={"db": "m7g.large"})

    said = str(told.value)
    assert said.count("as assumed: ") == 8
    assert "different: CreateRoute refuses a route that is there already (it was done)" in said
    assert "passes security groups (the client kept waiting)" in " ".join(said.split())
    assert "AccountDiffers: 2 of 10" in " ".join(said.split())
    launched = [cast(dict[str, str], call["parameters"]) for call in region.asked("RunInstances")]
    assert [one["InstanceType"] for one in launched] == ["t3.nano"] * 3 + ["t4g.nano"] * 3
    assert left(region) == 0


def test_resources_have_the_tags_and_the_boundary_that_a_governed_account_demands(region: Region) -> None:
    iam = region.lab.client("iam")
    iam.enable_outbound_web_identity_federation()
    boundary = iam.create_policy(PolicyName="boundary", PolicyDocument=policy(allow("*")))["Policy"]["Arn"]
    denials = iam.create_policy(PolicyName="guardrails", PolicyDocument=guardrails(boundary))["Policy"]["Arn"]
    governed = {"primacy_tags": {TAG: VALUE}, "primacy_iam_boundary": boundary, "primacy_iam_path": "/db/"}
    operator = Operator(region.lab, region.place / "shop", **governed).governed_by(denials)

    succeeded, said = operator.tries("verify_account.yml", verify_account_confirm="yes")

    assert (succeeded, said.count("as assumed: ")) == (True, 12), said[-3000:]
    assert left(region) == 0
    assert [role["RoleName"] for role in iam.list_roles()["Roles"]] == ["operator-shop"]


def test_a_foreign_role_of_the_test_roles_name_is_kept(region: Region) -> None:
    iam, named = region.lab.client("iam"), {"RoleName": "primacy-verify-account"}
    iam.enable_outbound_web_identity_federation()
    theirs = iam.create_role(**named, AssumeRolePolicyDocument=DOCUMENT)["Role"]

    [told] = iam_tokens.run_tests(region.lab.client)

    assert told["as_assumed"] is None
    assert iam.get_role(**named)["Role"]["RoleId"] == theirs["RoleId"]


def test_resources_of_a_failed_or_killed_run_are_removed(region: Region) -> None:
    def run(image: str) -> subprocess.Popen[str]:
        request = {"region": "eu-central-1", "zone": "eu-central-1a", "node_type": "t3.nano"}
        file = region.place / "request.json"
        file.write_text(json.dumps(request | {"image": {"owner": "136693071363", "name": image, "id": ""}}))
        with file.open() as stdin:
            argv = [sys.executable, *PROGRAM]
            return subprocess.Popen(
                argv, env=region.environment(), text=True, stdin=stdin, stderr=subprocess.PIPE
            )

    # Its machine never runs, so it waits until it is killed.
    region.lab.machines.hold.clear()
    killed = run("debian-13-amd64-*")
    while len(region.asked("RunInstances")) < 3:
        assert killed.poll() is None, killed.communicate()
    killed.kill()
    killed.wait()
    region.lab.machines.hold.set()
    assert left(region) == 7

    failed = run("no such image")

    assert "ImageMissing" in failed.communicate(timeout=600)[1]
    assert failed.returncode == 1
    assert left(region) == 0
