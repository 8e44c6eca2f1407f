"""`primacy apply` with the real playbooks and the inventories of `primacy init`, against the lab's API."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.contract.provisioning.newcomer import Newcomer
from tests.unit.ec2_lab.api_lab import Lab
from tests.unit.ec2_lab.s3_lab import fresh_s3
from tests.unit.roles.region import ROOT

pytestmark = pytest.mark.playbook

END_S = 120.0
# Up to the first change in AWS.
CHECKS = f"""
- ansible.builtin.import_playbook: {ROOT}/playbooks/internal/check_inventory.yml
- hosts: localhost
  gather_facts: false
  roles: [preflight]
"""


@pytest.fixture
def lab(tmp_path: Path) -> Iterator[Lab]:
    with fresh_s3(tmp_path) as s3:
        yield s3.region


@pytest.mark.parametrize(
    "options",
    [
        "--development --pooler=pgpool",
        "--development --pooler=pgbouncer --instance-type=t3.micro",
        "--alerts=none --pooler=pgpool --ha-stack=pacemaker --instance-type=t3.small",
        "--alerts=none --pooler=pgbouncer",
    ],
)
def test_the_inventory_passes_the_checks_without_a_warning(lab: Lab, tmp_path: Path, options: str) -> None:
    operator = Newcomer(lab, tmp_path / "shop", *options.split())
    (tmp_path / "checks.yml").write_text(CHECKS)

    succeeded, output = operator.tries(str(tmp_path / "checks.yml"))

    assert (succeeded, "WARNING]" in output) == (True, False), output[-3000:]


def test_after_ctrl_c_the_lock_is_free(lab: Lab, tmp_path: Path) -> None:
    operator = Newcomer(lab, tmp_path / "shop", "--development")
    dynamodb = lab.client("dynamodb")

    def is_locked() -> bool:
        tables = dynamodb.list_tables()["TableNames"]
        return any("site.yml" in str(dynamodb.scan(TableName=table)["Items"]) for table in tables)

    with subprocess.Popen(
        [Path(sys.executable).with_name("primacy"), "apply", "-v", "-i", operator.inventory],
        cwd=tmp_path,
        env=operator.environment() | {"XDG_STATE_HOME": str(tmp_path)},
        stdout=subprocess.PIPE,
        text=True,
        start_new_session=True,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # a background job ignores it
    ) as process:
        assert any("cluster_secrets :" in line and is_locked() for line in process.stdout or ())
        os.killpg(process.pid, signal.SIGINT)
        process.communicate(timeout=END_S)

    assert (process.returncode, is_locked()) == (130, False)
