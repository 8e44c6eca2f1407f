"""`verify` finds each kind of damage, names the relation, and blames the right node."""

from __future__ import annotations

import contextlib
import os
import signal
import struct
from collections.abc import Iterator
from dataclasses import replace

import pytest

from failover_agent.adapters.linux.state_files import JsonStateFiles
from failover_agent.adapters.postgres.data_dir import tablespaces
from failover_agent.errors import VerifyRefused
from failover_agent.ports import VERIFY_DUE
from primacy.node.verify import indexes, server
from primacy.node.verify.main import after_rewind
from primacy.node.verify.run import Request, verify
from primacy_base.common import progress
from tests.contract.upgrade import test_old_tablespaces as upgraded
from tests.contract.upgrade.linked_nodes import node
from tests.contract.verify.servers import PAGE, Servers, found, let_rewinder_read, servers, states

pytestmark = [pytest.mark.lab, pytest.mark.slow]

SEGMENT_BYTES = 1 << 30
ALL_EQUAL = dict.fromkeys(("db1", "db2", "db3"), "equal")


@pytest.fixture(scope="module")
def running() -> Iterator[Servers]:
    with servers(3, settings="autovacuum = off") as cluster:
        yield cluster


@pytest.fixture
def three(running: Servers) -> Iterator[Servers]:
    """With the table t of five pages, in a tablespace."""
    running.primary.sql("CREATE TABLE t TABLESPACE fast AS SELECT generate_series(1, 1000) n; VACUUM t")
    running.flush()
    yield running
    running.primary.sql("DROP TABLE IF EXISTS t, u")
    running.marks.clear()
    running.rows.clear()


def make_stale(three: Servers, *names: str) -> bytes:
    """Put back an older version of the third page of t, and return the current one."""
    path = three.path("t")
    old = three.read(names[0], path, 2)
    three.primary.sql("DELETE FROM t WHERE n = 500")
    three.flush()
    current = three.read(names[0], path, 2)
    for name in names:
        three.write(name, path, 2, old)
    return current


@pytest.mark.parametrize("on", ["db1", "db2", "db3"])
def test_one_stale_page_is_found_from_any_node(three: Servers, on: str) -> None:
    make_stale(three, "db2")

    report = three.verify(on)

    assert found(report) == [("db2", "stale page", "public.t", 2)]
    assert (states(report), report.result) == (ALL_EQUAL | {"db2": "differs"}, "differs")
    assert list(three.marks) == ["db2"]


def test_a_clean_run_reports_the_mark_and_leaves_it(three: Servers) -> None:
    current = make_stale(three, "db2")
    three.verify()
    three.write("db2", three.path("t"), 2, current)

    assert three.verify(nodes=("db3",)).result == "equal"
    report = three.verify()
    assert (states(report), report.result, list(three.marks)) == (ALL_EQUAL, "differs", ["db2"])
    assert report.standbys[0].earlier_mark == three.marks["db2"]


def test_the_pages_of_an_unchecked_major_version_are_not_read(
    three: Servers, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(server, "CHECKED_VERSIONS", ())

    with pytest.raises(server.Unreadable, match="cannot read the pages"):
        server.Server(three.plan("db1"), "db1")


def test_one_missing_segment_is_found(three: Servers) -> None:
    path = three.path("t")
    for name in three.nodes:
        os.truncate(three.file(name, path), SEGMENT_BYTES)  # sparse, like a long bulk extension
    for name in ("db2", "db3"):  # a standby remembers the sizes of its files
        three[name].ctl("restart")
    three.primary.sql("INSERT INTO t SELECT generate_series(1, 1000)")
    three.flush()
    three.file("db3", f"{path}.1").unlink()

    expected = [("db3", "missing page", "public.t", SEGMENT_BYTES // PAGE)]
    assert found(three.verify(quick=True)) == found(three.verify(nodes=("db3",))) == expected


@pytest.mark.parametrize(
    ("damage", "kind", "block", "is_cheap"),
    [
        ("removed", "missing file", None, True),
        ("shortened", "missing page", 3, True),
        ("lengthened", "extra page", 5, True),
        ("zeroed", "missing page", 1, False),
        ("overwritten", "foreign page", 1, False),
        ("lost a row", "stale page", 1, False),
    ],
)
def test_a_file_is_found_that_was(
    three: Servers, damage: str, kind: str, block: int | None, is_cheap: bool
) -> None:
    path = three.path("t")
    file, page = three.file("db2", path), three.read("db2", path, 1)
    fewer = page[:12] + struct.pack("=H", struct.unpack_from("=H", page, 12)[0] - 4)
    {
        "removed": file.unlink,
        "shortened": lambda: os.truncate(file, 3 * PAGE + 100),
        "lengthened": lambda: three.write("db2", path, 5, page),
        "zeroed": lambda: three.write("db2", path, 1, bytes(PAGE)),
        "overwritten": lambda: three.write("db2", path, 1, b"\xa5" * PAGE),
        "lost a row": lambda: three.write("db2", path, 1, fewer),
    }[damage]()

    expected = [("db2", kind, "public.t", block)]
    assert found(three.verify()) == expected
    before = three.checkpoints
    assert (found(three.verify(quick=True)), three.checkpoints) == (expected * is_cheap, before)


def test_shared_catalogs_closed_databases_empty_files_and_init_forks_are_compared(three: Servers) -> None:
    three.primary.sql("CREATE UNLOGGED TABLE u (n int)")
    three.flush()
    closed = three.primary.sql("SELECT oid FROM pg_database WHERE NOT datallowconn")
    paths = [f"base/{closed}/1255", three.path("pg_shdescription"), f"{three.path('u')}_init"]
    files = [three.file("db3", path) for path in paths]
    for file in files:
        file.rename(f"{file}.away")
    try:
        report = three.verify()
    finally:
        for file in files:
            file.with_name(f"{file.name}.away").rename(file)

    assert {(one.database, one.relation, one.kind) for one in report.standbys[1].differences} == {
        ("template0", "", "missing file"),
        ("", "pg_shdescription", "missing file"),
        ("postgres", "public.u", "missing file"),
    }


def test_a_closed_databases_unused_file_marks_no_node(three: Servers) -> None:
    three.primary.sql("CREATE DATABASE closed ALLOW_CONNECTIONS false")
    three.flush()
    oid = three.primary.sql("SELECT oid FROM pg_database WHERE datname = 'closed'")
    three.file("db1", f"base/{oid}/99999").write_bytes(three.read("db1", three.path("t"), 0))

    report = three.verify()
    three.primary.sql("ALTER DATABASE closed ALLOW_CONNECTIONS true")
    once_open = three.verify()
    three.primary.sql("DROP DATABASE closed")

    assert (report.result, once_open.result, three.marks) == ("not verified", "equal", {})


def test_a_primary_that_lacks_what_its_standbys_have_is_the_one_marked(three: Servers) -> None:
    make_stale(three, "db1")

    report = three.verify("db2")

    assert found(report) == [("db1", "stale page", "public.t", 2)]
    assert (list(three.marks), report.standbys[0].state) == (["db1"], "not verified")


def test_two_standbys_with_the_same_stale_page_do_not_outvote_the_primary(three: Servers) -> None:
    make_stale(three, "db2", "db3")

    assert states(three.verify()) == {"db1": "equal", "db2": "differs", "db3": "differs"}


@contextlib.contextmanager
def held_back(three: Servers, how: str) -> Iterator[None]:
    """Stop db3's replay, and let the primary truncate, drop and copy things that db3 has yet to see."""
    three.primary.sql("CREATE TABLE u AS SELECT generate_series(1, 2000) n; CREATE TABLE dropped AS TABLE u")
    three.flush()
    delay = "ALTER SYSTEM SET recovery_min_apply_delay = '{}'; SELECT pg_reload_conf()"
    three["db3"].sql("SELECT pg_wal_replay_pause()" if how == "paused" else delay.format("1h"))
    three["db3"].wait_for("pg_is_wal_replay_paused() OR current_setting('recovery_min_apply_delay') <> '0'")
    copy = " STRATEGY file_copy" if three.primary.plan.version >= 15 else ""
    three.primary.sql("DELETE FROM u WHERE n > 9; VACUUM u; DROP TABLE dropped")
    three.primary.sql(f"CREATE DATABASE new{copy}")
    try:
        yield
    finally:
        three["db3"].sql(f"SELECT pg_wal_replay_resume(); {delay.format(0)}")
        three.primary.sql("DROP DATABASE new")
        three["db3"].catch_up(three.primary)


@pytest.mark.parametrize(("how", "state"), [("delayed", "equal"), ("paused", "not verified")])
def test_a_standby_that_is_behind_is_compared_up_to_its_position(
    three: Servers, how: str, state: str
) -> None:
    with held_back(three, how):
        for on in ("db1", "db3"):
            assert states(three.verify(on)) == ALL_EQUAL | {"db3": state}

        three.write("db3", three.path("t"), 1, bytes(PAGE))
        for on in ("db1", "db3"):
            assert found(three.verify(on)) == [("db3", "missing page", "public.t", 1)]


def test_a_node_that_cannot_be_read_is_not_verified_and_keeps_its_mark(three: Servers) -> None:
    three.marks["db3"] = "earlier"
    plan = three.plan("db1")
    nowhere = replace(plan, members={**plan.members, "db3": str(three["db3"].place / "state")})

    report = verify(nowhere, three, Request(bytes_per_s=0), lambda *_: None)

    assert (states(report), report.result) == (ALL_EQUAL | {"db3": "not verified"}, "differs")
    assert three.marks == {"db3": "earlier"}


def test_a_replica_that_is_off_matters_only_if_it_was_named(three: Servers) -> None:
    three.rows["db3"] = {"replica": True, "state": "silent"}

    report = three.verify(quick=True)

    assert (states(report)["db3"], report.result) == ("not verified", "equal")
    assert three.verify(nodes=("db3",)).result == "not verified"


def test_a_primary_without_standbys_and_checksums_is_not_called_equal(three: Servers) -> None:
    alone = Servers({"db1": three["db1"]})
    off = Servers({name: three[name] for name in ("db1", "db2")})
    off.rows["db2"] = {"replica": True, "state": "silent"}

    assert alone.verify().result == off.verify().result == "not verified"
    assert alone.verify(indexes=True).result == "equal"


def test_a_standby_cluster_is_compared_with_the_partners_primary(three: Servers) -> None:
    make_stale(three, "db2")
    pair = Servers({name: three[name] for name in ("db2", "db3")}, holder="db2")
    pair.rows["db2"] = {"role": "standby", "state": "streaming", "leader": True, "upstream": "east.db1"}
    plan = replace(pair.plan("db3"), partners={"east.db1": str(three["db1"].place)})

    report = verify(plan, pair, Request(bytes_per_s=0), lambda *_: None)

    assert states(report) == {"east.db1": "equal", "db2": "differs", "db3": "equal"}
    assert pair.checkpoints >= 2  # a restartpoint on each of its own nodes
    with pytest.raises(VerifyRefused, match="This is a standby cluster"):
        verify(plan, pair, Request(indexes=True), lambda *_: None)


def test_the_check_after_a_rewind_stays_due_until_it_has_run_and_suspects_that_node(three: Servers) -> None:
    two, notes = (
        Servers({name: three[name] for name in ("db1", "db2")}),
        JsonStateFiles(three["db2"].plan.state_dir),
    )
    three.write("db2", three.path("t"), 5, three.read("db2", three.path("t"), 1))
    notes.save(VERIFY_DUE, {"rewound_at": 1})

    two.rows["db2"] = {"state": "not streaming"}
    after_rewind(two.plan("db2"), two)
    assert (two.marks, bool(notes.load(VERIFY_DUE))) == ({}, True)

    two.rows.clear()
    after_rewind(two.plan("db2"), two)
    assert (list(two.marks), notes.load(VERIFY_DUE), two.checkpoints) == (["db2"], None, 0)


def test_amcheck_finds_an_index_that_is_wrong_on_every_node_and_leaves_nothing_behind(three: Servers) -> None:
    function = "CREATE OR REPLACE FUNCTION f(n int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT {}'"
    three.primary.sql(f"{function.format('n')}; CREATE INDEX wrong ON t (f(n))")
    objects = "SELECT (SELECT count(*) FROM pg_proc), (SELECT count(*) FROM pg_extension)"
    before = three.primary.sql(objects)
    assert three.verify(indexes=True, quick=True).result == "equal"
    three.primary.sql(function.format("-n"))

    report = three.verify(indexes=True)

    assert report.indexes is not None
    assert [(one.database, one.index) for one in report.indexes.corrupt] == [("postgres", "public.wrong")]
    assert (report.result, states(report), three.marks) == ("differs", ALL_EQUAL, {})
    assert three.primary.sql(objects) == before
    with pytest.raises(VerifyRefused):
        three.verify("db2", indexes=True)


def test_amcheck_gives_up_a_database_whose_backend_hangs_and_checks_the_next(
    three: Servers, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(indexes, "STALLED_S", 3.0)
    newest = "SELECT pid FROM pg_stat_activity WHERE application_name = '{}' ORDER BY backend_start DESC"
    postmaster = int((three.primary.plan.data_dir / "postmaster.pid").read_text().split()[0])
    stopped: list[int] = []

    def stop_the_first_backend(*_: object) -> None:
        if not stopped:
            backend = int(three.primary.sql(newest.format(indexes.NAME)).split()[0])
            assert backend in progress.children(postmaster)
            stopped.append(backend)
            os.kill(backend, signal.SIGSTOP)

    try:
        result = indexes.check(three.plan("db1"), 0, stop_the_first_backend)
    finally:
        for backend in stopped:
            os.kill(backend, signal.SIGCONT)

    assert (len(result.not_checked), result.corrupt, result.checked > 0) == (1, [], True)


def test_a_failover_in_the_middle_verifies_nothing_and_marks_no_node() -> None:
    with servers(3) as three:

        def fail_over(step: str, *_: int) -> None:
            if step == "comparing" and three.epoch == 1:
                three["db2"].ctl("promote")
                three["db2"].sql("VACUUM FULL pg_class; CHECKPOINT")
                three.epoch = 2

        report = three.verify(progress=fail_over)

        assert (set(states(report).values()), three.marks) == ({"not verified"}, {})


def test_a_rewind_through_the_hard_links_of_an_upgrade_is_found(monkeypatch: pytest.MonkeyPatch) -> None:
    """pg_rewind runs on the tablespace's entire location, as it did in release 0.1.2."""
    with upgraded.with_tablespace() as linked, node(17, 18) as held:
        let_rewinder_read(linked)
        upgraded.upgrade_holding_back(linked, held)
        old, new = linked.upgraded, held.upgraded
        old.start_primary()
        upgraded.copy(new, old)
        assert Servers({"db1": old, "db2": new}).verify().result == "equal"
        with monkeypatch.context() as released:
            released.setattr(tablespaces, "isolated", lambda *_: contextlib.nullcontext())
            upgraded.fail_over_and_rewind(old, new, released)
        assert (old.sql(upgraded.ROWS), new.sql(upgraded.ROWS)) == ("1000|500500", "3000|4501500")
        two = Servers({"db1": old, "db2": new}, holder="db2")

        assert [one[:3] for one in found(two.verify("db1", quick=True))] == [
            ("db1", "missing page", "public.t")
        ]
        assert found(two.verify("db2")) == [("db1", "stale page", "public.t", 0)]
