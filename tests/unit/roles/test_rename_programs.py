"""The units that 0.4.0 has installed start primacy-node before its release is replaced."""

from __future__ import annotations

import os
import re
import subprocess
from pathlib import Path

import pytest

from primacy.node.main import PROGRAMS

ROOT = Path(__file__).parents[3]
SCRIPT = ROOT / "roles/failover_agent/files/rename_programs.sh"
BIN = "/opt/failover-agent/current/venv/bin"
# By their names on a node.
SOURCES = {
    "failover-checksums.service": "monitor/files/failover-checksums.service",
    "failover-housekeeping.service": "monitor/files/failover-housekeeping.service",
    "failover-iam-login.service": "iam_login/files/failover-iam-login.service",
    "failover-migration.service": "failover_agent/files/failover-migration.service",
    "failover-prewarm.service": "prewarm/files/failover-prewarm.service",
    "failover-rotation.service": "rotation/files/failover-rotation.service",
    "failover-schedule.service": "monitor/files/failover-schedule.service",
    "failover-schedule.service.d/drill.conf": "monitor/templates/failover-schedule-drill.conf.j2",
    "failover-storage-boot.service": "storage/templates/failover-storage-boot.service.j2",
    "failover-storage.service": "storage/templates/failover-storage.service.j2",
    "failover-verify.service": "monitor/files/failover-verify.service",
}
RELEASED = SOURCES | {"failover-schedule.service.d/drill.conf": "monitor/tasks/schedule.yml"}


def rendered(text: str) -> str:
    text = text.replace("{{ storage__python }}", f"{BIN}/python")
    text = text.replace("{{ storage__program }}", f"{BIN}/primacy-node")
    return text.replace("{{ storage__installed }}", "/opt/site-packages/failover_agent/storage")


def commands(text: str) -> list[str]:
    return re.findall(r"ExecStart=(.*)", text)


class Node:
    """A node of 0.4.0, on which the next release is installed but not active."""

    def __init__(self, place: Path) -> None:
        self.place, self.units = place, place / "units"
        for release in ("old", "new"):
            (place / "releases" / release / "venv/bin").mkdir(parents=True)
        (place / "releases/new/venv/bin/primacy-node").write_text("new")
        (place / "current").symlink_to(place / "releases/old")
        (self.units / "failover-schedule.service.d").mkdir(parents=True)
        for name, source in RELEASED.items():
            show = ("git", "show", f"96dd655c:roles/{source}")
            (self.units / name).write_text(rendered(subprocess.check_output(show, cwd=ROOT, text=True)))

    def rename(self, systemctl_status: int = 0) -> tuple[int, bool]:
        """Return the script's exit status, and whether it has called systemctl."""
        systemctl, called = self.place / "systemctl", self.place / "called"
        systemctl.write_text(f"#!/bin/sh\ntouch {called}\nexit {systemctl_status}\n")
        systemctl.chmod(0o755)
        (self.place / "sync").write_text("#!/bin/sh\n")  # it would wait for the whole file system
        (self.place / "sync").chmod(0o755)
        called.unlink(missing_ok=True)
        env = {"PATH": f"{self.place}:{os.environ['PATH']}"}
        done = subprocess.run(("sh", SCRIPT, self.place / "releases/new", self.units), env=env, check=False)
        return done.returncode, called.exists()


@pytest.fixture
def node(tmp_path: Path) -> Node:
    return Node(tmp_path)


def test_every_unit_gets_the_command_that_its_role_now_writes(node: Node) -> None:
    assert node.rename() == (0, True)

    for name, source in SOURCES.items():
        text = (node.units / name).read_text()
        assert commands(text) == commands(rendered((ROOT / "roles" / source).read_text())), name
        assert commands(text)[0].split()[1] in PROGRAMS
        assert "site-packages" not in text, "a condition would skip the unit"


def test_the_unit_that_finishes_a_major_upgrade_is_renamed_too(node: Node) -> None:
    unit = node.units / "failover-upgrade-finish.service"
    unit.write_text(f"ExecStart={BIN}/python -m failover_agent.upgrade finish\n")

    node.rename()

    assert commands(unit.read_text()) == [f"{BIN}/primacy-node upgrade finish"]


def test_the_new_command_works_before_the_release_is_activated(node: Node) -> None:
    node.rename()

    assert (node.place / "current/venv/bin/primacy-node").read_text() == "new"


def test_the_next_run_reloads_the_units_if_this_one_dies_before(node: Node) -> None:
    assert node.rename(systemctl_status=1) == (1, True)

    assert node.rename() == (0, True)


@pytest.mark.parametrize("active", ["new", None])
def test_nothing_is_done_on_an_upgraded_or_a_new_node(node: Node, active: str | None) -> None:
    (node.place / "current").unlink()
    if active:
        (node.place / "current").symlink_to(node.place / "releases" / active)

    assert node.rename() == (0, False)
