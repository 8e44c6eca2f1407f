"""A node may replay late if two others are left that can take over from each other."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

pytestmark = pytest.mark.playbook

ROOT = Path(__file__).parents[3]
PLAY = """
- hosts: localhost
  gather_facts: false
  tasks:
    - ansible.builtin.include_role: {name: preflight, tasks_from: late_replay}
"""


def judged(place: Path, nodes: dict[str, dict[str, Any]]) -> tuple[bool, str]:
    """Whether it passes, and what is said, of nodes with these host variables."""
    hosts = {"localhost": {"ansible_connection": "local"}}
    inventory = {"all": {"hosts": hosts, "children": {"db": {"hosts": nodes}}}}
    (place / "hosts.yml").write_text(json.dumps(inventory))
    (place / "play.yml").write_text(PLAY)
    done = subprocess.run(
        [
            *(str(Path(sys.executable).parent / "ansible-playbook"), "-i", str(place / "hosts.yml")),
            *("-e", json.dumps({"primacy_node_count": len(nodes)}), str(place / "play.yml")),
        ],
        env={**os.environ, "ANSIBLE_FORCE_COLOR": "0", "ANSIBLE_ROLES_PATH": str(ROOT / "roles")},
        capture_output=True,
        text=True,
        timeout=300,
    )
    return done.returncode == 0, done.stdout + done.stderr


LATE = {"postgresql_replay_delay_min": 30}


def test_one_of_three_nodes_may_be_a_delayed_standby(tmp_path: Path) -> None:
    passes, said = judged(tmp_path, {"db1": {}, "db2": {}, "db3": LATE})

    assert passes, said


@pytest.mark.parametrize(
    "nodes",
    [
        {"db1": {}, "db2": LATE},
        {"db1": {}, "db2": {"failover_agent_nofailover": True}, "db3": LATE},
        {"db1": LATE, "db2": LATE, "db3": LATE},
    ],
)
def test_a_delayed_standby_is_refused_unless_two_other_nodes_can_be_primary(
    tmp_path: Path, nodes: dict[str, dict[str, Any]]
) -> None:
    passes, said = judged(tmp_path, nodes)

    assert not passes
    assert "TooManyReplayLate" in said
