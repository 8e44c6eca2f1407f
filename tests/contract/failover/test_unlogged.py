"""A primary's unlogged relations survive its clean shutdown and promotion, or else they are empty (N10)."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.adapters.postgres import LocalPostgres
from failover_agent.adapters.postgres.data_dir import on_disk
from failover_agent.core.failover.promotion import TimelineStart
from failover_agent.core.model import ServerState
from failover_agent.errors import LeaseMovedOn, PostgresFailed
from tests.contract.postgres_nodes import USER, Node, empty_nodes, look, until
from tests.support.unlogged import COUNT, CREATE, DIGEST, ROWS, assert_usable

from .test_killed_starts import killed_at

pytestmark = [pytest.mark.lab, pytest.mark.guard]

STOP_S = 120.0
FAR = "SELECT count(*) FROM far"


@pytest.fixture(scope="module")
def pair() -> Iterator[tuple[Node, Node]]:
    with empty_nodes() as (db1, db2):
        with db1.plan.config_file.open("a") as config:
            config.write("archive_mode = on\narchive_command = 'true'\nwal_keep_size = 1GB\n")
        db1.postgres.init(lambda _: None)
        db1.postgres.start_primary()
        location = db1.plan.data_dir.with_name("fast")
        location.mkdir()
        shutil.chown(location, USER)
        db1.sql(f"CREATE TABLESPACE fast LOCATION '{location}'")
        yield db1, db2


@pytest.fixture
def db1(pair: tuple[Node, Node]) -> Node:
    """A primary with rows, also in a table whose index is in another tablespace."""
    node = pair[0]
    if look(node).state is not ServerState.PRIMARY:  # an earlier test has failed
        node.postgres.kill()
        node.postgres.start_primary()
    node.sql("DROP TABLE IF EXISTS carts, far; DROP EXTENSION IF EXISTS amcheck")
    node.sql(CREATE)
    node.sql("CREATE UNLOGGED TABLE far (n int PRIMARY KEY) TABLESPACE fast; INSERT INTO far VALUES (1)")
    return node


def soon() -> float:
    return SystemClock().now() + STOP_S


def start_as_standby(postgres: LocalPostgres) -> None:
    postgres.set_unlogged_aside()
    postgres.start_standby("")


def promote(postgres: LocalPostgres, above: int = 0) -> bool:
    """Do what the agent does. True if it has kept the relations."""
    if not postgres.has_unlogged_aside():
        if postgres.promote(STOP_S, soon(), above=above) is None:
            pytest.fail("the promotion takes too long")
        return False

    postgres.stop(STOP_S)
    postgres.promote_offline(soon(), above=above)
    postgres.start_primary()
    return True


def links(node: Node) -> list[Path]:
    walk = os.walk(node.plan.data_dir.parent)  # unlike rglob, it tolerates a directory that goes meanwhile
    entries = (Path(parent, name) for parent, directories, files in walk for name in directories + files)
    return [path for path in entries if path.name.startswith("pgsql_tmp.primacy-unlogged")]


def assert_kept(node: Node, digest: object) -> None:
    assert (node.sql(DIGEST), node.sql(FAR)) == (digest, [(1,)])
    assert node.sql("SELECT nextval('carts_id_seq')")[0][0] > ROWS
    assert on_disk.read_control(node.plan).fake_lsn > ROWS
    assert_usable(node.sql)
    until(lambda: not links(node))


def assert_empty(node: Node) -> None:
    assert (node.sql(COUNT), node.sql(FAR)) == ([(0,)], [(0,)])
    node.sql("INSERT INTO far VALUES (1)")
    assert_usable(node.sql)
    until(lambda: not links(node))


def test_rows_sequences_and_indexes_are_as_they_were_on_a_new_timeline(db1: Node) -> None:
    digest, timeline = db1.sql(DIGEST), look(db1).timeline
    db1.postgres.stop(STOP_S)
    start_as_standby(db1.postgres)
    db1.postgres.kill()  # what happens to the standby does not touch them
    start_as_standby(db1.postgres)

    assert promote(db1.postgres, above=timeline + 2)

    assert_kept(db1, digest)
    assert look(db1).timeline == timeline + 3
    began = db1.postgres.timeline_start()
    assert isinstance(began, TimelineStart)
    assert began.digest, "N2"
    assert [path.name for path in db1.plan.data_dir.glob("*.signal")] == ["standby.signal"], "N1"
    until((db1.plan.wal_dir / f"archive_status/{timeline + 2:08X}.history.done").exists)


def test_after_a_crash_they_are_empty(db1: Node) -> None:
    db1.sql("CHECKPOINT")
    db1.postgres.kill()
    start_as_standby(db1.postgres)

    assert not promote(db1.postgres)
    assert_empty(db1)


def test_after_a_crash_that_follows_their_return_they_are_empty(db1: Node) -> None:
    db1.postgres.stop(STOP_S)
    start_as_standby(db1.postgres)
    assert promote(db1.postgres)

    db1.postgres.kill()
    start_as_standby(db1.postgres)

    assert not promote(db1.postgres)
    assert_empty(db1)


def test_links_from_before_a_start_as_primary_never_return(db1: Node) -> None:
    db1.postgres.stop(STOP_S)
    db1.postgres.set_unlogged_aside()
    db1.postgres.start_primary()
    assert db1.sql(COUNT) == [(ROWS,)]

    until(lambda: not links(db1))


@pytest.mark.parametrize(
    ("point", "is_kept"),
    [
        ("unlogged-linked-before-note", True),
        ("signalled-before-offline", True),
        ("offline-before-unlogged", False),
        ("unlogged-half-returned", True),
        ("unlogged-returned-before-counter", True),
    ],
)
def test_an_agent_that_dies_leaves_them_complete_or_empty(db1: Node, point: str, is_kept: bool) -> None:
    digest = db1.sql(DIGEST)
    db1.postgres.stop(STOP_S)
    if point == "unlogged-linked-before-note":
        killed_at(point, db1, LocalPostgres.set_unlogged_aside)
    else:
        start_as_standby(db1.postgres)
        db1.postgres.stop(STOP_S)
        killed_at(point, db1, lambda postgres: postgres.promote_offline(soon(), above=0))

    db1.postgres.undo_interrupted_start()
    start_as_standby(db1.postgres)
    assert not (db1.plan.data_dir / "recovery.signal").exists(), "N2"
    promote(db1.postgres)

    if is_kept:
        assert_kept(db1, digest)
    else:
        assert_empty(db1)


@pytest.mark.parametrize("is_half_back", [False, True])
def test_none_returns_if_one_file_is_missing(db1: Node, is_half_back: bool) -> None:
    db1.postgres.stop(STOP_S)
    start_as_standby(db1.postgres)
    db1.postgres.stop(STOP_S)
    if is_half_back:
        killed_at("unlogged-half-returned", db1, lambda postgres: postgres.promote_offline(soon(), above=0))
    next(db1.plan.data_dir.glob("pg_tblspc/*/*/pgsql_tmp.primacy-unlogged-*/*")).unlink()

    if is_half_back:
        for step in (db1.postgres.start_primary, db1.postgres.set_unlogged_aside):
            with pytest.raises(PostgresFailed):
                step()
    else:
        with pytest.raises(PostgresFailed):
            db1.postgres.promote_offline(soon(), above=0)
        db1.postgres.set_unlogged_aside()

    db1.postgres.start_standby("")
    promote(db1.postgres)
    assert_empty(db1)


def test_a_promotion_after_its_deadline_changes_nothing(db1: Node) -> None:
    timeline = look(db1).timeline
    db1.postgres.stop(STOP_S)
    start_as_standby(db1.postgres)
    db1.postgres.stop(STOP_S)

    with pytest.raises(LeaseMovedOn):
        db1.postgres.promote_offline(SystemClock().now() - 1, above=0)

    assert on_disk.read_control(db1.plan).timeline == timeline
    start_as_standby(db1.postgres)
    assert promote(db1.postgres)
    assert db1.sql(COUNT) == [(ROWS,)]
