"""The checks before an upgrade, against real servers on which each obstacle is planted."""

from __future__ import annotations

import multiprocessing
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from primacy.node.backup import settings as backup_settings
from primacy.node.upgrade import catalogs, target
from primacy.node.upgrade.check import Check, expected_downtime_s
from primacy.node.upgrade.rehearsal import Rehearsal
from primacy.node.upgrade.scratch import Scratch
from primacy.node.upgrade.target import Target
from primacy_base.common.wait import poll
from tests.contract.upgrade.linked_nodes import Node, clone, create, node

pytestmark = [pytest.mark.lab, pytest.mark.slow]

Report = dict[str, Any]
LOCKS = "max_locks_per_transaction"
SUBSCRIBE = "CREATE SUBSCRIPTION feed CONNECTION 'host=/nonexistent' PUBLICATION p WITH (connect = false);"
OBSTACLES = """
ALTER SYSTEM SET vacuum_defer_cleanup_age = 5;
ALTER SYSTEM SET session_preload_libraries = 'old_snapshot';
CREATE ROLE "o'brien";
ALTER ROLE "o'brien" SET force_parallel_mode = on;
CREATE DATABASE closed ALLOW_CONNECTIONS false;
CREATE DATABASE half_dropped;
UPDATE pg_database SET datconnlimit = -2 WHERE datname = 'half_dropped';
CREATE DATABASE U&"two\\000Alines";
CREATE DATABASE "a=b 'c'";
ALTER DATABASE "a=b 'c'" SET default_transaction_read_only = on;
SELECT pg_create_logical_replication_slot('reader', 'pgoutput');
CREATE TABLE twice AS VALUES (1), (1);
CREATE INDEX broken ON twice (column1);
UPDATE pg_index SET indisvalid = false WHERE indexrelid = 'broken'::regclass;
CREATE VIEW checkpoints AS SELECT checkpoints_timed FROM pg_stat_bgwriter;
GRANT EXECUTE ON FUNCTION pg_stat_get_bgwriter_timed_checkpoints() TO "o'brien";
BEGIN; INSERT INTO twice VALUES (2); PREPARE TRANSACTION 'order 7';
\\connect template1
CREATE EXTENSION adminpack;
"""
STAGED = """
old_snapshot_threshold = 60
work_mem = 'plenty'
shared_preload_libraries = 'absent_one, pg_stat_statements, absent_two'
"""


def target_of(server: Node, **changes: Any) -> Target:
    new = server.prepared
    return replace(Target(new.from_version, new.to_version, new.bin_dir, new.data_dir), **changes)


def check(server: Node, **changes: Any) -> Report:
    return Check(server.plan, target_of(server, **changes)).run()


def objects(report: Report, check: str, severity: str = "error") -> list[str]:
    return [f["object"] for f in report["findings"] if (f["check"], f["severity"]) == (check, severity)]


def refusals(report: Report) -> list[tuple[str, str]]:
    return [(f["check"], f["object"]) for f in report["findings"] if f["severity"] == "error"]


def value(report: Report, check: str) -> str:
    return " ".join(f["value"] for f in report["findings"] if f["check"] == check)


@pytest.fixture(scope="module")
def obstructed() -> Iterator[Report]:
    """One report on a cluster that has every obstacle at once."""
    with node(15, 18) as primary:
        create(primary)
        primary.sql(SUBSCRIBE + OBSTACLES)
        staged = target.directory(primary.plan) / "files" / primary.plan.config_file.relative_to("/")
        staged.parent.mkdir(parents=True)
        staged.write_text(primary.plan.config_file.read_text() + STAGED)
        yield check(primary)
        assert not Scratch(primary.plan, target_of(primary)).root.exists()


@pytest.fixture
def primary() -> Iterator[Node]:
    with node(17, 18) as server:
        create(server)
        yield server


@pytest.mark.parametrize(
    ("name", "expected"),
    {
        "databases": ['database "closed"', 'database "half_dropped"', "database 'two\\nlines'"],
        "slots": ['logical slot reader in database "postgres"'],
        "subscriptions": ['subscription "feed" in database "postgres"'],
        "prepared_transactions": ["prepared transaction 'order 7' in database \"postgres\""],
        "extensions": ['extension adminpack in database "template1"'],
        "settings": [
            "old_snapshot_threshold in postgresql.conf",
            "vacuum_defer_cleanup_age in postgresql.auto.conf",
            "work_mem in postgresql.conf",
            'force_parallel_mode of ROLE "o\'brien"',
        ],
        "libraries": [
            "absent_one in shared_preload_libraries",
            "absent_two in shared_preload_libraries",
            'library $libdir/adminpack in database "template1"',
            "old_snapshot in session_preload_libraries",
        ],
        "unchecked": [],
        "pg_upgrade": [],  # its complaint is among the above
    }.items(),
)
def test_one_report_names_every_obstacle(obstructed: Report, name: str, expected: list[str]) -> None:
    assert not obstructed["ok"]
    assert sorted(objects(obstructed, name)) == sorted(expected), obstructed


def test_objects_that_fail_only_in_the_schema_restore_are_refused(obstructed: Report) -> None:
    """pg_upgrade --check accepts a view and a grant that name what the new catalogs lack."""
    found = objects(obstructed, "schema")

    assert any('VIEW "public"."checkpoints"' in one for one in found), found
    assert any("pg_stat_get_bgwriter_timed_checkpoints" in one for one in found), found
    assert len(found) == 2, "errors that follow from these, or from the missing library, are left out"


def test_invalid_indexes_are_named(obstructed: Report) -> None:
    assert "public.broken" in value(obstructed, "invalid_indexes")


def test_the_loss_of_jit_is_named(obstructed: Report) -> None:
    """Debian's PostgreSQL 15 has it, and conda-forge's 18 does not."""
    assert objects(obstructed, "jit", "warning") == ["JIT compilation"]


def test_the_estimate_includes_the_size_of_the_new_catalogs(obstructed: Report) -> None:
    measured = obstructed["measured"]

    assert measured["catalogs_mb"] > 20
    assert expected_downtime_s(measured | {"catalogs_mb": 2000}) != expected_downtime_s(measured)


def test_more_tables_than_locks_are_refused_before_a_dump_takes_the_clients_locks(primary: Node) -> None:
    primary.sql("ALTER SYSTEM SET max_locks_per_transaction = 10; ALTER SYSTEM SET max_connections = 10")
    primary.ctl("stop")
    primary.start_primary()
    primary.sql("".join(f"CREATE TABLE t{n} ();" for n in range(150)))
    assert list(catalogs.lock_table(primary.plan)) == []
    primary.sql("CREATE TABLE one_more ()")

    report = check(primary)

    assert refusals(report) == [("locks", "max_locks_per_transaction")]
    assert "dump_s" not in report["measured"]


@pytest.mark.parametrize(("line", "named"), [("", []), ("max_locks_per_transaction = 256\n", [LOCKS])])
def test_a_lock_table_that_version_19_would_halve_is_named(line: str, named: list[str]) -> None:
    with node(17, 19) as primary:
        primary.plan.config_file.write_text(primary.plan.config_file.read_text() + line)
        create(primary)

        report = check(primary)

    assert (refusals(report), objects(report, "locks", "warning")) == ([], named)


def test_a_pgbackrest_that_is_older_than_the_new_version_is_refused(
    primary: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(backup_settings, "PATH", primary.plan.config_file)  # any file turns backups on
    release = subprocess.check_output(("pgbackrest", "version"), text=True).split()[1].split(".")
    knows_18 = (int(release[0]), int(release[1])) >= (2, 55)

    assert refusals(check(primary)) == ([] if knows_18 else [("backups", "pgBackRest on db2")])


def test_an_error_of_pg_upgrade_includes_its_report(primary: Node) -> None:
    primary.sql("CREATE TABLE handlers (handler regproc)")

    report = check(primary)

    assert refusals(report) == [("pg_upgrade", "pg_upgrade --check")]
    assert "public.handlers.handler" in value(report, "pg_upgrade")


def test_from_17_a_slot_is_refused_only_without_a_consumer(primary: Node) -> None:
    slots = (
        "SELECT pg_create_logical_replication_slot(n, 'test_decoding') FROM unnest('{idle,read}'::text[]) n"
    )
    primary.sql(f"{slots}; {SUBSCRIBE}")
    args = ("-h", primary.place, "-U", "postgres", "-d", "postgres", "--slot=read", "--start", "--file=-")
    with subprocess.Popen((primary.plan.program("pg_recvlogical"), *args)) as consumer:
        try:
            primary.wait_for("bool_or(active) FROM pg_replication_slots")
            report = check(primary)
        finally:
            consumer.kill()

    assert refusals(report) == [("slots", 'logical slot idle in database "postgres"')]
    assert objects(report, "slots", "warning") == ['logical slot read in database "postgres"']


def test_a_standby_is_checked_for_its_own_extensions_and_replay(primary: Node) -> None:
    """The catalog names an extension that this node's new version lacks."""
    primary.sql("CREATE EXTENSION tcn; UPDATE pg_extension SET extname = 'absent' WHERE extname = 'tcn'")
    with node(17, 18) as standby:
        clone(standby, primary)
        standby.sql("SELECT pg_wal_replay_pause()")

        report = check(standby)

    assert refusals(report) == [
        ("replay", "standby db2"),
        ("extensions", 'extension absent in database "postgres"'),
    ]
    assert report["expected_downtime_s"] is None


@pytest.mark.parametrize(
    ("is_replica", "free_bytes", "refused"), [(True, 1, 1), (True, 1 << 40, 0), (False, 1, 0)]
)
def test_a_replica_needs_space_for_its_clone(primary, monkeypatch, is_replica, free_bytes, refused):
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=free_bytes))
    plan = replace(primary.plan, replicas=(primary.plan.node,) if is_replica else ())

    assert len(list(catalogs.room_for_clone(plan))) == refused


def test_no_scratch_server_is_created_without_programs_or_space(primary: Node, tmp_path: Path) -> None:
    small = Path(tempfile.mkdtemp(dir=primary.place))
    subprocess.run(("mount", "-t", "tmpfs", "-o", "size=1m,mode=700", "tmpfs", small), check=True)
    try:
        shutil.chown(small, "postgres")
        primary.sql(f"CREATE TABLESPACE small LOCATION '{small}'")
        (small / "main").mkdir()
        (small / "main/PG_VERSION").touch()

        report = check(primary, bin_dir=tmp_path, data_dir=small / "main")
    finally:
        subprocess.run(("umount", "--lazy", small), check=True)

    assert [name for name, _ in refusals(report)] == ["directories", "directories", "installation", "disk"]
    assert report["measured"] == {}


def test_another_icu_needs_the_operators_consent() -> None:
    """Debian's PostgreSQL 15 and conda-forge's 18 are built with different ICU releases."""
    with node(15, 18) as primary:
        create(primary, "--encoding=UTF8")
        primary.sql('CREATE TABLE words (plain text UNIQUE, german text COLLATE "de-x-icu" UNIQUE)')
        refused, accepted = check(primary), check(primary, allow_reindex=True)

    assert refusals(refused) == [("collations", 'indexes in database "postgres"')]
    assert value(refused, "collations").endswith(": public.words_german_key")
    assert accepted["ok"]
    assert objects(accepted, "collations", "warning")


def test_the_hint_for_a_rejected_setting_is_to_run_the_upgrade_again(obstructed: Report) -> None:
    [hint] = [one["hint"] for one in obstructed["findings"] if one["object"] == "work_mem in postgresql.conf"]

    assert hint.endswith("run the upgrade again.")


def test_a_minor_release_that_predates_the_old_servers_is_refused(primary: Node) -> None:
    """It rejects the internal column options of the old server. This one is unknown to every release."""
    primary.sql("CREATE TABLE t (id int)")
    primary.sql(
        "UPDATE pg_attribute SET attoptions = attoptions || '{pg_newer=1}'"
        " WHERE attrelid = 't'::regclass AND attnum = 1"
    )

    [found] = [one for one in check(primary)["findings"] if one["severity"] == "error"]

    assert 'unrecognized parameter "pg_newer"' in found["value"]
    assert "newest minor release of 18" in found["hint"]
    assert "reset" not in found["hint"]


def test_unusual_template_slot_and_subscription_states_are_refused(primary: Node) -> None:
    primary.sql(f"CREATE TABLE t (); {SUBSCRIBE}")
    primary.sql("""
        INSERT INTO pg_subscription_rel SELECT oid, 't'::regclass, 'd' FROM pg_subscription;
        ALTER DATABASE template0 ALLOW_CONNECTIONS true;
        ALTER DATABASE template1 IS_TEMPLATE false;
        DROP DATABASE template1;
        SELECT pg_create_logical_replication_slot('behind', 'pgoutput');
        ALTER SYSTEM SET max_slot_wal_keep_size = 0;
        ALTER SYSTEM SET wal_keep_size = 0;
        SELECT pg_reload_conf();
    """)
    for _ in poll(60):
        primary.sql("CREATE TABLE w (); DROP TABLE w; SELECT pg_switch_wal(); CHECKPOINT")
        if primary.sql("SELECT wal_status FROM pg_replication_slots") == "lost":
            break

    databases = [one.object for one in catalogs.database_states(primary.plan)]
    assert databases == ['database "template0"', 'database "template1"']
    assert [one.value for one in catalogs.logical_slots(primary.plan)] == ["invalidated"]
    assert ["public.t" in one.value for one in catalogs.subscriptions(primary.plan)] == [True]


def test_a_killed_check_leaves_no_server_and_the_next_one_passes(primary: Node) -> None:
    pid_file = Scratch(primary.plan, target_of(primary)).plan.data_dir / "postmaster.pid"
    child = multiprocessing.get_context("spawn").Process(target=check, args=(primary,))
    child.start()
    socket = pid_file.parents[1] / ".s.PGSQL.50432"
    assert any(socket.exists() for _ in poll(300))

    child.kill()

    assert any(not pid_file.exists() for _ in poll(60))
    assert refusals(check(primary)) == []


def test_pg_upgrade_does_not_start_a_server_that_has_just_crashed(primary: Node) -> None:
    """N1. Left to itself, pg_upgrade --check starts the old server if its lock file is stale."""
    scratch, pid_file = Scratch(primary.plan, target_of(primary)), primary.plan.data_dir / "postmaster.pid"
    lock = pid_file.read_text().partition("\n")[2]
    primary.ctl("stop", "-m", "immediate")
    scratch.write(pid_file, f"{2**31 - 1}\n{lock}")
    started = (primary.plan.data_dir / "postmaster.opts").read_text()

    with scratch.directory():
        scratch.run("initdb", "--no-sync", scratch.plan.data_dir)
        found = list(Rehearsal(primary.plan, scratch, {}).pg_upgrade_check({}, ()))

    assert [one.severity for one in found] == ["error"]
    assert (primary.plan.data_dir / "postmaster.opts").read_text() == started


def test_the_new_version_must_not_archive_into_the_old_versions_location(primary: Node) -> None:
    config = primary.plan.config_file
    config.write_text(f"{config.read_text()}\narchive_mode = on\narchive_command = 'true ''17/%f'''\n")
    primary.ctl("stop")
    primary.start_primary()
    staged = target.directory(primary.plan) / "files" / config.relative_to("/")
    staged.parent.mkdir(parents=True)

    staged.write_text(config.read_text())
    assert refusals(check(primary)) == [("archive", "postgresql_archive_command")]

    staged.write_text(config.read_text().replace("17/%f", "18/%f"))
    assert refusals(check(primary)) == []
