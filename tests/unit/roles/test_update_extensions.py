"""update.yml updates the extensions, or with `update_packages=none` names those that it leaves behind."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from dataclasses import asdict
from pathlib import Path

import pytest
from tests.unit.roles.programs import ROLES

from primacy.node.upgrade.extensions import Outdated

pytestmark = pytest.mark.playbook
PRIMACY_NODE = "/opt/failover-agent/current/venv/bin/primacy-node"
PLAY = """
- hosts: localhost
  gather_facts: false
  tasks:
    - ansible.builtin.import_tasks: extensions.yml
"""


def program(path: Path, answer: object) -> None:
    """Create a program that records its arguments, and prints an answer."""
    path.write_text(f"#!/bin/sh\necho \"$@\" >{path}.args\necho '{json.dumps(answer)}'\n")
    path.chmod(0o755)


@pytest.mark.parametrize(("packages", "is_left_behind"), [("none", True), ("security", False)])
def test_only_a_run_without_packages_leaves_an_extension_behind(
    tmp_path: Path, packages: str, is_left_behind: bool
) -> None:
    outdated = asdict(Outdated("shop", "vector", "0.7.0", "0.8.0"))
    program(tmp_path / "failoverctl", {"holder": "localhost"})
    program(tmp_path / "node", {"extensions": [outdated]})
    tasks = (ROLES / "update/tasks/extensions.yml").read_text()
    (tmp_path / "extensions.yml").write_text(tasks.replace(PRIMACY_NODE, str(tmp_path / "node")))
    (tmp_path / "play.yml").write_text(PLAY)

    playbook = Path(sys.executable).parent / "ansible-playbook"
    path = f"{tmp_path}:{os.environ['PATH']}"
    command = (playbook, "play.yml", "-e", f"update_packages={packages}")
    output = subprocess.check_output(command, cwd=tmp_path, env=os.environ | {"PATH": path}, text=True)

    assert ("--check" in (tmp_path / "node.args").read_text()) == is_left_behind
    assert ("ExtensionsLeftBehind" in output, "changed=0" in output) == (is_left_behind, is_left_behind)
    assert "vector" in output
