"""The manual's commands create policies that IAM accepts, and that suffice for a cluster and its copy.

Method: the pages' own shell blocks against the lab's API. `aws` is a script that makes the same calls.
"""

from __future__ import annotations

import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner

from primacy.cli.main import main
from primacy.controller import plan_restore
from tests.contract.provisioning.newcomer import Newcomer
from tests.contract.provisioning.policy_recipe import AWS_CLI, RECIPE, ROLE, block
from tests.unit.ec2_lab.s3_lab import fresh_s3
from tests.unit.ec2_lab.test_api_endpoints import DOCUMENT
from tests.unit.roles.region import ROOT

pytestmark = pytest.mark.playbook

WRITE_THE_COPY, PRINT_ITS_POLICY = block("how-to/staging.md", "iam-policy").splitlines()


def administrator_runs(operator: Newcomer, commands: str) -> None:
    env = operator.environment() | {"AWS_ACCESS_KEY_ID": "AKIACONTROLLER"}
    env["PATH"] = f"{operator.place}/bin:{Path(sys.executable).parent}:{env['PATH']}"
    done = subprocess.run(
        ["sh", "-ec", commands], cwd=operator.place, env=env, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stderr


def denied(operator: Newcomer) -> list[object]:
    calls = operator.lab.api.region.history(100_000)
    return [call["action"] for call in calls if re.search("Denied|Unauthorized", str(call["code"]))]


@pytest.fixture(scope="module")
def operator(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Newcomer]:
    """Has run `primacy init shop`, and has a role with only the recipe's policies."""
    here = tmp_path_factory.mktemp("recipe")
    with fresh_s3(here) as s3:
        operator = Newcomer(s3.region, here / "home", "--alerts=ops@example.com")
        operator.inventory = operator.inventory.rename(operator.place / "inventory/shop")
        (operator.place / "bin/aws").write_text(f"#!{sys.executable}{AWS_CLI}")
        role = operator.lab.client("iam").create_role(RoleName=ROLE, AssumeRolePolicyDocument=DOCUMENT)[
            "Role"
        ]

        administrator_runs(operator, RECIPE)

        session = operator.lab.client("sts").assume_role(RoleArn=role["Arn"], RoleSessionName="person")
        operator.access_key = session["Credentials"]["AccessKeyId"]
        operator.runs("provision.yml")
        yield operator


def test_the_recipe_attaches_every_part_and_they_suffice_to_provision(operator: Newcomer) -> None:
    attached = operator.lab.client("iam").list_attached_role_policies(RoleName=ROLE)["AttachedPolicies"]

    assert {"primacy-shop-part1", "primacy-shop-part2"} <= {one["PolicyName"] for one in attached}
    assert denied(operator) == []


def test_a_copy_can_be_provisioned_with_its_own_policy_added(
    operator: Newcomer, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, value in operator.environment().items():
        monkeypatch.setenv(name, value)
    monkeypatch.chdir(operator.place)
    monkeypatch.setenv("ANSIBLE_CONFIG", str(ROOT / "ansible.cfg"))
    # Without hosts, the bucket has no backups.
    monkeypatch.setattr(plan_restore, "main", lambda *_, **__: {"refused": "", "answer": {"summary": ""}})
    written = CliRunner().invoke(main, shlex.split(WRITE_THE_COPY)[1:])
    assert written.exit_code == 0, written.output

    loop = RECIPE.partition("\n")[2].replace("shop", "staging")
    administrator_runs(operator, f"{PRINT_ITS_POLICY}\n{loop}")

    monkeypatch.setattr(operator, "inventory", operator.place / "inventory/staging")
    operator.runs("provision.yml")
    assert "primacy-staging" in operator.lab.client("dynamodb").list_tables()["TableNames"]
    assert denied(operator) == []
