"""`verify` finds nothing on standbys that are right, whatever the primary is doing."""

from __future__ import annotations

import contextlib
import os
import shutil
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest

from primacy_base.common import programs
from tests.contract.upgrade.linked_nodes import Node
from tests.contract.verify.servers import VERSION, Servers, found, servers

pytestmark = [pytest.mark.lab, pytest.mark.slow]

RUNS = int(os.environ.get("VERIFY_RUNS", "20"))
FILE_COPY = " STRATEGY file_copy" if VERSION >= 15 else ""
OBJECTS = """
CREATE TABLE kinds (id serial PRIMARY KEY, n int, p point, a int[], t text) TABLESPACE fast;
INSERT INTO kinds (n, p, a, t)
  SELECT n, point(n, n % 97), ARRAY[n % 50, n], repeat(md5(n::text), n % 9) FROM generate_series(1, 3000) n;
CREATE INDEX ON kinds USING hash (n); CREATE INDEX sorted ON kinds USING gist (p);
CREATE INDEX ON kinds USING gin (a); CREATE INDEX ON kinds USING brin (id) WITH (pages_per_range = 2);
CREATE INDEX ON kinds USING spgist (t);
CREATE UNLOGGED TABLE unlogged (id serial PRIMARY KEY, p point); CREATE INDEX ON unlogged USING gist (p);
CREATE TABLE shrinks (n int); CREATE TABLE emptied (n int PRIMARY KEY);
"""
CHURN = (
    "INSERT INTO shrinks SELECT generate_series(1, 5000)",
    "INSERT INTO emptied SELECT generate_series(1, 2000)",
    "INSERT INTO unlogged (p) SELECT point(n, n) FROM generate_series(1, 100) n",
    "UPDATE kinds SET n = n + 1, a = ARRAY[n] WHERE id % 50 = (random() * 49)::int",
    "INSERT INTO kinds (n, p) VALUES (1, point(1, 1))",
    "CREATE TEMPORARY TABLE passing AS SELECT generate_series(1, 500); CREATE TABLE dropped AS TABLE passing",
    "DELETE FROM shrinks",
    "VACUUM shrinks, kinds, pgbench_branches, pgbench_tellers",
    "REINDEX INDEX CONCURRENTLY sorted",
    "VACUUM FULL emptied",
    "TRUNCATE emptied, pgbench_history",
    "BEGIN; CREATE TABLE aborted AS SELECT generate_series(1, 2000); ROLLBACK",
    "DROP TABLE dropped, passing",
)
RARELY = (
    f"CREATE DATABASE copied{FILE_COPY}",
    "VACUUM (FREEZE) pgbench_accounts",
    "ALTER DATABASE copied SET TABLESPACE fast",
    "VACUUM FULL pg_class",
    "DROP DATABASE copied WITH (FORCE)",
)


def session(one: Node) -> psycopg.Connection:
    return psycopg.connect(host=str(one.place), user="postgres", autocommit=True)


@contextlib.contextmanager
def load(primary: Node) -> Iterator[list[int]]:
    """Run pgbench and the statements above. Yields the list of completed rounds."""
    stop, rounds = threading.Event(), list[int]()

    def churn() -> None:
        with session(primary) as connection:
            while not stop.is_set():
                for statement in (*CHURN, RARELY[len(rounds) % len(RARELY)]):
                    connection.execute(statement)
                    stop.wait(0.03)
                rounds.append(len(rounds))

    args = ("-h", str(primary.place), "-n", "-c4", "-R100", "-T3600", "postgres")
    pgbench = subprocess.Popen(
        (*programs.become("postgres"), primary.plan.program("pgbench"), *args), cwd="/"
    )
    thread = threading.Thread(target=churn)
    thread.start()
    try:
        yield rounds
        assert (thread.is_alive(), pgbench.poll()) == (True, None), "the load has ended early"
    finally:
        stop.set()
        pgbench.terminate()
        pgbench.wait()
        thread.join()


@pytest.mark.parametrize(
    ("initdb", "settings"),
    [(["--data-checksums"], ""), (["--no-data-checksums"] * (VERSION >= 18), "wal_log_hints = off")],
    ids=["checksums", "no hints in the WAL"],
)
def test_runs_under_pgbench_with_vacuums_and_truncates_find_nothing(initdb: list[str], settings: str) -> None:
    with servers(2, *initdb, settings=f"autovacuum_naptime = 5s\n{settings}") as two:
        two.primary.run("pgbench", "-iq", "-s2", "postgres")
        two.primary.sql(OBJECTS)
        with load(two.primary) as rounds:
            for run in range(RUNS):
                for quick in (False, True):
                    report = two.verify(("db1", "db2")[run % 2], quick=quick, bytes_per_s=100 << 20)
                    assert (report.result, found(report)) == ("equal", []), report.standbys[0].why
                    is_checked = not quick and "--data-checksums" in initdb
                    assert [bool(one.checked_pages) for one in report.nodes()] == [is_checked] * 2
        assert len(rounds) >= RUNS // 4


@pytest.fixture(scope="module")
def two() -> Iterator[Servers]:
    with servers(2, settings="autovacuum = off") as cluster:
        yield cluster


def test_a_page_whose_lsn_alone_differs_is_no_difference(two: Servers) -> None:
    """The primary has set hints since, without a record. A changed value beside them is still found."""
    two.primary.sql("CREATE TABLE hinted AS SELECT 'abcdef' AS t FROM generate_series(1, 10)")
    path = two.path("hinted")
    two.flush()
    page = two.read("db2", path, 0)
    two.primary.sql("TABLE hinted")
    two.flush()
    two.write("db2", path, 0, page)
    assert two.read("db1", path, 0)[:8] != page[:8]

    assert two.verify().result == "equal"
    two.write("db2", path, 0, page.replace(b"abcdef", b"abcdeg", 1))
    assert found(two.verify()) == [("db2", "stale page", "public.hinted", 0)]
    two.primary.sql("DROP TABLE hinted")
    two.marks.clear()


def test_orphaned_files_and_blank_pages_are_no_difference(two: Servers) -> None:
    two.primary.sql("CREATE TABLE extended AS SELECT 1")
    two.flush()
    path = two.path("extended")
    os.truncate(two.file("db1", path), 64 * 8192)
    for name, orphan in (("db1", "900001"), ("db2", "900002")):
        file = two.file(name, path)
        shutil.chown(shutil.copy(file, file.with_name(orphan)), "postgres")

    for on in ("db1", "db2"):
        assert two.verify(on).result == two.verify(on, quick=True).result == "equal"


def test_a_drop_that_only_the_standby_has_performed_is_no_difference(two: Servers) -> None:
    """The commit waits for an absent synchronous standby, so the primary still has the table."""
    two.primary.sql("CREATE TABLE dropped AS SELECT generate_series(1, 1000)")
    two.flush()
    file = two.file("db2", two.path("dropped"))
    with session(two.primary) as dropping:
        dropping.pgconn.send_query(b"SET synchronous_commit = on; DROP TABLE dropped")
        two.primary.wait_for("EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep')")
        two.flush()
        assert not file.exists()

        report = two.verify(timeout_s=3)

        dropping.cancel()
        while dropping.pgconn.get_result():
            pass
    assert (report.result, found(report)) == ("not verified", [])


def test_reading_is_throttled_and_reports_its_progress(two: Servers) -> None:
    steps: list[tuple[float, int, int]] = []

    def note(step: str, done_bytes: int, total_bytes: int) -> None:
        if step == "comparing":
            steps.append((time.monotonic(), done_bytes, total_bytes))

    two.verify(progress=note, bytes_per_s=20 << 20)

    (began, first, _), (ended, last, total) = steps[0], steps[-1]
    assert first < last == total
    assert (last - first) / (ended - began) <= 20 << 20


def test_an_orphaned_file_is_no_difference_while_the_server_has_no_connection_left(two: Servers) -> None:
    file = two.file("db2", two.path("pg_proc"))
    orphan = Path(shutil.copy(file, file.with_name("900003")))
    shutil.chown(orphan, "postgres")
    with contextlib.ExitStack() as clients:

        def crowd(step: str, *_: int) -> None:
            with contextlib.suppress(psycopg.OperationalError):
                while step == "listing files":
                    clients.enter_context(session(two.primary))

        report = two.verify(progress=crowd, quick=True, timeout_s=3)

    orphan.unlink()
    assert (report.result, found(report)) == ("not verified", [])


def test_a_recycled_sp_gist_page_that_stays_empty_is_no_difference(two: Servers) -> None:
    """SP-GiST initializes a free page without WAL, and leaves it unused if its block number does not suit.

    Here the build leaves free pages, which the tree of the nulls then tries. A used page is still compared.
    """
    two.primary.sql(
        "CREATE TABLE recycled AS SELECT repeat(md5((n / 20)::text), 30) || n AS t"
        " FROM generate_series(1, 3000) n; CREATE INDEX tree ON recycled USING spgist (t)"
    )
    two.primary.sql("VACUUM (INDEX_CLEANUP on) recycled")
    two.primary.sql("INSERT INTO recycled SELECT NULL FROM generate_series(1, 2000)")
    two.flush()
    path = two.path("tree")
    pages = [[two.read(name, path, block) for name in ("db1", "db2")] for block in range(1, 70)]
    empty = [ours for ours, theirs in pages if ours[:8] == bytes(8) and ours[-8:] != theirs[-8:]]
    assert empty, "no page was recycled"

    assert found(two.verify()) == []
    two.write("db2", path, 1, empty[0])
    assert found(two.verify()) == [("db2", "missing page", "public.tree", 1)]
    two.primary.sql("DROP TABLE recycled")
    two.marks.clear()
