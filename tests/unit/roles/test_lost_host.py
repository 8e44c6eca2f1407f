"""After a host is lost, no later play changes anything, and the run ends with an error that names it."""

import os
import re
import subprocess
import sys

import pytest
import yaml
from tests.unit.roles.programs import ROLES

pytestmark = pytest.mark.playbook

INTERNAL = ROLES.parent / "playbooks/internal"
UNREACHABLE = "ansible_connection=ssh ansible_ssh_common_args='-F /dev/null -o ProxyCommand=false'"
HOSTS = f"""
[db]
db1 ansible_connection=local
db2 ansible_host=127.0.0.1 {UNREACHABLE}
db3 ansible_connection=local
[other]
stopped ansible_host=127.0.0.1 {UNREACHABLE}
"""
PLAY = {"any_errors_fatal": True, "gather_facts": False}
STEP = {"raw": "echo {{ inventory_hostname }} >>{{ playbook_dir }}/log"}
SERIAL = {"serial": 1, "pre_tasks": [{"import_tasks": f"{INTERNAL}/tasks/stop_if_lost.yml"}]}


def run(place, play, task, *options):
    """Whether a play, the guard and a play on localhost succeeded, who ran a step, and who was lost."""
    playbook = [
        PLAY | {"hosts": "db", "tasks": [STEP | task]} | play,
        {"import_playbook": f"{INTERNAL}/stop_if_lost.yml"},
        PLAY | {"hosts": "localhost", "tasks": [STEP]},
    ]
    for name, text in {"play.yml": yaml.safe_dump(playbook), "hosts": HOSTS, "log": ""}.items():
        (place / name).write_text(text)
    environment = {name: value for name, value in os.environ.items() if not name.startswith("ANSIBLE_")}
    done = subprocess.run(
        (sys.executable, "-m", "ansible.cli.playbook", "-i", "hosts", *options, "play.yml"),
        cwd=place,
        env=environment | {"ANSIBLE_COLLECTIONS_PATH": str(INTERNAL.parent / "collections")},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
    )
    lost = set(re.findall(r"^fatal: .*HostLost: (.*?) became unreachable", done.stdout, re.MULTILINE))
    return done.returncode == 0, sorted((place / "log").read_text().split()), lost


@pytest.mark.parametrize(
    ("play", "task", "ran", "lost"),
    [
        pytest.param({}, {}, ["db1", "db3"], "db2", id="one of three"),
        pytest.param({"hosts": "db2"}, {}, [], "db2", id="the only host"),
        pytest.param(SERIAL, {}, ["db1"], "db2", id="serial"),
        pytest.param({}, {"run_once": True, "delegate_to": "db2"}, [], "db1", id="delegated once"),
    ],
)
def test_nothing_runs_after_a_host_is_lost(tmp_path, play, task, ran, lost):
    assert run(tmp_path, play, task) == (False, ran, {lost})


def test_a_host_whose_loss_is_tolerated_does_not_end_the_run(tmp_path):
    tolerant = {"ignore_unreachable": True, "any_errors_fatal": False}

    assert run(tmp_path, {}, tolerant) == (True, ["db1", "db3", "localhost"], set())


def test_a_host_outside_the_limit_is_not_lost(tmp_path):
    assert run(tmp_path, SERIAL, {}, "--limit=localhost,db3") == (True, ["db3", "localhost"], set())
