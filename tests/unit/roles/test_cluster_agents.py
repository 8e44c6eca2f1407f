"""What Pacemaker hears of its resource and fence agents, also where the failover agent answers nothing."""

from __future__ import annotations

import os
import subprocess
import xml.etree.ElementTree as ET
from pathlib import Path

import pytest
from tests.support.quorum import three
from tests.support.requests import let_decide
from tests.unit.roles.programs import ROLES

from failover_agent.adapters.linux.state_files import JsonStateFiles
from failover_agent.adapters.pacemaker.attributes import NEVER, SCORE
from failover_agent.core.model import ServerState
from failover_agent.runtime.pacemaker.requests import STATE_FILE

FILES = ROLES / "pacemaker/files"
# Answers by the path that is asked for; who asks for another one hears nothing.
CURL = """#!/bin/sh
for url; do :; done
echo "$url" >>"$HERE/asked"
cat "$HERE/answers/${url##*/}" 2>/dev/null || exit 7
"""
# The file `runs` has the unit's state. A unit that is deactivating survives SIGKILL, as in hung disk I/O.
SYSTEMCTL = """#!/bin/sh
case $* in
*is-active*) cat "$HERE/runs" 2>/dev/null || echo inactive; grep -qsx active "$HERE/runs" ;;
kill*) grep -qsx deactivating "$HERE/runs" || rm -f "$HERE/runs" ;;
esac
"""
ATTRD_UPDATER = """#!/bin/sh
echo "$*" >"$HERE/attribute"
"""


class Node:
    """A node with these answers of its failover agent, and with a running PostgreSQL."""

    def __init__(self, place: Path) -> None:
        self.place = place
        (place / "answers").mkdir()
        (place / "runs").write_text("active\n")
        for name, text in (("curl", CURL), ("systemctl", SYSTEMCTL), ("attrd_updater", ATTRD_UPDATER)):
            (place / name).write_text(text)
            (place / name).chmod(0o755)

    def answers(self, order: str, text: str) -> None:
        (self.place / "answers" / order).write_text(text)

    def run(self, program: str, *words: str, given: str = "", **env: str) -> subprocess.CompletedProcess[str]:
        place = str(self.place)
        known = {"HERE": place, "HA_RSCTMP": place, "PATH": f"{place}:{os.environ['PATH']}"}
        known["OCF_RESKEY_socket"] = f"{place}/control.sock"
        in_time = {"OCF_RESKEY_CRM_meta_timeout": "3000"}
        argv = ("sh", str(FILES / program), *words)
        return subprocess.run(
            argv, input=given, env={**known, **in_time, **env}, capture_output=True, text=True, timeout=60
        )

    def asked(self) -> list[str]:
        return (self.place / "asked").read_text().split()


@pytest.fixture
def node(tmp_path: Path) -> Node:
    return Node(tmp_path)


@pytest.mark.parametrize("program", ["postgresql", "vpc_route", "fence_primacy"])
def test_each_agent_prints_its_metadata(node: Node, program: str) -> None:
    words = ("-o", "metadata") if program.startswith("fence") else ("meta-data",)
    told = ET.fromstring(node.run(program, *words).stdout)  # noqa: S314  # written in this repository

    assert told.get("name") == program


@pytest.mark.parametrize("order", ["start", "stop", "promote", "demote", "monitor"])
def test_an_action_returns_the_failover_agents_status_and_exit_reason(node: Node, order: str) -> None:
    node.answers(order, "8 it is the primary")
    done = node.run("postgresql", order)

    assert (done.returncode, done.stderr) == (8, "ocf-exit-reason:it is the primary\n")
    assert (node.place / "runs").exists()


def test_an_empty_exit_reason_is_not_printed(node: Node) -> None:
    node.answers("monitor", "0 ")
    done = node.run("postgresql", "monitor")

    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.parametrize(("order", "code"), [("stop", 0), ("demote", 1)])
def test_postgresql_is_killed_if_the_agent_does_not_answer_stop_or_demote(
    node: Node, order: str, code: int
) -> None:
    assert node.run("postgresql", order).returncode == code
    assert not (node.place / "runs").exists()


def test_a_stop_fails_while_a_process_survives_the_kill(node: Node) -> None:
    (node.place / "runs").write_text("deactivating\n")

    assert node.run("postgresql", "stop").returncode == 1


@pytest.mark.parametrize("order", ["stop", "demote", "monitor"])
def test_the_next_agent_obeys_a_stop_that_happened_without_it(node: Node, order: str) -> None:
    """D7. A probe that finds PostgreSQL stopped takes the place of a stop."""
    world = three("quorum")
    let_decide(world, "pacemaker")
    world.nodes["db1"].agent.ask_for_pacemaker("monitor", "")
    world.stop_agent("db1")
    JsonStateFiles(node.place).save(STATE_FILE, world.nodes["db1"].run_files.load(STATE_FILE))
    (node.place / "runs").unlink()

    node.run("postgresql", order)
    world.postgres("db1").state = ServerState.STOPPED
    world.nodes["db1"].run_files.save(STATE_FILE, JsonStateFiles(node.place).load(STATE_FILE))
    world.start_agent("db1")
    world.run(30)

    assert world.postgres("db1").state is ServerState.STOPPED
    assert world.lease().holder is None


@pytest.mark.parametrize(
    ("state", "interval_ms", "code"),
    [("active", 0, 1), ("activating", 0, 1), ("inactive", 0, 7), ("failed", 0, 7), ("inactive", 3000, 1)],
)
def test_monitor_fails_without_an_answer_unless_a_probe_finds_postgresql_stopped(
    node: Node, state: str, interval_ms: int, code: int
) -> None:
    (node.place / "runs").write_text(f"{state}\n")
    (node.place / "primacy-agent-given-up").touch()  # so that it asks only once

    assert node.run("postgresql", "monitor", OCF_RESKEY_CRM_meta_interval=str(interval_ms)).returncode == code
    assert JsonStateFiles(node.place).load(STATE_FILE) is None


def test_monitor_withdraws_the_promotion_score_only_if_the_agent_does_not_answer(node: Node) -> None:
    attribute = node.place / "attribute"
    node.answers("monitor", "8 ")
    node.run("postgresql", "monitor", OCF_RESKEY_CRM_meta_interval="3000")
    assert not attribute.exists()

    (node.place / "answers/monitor").unlink()
    node.run("postgresql", "monitor", OCF_RESKEY_CRM_meta_interval="3000")

    assert attribute.read_text().split() == ["--name", SCORE, f"--update={NEVER}"]


@pytest.mark.parametrize("has_answered_since", [False, True])
def test_an_agent_that_a_monitor_has_given_up_on_is_asked_only_once(
    node: Node, has_answered_since: bool
) -> None:
    node.run("postgresql", "monitor", OCF_RESKEY_CRM_meta_interval="3000")
    if has_answered_since:
        node.answers("start", "0 ")
        node.run("postgresql", "start")

    node.run("postgresql", "stop", OCF_RESKEY_CRM_meta_timeout="11000")

    assert (node.asked().count("http://agent/pacemaker/stop") > 1) == has_answered_since
    assert not (node.place / "runs").exists()


def test_the_route_monitor_follows_ec2_and_tolerates_an_api_outage(node: Node) -> None:
    later = {"OCF_RESKEY_CRM_meta_interval": "30000"}
    assert node.run("vpc_route", "monitor").returncode == 7
    assert not (node.place / "asked").exists()
    node.answers("route", "0")
    assert node.run("vpc_route", "start").returncode == 0
    for answer, code in (("0", 0), ("7 it leads to db2", 7), ("1 EC2 does not answer", 0)):
        node.answers("route-monitor", answer)
        assert node.run("vpc_route", "monitor", **later).returncode == code
    assert node.run("vpc_route", "monitor").returncode == 7
    assert node.run("vpc_route", "stop").returncode == 0
    assert node.run("vpc_route", "monitor", **later).returncode == 7


@pytest.mark.parametrize(
    ("action", "path", "answer", "code"),
    [
        ("off", "fence-off?node=db2", "0 ", 0),
        ("off", "fence-off?node=db2", "1 EC2 refuses", 1),
        ("status", "fence-status?node=db2", "0", 2),
        ("status", "fence-status?node=db2", "2", 0),
        ("status", "fence-status?node=db2", "1 EC2 does not answer", 1),
        ("monitor", "fence-monitor", "0", 0),
    ],
)
def test_the_fence_agent_returns_the_standard_exit_codes(
    node: Node, action: str, path: str, answer: str, code: int
) -> None:
    node.answers(path, answer)
    done = node.run("fence_primacy", given=f"action={action}\nnodename=db2\nport=db2\n")

    assert done.returncode == code
    assert done.stderr.strip() == answer[2:]
    assert done.stderr == "" or answer[2:]
    assert node.asked() == [f"http://agent/pacemaker/{path}"]


def test_fencing_fails_if_the_agent_does_not_answer(node: Node) -> None:
    assert node.run("fence_primacy", given="action=off\nport=db2\n").returncode == 1
