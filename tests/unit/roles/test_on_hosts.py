"""A module that runs in a fork of the host's resident Python answers as one with a Python of its own does."""

from __future__ import annotations

import json
import os
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

pytestmark = pytest.mark.playbook

ROOT = Path(__file__).parents[3]
MODULES = 6
PLAY = """
- hosts: all
  gather_facts: false
  tasks:
    - ansible.builtin.command: sh -c 'echo said; echo complained >&2; exit 3'
      register: failed
      ignore_errors: true
    - ansible.builtin.command: sh -c 'echo "$1"; cat' sh 'ü'
      args: {stdin: "a line"}
      register: told
    - ansible.builtin.stat: {path: /etc/passwd}
      register: seen
    - ansible.builtin.stat: {nonsense: 1}
      register: refused
      ignore_errors: true
    - ansible.builtin.command: sh -c 'kill -9 $PPID' # as the kernel does when memory runs out
      register: killed
      ignore_errors: true
    - ansible.builtin.ping:
      register: last
"""
# Stands in for ssh: the host is this machine, a forwarded socket a link.
SSH = """#!/bin/sh
for word; do before=$host host=$cmd cmd=$word; done
case " $* " in
*" -O forward "*) echo forward >>LOG; echo "${host#*:}" >>STARTED; FORWARD "${host%%:*}" "${host#*:}"; exit ;;
esac
echo run >>LOG
exec /bin/sh -c "$cmd"
"""
LINK = 'link() { ln -s "$2" "$1"; }; link'


@pytest.fixture
def place(tmp_path: Path) -> Iterator[Path]:
    """A folder with a play; residents that were started from it are ended."""
    (tmp_path / "play.yml").write_text(PLAY)
    yield tmp_path
    for path in (tmp_path / "started").read_text().split():
        with socket.socket(socket.AF_UNIX) as caller:
            caller.connect(path)
            caller.recv(100)
            caller.sendall(bytes(8))


def played(place: Path, plugins: Path, forward: str = LINK) -> tuple[list[object], list[str]]:
    """What the modules answered, and what ssh was asked for."""
    ssh, log = place / "ssh", place / "log"
    log.unlink(missing_ok=True)
    ssh.write_text(
        SSH.replace("LOG", str(log)).replace("STARTED", str(place / "started")).replace("FORWARD", forward)
    )
    ssh.chmod(0o755)
    settings = {
        "ANSIBLE_CONFIG": str(ROOT / "ansible.cfg"),
        "PYTHONPATH": str(ROOT / "tools"),
        "ANSIBLE_CONNECTION_PLUGINS": str(plugins),
        "ANSIBLE_SSH_EXECUTABLE": str(ssh),
        "ANSIBLE_SSH_CONTROL_PATH_DIR": str(place / "control"),
        "ANSIBLE_PYTHON_INTERPRETER": sys.executable,
        "ANSIBLE_STDOUT_CALLBACK": "ansible.posix.json",
    }
    command = ["ansible-playbook", "-i", "somewhere,", str(place / "play.yml")]
    done = subprocess.run(
        command, cwd=ROOT, env=os.environ | settings, capture_output=True, text=True, timeout=120
    )
    tasks = json.loads(done.stdout[done.stdout.index("{") :])["plays"][0]["tasks"]
    answers = [task["hosts"]["somewhere"] for task in tasks]
    for answer in answers:
        for changing in ("start", "end", "delta", "stat", "module_stderr"):  # the last: the shell's "Killed"
            answer.pop(changing, None)
    return answers, log.read_text().split()


def test_a_resident_interpreter_runs_all_modules_with_the_same_results(place: Path) -> None:
    resident, asked = played(place, ROOT / "tools/ansible_speedups/connection")
    alone, asked_alone = played(place, place)

    assert resident == alone
    assert asked == ["run", "forward"]
    assert asked_alone == ["run"] * MODULES


def test_a_host_without_socket_forwarding_falls_back_to_plain_ssh(place: Path) -> None:
    answers, asked = played(place, ROOT / "tools/ansible_speedups/connection", forward="false")

    assert len(answers) == MODULES
    assert asked == ["run", "forward", *["run"] * MODULES]
