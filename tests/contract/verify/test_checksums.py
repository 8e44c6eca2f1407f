"""A flipped bit on any node is found, marks that node, and raises an alert that names the relation."""

from __future__ import annotations

import json
import os
import random
import re
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import psycopg
import pytest

from primacy.node.ctl.doctor.checksums import check_checksums
from primacy.node.ctl.verify import lines
from primacy.node.monitor.alerts.checksums import ChecksumFailures
from primacy.node.monitor.alerts.conditions import Seen
from primacy.node.monitor.alerts.database import Database
from primacy.node.monitor.alerts.table import ALERTS
from primacy.node.verify import checksums, suspicion
from primacy.node.verify.follow_up import follow_up
from primacy.node.verify.run import Request, verify
from primacy.node.verify.suspicion import Suspicion
from primacy_base.common import records
from primacy_base.common.journal import Entry
from tests.contract.verify.servers import PAGE, Servers, found, servers, states

pytestmark = [pytest.mark.needs("root"), pytest.mark.slow]

FAILURE = "checksum failure"
SEED = int(os.environ.get("VERIFY_SEED", "1"))
KINDS = """
CREATE TABLE u AS SELECT n, point(n, n % 97) p, ARRAY[n] a, md5(n::text) s FROM generate_series(1, 3000) n;
CREATE INDEX btree ON u (s) TABLESPACE fast; CREATE INDEX hash ON u USING hash (n);
CREATE INDEX gist ON u USING gist (p); CREATE INDEX gin ON u USING gin (a);
CREATE INDEX brin ON u USING brin (n); CREATE INDEX spgist ON u USING spgist (s)
"""


@pytest.fixture(scope="module")
def running() -> Iterator[Servers]:
    with servers(2, "--data-checksums", settings="autovacuum = off") as cluster:
        cluster.primary.sql("CREATE ROLE primacy_monitor LOGIN IN ROLE pg_monitor; CREATE ROLE app")
        assert cluster.verify().result == "equal"
        yield cluster


@pytest.fixture
def two(running: Servers, monkeypatch: pytest.MonkeyPatch) -> Iterator[Servers]:
    """With the table t of five pages."""
    monkeypatch.setattr(checksums, "PAUSE_S", 0)
    running.primary.sql("CREATE TABLE t AS SELECT generate_series(1, 1000) n; VACUUM t")
    running.flush()
    yield running
    running.primary.sql("DROP TABLE IF EXISTS t, u")
    running.marks.clear()


def restart(two: Servers) -> None:
    """Empty the shared buffers."""
    for one in two.nodes.values():
        one.ctl("stop")
    two.primary.start_primary()
    two["db2"].follow(two.primary)


def alerts(two: Servers, name: str) -> dict[str, str]:
    status: Any = two.cluster()
    names = ("checksum-failure", "data-differs")
    return {one: str(f.detail) for one in names for f in ALERTS[one].check(Seen(0, name, status), {}) or ()}


def test_100_random_bit_flips_in_tables_and_indexes_are_all_found(two: Servers) -> None:
    two.primary.sql(KINDS)
    two.flush()
    paths = {name: two.path(name) for name in ("t", "u", "btree", "hash", "gist", "gin", "brin", "spgist")}
    pages = [
        (node, name, block)
        for node in two.nodes
        for name, path in paths.items()
        for block in range(two.file(node, path).stat().st_size // PAGE)
    ]
    chance = random.Random(SEED)  # noqa: S311
    flipped = chance.sample(pages, 100)
    for node, name, block in flipped:
        two.flip(node, paths[name], block, chance.randrange(8 * PAGE))

    expected = sorted((node, FAILURE, f"public.{name}", block) for node, name, block in flipped)
    assert sorted(found(two.verify("db2"))) == expected


@pytest.mark.parametrize("damaged", ["db1", "db2"])
def test_a_flip_in_any_bit_of_the_header_marks_only_its_own_node(two: Servers, damaged: str) -> None:
    """A higher LSN on the primary would make the standby's page look stale."""
    two.primary.sql("INSERT INTO t SELECT generate_series(1, 23000); CREATE TABLE u AS TABLE t")
    two.flush()
    paths = [two.path("t"), two.path("u")]
    for bit in range(24 * 8):
        two.flip(damaged, paths[bit % 2], bit // 2, bit)

    assert [one[:2] for one in found(two.verify())] == [(damaged, FAILURE)] * 24 * 8
    assert list(two.marks) == [damaged]


def test_a_single_node_is_checked_as_completely_as_by_pg_checksums(two: Servers) -> None:
    alone = Servers({"db1": two.primary})
    two.primary.sql("CREATE UNLOGGED TABLE u AS TABLE t")
    restart(two)
    assert alone.verify().result == "equal"
    closed = two.primary.sql("SELECT oid FROM pg_database WHERE NOT datallowconn")
    paths = {f"{two.path('t')}_vm", f"{two.path('t')}_fsm", two.path("u"), f"base/{closed}/1255"}
    paths.add(two.path("pg_shdescription"))
    for path in paths:
        two.flip("db1", path, 0)

    report = alone.verify()

    two.primary.ctl("stop")
    theirs = two.primary.attempt("pg_checksums", "--check", "-D", str(two.primary.plan.data_dir))
    for path in paths:
        two.flip("db1", path, 0)
    two.primary.start_primary()
    assert (
        {one.path for one in report.primary.differences}
        == set(re.findall('/main/(.+)"', theirs.err))
        == paths
    )
    assert {one.relation for one in report.primary.differences} == {
        "public.t",
        "public.u",
        "pg_shdescription",
        "",
    }
    assert re.findall(r"Blocks scanned: +(\d+)", theirs.out) == [str(report.primary.checked_pages)]
    remedy = alerts(alone, "db1")["checksum-failure"]
    assert [word in remedy for word in ("primacy extract", "--clear db1", "reinit")] == [True, True, False]


def test_a_later_segment_and_a_new_page_are_checked(two: Servers) -> None:
    path = two.path("t")
    for name in two.nodes:
        os.truncate(two.file(name, path), 1 << 30)
    restart(two)
    two.primary.sql("INSERT INTO t SELECT generate_series(1, 1000)")
    two.flush()
    two.flip("db1", path, 77)
    two.flip("db1", f"{path}.1", 1)

    report = Servers({"db1": two.primary}).verify()

    assert found(report) == [("db1", FAILURE, "public.t", block) for block in (77, (1 << 17) + 1)]


def test_a_page_that_was_read_in_the_middle_of_its_write_is_no_damage(two: Servers) -> None:
    """The write ends only with the checkpoint that follows the second read."""
    path = two.path("t")
    page = two.read("db1", path, 1)
    two.write("db1", path, 1, two.read("db1", path, 2)[: PAGE // 2])

    def end_the_write(step: str, *_: int) -> None:
        if step == "waiting for checkpoints":
            two.write("db1", path, 1, page)

    alone = Servers({"db1": two.primary})
    assert (alone.verify(progress=end_the_write).result, alone.checkpoints) == ("equal", 1)


@pytest.mark.parametrize("name", ["db1", "db2"])
def test_a_failure_in_a_clients_query_marks_the_node_without_verify(
    two: Servers, name: str, tmp_path: Path
) -> None:
    one = two[name]
    two.flip(name, two.path("t"), 3)
    restart(two)
    doctor = partial(check_checksums, two.plan(name), tmp_path, tmp_path)
    assert doctor().errors == ()
    assert not one.attempt("psql", "-Xc", "TABLE t").ok
    one.wait_for("sum(checksum_failures) > 0 FROM pg_stat_database")
    assert [error.name for error in doctor().errors] == ["ChecksumFailure"]

    database = Database(
        partial(psycopg.connect, host=str(one.place), user="primacy_monitor", dbname="postgres"), {}
    )
    database.read()
    database.session.close()
    monitor = ChecksumFailures(tmp_path)
    for line in (one.place / "log").read_text().splitlines():
        monitor.read_log(Entry(1, line))
    monitor.update(1, database.facts()["postgres"], {}, is_marked=False)
    assert monitor.suspicion.databases == ("postgres",)
    follow_up(two.plan(name), two, records.load(Suspicion, tmp_path / suspicion.PATH.name))

    ((alert, detail),) = alerts(two, name).items()
    assert (list(two.marks), alert, ALERTS[alert].severity) == ([name], "checksum-failure", "critical")
    assert "block 3 of public.t in database postgres" in detail
    assert (f"reinit {name}" in detail, "switch over" in detail) == (True, name == "db1")
    monitor.update(2, database.facts()["postgres"], {}, is_marked=True)
    assert doctor().errors == (), "from here on, the mark reports it"


def test_a_page_that_is_only_named_marks_the_node_if_it_is_damaged(two: Servers) -> None:
    """PostgreSQL counts no failure for a page whose header is zeroed."""
    named = Suspicion(pages=((two.path("t"), 3), (two.path("t"), 9_999_999_999), ("PG_VERSION", 0)))
    follow_up(two.plan("db2"), two, named)
    assert two.marks == {}

    two.write("db2", two.path("t"), 3, bytes(512))
    follow_up(two.plan("db2"), two, named)
    assert list(two.marks) == ["db2"]


def test_a_counted_failure_marks_a_node_whose_server_is_down(two: Servers, tmp_path: Path) -> None:
    follow_up(replace(two.plan("db2"), socket_dir=tmp_path), two, Suspicion(("shop",), 1))

    assert list(alerts(two, "db2")) == ["checksum-failure"]


def test_the_primarys_mark_and_the_sound_page_outlast_the_spread_of_its_damage(two: Servers) -> None:
    path = two.path("t")
    stale = two.read("db1", path, 2)
    two.primary.sql("DELETE FROM t WHERE n = 500")
    two.flush()
    sound = two.read("db2", path, 2)
    two.write("db1", path, 2, stale)
    restart(two)
    first = two.verify()
    assert found(first) == [("db1", "stale page", "public.t", 2)]
    assert "urgent" in alerts(two, "db1")["data-differs"]

    two.primary.sql("UPDATE t SET n = n WHERE n = 501")
    second = two.verify()

    assert two["db2"].sql("SELECT count(*) FROM t") == "1000", "the deleted row is back everywhere"
    assert (found(second), second.result, list(two.marks)) == ([], "differs", ["db1"])
    assert "--clear db1" in "".join(lines(second))
    kept = Path(first.evidence.removeprefix("db1:"))
    assert {file.suffix: file.read_bytes() for file in kept.glob("*-block-2.*")} == {
        ".db1": stale,
        ".db2": sound,
    }
    assert json.loads((kept / "report.json").read_text())["primary"]["differences"][0]["path"] == path
    assert {file.stat().st_mode & 0o077 for file in (kept, *kept.iterdir())} == {0}


def test_a_node_is_marked_even_if_no_evidence_can_be_saved(two: Servers, tmp_path: Path) -> None:
    two.flip("db2", two.path("t"), 0)
    (tmp_path / "evidence").touch()

    report = verify(
        replace(two.plan("db1"), state_dir=tmp_path), two, Request(bytes_per_s=0), lambda *_: None
    )

    assert (list(two.marks), report.evidence, bool(report.evidence_problem)) == (["db2"], "", True)


def test_a_function_in_a_schema_of_another_owner_is_not_called(two: Servers) -> None:
    two.primary.sql("ALTER SCHEMA primacy_verify OWNER TO app")
    report = two.verify()
    assert states(report) == {"db1": "not verified", "db2": "equal"}
    assert [one.not_checked for one in report.nodes()] == [checksums.NO_FUNCTION] * 2

    two.primary.sql("DROP SCHEMA primacy_verify CASCADE")
    assert all(one.checked_pages for one in two.verify().nodes())
