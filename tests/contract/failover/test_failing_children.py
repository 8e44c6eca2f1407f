"""Children of a real postmaster that crash (N3) or hang (N4)."""

from __future__ import annotations

import contextlib
import os
import signal
import socket
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from failover_agent.adapters.postgres.replication import receiver
from failover_agent.adapters.postgres.server import process
from failover_agent.adapters.postgres.server.crashes import WITNESSES
from failover_agent.core.model import Server, ServerState
from primacy_base.common.wait import poll
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import Node, empty_nodes, look, until

pytestmark = pytest.mark.lab

RECEIVER_TIMEOUT_S = 2
WATCHED_S = 1.0  # for the watch to find a new server's children


@pytest.fixture(scope="module")
def nodes() -> Iterator[tuple[Node, Node]]:
    with empty_nodes() as (db1, db2):
        db1.postgres.init(lambda _: None)
        for node in (db1, db2):
            with node.plan.config_file.open("a") as config:
                config.write(f"authentication_timeout=600s\nwal_receiver_timeout={RECEIVER_TIMEOUT_S}s\n")
            node.postgres.on_death(lambda: None)
        db1.postgres.start_primary()
        with entered(db2.namespace):
            db2.postgres.clone("db1", lambda _: None)
        yield db1, db2


@pytest.fixture
def pair(nodes: tuple[Node, Node]) -> tuple[Node, Node]:
    """Both running, whatever the last test has left."""
    db1, db2 = nodes
    if is_stopped(db1):
        db1.postgres.start_primary()
    if is_stopped(db2):
        db2.postgres.start_standby("db1")
    until(lambda: look(db2).streaming)
    threading.Event().wait(WATCHED_S)
    return nodes


def is_stopped(node: Node) -> bool:
    server = node.postgres.observe(fresh=True)
    return isinstance(server, Server) and server.state is ServerState.STOPPED


def postmaster_of(node: Node) -> int:
    return int((node.plan.data_dir / "postmaster.pid").read_text().split()[0])


def child(node: Node, kind: str) -> int:
    (pid,) = process.children(node.unit, kind)
    return pid


@contextlib.contextmanager
def silent_connection(node: Node) -> Iterator[None]:
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(f"{node.plan.socket_dir}/.s.PGSQL.{node.plan.port}")
        yield


@pytest.mark.parametrize(
    ("name", "kind"),
    [("db1", "walwriter"), ("db1", "checkpointer"), ("db1", "walsender"), ("db2", "startup")],
)
def test_a_crashed_server_does_not_wait_for_a_silent_connection(
    pair: tuple[Node, Node], name: str, kind: str
) -> None:
    (node,) = (node for node in pair if node.name == name)
    postmaster = postmaster_of(node)
    victim = child(node, kind)
    # A suspended child keeps the postmaster accepting connections, as one that is slow to exit does.
    last = child(node, WITNESSES[1])
    os.kill(last, signal.SIGSTOP)

    os.kill(victim, signal.SIGKILL)
    until(lambda: not process.children(node.unit, WITNESSES[0]))
    before = process.forked(node.unit, postmaster)
    with silent_connection(node):
        # Or the postmaster has killed the suspended child, after 5 s on a busy machine.
        until(lambda: bool(process.forked(node.unit, postmaster) - before) or is_stopped(node))
        process.signals(last, signal.SIGCONT)
        until(lambda: is_stopped(node), 60)

    assert look(node).crashed
    assert f"(PID {victim}) was terminated by signal 9" in node.unit.output(0)


def test_the_watch_of_a_standby_sleeps_and_that_of_a_primary_does_not(pair: tuple[Node, Node]) -> None:
    def wakeups() -> list[int]:
        watches = [thread for thread in threading.enumerate() if thread.name == "crash-watch"][-len(pair) :]
        statuses = (Path(f"/proc/self/task/{watch.native_id}/status").read_text() for watch in watches)
        return [int(status.partition("\nvoluntary_ctxt_switches:")[2].split()[0]) for status in statuses]

    def only_the_primarys_wakes() -> bool:
        on_db1, on_db2 = wakeups()
        until(lambda: wakeups()[0] >= on_db1 + 20)
        return wakeups()[1] == on_db2

    until(only_the_primarys_wakes)


def test_a_crash_is_recognized_if_the_postmaster_exits_unaided(pair: tuple[Node, Node]) -> None:
    db1, _ = pair
    os.kill(child(db1, "walwriter"), signal.SIGKILL)

    until(lambda: is_stopped(db1))
    assert look(db1).crashed


def test_a_killed_postmaster_is_no_crash_of_a_child(pair: tuple[Node, Node]) -> None:
    db1, _ = pair
    os.kill(postmaster_of(db1), signal.SIGKILL)

    until(lambda: not db1.unit.processes())
    assert not look(db1).crashed


@pytest.mark.guard
def test_a_shutdown_is_left_alone(pair: tuple[Node, Node]) -> None:
    db1, _ = pair
    postmaster = postmaster_of(db1)
    os.kill(postmaster, signal.SIGINT)

    until(lambda: not db1.unit.processes())
    assert (look(db1).clean, look(db1).crashed) == (True, False)
    assert process.status(db1.plan) == "", "a killed postmaster leaves its lock file"


@pytest.mark.guard
def test_a_background_writer_that_is_replaced_is_no_crash(pair: tuple[Node, Node]) -> None:
    db1, _ = pair
    postmaster = postmaster_of(db1)
    os.kill(child(db1, "background writer"), signal.SIGTERM)

    assert not process.wait_for_end(postmaster, WATCHED_S)


@pytest.mark.parametrize("delay", ["0", "1h"])
def test_the_receiver_of_an_idle_primary_is_not_taken_for_hung(pair: tuple[Node, Node], delay: str) -> None:
    db1, db2 = pair
    db2.sql(f"ALTER SYSTEM SET recovery_min_apply_delay = '{delay}'")
    db2.sql("SELECT pg_reload_conf()")
    db1.sql("SELECT txid_current()")
    try:
        looks = [look(db2) for _ in poll(RECEIVER_TIMEOUT_S + receiver.GRACE_S + 2, 0.2)]
    finally:
        db2.sql("ALTER SYSTEM RESET recovery_min_apply_delay")
        db2.sql("SELECT pg_reload_conf()")

    assert not any(server.receiver_hung_s for server in looks)


def test_a_suspended_receiver_is_not_streaming_and_is_replaced(pair: tuple[Node, Node]) -> None:
    _, db2 = pair
    postmaster = postmaster_of(db2)
    hung = child(db2, "walreceiver")
    os.kill(hung, signal.SIGSTOP)

    until(lambda: not look(db2).streaming, 60)
    assert look(db2).receiver_hung_s

    db2.postgres.end_wal_receiver(kill=False)
    until(lambda: look(db2).streaming)
    assert child(db2, "walreceiver") != hung
    assert postmaster_of(db2) == postmaster


def test_a_suspended_receiver_does_not_hold_up_a_seal(pair: tuple[Node, Node]) -> None:
    _, db2 = pair
    os.kill(child(db2, "walreceiver"), signal.SIGSTOP)

    with entered(db2.namespace):
        db2.postgres.block_peer("db1")
        assert receiver.receivers(db2.unit) == []
        db2.postgres.unblock_peer()
    db2.postgres.follow("db1")
