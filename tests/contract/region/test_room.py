"""Clones, rewinds and a lost partner's slot stay within the free space, on real servers and small volumes."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest

from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.rebuild import space
from failover_agent.core.replication.slots import CreateSlot
from failover_agent.errors import NoRoomForClone, PostgresFailed, RewindNotBegun, SlotGivenUp
from failover_agent.journal import Journal
from failover_agent.runtime.slots import SlotKeeper
from primacy.node.ctl.doctor.partner import slot_room
from primacy_base.common.threads import Threads
from tests.contract.postgres_nodes import USER, empty_nodes, look, until
from tests.contract.replication.test_tablespaces import Pair, fill, pair_with_spaces
from tests.support.machine import Pages
from tests.unit.core.test_region_rules import holding, view

pytestmark = pytest.mark.lab

MIB = 1 << 20
SMALL = "wal_keep_size=0\nmax_slot_wal_keep_size=20GB\nmin_wal_size=32MB\nmax_wal_size=32MB\n"


@contextmanager
def volume(path: Path, size_mib: int) -> Iterator[None]:
    subprocess.run(("mount", "-t", "tmpfs", "-o", f"size={size_mib}m,mode=755", "tmpfs", path), check=True)
    shutil.chown(path, USER, USER)
    try:
        yield
    finally:
        subprocess.run(("umount", "--lazy", path), check=True)


@pytest.fixture(scope="module")
def pair() -> Iterator[Pair]:
    """db1 runs on a volume of 300 MiB, and has 20 MiB in a tablespace."""
    with empty_nodes() as (db1, db2), ThreadPoolExecutor(1) as thread, volume(db1.plan.data_dir.parent, 300):
        made = pair_with_spaces(db1, db2, thread)
        config = db1.plan.config_file
        config.write_text(config.read_text().replace("include_if", f"{SMALL}include_if"))
        db1.postgres.init(lambda _: None)
        db1.postgres.start_primary()
        fill(made)
        db1.sql(
            "CREATE TABLE wide TABLESPACE fast AS SELECT repeat('x', 1000) FROM generate_series(1, 18000)"
        )
        yield made


@contextmanager
def small(pair: Pair, path: Path, size_mib: int) -> Iterator[None]:
    """Mount a volume that only db2 sees."""
    mounted = volume(path, size_mib)
    pair.on_db2(mounted.__enter__)
    try:
        yield
    finally:
        pair.on_db2(lambda: mounted.__exit__(None, None, None))


def test_no_clone_starts_on_a_data_volume_that_is_too_small(pair: Pair) -> None:
    copies, progress = pair.db2.postgres.copies(always=True), []
    with small(pair, pair.db2.plan.data_dir.parent, 15):
        for copy in (pair.db2.postgres.clone, copies.take):
            with pytest.raises(NoRoomForClone) as refused:
                pair.on_db2(lambda copy=copy: copy("db1", progress.append))

            assert (refused.value.needs_bytes > 15 * MIB, progress) == (True, [])


def test_nor_on_a_tablespaces_volume_which_autoscaling_cannot_grow(pair: Pair) -> None:
    with small(pair, pair.spaces / "fast", 10), pytest.raises(NoRoomForClone) as refused:
        pair.copy()

    assert (refused.value.needs_bytes, str(pair.spaces / "fast") in refused.value.value) == (0, True)


def test_unlogged_tables_and_unfinished_clones_do_not_keep_a_clone_from_starting(pair: Pair) -> None:
    pair.db1.sql("CREATE UNLOGGED TABLE scratch TABLESPACE fast AS TABLE wide")
    left = pair.spaces / "fast/primacy-clone-1"

    with small(pair, pair.spaces / "fast", 30):
        pair.on_db2(lambda: (left.mkdir(), (left / "1").write_bytes(bytes(20 * MIB))))
        pair.copy()

    shutil.rmtree(pair.db2.plan.data_dir)


def test_nor_do_temporary_tables(pair: Pair) -> None:
    with session.connect(pair.db1.plan, "test", autocommit=True) as client:
        client.execute("CREATE TEMPORARY TABLE sorted TABLESPACE fast AS TABLE public.wide")
        with small(pair, pair.spaces / "fast", 30):
            pair.copy()

    shutil.rmtree(pair.db2.plan.data_dir)


def test_a_clone_that_failed_for_the_primarys_space_is_tried_again_at_once(pair: Pair) -> None:
    temporary = pair.db1.plan.data_dir / "base/pgsql_tmp"  # where the primary collects the backup manifest
    temporary.mkdir(exist_ok=True)
    with volume(temporary, 1):
        (temporary / "full").write_bytes(bytes(MIB))
        with pytest.raises(PostgresFailed):
            pair.copy()

    pair.copy()

    shutil.rmtree(pair.db2.plan.data_dir)


def test_a_clone_of_unknown_size_is_tried_once_and_again_when_there_is_more_room(pair: Pair) -> None:
    function, data = "FUNCTION pg_stat_file(text, boolean)", pair.db2.plan.data_dir.parent
    pair.db1.sql(f"REVOKE EXECUTE ON {function} FROM rewinder")
    with pytest.raises(PostgresFailed):
        pair.on_db2(lambda: space.sizes_on(pair.db2.plan, "db1"))

    with small(pair, data, 15):
        for starts in (True, False):
            progress: list[str] = []
            with pytest.raises(NoRoomForClone):
                pair.on_db2(lambda told=progress: pair.db2.postgres.clone("db1", told.append))
            assert bool(progress) == starts
    pair.copy()

    pair.db1.sql(f"GRANT EXECUTE ON {function} TO rewinder")


def test_a_rewind_does_not_begin_if_foreign_files_of_a_location_would_not_fit(pair: Pair) -> None:
    foreign = pair.spaces / "fast/another-server"
    with small(pair, pair.spaces / "fast", 30):
        pair.copy()
        pair.start()
        pair.db2.postgres.promote(60, SystemClock().now() + 60, above=1)
        pair.db2.postgres.stop(10)
        foreign.write_bytes(bytes(15 * MIB))

        with pytest.raises(RewindNotBegun) as refused:
            pair.on_db2(lambda: pair.db2.postgres.rewind("db1", lambda _: None))

    foreign.unlink()
    assert refused.value.object.startswith(f"free space in {pair.spaces / 'fast'}")


def test_a_lost_partners_slot_is_given_up_before_the_volume_is_full(pair: Pair) -> None:
    db1, clock = pair.db1, SystemClock()
    journal = Journal(clock.wall, lambda *_: None)
    keeper = SlotKeeper(db1.postgres, Pages(), clock, Threads(), journal)
    db1.postgres.change_slots([CreateSlot("primacy_partner")])
    assert "given up at" in slot_room(db1.plan)
    assert getattr(db1.postgres.slots(), "volume_bytes", None) == 300 * MIB

    for _ in range(25):  # 400 MiB of WAL
        db1.sql("SELECT pg_logical_emit_message(false, 'test', 'x'), pg_switch_wal()")
        db1.sql("CHECKPOINT")
        keeper._pass(holding("writer", 2, view("standby", 2)).but(server=look(db1), others=()), ())
        assert space.free_bytes(db1.plan.wal_dir) > 64 * MIB

    assert [type(problem) for problem in journal.problems()] == [SlotGivenUp]


@pytest.mark.guard
@pytest.mark.parametrize("is_explicit", [False, True])
def test_a_users_slot_lasts_while_the_volume_has_room_unless_its_limit_is_explicit(is_explicit: bool) -> None:
    with empty_nodes() as (db1, _), volume(db1.plan.data_dir.parent, 400):
        follows = "" if is_explicit else f"include_if_exists='{db1.plan.slot_limit_file}'\n"
        settings = f"{SMALL}wal_level=logical\nmax_slot_wal_keep_size=64MB\n{follows}"
        db1.plan.config_file.write_text(db1.plan.config_file.read_text() + settings)
        db1.postgres.init(lambda _: None)
        db1.postgres.start_primary()
        db1.sql("SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')")
        clock = SystemClock()
        journal = Journal(clock.wall, lambda *_: None)
        keeper = SlotKeeper(db1.postgres, Pages(), clock, Threads(), journal)
        alone = holding("writer", 2, view("standby", 2)).but(partner=None, others=())

        free_while_valid = []
        for _ in range(40):  # 640 MiB of WAL
            keeper._pass(alone.but(server=look(db1)), ())
            db1.sql("SELECT pg_logical_emit_message(false, 'test', 'x'), pg_switch_wal()")
            if not keeper.retained_wal.slots[0].lost:
                free_while_valid.append(space.free_bytes(db1.plan.wal_dir))
            if is_explicit:
                db1.sql("CHECKPOINT")

        assert keeper.retained_wal.slots[0].lost
        assert min(free_while_valid) > 200 * MIB if is_explicit else 0 < min(free_while_valid) < 48 * MIB
        until(lambda: space.free_bytes(db1.plan.wal_dir) > 200 * MIB)
        assert journal.problems() == ()
