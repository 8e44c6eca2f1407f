"""A rolling step reaches the standbys first, and never stops PostgreSQL on the primary."""

import json
import os
import subprocess
import sys

import pytest
from tests.support.agents import Agents
from tests.unit.roles.programs import ROLES

pytestmark = pytest.mark.playbook

# The connection is local, so the inventory tells each node's failoverctl who it is.
FAILOVERCTL = """#!/bin/sh
cd "$(dirname "$0")"
LACKING='{"standbys": [{"name": "db2", "lost_logical_slots": ["cdc"]}], "failover_slots": ["cdc"]}'
case "$*" in
*--dry-run*) [ -e synchronizes ] && rm synchronizes && echo wait >>log && echo "$LACKING" && exit ;;
*--keep-slots*) echo keep >>log ;;
esac
case $1 in
switchover) [ "$2" = --yes ] && echo switchover >>log && [ ! -e stuck ] && echo db2 >holder ;;
drain | undrain) echo $1 >>log ;;
status) [ -e "silent-$NODE" ] && exit 1 ;;
esac
cat "status-$(cat holder)"
"""
AT_ONCE = ("-e", '{"failover_agent__call_s": 0, "failover_agent__stalled_s": 0}')
PLAY = f"""
- ansible.builtin.import_playbook: {ROLES.parent}/playbooks/internal/rolling.yml
  vars: {{rolling_hosts: db, rolling_role: step, rolling_tasks: main}}
"""
KEEPING_SLOTS = f"""
- hosts: db
  gather_facts: false
  tasks:
    - ansible.builtin.include_role: {{name: rolling, tasks_from: losses}}
- ansible.builtin.import_playbook: {ROLES.parent}/playbooks/internal/rolling.yml
  vars: {{rolling_hosts: db1, rolling_role: step, rolling_tasks: main}}
"""


def roll(place, *faults, play=PLAY):
    """Whether the playbook succeeded, and what it did in which order. db1 is the primary."""
    (place / "step/tasks").mkdir(parents=True)
    files = {"failoverctl": FAILOVERCTL, "play.yml": play, "holder": "db1", "log": "", "hosts": "[db]\n"}
    files["step/tasks/main.yml"] = f"- ansible.builtin.shell: echo $NODE >>{place}/log"
    for node in ("db1", "db2", "db3"):
        files[f"status-{node}"] = json.dumps(
            Agents(holder=node).status() | {"possible": True, "standbys": []}
        )
        files[node] = f'#!/bin/sh\nNODE={node} exec {sys.executable} "$@"\n'
        files["hosts"] += f"{node} ansible_python_interpreter={place / node} ansible_become=false\n"
    for name, text in (files | dict.fromkeys(faults, "")).items():
        (place / name).write_text(text)
        (place / name).chmod(0o644 if name == "hosts" else 0o755)
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("ANSIBLE_")}
    inherited["ANSIBLE_COLLECTIONS_PATH"] = str(ROLES.parent / "playbooks/collections")
    done = subprocess.run(
        (sys.executable, "-m", "ansible.cli.playbook", "-i", "hosts", "-c", "local", *AT_ONCE, "play.yml"),
        cwd=place,
        env=inherited | {"PATH": f"{place}:{os.environ['PATH']}", "ANSIBLE_ROLES_PATH": f"{place}:{ROLES}"},
        stdin=subprocess.DEVNULL,
        capture_output=True,
    )
    return done.returncode == 0, (place / "log").read_text().split()


def test_the_primary_comes_last_and_after_a_switchover(tmp_path):
    order = "drain db2 undrain drain db3 undrain keep switchover drain db1 undrain"
    assert roll(tmp_path) == (True, order.split())


def test_a_node_whose_agent_does_not_answer_is_not_taken_for_a_standby(tmp_path):
    assert roll(tmp_path, "silent-db1") == (False, [])


def test_a_node_that_is_the_primary_again_after_its_switchover_is_not_stopped(tmp_path):
    order = "drain db2 undrain drain db3 undrain keep switchover"
    assert roll(tmp_path, "stuck") == (False, order.split())


def test_a_slot_that_must_be_kept_is_awaited_and_the_switchover_is_told_to_keep_it(tmp_path):
    done = roll(tmp_path, "synchronizes", play=KEEPING_SLOTS)

    assert done == (True, ["wait", "keep", "switchover", "drain", "db1", "undrain"])
