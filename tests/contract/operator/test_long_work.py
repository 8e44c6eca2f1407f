"""Long commands outlive their connection, and are found again. Ctrl-C still ends them."""

from __future__ import annotations

import json
import os
import select
import signal
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from primacy.cli.cluster import lasting
from primacy.node import long_work
from rehearsal.waiting import wait_for
from tests.support.one_agent import OneAgent, one_agent

from .test_ssh import Site, site

__all__ = ["site"]

pytestmark = pytest.mark.slow

# `failoverctl`, with a comparison and a backup that last until the test lets them end.
FAILOVERCTL = """
import pathlib, sys, time
from primacy.node.backup import repository
from primacy.node.ctl import backup
from primacy.node.ctl.main import main
from primacy.node.verify import run
from primacy.node.verify.report import Node, Report
place = pathlib.Path(sys.argv[0]).parent
def verify(_plan, _agent, _request, progress):
    progress("comparing", 1, 4)
    with (place / "starts").open("a") as starts:
        print("started", file=starts)
    while not (place / "end").exists():
        time.sleep(0.05)
    return Report(Node("db1", "equal"), [Node("db2", "differs")], quick=False)
run.verify = verify
backup._settings_of_primary = lambda *_: None
repository.Repository = lambda _: verify(None, None, None, print) and sys.exit()
run.plan_of = lambda _: None
main()
"""
# A migration's program, with a check that lasts as long, and repeats its options.
MIGRATION = """
import pathlib, sys, time
from primacy.node.migrate import main as program, commands, stall
place = pathlib.Path(sys.argv[0]).parent
stall.STALLED_S = float(sys.argv.pop(1))
def check(_node, options):
    with (place / "starts").open("a") as starts:
        print("started", file=starts)
    while not (place / "end").exists():
        time.sleep(0.05)
    return {"databases": options.databases}
commands.check = check
program._become_postgres = lambda: None
from primacy.node import main
sys.argv.insert(1, "migrate")
main.main()
"""
DIFFERS = 3
SOON_S = 120


class Node:
    def __init__(self, place: Path, agent: OneAgent) -> None:
        self.place = place
        self.agent = agent
        self.home = long_work.home_of(agent.socket)
        (place / "ctl.py").write_text(FAILOVERCTL)
        self.argv = [sys.executable, str(place / "ctl.py"), "--config", str(agent.config)]

    def start(self, *args: str) -> subprocess.Popen[str]:
        pipe = subprocess.PIPE
        return subprocess.Popen([*self.argv, *args], stdout=pipe, stderr=pipe, text=True)

    def starts(self) -> int:
        path = self.place / "starts"
        return len(path.read_text().split()) if path.exists() else 0

    def running(self) -> list[long_work.Work]:
        return [work for work in long_work.all_work(self.home) if work.is_running()]

    def end(self) -> None:
        (self.place / "end").touch()


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    place = tmp_path / "n"
    place.mkdir()
    with one_agent(place) as agent:
        one = Node(place, agent)
        yield one
    one.end()


def test_the_same_command_finds_the_work_after_a_hangup_and_follow_finds_its_result(node: Node) -> None:
    with node.start("verify") as first:
        wait_for("the start", node.starts, SOON_S)
        first.send_signal(signal.SIGHUP)
    node.agent.answers["/cluster"] = lambda _: {"members": []}
    (shown,) = json.loads(node.agent.run("status", "--json").stdout)["running_here"]
    assert "25 %" in shown["progress"]

    with node.start("verify") as second:
        assert "running already" in second.stderr.readline()
        node.end()
        result = second.communicate(timeout=SOON_S)[0]
    with node.start("follow") as third:
        assert third.communicate(timeout=SOON_S)[0] == result != ""

    assert (node.starts(), second.returncode, third.returncode) == (1, DIFFERS, DIFFERS)


@pytest.mark.parametrize(("command", "hangs_up"), [("verify", False), ("backup create", True)])
def test_a_second_command_does_its_own_work(node: Node, command: str, hangs_up: bool) -> None:
    """Only a verification that nobody waits for is joined. An earlier backup lacks the latest commits."""
    with node.start(*command.split()) as first:
        wait_for("the start", node.starts, SOON_S)
        if hangs_up:
            first.send_signal(signal.SIGHUP)
            first.wait(SOON_S)

        with node.start(*command.split()):
            try:
                wait_for("the second start", lambda: node.starts() == 2, SOON_S)
            finally:
                node.end()


@pytest.mark.parametrize(
    ("cgroup", "stays"),
    [
        ("0::/system.slice/nightly-verify.service\n", True),
        ("0::/system.slice/ssh.service\n", False),
        ("0::/user.slice/user-1000.slice/session-4.scope\n", False),
    ],
)
def test_work_stays_in_the_unit_that_started_it_unless_that_is_a_login(cgroup: str, stays: bool) -> None:
    assert long_work.is_callers_unit(cgroup) is stays


@pytest.mark.parametrize(("number", "status"), [(signal.SIGINT, 1), (signal.SIGTERM, 143)])
def test_ctrl_c_and_kill_end_the_work(node: Node, number: signal.Signals, status: int) -> None:
    with node.start("verify") as process:
        wait_for("the start", node.starts, SOON_S)
        process.send_signal(number)

        assert (process.wait(SOON_S), node.running()) == (status, [])


def start_remotely(site: Site, node: Node) -> subprocess.Popen[str]:
    site.failoverctl("db1", f'exec {" ".join(node.argv)} "$@"')
    process = site.start("ctl", "verify")
    wait_for("the start", node.starts, SOON_S)
    return process


def test_primacy_ctl_reconnects_and_starts_nothing_again(site: Site, node: Node) -> None:
    with start_remotely(site, node) as process:
        logins = site.db1.logins
        site.db1.drop_connections()
        wait_for("a new connection", lambda: site.db1.logins > logins, SOON_S)
        node.end()
        result = process.communicate(timeout=SOON_S)[0]

    assert (process.returncode, node.starts(), result.count("db2: differs")) == (DIFFERS, 1, 1)


def test_primacy_ctl_prints_no_line_twice_after_it_has_reconnected(site: Site, node: Node) -> None:
    # One stream, as on a terminal: this SSH server sends standard error only at the end.
    site.failoverctl("db1", f'exec {" ".join(node.argv)} "$@" 2>&1')
    with site.start("ctl", "verify") as process:
        try:
            assert select.select([process.stdout], [], [], SOON_S)[0]
            first = process.stdout.readline()
            site.db1.drop_connections()
        finally:
            node.end()
        later = process.communicate(timeout=SOON_S)[0]

    assert "25 %" in first
    assert (process.returncode, later.count(first), later.count("db2: differs")) == (DIFFERS, 0, 1)


def check_remotely(site: Site, node: Node, stalled_s: float) -> dict[str, object]:
    site.failoverctl("db1", f'exec {" ".join(node.argv)} "$@"')
    (node.place / "migration.py").write_text(MIGRATION)
    argv = [sys.executable, str(node.place / "migration.py"), str(stalled_s), *node.argv[2:], "check"]
    options = json.dumps({"source": "", "databases": ["shop"]})
    return dict(json.loads(lasting.run(site.cluster, site.cluster.node("db1"), argv, SOON_S, options).stdout))


def test_a_migrations_check_outlives_its_connection(site: Site, node: Node) -> None:
    with ThreadPoolExecutor(1) as pool:
        answer = pool.submit(check_remotely, site, node, SOON_S)
        wait_for("the start", lambda: node.starts() or (answer.done() and answer.result()), SOON_S)
        site.db1.drop_connections()
        node.end()

    assert (answer.result(), node.starts()) == ({"databases": ["shop"]}, 1)


def test_a_migrations_check_that_hangs_is_ended(site: Site, node: Node) -> None:
    assert check_remotely(site, node, 0.5)["error"] == "CheckFailed"


def test_ctrl_c_on_primacy_ctl_ends_the_work(site: Site, node: Node) -> None:
    with start_remotely(site, node) as process:
        os.kill(process.pid, signal.SIGINT)
        process.communicate(timeout=SOON_S)

    wait_for("the end of the work", lambda: not node.running(), SOON_S)
