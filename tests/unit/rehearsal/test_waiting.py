"""Waits end early when their condition can no longer come true, and only then."""

from __future__ import annotations

import subprocess
import sys
from concurrent.futures import Future
from dataclasses import dataclass, field
from types import SimpleNamespace
from typing import Any

import pytest
from click.testing import CliRunner

from ec2_lab import control
from ec2_lab.errors import NoSuchLab
from failover_agent.core.requests import Impossible, OperatorRequest
from failover_agent.runtime.commands.command import member
from primacy.node.ctl import main as ctl
from rehearsal import dead_ends, waiting
from rehearsal.clients.recorder import Recorder
from rehearsal.cluster import Cluster
from rehearsal.errors import BuildFailed, DeadEnd, WaitTimedOut
from rehearsal.lab import Lab
from rehearsal.pair import Pair
from rehearsal.waiting import CHECK_EVERY_S, wait_for

ACTIVE = "Result=success ActiveState=active\n"
FAILED = "Result=exit-code ActiveState=failed\n"
STOPPED = "Result=success ActiveState=inactive\n"
CRASH = f"ImportError: no such name\n{dead_ends.CRASHED}.\nStarting failover-agent.service\n"
KILL = "failover-agent.service: Failed with result 'signal'.\n"
LOOPS = ACTIVE * 2 + CRASH * dead_ends.CRASHES


@dataclass
class Clock:
    now: float = 0.0

    def monotonic(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += seconds


@pytest.fixture(autouse=True)
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    monkeypatch.setattr(waiting, "time", made := Clock())
    return made


@dataclass(eq=False)
class SilentLab:
    """Hosts whose agents never respond. `says` is the output or the error of any command on one."""

    says: dict[str, str | BuildFailed]
    state: str = "running"
    commands: list[str] = field(default_factory=list)
    name = "mine"

    def hosts(self) -> list[dict[str, str]]:
        return [{"name": name, "state": self.state} for name in (*self.says, "app1")]

    def running(self, _prefix: str) -> list[str]:
        return []

    def named(self, host: str) -> str:
        return host

    def execute(self, host: str, *argv: str, **_: object) -> str:
        self.commands.append(argv[0])
        if isinstance(said := self.says[host], BuildFailed):
            raise said
        return said


def cluster_of(state: str = "running", **says: str | BuildFailed) -> Any:
    lab: Any = SilentLab(says, state)
    return Cluster(lab)


def never_again() -> None:
    raise DeadEnd("it is gone", hint="Type this.")


def test_the_error_says_what_was_awaited_why_it_cannot_come_and_what_to_type() -> None:
    with pytest.raises(DeadEnd) as end:
        wait_for("a primary", lambda: None, 900, check=never_again)

    assert str(end.value) == "gave up after 10 s of waiting for a primary: it is gone\nHINT: Type this."


def test_a_look_can_end_the_wait_at_once() -> None:
    with pytest.raises(DeadEnd, match="after 0 s of waiting for a write: it is gone"):
        wait_for("a write", never_again, 900)


def test_a_condition_that_came_true_just_before_the_check_counts() -> None:
    done = []

    def finish() -> None:
        done.append("result")
        never_again()

    assert wait_for("a result", lambda: done, 900, check=finish) == ["result"]


def test_a_wait_starts_one_process_per_node_and_check() -> None:
    cluster = cluster_of(db1=ACTIVE * 2)

    with pytest.raises(WaitTimedOut):
        cluster.wait_until_healthy(1, timeout_s=6.5 * CHECK_EVERY_S)

    assert len(cluster.lab.commands) == 6


@pytest.mark.parametrize(
    ("said", "why"),
    [
        (LOOPS, "the agent has crashed 5 times during this wait:(?s:.*)ImportError"),
        (ACTIVE + FAILED, "failover-agent.service has failed"),
        (FAILED + STOPPED, "failover-gate.service has failed"),
    ],
    ids=["crash loop", "agent", "gate"],
)
def test_a_lost_agent_ends_only_the_waits_that_need_it(said: str, why: str) -> None:
    cluster = cluster_of(db1=ACTIVE * 2, db2=said, db3=ACTIVE * 2)

    for wait in (lambda: cluster.wait_until_healthy(3), lambda: cluster.wait_until_streaming("db2", 0)):
        with pytest.raises(DeadEnd, match=f"on db2, {why}") as end:
            wait()
        assert "./run lab --lab mine exec db2 -- journalctl" in end.value.hint
    for wait in (cluster.primary, cluster.successor, lambda: cluster.wait_until_streaming("db1", 0)):
        with pytest.raises(WaitTimedOut):
            wait()


def test_no_primary_comes_once_every_agent_is_lost() -> None:
    with pytest.raises(DeadEnd, match="a primary: on db1"):
        cluster_of(db1=LOOPS, db2=LOOPS).primary()


def test_a_pair_needs_the_agents_of_both_clusters() -> None:
    with pytest.raises(DeadEnd, match="on db1"):
        Pair(cluster_of(db1=ACTIVE * 2), cluster_of(db1=LOOPS)).wait_until_healthy(1)


@pytest.mark.parametrize(
    ("state", "said"),
    [
        ("off", LOOPS),
        ("paused", LOOPS),
        ("running", ""),
        ("running", BuildFailed("did not finish within 5 s", hint="")),
        ("running", ACTIVE + STOPPED),
        ("running", ACTIVE + "Result=timeout ActiveState=failed\n"),
        ("running", ACTIVE + "Result=exit-code ActiveState=activating\n" + CRASH * (dead_ends.CRASHES - 1)),
        ("running", ACTIVE + "Result=signal ActiveState=failed\n" + KILL * 20),
    ],
    ids=["off", "paused", "booting", "busy", "stopped", "stopped slowly", "a few crashes", "kill points"],
)
def test_an_unknown_or_transient_state_is_no_dead_end(state: str, said: str | BuildFailed) -> None:
    with pytest.raises(WaitTimedOut):
        cluster_of(state, db1=said).wait_until_healthy(1)


def test_a_host_that_does_not_exist_never_joins() -> None:
    cluster = cluster_of(db1=ACTIVE * 2, db2=ACTIVE * 2)

    with pytest.raises(DeadEnd, match="it takes 3 of the database nodes, and the lab has 2"):
        cluster.wait_until_healthy(3)
    with pytest.raises(DeadEnd, match="hosts named db3, and the lab has 0"):
        cluster.wait_until_streaming("db3", 0)


@pytest.mark.parametrize(
    ("cause", "error"),
    [(FileNotFoundError, DeadEnd), (ConnectionRefusedError, DeadEnd), (BlockingIOError, WaitTimedOut)],
)
def test_a_lab_that_is_gone_is_a_dead_end_and_a_busy_one_is_not(monkeypatch, cause, error) -> None:
    def call(*_: object) -> None:
        raise NoSuchLab("lab mine is not up", hint="start it") from cause()

    monkeypatch.setattr(control, "call", call)

    with pytest.raises(error):
        wait_for("a write", lambda: None, 60, check=Cluster(Lab("mine")).needs())


def test_a_usage_error_and_an_unknown_node_are_not_retried() -> None:
    usage = CliRunner().invoke(ctl.main, ["config", "--mode", "fast"], prog_name="failoverctl").stderr
    with pytest.raises(Impossible) as unknown:
        member(OperatorRequest("switchover", {"to": "db9"}), "to", ["db1"])

    for refusal in (usage, str(unknown.value.error)):
        cluster = cluster_of(db1=BuildFailed(refusal, hint=""))
        with pytest.raises(DeadEnd, match="failoverctl anything"):
            cluster.order("db1", "anything")
        assert cluster.lab.commands == ["failoverctl"]


def test_any_other_refusal_is_retried() -> None:
    with pytest.raises(WaitTimedOut):
        cluster_of(db1=BuildFailed("db2 does not stream", hint="")).order("db1", "switchover")


def test_a_command_that_has_ended_is_a_dead_end() -> None:
    command: Future[str] = Future()
    dead_ends.end_of(command)()

    command.set_result("BackupRuns")

    with pytest.raises(DeadEnd, match="has ended: BackupRuns"):
        dead_ends.end_of(command)()


def test_a_process_is_a_dead_end_only_once_it_has_failed() -> None:
    def ended_with(status: int) -> subprocess.Popen[str]:
        words = ["sh", "-c", f"echo refused; exit {status}"]
        process = subprocess.Popen(words, stdout=subprocess.PIPE, text=True)
        process.wait()
        return process

    with ended_with(0) as done:
        dead_ends.failure_of(done)()
    with pytest.raises(DeadEnd, match="exited with 1: refused"):
        dead_ends.failure_of(ended_with(1))()


def recorder_of(program: str) -> Recorder:
    """Return a recorder whose client reports one write, and then runs `program`."""
    ack = """print('["writer", 1, 1.0, 1.1, "db1", 1]', flush=True)"""
    command = [sys.executable, "-c", f"import sys; {ack}; {program}"]
    lab: Any = SimpleNamespace(name="mine", named=str, command=lambda *_: command)
    return Recorder(lab, "app1", {})


def test_a_wait_for_a_write_ends_with_the_client(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.undo()  # the client is a real process

    with recorder_of("sys.exit(3)") as recorder, pytest.raises(DeadEnd, match="on app1 exited with 3"):
        wait_for("a write", lambda: recorder.acked_since(2.0), 900, every_s=0.01)


def test_the_writes_of_a_stopped_client_stay_readable(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.undo()

    with recorder_of("sys.stdin.read()") as recorder:
        pass

    assert recorder.acked_since(0.0)
