"""update.yml refuses an outage that was not accepted, also in check mode."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import pytest
from tests.unit.roles.region import ROOT

pytestmark = pytest.mark.playbook

PLAY = """
- hosts: localhost
  gather_facts: false
  tasks:
    - ansible.builtin.include_role: {name: update, tasks_from: consent}
"""
SINGLE_NODE = {
    "primacy_node_hosts": ["db1"],
    "update__found": {"due": True, "lower": False, "primary": False},
}


@pytest.mark.parametrize(
    ("options", "passes", "objects"),
    [
        ("", False, True),
        ("--check", False, True),
        ("-e update_without_standby=true", True, False),
    ],
)
def test_a_single_node_needs_consent(tmp_path: Path, options: str, passes: bool, objects: bool) -> None:
    (tmp_path / "play.yml").write_text(PLAY)
    program = Path(sys.executable).parent / "ansible-playbook"
    argv = [program, "-i", "localhost,", tmp_path / "play.yml", "-e", json.dumps(SINGLE_NODE)]

    done = subprocess.run(
        [*argv, *options.split()], cwd=ROOT, stdin=subprocess.DEVNULL, capture_output=True, text=True
    )

    assert (done.returncode == 0, "NoStandby: " in done.stdout) == (passes, objects), done.stdout
