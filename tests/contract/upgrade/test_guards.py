"""The check refuses an upgrade that would lose data, and neither it nor the work afterwards removes any.

These need only the installed version, which stands for both: the old server is declared one version older.
"""

from __future__ import annotations

import argparse
import json
import shutil
from collections.abc import Iterator
from dataclasses import asdict, replace
from pathlib import Path

import pytest

from failover_agent.adapters.linux.state_files import JsonStateFiles
from failover_agent.adapters.postgres.data_dir.on_disk import read_control
from failover_agent.adapters.postgres.server.index_check import marking
from failover_agent.core.backup.restoring import ROLES_STATE_FILE
from failover_agent.core.facts.indexes import UPGRADED
from failover_agent.core.model import Unknown
from failover_agent.errors import UpgradeFailed, UpgradeRefused
from primacy.node import databases
from primacy.node.upgrade import carry_over, catalogs, scratch, target
from primacy.node.upgrade import main as program
from primacy.node.upgrade.finish import Finish
from tests.contract.postgres_nodes import newest_bin_dir
from tests.contract.upgrade.linked_nodes import Node, node
from tests.contract.upgrade.test_checks import SUBSCRIBE, check, objects, refusals, target_of
from tests.support.postgres_versions import major_version
from tests.unit.core.test_election import ITEM

pytestmark = [pytest.mark.needs("root"), pytest.mark.guard]

NO_PROGRAMS = {"bin_dir": Path("/nonexistent")}  # which spares the scratch server
WOULD_BE_LOST = """
CREATE UNLOGGED TABLE sessions (id int);
INSERT INTO pg_subscription_rel SELECT oid, 'sessions'::regclass, 'd' FROM pg_subscription;
SELECT pg_create_logical_replication_slot('reader', 'pgoutput');
SELECT pg_create_physical_replication_slot('barman');
SELECT pg_replication_origin_create('loader');
UPDATE pg_database SET datallowconn = false WHERE datname = 'template1';
BEGIN; INSERT INTO sessions VALUES (2); PREPARE TRANSACTION 'order';
"""
INDEXED = """
CREATE TABLE notes AS SELECT 'running' AS body;
CREATE INDEX words ON notes USING gin (to_tsvector('english', body));
CREATE EXTENSION citext VERSION '1.4'; CREATE EXTENSION hstore VERSION '1.4';
"""
CONTENTS = """SELECT pg_current_snapshot(), (SELECT array_agg(extversion) FROM pg_extension),
                     (SELECT array_agg(oid) FROM pg_database), pg_postmaster_start_time()"""


@pytest.fixture(scope="module")
def initialized() -> Iterator[Node]:
    version = major_version(newest_bin_dir())
    with node(version, version) as template:
        template.run("initdb", "--no-sync", "--wal-segsize=1", "-D", str(template.plan.data_dir))
        yield template


@pytest.fixture
def primary(initialized: Node) -> Iterator[Node]:
    version = initialized.plan.version
    with node(version, version) as server:
        server.run("/bin/cp", "-a", str(initialized.plan.data_dir.parent), str(server.place))
        with server.plan.config_file.open("a") as config:
            config.write("autovacuum = off\n")
        server.start_primary()

        prepared = replace(server.prepared, from_version=version - 1, data_dir=server.place / "new/main")
        plan_file = target.directory(server.plan) / "plan.json"
        plan_file.write_text(json.dumps(asdict(prepared), default=str))
        yield replace(server, plan=replace(server.plan, version=version - 1), prepared=prepared)


def become_standby(server: Node) -> None:
    server.ctl("restart", "--mode=fast")  # `start_primary` has left standby.signal


def test_all_that_an_upgrade_would_lose_or_overwrite_is_named(primary: Node) -> None:
    inside = primary.plan.data_dir / "space"
    primary.run("/bin/mkdir", "-p", str(inside), str(primary.prepared.data_dir / "base"))
    primary.sql(f"CREATE TABLESPACE inside LOCATION '{inside}'; {SUBSCRIBE} {WOULD_BE_LOST}")

    report = check(primary, **NO_PROGRAMS)

    assert not report["ok"]
    assert {name for name, _ in refusals(report)} == {
        *("installation", "databases", "directories", "origins"),
        *("prepared_transactions", "slots", "subscriptions"),
    }
    occupied = f"{primary.prepared.data_dir} on {primary.plan.node}"
    assert {f"tablespace {inside}", occupied} <= set(objects(report, "directories"))
    assert objects(report, "physical_slots", "warning")

    become_standby(primary)
    primary.sql("SELECT pg_wal_replay_pause()")
    assert {"slots", "replay"} <= {name for name, _ in refusals(check(primary, **NO_PROGRAMS))}


def test_slots_and_subscriptions_are_refused_unless_the_version_keeps_them(
    primary: Node, monkeypatch
) -> None:
    primary.sql(f"{SUBSCRIBE} SELECT pg_create_logical_replication_slot('reader', 'pgoutput')")
    monkeypatch.setattr(catalogs, "_SLOTS", catalogs._SLOTS.replace("active", "true"))  # it has a consumer

    for first_version, severities in (
        (primary.plan.version + 1, ["error"] * 2),
        (primary.plan.version, ["warning"]),
    ):
        monkeypatch.setattr(catalogs, "KEEPS_LOGICAL_REPLICATION", first_version)
        findings = (*catalogs.logical_slots(primary.plan), *catalogs.subscriptions(primary.plan))
        assert [finding.severity for finding in findings] == severities


def test_no_event_trigger_fires_for_the_superusers_statements(primary: Node) -> None:
    primary.sql("""
        CREATE FUNCTION trap() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''fired''; END';
        CREATE EVENT TRIGGER trap ON ddl_command_end EXECUTE FUNCTION trap()""")

    with databases.connect_for_ddl(primary.plan, "postgres") as connection:
        connection.execute("CREATE TABLE public.t ()")

    assert [version for version in (16, 17, 18) if databases.without_event_triggers(version)] == [17, 18]


def test_a_scratch_server_gets_none_of_the_commands_secrets(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setenv("PGPASSWORD", "secret")
    monkeypatch.setenv("LOCPATH", "/locales")

    scratch.spawn("postgres", tmp_path / "log", "env").wait()

    names = {line.partition("=")[0] for line in (tmp_path / "log").read_text().splitlines()}
    assert names & {"PGPASSWORD", "LOCPATH"} == {"LOCPATH"}


def test_a_check_that_cannot_finish_or_could_fill_the_volume_refuses(primary: Node, monkeypatch) -> None:
    primary.sql("SET allow_system_table_mods = on; ALTER VIEW pg_prepared_xacts RENAME TO unreadable")
    usage = shutil.disk_usage(primary.place)._replace(free=1)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage)

    report = check(primary)

    assert ({name for name, _ in refusals(report)}, report["measured"]) == ({"unchecked", "disk"}, {})


def test_the_rehearsal_changes_nothing_on_the_server_and_removes_only_its_own_files(primary: Node) -> None:
    primary.sql(f"{INDEXED} ALTER DATABASE postgres SET work_mem = '5MB'; ALTER SYSTEM SET work_mem = '6MB'")
    settings = primary.plan.data_dir / "postgresql.auto.conf"
    before = primary.sql(CONTENTS), settings.read_text(), primary.plan.config_file.read_text()

    report = check(primary)

    assert (refusals(report), "restore_s" in report["measured"]) == ([], True)
    assert (primary.sql(CONTENTS), settings.read_text(), primary.plan.config_file.read_text()) == before
    assert {path.name for path in primary.plan.data_dir.parent.iterdir()} <= {"main", "main.upgrade"}


def test_afterwards_indexes_are_rebuilt_a_backup_is_taken_and_a_pinned_extension_stays(
    primary: Node,
) -> None:
    primary.sql(f"{INDEXED} {marking(UPGRADED)}")
    suspect = primary.sql("SELECT pg_relation_filenode('words')")
    with pytest.raises(UpgradeFailed):
        program.finish(primary.plan, argparse.Namespace(check=False))
    upgraded = replace(primary.plan, version=primary.prepared.to_version)
    pinned = [{"database": "postgres", "name": "citext"}]
    backups = []
    work = Finish(upgraded, target_of(primary, pinned_extensions=pinned), lambda: backups.append(1))
    assert not work.report()["ok"]

    report = work.run()

    assert (report["ok"], report["error"], backups) == (True, "", [1])
    assert primary.sql("SELECT pg_relation_filenode('words')") != suspect
    assert primary.sql("SELECT extname FROM pg_extension WHERE extversion = '1.4'") == "citext"


def test_only_a_new_directory_that_prepare_has_created_is_removed(primary: Node) -> None:
    new = primary.prepared.data_dir
    primary.run("/bin/mkdir", "-p", str(new / "precious"))
    with pytest.raises(UpgradeFailed):
        program.prepare(primary.plan, argparse.Namespace())
    (new / "precious").rmdir()

    assert program.prepare(primary.plan, argparse.Namespace())["changed"]
    assert (new / "PG_VERSION").exists()

    become_standby(primary)
    program.prepare(primary.plan, argparse.Namespace())
    assert not new.exists()

    (new / "precious").mkdir(parents=True)
    program.prepare(primary.plan, argparse.Namespace())
    assert (new / "precious").exists()


def test_saved_roles_are_replaced_only_by_newer_ones_and_only_before_going_back(initialized: Node) -> None:
    plan = initialized.plan
    gone_back = ITEM.but(system_identifier=read_control(plan).system_identifier)

    def saved_after(lease: object, roles: bytes) -> object:
        carry_over.store(plan, lease, roles)
        return JsonStateFiles(plan.state_dir).load(ROLES_STATE_FILE)["before"]

    carry_over.store(plan, ITEM, b"", restores_roles=True)
    with pytest.raises(UpgradeRefused):
        saved_after(ITEM, b"")
    assert saved_after(ITEM, b'{"run": 1}') == {"run": 1}
    assert saved_after(ITEM, b"") == {"run": 1}
    assert saved_after(gone_back, b'{"run": 2}') == {"run": 1}
    with pytest.raises(UpgradeRefused):
        saved_after(Unknown("no answer"), b'{"run": 3}')
