"""`abort` drops a copy only if the source has all that it holds, and never drops another database."""

from __future__ import annotations

import contextlib
import threading
import time

import pytest

from primacy.node.migrate import discarding
from primacy.node.migrate.state import Store
from primacy.node.migrate.work import Work

from .servers import Clients

pytestmark = [pytest.mark.lab, pytest.mark.slow]

DATABASES = "SELECT oid, datname FROM pg_database WHERE oid > 16383"


def databases(server):
    return dict(server.sql(DATABASES, database="postgres"))


@contextlib.contextmanager
def updating(server, statement):
    stop = threading.Event()

    def update():
        with server.connect() as connection:
            while not stop.wait(0.001):
                connection.execute(statement)

    (thread := threading.Thread(target=update)).start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def test_a_copy_with_a_row_of_its_own_is_kept_and_one_that_only_lags_is_dropped(move_of):
    move = move_of("CREATE TABLE counter AS SELECT 0 AS n", old=17)
    move.source.sql("CREATE DATABASE edited OWNER app")
    table = "CREATE TABLE t AS SELECT 1 AS n; ALTER TABLE t OWNER TO app"
    move.source.sql(f"{table}; CREATE ROLE clerk IN ROLE app; GRANT SELECT ON t TO clerk", database="edited")
    move.target.sql("CREATE DATABASE edited", database="postgres")
    (earlier,) = databases(move.target)
    move.start(reverse=False)
    move.wait_until_replicating()
    move.target.sql("INSERT INTO t VALUES (1)", database="edited")

    with Clients(move.source), updating(move.source, "UPDATE counter SET n = n + 1"):
        move.succeed("abort")

    left = databases(move.target)
    assert left.pop(earlier) == f"primacy_migration_replaced_{earlier}"
    assert list(left.values()) == ["edited"]
    kept = "SELECT count(*), pg_has_role('clerk', 'app', 'MEMBER') FROM t"
    assert move.target.sql(kept, database="edited") == [(2, True)]
    assert move.source.sql("SELECT FROM pg_replication_slots") == []


def test_data_that_only_the_copy_has_prevents_its_drop_unless_waived(move_of, monkeypatch):
    monkeypatch.setattr(discarding, "WAIT_S", 1)
    move = move_of("CREATE UNLOGGED TABLE cache (n int); INSERT INTO ledger DEFAULT VALUES", old=17)
    move.start(reverse=False)
    move.wait_until_replicating()
    move.kill()
    move.target.sql("ALTER SUBSCRIPTION primacy_migration DISABLE")
    move.source.sql("ALTER TABLE ledger ADD later int; INSERT INTO ledger DEFAULT VALUES")
    work = Work(move.node, target := move.node.target(), Store(target).load())

    def is_kept(within_s=60):
        return bool(discarding.why_kept(work, work.state.databases[0], True, time.monotonic() + within_s))

    assert (is_kept(), is_kept(within_s=0)) == (False, True)
    for server, change, undo in (
        (move.target, "CREATE FUNCTION f() RETURNS int RETURN 1", "DROP FUNCTION f"),
        (move.target, "INSERT INTO cache VALUES (1)", "DELETE FROM cache"),
        (move.source, "DELETE FROM ledger WHERE id = 1", "SELECT"),  # as if a failover had lost it
    ):
        assert not is_kept()
        server.sql(change)
        assert is_kept(), change
        server.sql(undo)

    move.serve()
    assert move.do("abort", waive=True)["ok"]
    assert databases(move.target) == {}


def test_abort_completes_after_an_interrupted_drop_database(move_of):
    move = move_of(old=17)
    move.start(die_at="slot-before-subscription")
    move.wait_for_crash()
    move.target.sql("UPDATE pg_database SET datconnlimit = -2 WHERE datname = 'shop'", database="postgres")
    request = move.request("abort")
    move.serve()

    assert move.result(request)["ok"]
    assert databases(move.target) == {}


def test_a_database_that_takes_the_name_of_the_copy_is_neither_replaced_nor_dropped(move_of):
    move = move_of(old=17)
    move.start(die_at="slot-before-subscription")
    move.wait_for_crash()
    for statement in ("DROP DATABASE shop WITH (FORCE)", "CREATE DATABASE shop"):
        move.target.sql(statement, database="postgres")
    move.target.sql("CREATE TABLE own AS SELECT 1 AS n")

    move.serve()
    move.wait_for_problem("TargetNotEmpty")

    assert move.do("abort", waive=True)["ok"]
    assert move.target.sql("TABLE own") == [(1,)]


def test_rows_in_an_extensions_table_on_the_target_prevent_a_start(move_of):
    move = move_of(old=17)
    move.target.sql("CREATE DATABASE shop", database="postgres")
    move.target.sql("""CREATE EXTENSION citext; CREATE TABLE job AS SELECT 1 AS id;
        ALTER EXTENSION citext ADD TABLE job;
        UPDATE pg_extension SET (extconfig, extcondition) = (ARRAY['job'::regclass::oid], ARRAY[''])
         WHERE extname = 'citext'""")

    assert move.check()["error"] == {"target": ['database "shop"']}


def test_keep_copy_keeps_a_copy_that_the_source_could_replace(move_of):
    move = move_of("INSERT INTO ledger DEFAULT VALUES")
    move.source.sql("CREATE ROLE clerk")
    move.copy()

    assert move.do("abort", keep_copy=True)["ok"]

    assert move.target.value("SELECT count(*) FROM ledger") == 1
    assert move.target.value("SELECT to_regrole('clerk')") is not None
    assert not move.target.value("SELECT has_database_privilege('clerk', 'shop', 'CONNECT')")
    assert move.source.sql("SELECT FROM pg_replication_slots") == []
