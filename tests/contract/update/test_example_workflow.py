"""The commands of docs/how-to/maintain-workflow.yml, run as a CI job runs them, against the lab's API."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from failover_agent.adapters.aws.lease_store import DynamoLeaseStore
from primacy.node import maintenance
from tests.contract.provisioning.locked_region import TABLE, region_with_table
from tests.support import installed
from tests.support.installed import INSTALL_S, PROGRAMS, ROOT
from tests.unit.roles.region import Region
from tests.unit.roles.test_cluster_inventory import launch

pytestmark = pytest.mark.playbook

WORKFLOW = yaml.safe_load((ROOT / "docs/how-to/maintain-workflow.yml").read_text())
INSTALL, MAINTAIN = (step["run"] for step in WORKFLOW["jobs"]["maintain"]["steps"] if "run" in step)
PLAYBOOK = "ansible-playbook primacy.primacy.internal.check_inventory -i inventory/shop"
SUMMARY = """
- hosts: localhost
  gather_facts: false
  tasks:
    - ansible.builtin.include_role: {name: primacy.primacy.primacy, tasks_from: summary}
    - ansible.builtin.debug: {var: primacy__summary.unprotected}
"""
PIP = f'#!/bin/sh\nexec "{PROGRAMS}/uv" pip "$@"\n'  # the same arguments, in seconds instead of minutes


@dataclass
class Runner:
    region: Region
    workspace: Path
    temp: Path

    def run(self, script: str, directory: Path) -> subprocess.CompletedProcess[str]:
        of_region = self.region.environment().items()
        env = {name: value for name, value in of_region if not name.startswith(("ANSIBLE_", "PYTHONPATH"))}
        env |= {
            "PATH": f"{self.temp}/venv/bin:{os.defpath}",
            "VIRTUAL_ENV": str(self.temp / "venv"),
            "ANSIBLE_HOME": str(self.temp / "ansible"),
            "XDG_STATE_HOME": str(self.temp / "state"),
            "REPOSITORY": str(self.temp / "origin"),
            "COMMIT": "HEAD",
        }
        argv = ["bash", "-e", "-c", script]
        return subprocess.run(
            argv, cwd=directory, env=env, input="", capture_output=True, text=True, timeout=INSTALL_S
        )

    def succeeds(self, script: str, directory: Path) -> str:
        done = self.run(script, directory)
        assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-3000:]
        return done.stdout

    def lacks_scheduler(self) -> bool:
        (self.workspace / "summary.yml").write_text(SUMMARY)
        output = self.succeeds("ansible-playbook summary.yml --check -i inventory/shop", self.workspace)
        return '"name": "scheduler"' in output

    def last_run(self) -> maintenance.LastRun | None:
        dynamodb = self.region.lab.client("dynamodb")
        store = DynamoLeaseStore(dynamodb, table=TABLE, cluster="shop", request_timeout_s=60)
        return maintenance.read_last_run(store)


@pytest.fixture
def runner(tmp_path: Path) -> Iterator[Runner]:
    """A runner with an empty Python, and an inventory whose window is closed."""
    temp = tmp_path / "temp"
    installed.repository(temp / "origin")
    installed.run("uv", "venv", "--quiet", "--python", sys.executable, "venv", cwd=temp)
    (temp / "venv/bin/pip").write_text(PIP)
    (temp / "venv/bin/pip").chmod(0o755)

    workspace = tmp_path / "workspace"
    inventory = shutil.copytree(ROOT / "inventory/example", workspace / "inventory/shop")
    file = inventory / "group_vars/all/cluster.yml"
    day = time.strftime("%a", time.gmtime(time.time() + 3 * 86400))
    settings = {"primacy_cluster": "shop", "primacy_maintenance_window": f"{day} 03:00-05:00"}
    file.write_text(yaml.safe_dump(yaml.safe_load(file.read_text()) | settings))

    with region_with_table(tmp_path) as region:
        yield Runner(region, workspace, temp)


def test_the_job_can_run_playbooks_and_its_earlier_installation_is_a_named_error(runner: Runner) -> None:
    runner.succeeds(INSTALL, runner.temp)
    runner.succeeds(PLAYBOOK, runner.workspace)
    launch(runner.region, "shop", "db1")
    assert runner.lacks_scheduler()

    runner.succeeds(MAINTAIN, runner.workspace)
    assert not runner.lacks_scheduler()

    recorded = runner.last_run()
    runner.succeeds("ansible-galaxy collection install --no-deps --force ./primacy/", runner.temp)
    for script in (MAINTAIN, PLAYBOOK):
        refused = runner.run(script, runner.workspace)
        assert refused.returncode != 0
        assert "CollectionIncomplete: " in refused.stdout + refused.stderr
        assert "is undefined" not in refused.stdout + refused.stderr
    assert runner.last_run() == recorded
