"""A real server's long work runs for as long as it advances, and is ended once it does not.

The limits are lowered. Replay is made slow by a restore_command that sleeps before every segment.
"""

from __future__ import annotations

import contextlib
import os
import signal
import threading
from collections.abc import Iterator
from dataclasses import replace

import pytest

from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.adapters.postgres import LocalPostgres
from failover_agent.adapters.postgres.server import control, long_work, process
from failover_agent.core.model import ServerState
from failover_agent.core.monitoring.work import Work
from failover_agent.errors import PostgresFailed
from primacy_base.common import progress, wait
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import Node, all_received, empty_nodes, look, until

pytestmark = pytest.mark.lab

STALL_S = 3.0
SEGMENTS = 14
UNLOGGED_RELATIONS = 2000
# On a busy machine, one fsync can take longer than the lowered limit.
SLOW_ARCHIVE = "fsync = off\nrestore_command = 'case %f in *.history) ;; *) sleep 0.5;; esac; false'"


@pytest.fixture(scope="module")
def nodes() -> Iterator[tuple[Node, Node]]:
    with empty_nodes() as (db1, db2):
        db1.postgres.init(lambda _: None)
        db1.postgres.start_primary()
        yield db1, db2


@pytest.fixture(scope="module")
def primary(nodes: tuple[Node, Node]) -> Node:
    return nodes[0]


@pytest.fixture
def standby(nodes: tuple[Node, Node]) -> Iterator[Node]:
    db1, db2 = nodes
    with entered(db2.namespace):
        db2.postgres.clone("db1", lambda _: None)
    db2.postgres.start_standby("db1")
    all_received(db2, db1)
    yield db2
    db2.postgres.kill()


def write_segments(primary: Node) -> None:
    """A standby that has replayed these is not consistent before their end: a table is dropped in each."""
    for _ in range(SEGMENTS):
        primary.sql("CREATE TABLE passing (i int)")
        primary.sql("SELECT pg_switch_wal()")
        primary.sql("DROP TABLE passing")


def soon() -> float:
    return SystemClock().now() + 60


def configure(node: Node, line: str) -> None:
    """Set this for the node's present data directory."""
    with (node.plan.data_dir / "postgresql.auto.conf").open("a") as config:
        config.write(f"{line}\n")


@contextlib.contextmanager
def watching(node: Node) -> Iterator[list[Work]]:
    """Collect what the node shows of its work meanwhile."""
    seen: list[Work] = []
    is_over = threading.Event()

    def watch() -> None:
        while not is_over.wait(0.1):
            if work := node.postgres.current_work():
                seen.append(work)

    threading.Thread(target=watch, daemon=True).start()
    try:
        yield seen
    finally:
        is_over.set()


@contextlib.contextmanager
def frozen(node: Node, kind: str) -> Iterator[None]:
    (pid,) = process.children(node.unit, kind)
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        process.signals(pid, signal.SIGCONT)


def test_a_start_outlasts_its_limit_while_it_replays_and_shows_what_is_left(
    primary: Node, standby: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    write_segments(primary)
    end = all_received(standby, primary)
    until(lambda: look(standby).replayed_lsn == end)
    standby.postgres.kill()
    configure(standby, SLOW_ARCHIVE)
    monkeypatch.setattr(control, "START_STALL_S", STALL_S)

    with watching(standby) as seen:
        standby.postgres.start_standby("")

    left = [work.left_bytes for work in seen if work.left_bytes]
    assert look(standby).state is ServerState.STANDBY
    assert seen[-1].elapsed_s > STALL_S
    assert left[0] > left[-1]
    assert standby.postgres.current_work() is None


def test_a_start_that_hangs_is_killed(standby: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    standby.postgres.kill()
    configure(standby, "restore_command = 'sleep 600'")
    monkeypatch.setattr(control, "START_STALL_S", 1.0)

    with pytest.raises(PostgresFailed):
        standby.postgres.start_standby("db1")

    assert look(standby).state is ServerState.STOPPED


def test_a_promotion_outlasts_its_limit_while_it_advances_and_the_agents_next_run_finishes_it(
    primary: Node, standby: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    standby.sql("SELECT pg_wal_replay_pause()")
    write_segments(primary)
    all_received(standby, primary)
    configure(standby, SLOW_ARCHIVE)
    standby.postgres.kill()
    standby.postgres.start_standby("")
    monkeypatch.setattr(control, "PROMOTE_STALL_S", STALL_S)

    assert standby.postgres.promote(0.05, soon(), above=1) is None
    standby = replace(standby, postgres=LocalPostgres(standby.plan, standby.unit, SystemClock()))
    standby.postgres.undo_interrupted_start()
    assert (look(standby).state, look(standby).promoting) == (ServerState.STANDBY, True)

    began = wait.now()
    standby.postgres.await_promotion(soon())

    assert wait.now() - began > STALL_S
    assert (look(standby).state, look(standby).promoting) == (ServerState.PRIMARY, True)
    assert standby.postgres.finish_promotion() == 2
    assert not look(standby).promoting
    assert standby.plan.standby_signal.exists()


def test_a_promotion_that_resets_many_unlogged_relations_advances_without_proc_io(
    primary: Node, standby: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The agent's unit may not read /proc/PID/io. Method: links to one init fork, and no replay."""
    primary.sql("CREATE UNLOGGED TABLE scratch (i int PRIMARY KEY)")
    fork = standby.plan.data_dir / primary.sql("SELECT pg_relation_filepath('scratch_pkey') || '_init'")[0][0]
    until(fork.exists)
    for number in range(UNLOGGED_RELATIONS):
        fork.with_name(f"{900_000 + number}_init").hardlink_to(fork)
    counters = progress._counters
    monkeypatch.setattr(progress, "_counters", lambda pid, file: {} if file == "io" else counters(pid, file))
    activity, _ = long_work.recovery_signs(standby.plan, standby.unit)
    before = activity()

    assert standby.postgres.promote(0.05, soon(), above=1) is None

    until(lambda: activity() != before or look(standby).state is ServerState.PRIMARY)
    assert activity() != before
    standby.postgres.await_promotion(soon())


def test_a_promotion_that_hangs_fails_and_ends_with_its_server(
    standby: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    with frozen(standby, "startup"):
        assert standby.postgres.promote(0.05, soon(), above=1) is None
        monkeypatch.setattr(control, "PROMOTE_STALL_S", 1.0)
        with pytest.raises(PostgresFailed):
            standby.postgres.await_promotion(soon())
        standby.postgres.kill()

    standby.postgres.start_standby("")

    assert (look(standby).state, look(standby).promoting) == (ServerState.STANDBY, False)


def test_a_checkpoint_that_hangs_is_shown_and_canceled(
    primary: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    primary.postgres.checkpoint()
    monkeypatch.setattr(control, "CHECKPOINT_STALL_S", 1.0)

    with frozen(primary, "checkpointer"):
        with watching(primary) as seen, pytest.raises(PostgresFailed):
            primary.postgres.checkpoint()
        until(lambda: not primary.sql("SELECT FROM pg_stat_activity WHERE query = 'CHECKPOINT'"))

    assert {work.name for work in seen} == {"checkpoint"}


@pytest.mark.parametrize("while_advancing", [True, False])
def test_a_slow_shutdown_stays_clean_only_if_the_caller_can_wait(
    standby: Node, monkeypatch: pytest.MonkeyPatch, while_advancing: bool
) -> None:
    """Method: the checkpointer is stopped for twice the limit, and its sign is a clock."""
    monkeypatch.setattr(long_work, "checkpoint_sign", lambda _unit: wait.now)
    (checkpointer,) = process.children(standby.unit, "checkpointer")
    os.kill(checkpointer, signal.SIGSTOP)
    resume = threading.Timer(2.0, process.signals, (checkpointer, signal.SIGCONT))
    resume.start()

    standby.postgres.stop(1.0, while_advancing=while_advancing)

    resume.cancel()
    assert look(standby).clean is while_advancing
