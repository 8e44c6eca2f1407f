"""A primary that is about to leave tells the watch beside a pooler, and waits for transactions."""

from __future__ import annotations

import os
import signal
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest

from failover_agent.adapters.postgres.access import poolers
from primacy_base.hosts.pool_watch import login, server
from primacy_base.hosts.pool_watch.watch import End, LoginRefused
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import MEMBERS, Node, empty_nodes, until

pytestmark = pytest.mark.lab

PORT = 5433  # the gate lets members come here
LIMIT_S = 0.5


@pytest.fixture(scope="module")
def pair() -> Iterator[tuple[Node, Node]]:
    with empty_nodes() as (db1, db2):
        hba = db1.plan.config_file.parent / "pg_hba.conf"
        with hba.open("a") as more:
            more.write("hostssl postgres all 10.9.0.0/24 scram-sha-256\n")
        db1.postgres.init(lambda _line: None)
        db1.postgres.start_primary()
        for role in (login.ROLE, "client"):
            db1.sql(f"CREATE ROLE {role} LOGIN PASSWORD 'of {role}'")
        yield db1, db2


@pytest.fixture
def secret(tmp_path: Path) -> Path:
    file = tmp_path / "secret"
    file.write_text(f"of {login.ROLE}\n")
    return file


class Watch:
    """On db2's host, until it is closed."""

    def __init__(self, host: Node, secret: Path, late_s: float = 0.0) -> None:
        with entered(host.namespace):
            self._held = server.Connection(MEMBERS["db1"], PORT, secret)
        self.heard = threading.Event()
        self.ended: list[End] = []
        self._thread = threading.Timer(late_s, lambda: self.ended.append(self._held.wait(0, self.heard.set)))
        self._thread.start()

    def hold_s(self) -> float:
        return self._held.hold_s

    def join(self) -> None:
        self._thread.join(timeout=30)
        self._held.close()


def client(host: Node) -> psycopg.Connection[tuple[int]]:
    with entered(host.namespace):
        where = f"host={MEMBERS['db1']} port={PORT} user=client dbname=postgres"
        return psycopg.connect(where, password="of client")


def end_watches(db1: Node) -> None:
    theirs = "FROM pg_stat_activity WHERE usename = 'primacy_pool_watch'"
    db1.sql(f"SELECT pg_terminate_backend(pid) {theirs}")
    until(lambda: db1.sql(f"SELECT pid {theirs}") == [])


def test_the_watch_is_notified_before_a_handover(pair: tuple[Node, Node], secret: Path) -> None:
    db1, db2 = pair
    watch = Watch(db2, secret)

    assert db1.postgres.pause_poolers(LIMIT_S) == 0

    assert watch.heard.wait(timeout=30)
    end_watches(db1)
    watch.join()
    assert watch.ended == [End.IN_ORDER]


@pytest.mark.parametrize("hold_s", [0, 100])
def test_the_notification_carries_how_long_to_hold_clients(
    pair: tuple[Node, Node], secret: Path, hold_s: int
) -> None:
    db1, db2 = pair
    watch = Watch(db2, secret)

    db1.postgres.pause_poolers(60, hold_s=hold_s)

    assert watch.heard.wait(timeout=30)
    assert watch.hold_s() == hold_s
    end_watches(db1)
    watch.join()


def test_a_long_hold_waits_for_a_watch_that_is_slow(pair: tuple[Node, Node], secret: Path) -> None:
    db1, db2 = pair
    watch = Watch(db2, secret, late_s=3 * poolers.NOTIFY_S)

    assert db1.postgres.pause_poolers(60, hold_s=100) == 0

    assert watch.heard.wait(timeout=30)
    end_watches(db1)
    watch.join()


def test_only_a_superuser_can_pause_clients(pair: tuple[Node, Node], secret: Path) -> None:
    db1, db2 = pair
    watch = Watch(db2, secret)
    with client(db2) as stranger:
        stranger.execute("NOTIFY primacy_handover")
        stranger.commit()
        asked = f"pid = {stranger.info.backend_pid} "
        theirs = "SELECT query FROM pg_stat_activity WHERE usename = 'primacy_pool_watch'"
        until(lambda: asked in str(db1.sql(theirs)))

    end_watches(db1)
    watch.join()
    assert not watch.heard.is_set()


def test_a_gate_that_closes_after_the_notification_is_detected_promptly(
    pair: tuple[Node, Node], secret: Path
) -> None:
    """The old primary spares the sockets of members, and a pooler may run beside one."""
    db1, db2 = pair
    watch = Watch(db2, secret)
    db1.postgres.pause_poolers(LIMIT_S)
    assert watch.heard.wait(timeout=30)

    with entered(db1.namespace):
        refuse = f"add rule inet refusing in tcp dport {{ 5432, {PORT} }} reject with tcp reset"
        hook = "{ type filter hook input priority -200; }"
        subprocess.run(
            ("nft", f"add table inet refusing; add chain inet refusing in {hook}; {refuse}"), check=True
        )
        shut_at = time.monotonic()
        watch.join()
        noticed_s = time.monotonic() - shut_at
        subprocess.run(("nft", "delete table inet refusing"), check=True)

    assert watch.ended == [End.RESET]
    assert noticed_s < server.KEEPALIVE_S / 2
    end_watches(db1)


def test_transactions_from_the_poolers_host_are_awaited_until_the_timeout(
    pair: tuple[Node, Node], secret: Path
) -> None:
    db1, db2 = pair
    watch, busy = Watch(db2, secret), client(db2)
    busy.execute("SELECT 1")

    assert db1.postgres.pause_poolers(LIMIT_S) == 1
    threading.Timer(0.2, busy.close).start()
    assert db1.postgres.pause_poolers(60) == 0

    end_watches(db1)
    watch.join()


def test_a_handover_does_not_wait_if_no_pooler_listens(pair: tuple[Node, Node]) -> None:
    db1, db2 = pair
    with client(db2) as busy:
        busy.execute("SELECT 1")
        began = time.monotonic()

        assert db1.postgres.pause_poolers(60) is None

        assert time.monotonic() - began < LIMIT_S * 20


def test_a_wrong_password_raises_login_refused(pair: tuple[Node, Node], tmp_path: Path) -> None:
    _, db2 = pair
    wrong = tmp_path / "wrong"
    wrong.write_text("of another cluster\n")

    with entered(db2.namespace), pytest.raises(LoginRefused, match="password authentication failed"):
        server.Connection(MEMBERS["db1"], PORT, wrong)


def test_a_server_that_hangs_after_the_login_times_out(pair: tuple[Node, Node], secret: Path) -> None:
    db1, db2 = pair
    with entered(db2.namespace):
        session = login.Session(MEMBERS["db1"], PORT, secret)
    backend = session.connection.info.backend_pid
    os.kill(backend, signal.SIGSTOP)
    try:
        with pytest.raises(TimeoutError):
            session.listen()
    finally:
        os.kill(backend, signal.SIGCONT)
        session.connection.close()
        end_watches(db1)
