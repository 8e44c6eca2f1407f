"""pg_upgrade on a real primary, and links on its real standby."""

from __future__ import annotations

import json
import os
import shutil
import zipfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import pytest

from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.adapters.postgres.data_dir import on_disk, unlogged
from failover_agent.adapters.postgres.server.promote import promote_offline
from failover_agent.adapters.postgres.upgrade import bundle, discard, prepare
from failover_agent.adapters.postgres.upgrade.workspace import Workspace, _command
from failover_agent.errors import PostgresFailed, UpgradeFailed
from primacy_base.common.wait import poll
from tests.contract.upgrade.linked_nodes import Node, clone, create, node, stop_both
from tests.support import unlogged as relations

pytestmark = [pytest.mark.lab, pytest.mark.slow]

FULL = Path(__file__).parents[2] / "long/databases/full.sql"
SHOP = "My Shop 50% off"
ROWS = "SELECT count(*), sum(n) FROM t"
TABLE = "CREATE TABLE t (n int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 1000); VACUUM t;"
Pair = tuple[Node, Node]


def quiet(_step: str) -> None:
    pass


@pytest.fixture
def primary() -> Iterator[Node]:
    with node(17, 18) as made:
        create(made)
        made.sql(TABLE)
        prepare(made.plan, made.prepared)
        yield made


@pytest.fixture
def pair(primary: Node) -> Iterator[Pair]:
    with node(17, 18) as standby:
        clone(standby, primary)
        yield primary, standby


def switch_both(primary: Node, standby: Node) -> Pair:
    """Start the new version as the agents do: both as standbys, and then one is promoted."""
    for one in (primary, standby):
        one.port.switch()
    primary.upgraded.ctl("start")
    primary.upgraded.ctl("promote")
    standby.upgraded.follow(primary.upgraded)
    return primary.upgraded, standby.upgraded


def assert_old_version_serves(primary: Node) -> None:
    assert primary.port.built() == ""
    assert primary.plan.standby_signal.exists()
    assert not primary.prepared.data_dir.exists()
    assert primary.control("Database cluster state") == "shut down"
    primary.start_primary()
    assert primary.sql(ROWS) == "1000|500500"


def relation_file(one: Node, name: str) -> Path:
    return one.plan.data_dir / one.sql(f"SELECT pg_relation_filepath('{name}')")


@pytest.mark.parametrize(("old", "new"), [(15, 17), (17, 18), pytest.param(17, 19, marks=pytest.mark.slow)])
def test_a_linked_standby_of_full_databases_streams_is_promoted_and_is_intact(old: int, new: int) -> None:
    with node(old, new) as primary, node(old, new) as standby:
        here, there = primary.place / "fast", standby.place / "fast"
        here.mkdir()
        shutil.chown(here, "postgres")
        create(primary, "--data-checksums", "--wal-segsize=4")
        primary.sql(FULL.read_text().replace("/srv/postgresql/fast", str(here)))
        primary.sql(
            "ALTER SYSTEM SET work_mem = '7MB'; ALTER ROLE postgres SET default_transaction_read_only = on"
        )
        clone(standby, primary, f"--tablespace-mapping={here}={there}")
        primary.sql("SET search_path = public; DELETE FROM orders WHERE id % 7 = 0; VACUUM orders", SHOP)
        orders = "SELECT count(*), sum(total), md5(lo_get(4242)) FROM public.orders"
        before = primary.sql(orders, SHOP)
        for one in (primary, standby):
            prepare(one.plan, one.prepared)
        stop_both(primary, standby)
        stopped_at = standby.port.checkpoint()

        identifier = primary.port.upgrade(quiet)
        assert standby.port.link(primary.port.bundle(), quiet) == identifier

        assert primary.port.checkpoint() == standby.port.checkpoint() == stopped_at
        primary, standby = switch_both(primary, standby)
        assert standby.sql(orders, SHOP) == before
        assert standby.sql("SHOW work_mem") == "7MB"
        assert (
            json.loads((standby.plan.data_dir / "upgraded-from.json").read_text())["checkpoint"] == stopped_at
        )
        primary.sql(
            "SET search_path = public; UPDATE orders SET total = total + 1 WHERE id % 3 = 0; VACUUM orders",
            SHOP,
        )
        after = primary.sql(orders, SHOP)
        standby.catch_up(primary)
        primary.ctl("stop")
        standby.ctl("promote")
        assert standby.sql(orders, SHOP) == after != before
        standby.sql(
            "SET search_path = public; INSERT INTO sessions VALUES (1); CREATE EXTENSION pg_visibility", SHOP
        )
        assert standby.sql("SELECT count(*) FROM public.pg_check_visible('public.orders_old')", SHOP) == "0"
        standby.run("pg_amcheck", "--heapallindexed", "-d", f'"{SHOP}"', "-d", "warehouse")
        standby.ctl("stop")
        standby.run("pg_checksums", "--check", str(standby.plan.data_dir))


def test_after_the_switch_the_old_version_cannot_start_and_nothing_is_undone(pair: Pair) -> None:
    primary, standby = pair
    primary.sql("SELECT pg_create_logical_replication_slot('consumer', 'pgoutput')")
    table = relation_file(standby, "t")
    stop_both(primary, standby)
    identifier = primary.port.upgrade(quiet)
    assert primary.port.upgrade(quiet) == identifier
    for _again in range(2):
        assert standby.port.link(primary.port.bundle(), quiet) == identifier
    assert table.stat().st_nlink == 2

    for one in pair:
        one.die("switched-before-unit", "switch")
        with pytest.raises(UpgradeFailed, match="cannot undo"):
            one.port.undo()
        with pytest.raises(AssertionError, match=r"control file|pg_control"):
            one.ctl("start")
    slots = [one.sql("SELECT slot_name FROM pg_replication_slots") for one in switch_both(*pair)]

    assert slots == ["consumer", ""]
    for one in pair:
        assert (one.place / "unit-started").exists()
        assert one.port.built() == identifier
        assert one.upgraded.port.prepared() is None
        one.upgraded.port.undo()
        assert one.upgraded.sql(ROWS) == "1000|500500"


def test_a_crash_at_any_step_is_undone_and_the_old_standby_streams_again(pair: Pair) -> None:
    primary, standby = pair
    for point in ("begun-before-pg-upgrade", "upgraded-before-bundle", "synced-before-built"):
        primary.ctl("stop")
        primary.die(point, "upgrade", len)
        assert primary.port.built() == ""
        primary.die("removed-before-enabled", "undo")
        primary.port.undo()
        assert_old_version_serves(primary)
    standby.catch_up(primary)
    stop_both(primary, standby)
    primary.port.upgrade(quiet)
    for point in ("disabled-before-link", "linked-before-unpack", "synced-before-built"):
        standby.die(point, "link", primary.port.bundle(), len)
        assert standby.port.built() == ""
        standby.port.undo()
        assert standby.port.checkpoint() == primary.port.checkpoint()
    standby.port.link(primary.port.bundle(), quiet)

    for one in pair:
        one.port.undo()

    assert_old_version_serves(primary)
    primary.sql("DELETE FROM t WHERE n > 10")
    standby.follow(primary)
    assert standby.sql(ROWS) == "10|55"


@pytest.mark.parametrize("server", ["old", "new"])
def test_undo_stops_the_server_that_a_killed_agent_left(primary: Node, server: str) -> None:
    primary.ctl("stop")
    pid_file = (primary.plan if server == "old" else primary.prepared).data_dir / "postmaster.pid"
    agent = primary.call("upgrade", len)
    assert any(pid_file.exists() for _ in poll(60, 0.002))
    agent.kill()
    agent.wait()

    primary.port.undo()

    assert_old_version_serves(primary)
    commands = [_command(int(entry.name)) for entry in Path("/proc").glob("[0-9]*")]
    assert not [command for command in commands if bytes(Workspace(primary.plan).path) in command]


def test_pg_upgrade_ends_when_progress_raises_or_another_thread_undoes(primary: Node) -> None:
    def give_up(_step: str) -> None:
        if (primary.prepared.data_dir / "postmaster.pid").exists():
            raise PostgresFailed("the lease is lost", hint="It is a test.")

    primary.ctl("stop")
    port = primary.port
    with pytest.raises(PostgresFailed):
        port.upgrade(give_up)
    port.undo()
    with ThreadPoolExecutor() as pool:
        running = pool.submit(port.upgrade, quiet)
        assert any((primary.plan.data_dir / "postmaster.pid").exists() for _ in poll(60, 0.002))
        port.undo()
        assert isinstance(running.exception(), UpgradeFailed)

    assert_old_version_serves(primary)


def test_a_failure_names_its_cause_and_undo_removes_the_new_tablespaces(primary: Node) -> None:
    location = primary.place / "fast"
    location.mkdir()
    shutil.chown(location, "postgres")
    primary.sql(f"CREATE TABLESPACE fast LOCATION '{location}'; ALTER TABLE t SET TABLESPACE fast")
    primary.sql("CREATE TABLE odd (r regproc)")
    primary.ctl("stop")
    with pytest.raises(UpgradeFailed, match=r"public\.odd\.r"):
        primary.port.upgrade(quiet)
    primary.port.undo()
    assert_old_version_serves(primary)
    primary.sql("DROP TABLE odd")
    primary.ctl("stop")

    primary.port.upgrade(quiet)
    assert len(list(location.iterdir())) == 2
    primary.port.undo()

    assert [path.name[:5] for path in location.iterdir()] == ["PG_17"]
    assert any(not list(Workspace(primary.plan).path.glob("trash/*")) for _ in poll(60, 0.5))
    assert_old_version_serves(primary)


def test_a_standby_that_stopped_one_commit_early_is_refused_and_left_to_clone(pair: Pair) -> None:
    primary, standby = pair
    prepare(standby.plan, standby.prepared)
    standby.ctl("stop")
    primary.sql("UPDATE t SET n = 0 WHERE n = 1")
    primary.ctl("stop")
    primary.port.upgrade(quiet)

    with pytest.raises(UpgradeFailed) as refused:
        standby.port.link(primary.port.bundle(), quiet)
    standby.port.switch()

    assert refused.value.object.startswith("Latest checkpoint location")
    assert not standby.prepared.data_dir.exists()
    assert standby.control("Database cluster state") == "shut down in recovery"


def test_a_standby_needs_every_logged_page_and_an_intact_bundle_but_no_maps(pair: Pair) -> None:
    primary, standby = pair
    original, table = relation_file(primary, "t"), relation_file(standby, "t")
    stop_both(primary, standby)
    with original.open("ab") as file:
        file.write(bytes(3 * 8192))  # an extension that no WAL record mentions
    primary.port.upgrade(quiet)
    good, pages = primary.port.bundle(), table.read_bytes()

    for wrong in (pages[:-8192], pages * 3):
        table.write_bytes(wrong)
        with pytest.raises(UpgradeFailed) as refused:
            standby.port.link(good, quiet)
        assert refused.value.object == str(table)
    table.write_bytes(pages)
    content, bad = good.read_bytes(), standby.place / "bad.zip"
    with zipfile.ZipFile(good) as archive:
        at = archive.getinfo("global/pg_control").header_offset + 1000
    for wrong in (content[:-1000], content[:at] + b"damage" + content[at + 6 :]):
        bad.write_bytes(wrong)
        with pytest.raises(UpgradeFailed, match="damaged"):
            standby.port.link(bad, quiet)
    standby.announce(hold_back=True)
    with pytest.raises(UpgradeFailed, match="held back"):
        standby.port.link(good, quiet)
    standby.announce()
    for fork in ("fsm", "vm"):
        table.with_name(f"{table.name}_{fork}").unlink(missing_ok=True)
    standby.port.link(good, quiet)

    primary, standby = switch_both(primary, standby)
    primary.sql("INSERT INTO t SELECT generate_series(1001, 5000)")
    standby.catch_up(primary)
    assert standby.sql(ROWS) == "5000|12502500"


def test_without_time_to_read_the_tables_a_missing_one_is_still_refused(
    pair: Pair, monkeypatch: pytest.MonkeyPatch
) -> None:
    primary, standby = pair
    table, aside = relation_file(standby, "t"), standby.place / "aside"
    stop_both(primary, standby)
    monkeypatch.setattr(bundle, "_TAILS_S", 0.0)
    primary.port.upgrade(quiet)
    assert not any(logged for _, _, logged, _ in bundle.read_manifest(primary.port.bundle()).links)

    table.rename(aside)
    with pytest.raises(UpgradeFailed) as refused:
        standby.port.link(primary.port.bundle(), quiet)
    aside.rename(table)
    standby.port.link(primary.port.bundle(), quiet)

    assert (refused.value.object, refused.value.value) == (str(table), "missing")
    assert switch_both(primary, standby)[1].sql(ROWS) == "1000|500500"


def test_a_table_of_several_segments_is_linked_and_the_bundle_stays_small(pair: Pair) -> None:
    """Method: a sparse hole makes the table longer than 1 GB, and rows are then added behind it."""
    primary, standby = pair
    tables = [relation_file(one, "t") for one in pair]
    stop_both(primary, standby)
    for table in tables:
        os.truncate(table, 1 << 30)
        table.with_name(f"{table.name}_fsm").unlink(missing_ok=True)
    primary.start_primary()
    standby.follow(primary)
    primary.sql("INSERT INTO t SELECT generate_series(1001, 5000)")
    stop_both(primary, standby)

    primary.port.upgrade(quiet)
    standby.port.link(primary.port.bundle(), quiet)

    assert tables[1].with_suffix(".1").stat().st_nlink == 2
    assert primary.port.bundle().stat().st_size < 40 << 20
    assert any(link[0].endswith(".1") for link in bundle.read_manifest(primary.port.bundle()).links)
    _, standby = switch_both(primary, standby)
    assert standby.sql("SET enable_seqscan = off; SELECT ctid > '(131071,0)' FROM t WHERE n = 5000") == "t"


def test_data_that_prepare_did_not_create_is_never_removed(primary: Node) -> None:
    discard(primary.plan)
    precious = primary.prepared.data_dir / "PG_VERSION"
    precious.parent.mkdir()
    precious.touch()

    for target in (primary.prepared, replace(primary.prepared, data_dir=primary.plan.data_dir)):
        with pytest.raises(UpgradeFailed):
            prepare(primary.plan, target)
    primary.ctl("stop")
    with pytest.raises(UpgradeFailed, match="contains files"):
        primary.port.upgrade(quiet)
    primary.port.undo()
    primary.port.switch()

    assert precious.exists()


def test_a_new_directory_that_was_started_is_not_undone(primary: Node) -> None:
    primary.ctl("stop")
    primary.port.upgrade(quiet)
    primary.upgraded.start_primary()

    with pytest.raises(UpgradeFailed, match="cannot undo"):
        primary.port.undo()

    assert primary.upgraded.sql(ROWS) == "1000|500500"


def test_wal_elsewhere_is_left_alone_and_an_in_place_tablespace_fails_without_harm() -> None:
    with node(17, 18) as primary:
        wal = primary.place / "wal"
        create(primary, f"--waldir={wal}")
        primary.sql(f"{TABLE} SET allow_in_place_tablespaces = on; CREATE TABLESPACE here LOCATION ''")
        prepare(primary.plan, primary.prepared)
        primary.ctl("stop")
        with pytest.raises(UpgradeFailed, match="tablespace"):
            primary.port.upgrade(quiet)
        primary.port.undo()
        assert_old_version_serves(primary)
        primary.sql("DROP TABLESPACE here")
        primary.ctl("stop")
        segments = set(wal.iterdir())

        primary.port.upgrade(quiet)

        assert segments <= set(wal.iterdir())
        primary.upgraded.start_primary()
        assert primary.upgraded.sql(ROWS) == "1000|500500"


@pytest.mark.guard
@pytest.mark.parametrize(("old", "new"), [(15, 17), pytest.param(17, 19, marks=pytest.mark.slow)])
def test_unlogged_relations_survive_an_undone_upgrade_and_then_a_complete_one(old: int, new: int) -> None:
    with node(old, new) as primary:
        create(primary, "--data-checksums")
        primary.sql(relations.CREATE)
        digest = primary.sql(relations.DIGEST)
        prepare(primary.plan, primary.prepared)
        primary.ctl("stop")
        primary.port.upgrade(quiet)
        primary.port.undo()
        primary.start_primary()
        assert primary.sql(relations.DIGEST) == digest

        primary.ctl("stop")
        primary.port.upgrade(quiet)
        primary.port.switch()
        upgraded = primary.upgraded
        unlogged.set_aside(upgraded.plan)
        upgraded.ctl("start")
        upgraded.ctl("stop")
        promote_offline(upgraded.plan, SystemClock().now() + 300)
        unlogged.put_back(upgraded.plan)
        upgraded.start_primary()

        assert upgraded.sql(relations.DIGEST) == digest
        assert on_disk.read_control(upgraded.plan).fake_lsn > relations.ROWS
        assert int(upgraded.sql("SELECT nextval('public.carts_id_seq')")) > relations.ROWS
        relations.assert_usable(upgraded.sql)
