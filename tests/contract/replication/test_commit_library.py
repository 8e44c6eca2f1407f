"""Nothing that a client does lets a commit succeed, or be seen, before its standby has it (S19)."""

# ruff: noqa: S608  # process IDs and LSNs
from __future__ import annotations

import contextlib
import os
import signal
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

import psycopg
import pytest
from psycopg.errors import QueryCanceled

from failover_agent.core.model import SyncSet
from failover_agent.core.replication.quorum import NO_QUORUM, waits
from tests.contract.failover.test_agents_logical import outside  # noqa: F401  # a fixture
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import SOON_S, USER, Node, empty_nodes, taken, until

pytestmark = [pytest.mark.lab, pytest.mark.guard]

INSERT = "INSERT INTO t VALUES (1)"
COMMITS = {  # what precedes the wait, and the statement that waits
    "autocommit": ((), INSERT),
    "explicit": (("BEGIN", INSERT), "COMMIT"),
    "procedure": ((), f"DO $$ BEGIN {INSERT}; COMMIT; END $$"),
    "prepare": (("BEGIN", INSERT), "PREPARE TRANSACTION 'p'"),
    "commit prepared": (
        ("SET synchronous_commit = local", "BEGIN", INSERT, "PREPARE TRANSACTION 'p'", "RESET ALL"),
        "COMMIT PREPARED 'p'",
    ),
}
SETTINGS = "max_prepared_transactions = 2\nwal_level = logical\n"


@pytest.fixture(scope="module")
def pair() -> Iterator[tuple[Node, Node]]:
    with empty_nodes() as (db1, db2):
        for node in (db1, db2):
            node.plan.config_file.write_text(node.plan.config_file.read_text() + SETTINGS)
        db1.postgres.init(lambda _: None)
        db1.postgres.start_primary()
        db1.sql("CREATE TABLE t (i int)")
        with entered(db2.namespace):
            db2.postgres.clone("db1", lambda _: None)
        db2.postgres.start_standby("db1")
        yield db1, db2


@pytest.fixture
def primary(pair) -> Iterator[Node]:
    """A primary whose commits wait for a standby that is not there."""
    db1, _ = pair
    taken(lambda: db1.postgres.set_sync(waits(["db3"], 1)))
    yield db1
    let_through(db1)
    for (name,) in db1.sql("SELECT gid FROM pg_prepared_xacts"):
        db1.sql(f"ROLLBACK PREPARED '{name}'")
    db1.sql("TRUNCATE t")


def let_through(node: Node) -> None:
    taken(lambda: node.postgres.set_sync(NO_QUORUM))


def connect(node: Node, database: str = USER) -> psycopg.Connection:
    return psycopg.connect(host=str(node.plan.socket_dir), user=USER, dbname=database, autocommit=True)


def rows(node: Node) -> int:
    return node.sql("SELECT count(*) FROM t")[0][0]


class Client:
    def __init__(self, node: Node, before=(), statement: str = INSERT) -> None:
        self._node = node
        self.connection = connect(node)
        self.pid = self.connection.info.backend_pid
        self.warnings: list[str] = []
        self.connection.add_notice_handler(lambda notice: self.warnings.append(notice.message_primary))
        for one in before:
            self.connection.execute(one)
        self.result: Future = ThreadPoolExecutor(1).submit(self.connection.execute, statement)

    def waits_for(self, event: str = "SyncRep") -> bool:
        """True once the server has handled every signal that was sent so far, and sleeps in this wait."""
        query = f"SELECT wait_event FROM pg_stat_activity WHERE pid = {self.pid}"
        until(lambda: self.result.done() or (self._sleeps() and self._node.sql(query) == [(event,)]))
        return not self.result.done()

    def _sleeps(self) -> bool:
        with contextlib.suppress(OSError):
            fields = dict(
                line.split(":\t") for line in Path(f"/proc/{self.pid}/status").read_text().splitlines()
            )
            return fields["State"].startswith("S") and not int(fields["ShdPnd"], 16)
        return False


def cancel(client: Client, _: Node) -> None:
    client.connection.cancel_safe()


def terminate(client: Client, node: Node) -> None:
    node.sql(f"SELECT pg_terminate_backend({client.pid})")


@pytest.mark.parametrize("interrupt", [cancel, terminate])
@pytest.mark.parametrize("kind", COMMITS)
def test_an_interrupted_commit_keeps_waiting_and_stays_invisible(primary, kind, interrupt):
    client = Client(primary, *COMMITS[kind])
    assert client.waits_for()

    interrupt(client, primary)

    assert client.waits_for()
    assert (rows(primary), client.warnings) == (0, [])


@pytest.mark.parametrize("interrupt", [cancel, terminate])
def test_with_the_library_switched_off_postgresql_shows_the_row(primary, interrupt):
    client = Client(primary, ["SET primacy_commit.enabled = off"])
    assert client.waits_for()

    interrupt(client, primary)

    assert not client.waits_for()
    until(lambda: rows(primary) == 1)


def test_a_canceled_commit_succeeds_once_the_standby_has_it_and_cancels_nothing_later(primary):
    client = Client(primary, ["SET log_min_duration_statement = 0"])  # logging looks for a pending cancel
    assert client.waits_for()
    cancel(client, primary)

    taken(lambda: primary.postgres.set_sync(waits(["db2"], 1)))

    assert client.result.result(SOON_S).rowcount == 1
    assert client.connection.execute("SELECT count(*) FROM t, pg_sleep(0.05)").fetchone() == (1,)


def test_a_terminated_session_ends_after_its_commit(primary):
    client = Client(primary)
    assert client.waits_for()
    terminate(client, primary)

    let_through(primary)

    until(lambda: not primary.sql(f"SELECT FROM pg_stat_activity WHERE pid = {client.pid}"))
    assert rows(primary) == 1


def test_statement_timeout_ends_a_procedure_only_after_its_commit(primary):
    endless = f"DO $$ BEGIN {INSERT}; COMMIT; PERFORM pg_sleep(3600); END $$"
    client = Client(primary, ["SET statement_timeout = '1s'"], endless)
    is_overdue = f"SELECT now() - query_start > '1.2 s' FROM pg_stat_activity WHERE pid = {client.pid}"
    until(lambda: primary.sql(is_overdue) == [(True,)])
    assert client.waits_for()

    let_through(primary)

    assert isinstance(client.result.exception(SOON_S), QueryCanceled)
    assert rows(primary) == 1


def test_a_query_can_still_be_canceled_in_a_session_that_has_committed(primary):
    before = ("SET synchronous_commit = local", INSERT)
    client = Client(primary, before, "INSERT INTO t SELECT 2 FROM pg_sleep(3600)")
    assert client.waits_for("PgSleep")

    cancel(client, primary)

    assert isinstance(client.result.exception(SOON_S), QueryCanceled)
    assert rows(primary) == 1


def test_a_shutdown_does_not_wait_for_the_standby(primary):
    client = Client(primary)
    assert client.waits_for()
    postmaster = int((primary.plan.data_dir / "postmaster.pid").read_text().split()[0])

    os.kill(postmaster, signal.SIGINT)

    assert isinstance(client.result.exception(SOON_S), psycopg.OperationalError)
    until(lambda: not primary.unit.processes())
    primary.postgres.start_primary()


def test_a_restarted_subscription_confirms_nothing_that_was_still_waiting(primary):
    """The publisher is another database of the same server, whose own commits wait for no standby."""
    let_through(primary)
    primary.sql("CREATE DATABASE source")
    with connect(primary, "source") as source:
        source.execute("SET synchronous_commit = local")
        source.execute("CREATE TABLE t (i int); CREATE PUBLICATION p FOR TABLE t")
        source.execute("SELECT pg_create_logical_replication_slot('s', 'pgoutput')")
    options = "create_slot = false, copy_data = false, synchronous_commit = on"
    conninfo = f"host={primary.plan.socket_dir} dbname=source"
    primary.sql(f"CREATE SUBSCRIPTION s CONNECTION '{conninfo}' PUBLICATION p WITH ({options})")
    worker = "SELECT wait_event FROM pg_stat_subscription JOIN pg_stat_activity USING (pid)"
    until(lambda: primary.sql("SELECT active FROM pg_replication_slots WHERE slot_name = 's'") == [(True,)])

    taken(lambda: primary.postgres.set_sync(waits(["db3"], 1)))
    with connect(primary, "source") as source:
        source.execute("SET synchronous_commit = local")
        (written,) = source.execute(f"{INSERT} RETURNING pg_current_wal_insert_lsn()").fetchone()
    until(lambda: primary.sql(worker) == [("SyncRep",)])
    is_confirmed = f"SELECT confirmed_flush_lsn > '{written}' FROM pg_replication_slots WHERE slot_name = 's'"

    primary.unit.kill(SOON_S)
    primary.postgres.start_primary([SyncSet(("db3",), 1)])

    until(lambda: primary.sql(is_confirmed) == [(True,)] or has_waiting_worker(primary))
    assert (rows(primary), primary.sql(is_confirmed)) == (1, [(False,)])
    let_through(primary)
    until(lambda: primary.sql(is_confirmed) == [(True,)])
    primary.sql("DROP SUBSCRIPTION s")


def test_a_subscription_confirms_nothing_that_was_waiting_when_the_postmaster_died(primary, outside):  # noqa: F811
    let_through(primary)
    outside.sql("CREATE PUBLICATION p FOR TABLE t")
    options = "copy_data = false, synchronous_commit = on"
    primary.sql(f"CREATE SUBSCRIPTION s CONNECTION '{outside.conninfo}' PUBLICATION p WITH ({options})")
    until(lambda: outside.sql("SELECT active FROM pg_replication_slots") == [(True,)])
    taken(lambda: primary.postgres.set_sync(waits(["db3"], 1)))
    [(written,)] = outside.sql(f"{INSERT} RETURNING pg_current_wal_insert_lsn()")
    until(lambda: has_waiting_worker(primary))

    postmaster = int((primary.plan.data_dir / "postmaster.pid").read_text().split()[0])
    os.kill(postmaster, signal.SIGKILL)
    until(lambda: outside.sql("SELECT active FROM pg_replication_slots") == [(False,)])
    is_confirmed = outside.sql(f"SELECT confirmed_flush_lsn > '{written}' FROM pg_replication_slots")

    primary.unit.kill(SOON_S)
    primary.postgres.start_primary([SyncSet(("db3",), 1)])
    let_through(primary)
    primary.sql("DROP SUBSCRIPTION s")
    assert is_confirmed == [(False,)]


def has_waiting_worker(node: Node) -> bool:
    """It waits before it appears in pg_stat_activity."""
    titles = (Path(f"/proc/{pid}/cmdline") for pid in node.unit.processes())
    with contextlib.suppress(OSError):
        return any(b"logical replication" in t and b"waiting for" in t for t in map(Path.read_bytes, titles))
    return False


@pytest.mark.parametrize("content", [None, b"", b"not a library"])
def test_without_its_library_a_server_starts_and_admits_clients(pair, content):
    _, db2 = pair
    db2.unit.library = db2.plan.data_dir.parent / "lost.so"
    if content is not None:
        db2.unit.library.write_bytes(content)
    db2.unit.kill(SOON_S)

    db2.postgres.start_standby("db1")

    assert db2.sql("SELECT name FROM pg_settings WHERE name ~ '^primacy_commit'") == []


def test_programs_that_the_server_runs_do_not_inherit_the_library(primary):
    with connect(primary) as session:
        session.execute("BEGIN; CREATE TEMPORARY TABLE seen (line text); COPY seen FROM PROGRAM 'env'")
        assert session.execute("SELECT line FROM seen WHERE line ~ 'PRELOAD'").fetchall() == []
        session.execute("ROLLBACK")
