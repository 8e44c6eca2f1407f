"""Backups and restores on both sides of a major upgrade, with a real pg_upgrade and pgBackRest."""

from __future__ import annotations

import json
import shutil
from dataclasses import asdict, dataclass, field

import pytest
from click.testing import CliRunner

from failover_agent.errors import RestoreRefused
from primacy.node.backup import major_upgrade, settings
from primacy.node.backup.catalog import Catalog
from primacy.node.backup.record import BackupState, Record
from primacy.node.backup.repository import Repository
from primacy.node.backup.restore import clone_source, in_place, preview, targets, times, versions
from primacy.node.backup.restore.new_cluster import NewCluster, Request
from primacy.node.backup.restore.plan import Plan, Refusal
from primacy.node.backup.runner import BackupRunner, Permission
from primacy.node.ctl.backup import backup as backup_command
from primacy_base.common.window import Window
from tests.contract.archived_server import CLUSTER, as_postgres
from tests.contract.upgrade.archived_upgrade import Upgrade, upgrade_of_archived_server

pytestmark = [pytest.mark.slow, pytest.mark.needs("root")]
FOREVER_US = 1 << 62


@dataclass
class Story:
    """Rows: 1 in the backups, 2 and 3 never archived by the old version, 4 before the new backup, then 5."""

    cluster: Upgrade
    marks: dict[str, dict[str, str]] = field(default_factory=dict)  # targets just after each row
    before_backup: Catalog = field(default_factory=lambda: Catalog(False))
    label: str = ""

    def write(self, row: int) -> None:
        ask = self.cluster.new.ask
        xid = ask(f"insert into rows values ({row}); select pg_current_xact_id()")  # noqa: S608  # a number
        ask(f"select pg_create_restore_point('after {row}'), pg_create_restore_point('parity {row % 2}')")
        time, lsn = ask("select clock_timestamp(), pg_current_wal_insert_lsn()").split("|")
        self.marks[str(row)] = {"time": time, "name": f"after {row}", "xid": xid, "lsn": lsn}

    def plan(self, typed, catalog=None, **more):
        catalog, repository = catalog or self.cluster.catalog(), Repository(self.cluster.settings)
        return versions.plan(catalog, target_of(typed), repository.reader, **more)

    def restored_rows(self, server, typed) -> str:
        data = server.place / "copy"
        for leftover in (data, data.with_name("copy.restoring")):
            shutil.rmtree(leftover, ignore_errors=True)
        NewCluster(Request(str(server.bin_dir), str(data), str(server.config), CLUSTER, typed)).run()
        (data / "postgresql.auto.conf").write_text("port = 5499\n")
        server.start(data)
        try:
            query = "select string_agg(n::text, ' ' order by n) from rows"
            return as_postgres("psql", "-h", server.place, "-p", 5499, "-XAtqc", query)
        finally:
            server.stop(data)


def target_of(typed):
    return targets.parse(typed, FOREVER_US, targets.VARIABLES)


@pytest.fixture(scope="module")
def story():
    with upgrade_of_archived_server() as cluster:
        story = Story(cluster)
        cluster.old.pgbackrest("--type=full", "--archive-copy", "backup")
        Repository(cluster.settings).named.keep("kept", {"label": cluster.catalog().backups[-1].label})
        cluster.stop_archiving()
        story.write(2)
        cluster.old.ask("select pg_switch_wal()")
        story.write(3)
        cluster.upgrade()
        cluster.serve()
        story.write(4)
        cluster.archive_all()
        story.before_backup = cluster.catalog()
        story.label = major_upgrade.finish(cluster.settings)
        story.write(5)
        cluster.archive_all()
        yield story


def test_the_first_archive_command_upgrades_the_stanza_without_a_failure(story):
    catalog = story.before_backup

    assert (catalog.earlier[0].major_version, catalog.major_version) == story.cluster.versions
    assert story.cluster.new.ask("select failed_count from pg_stat_archiver") == "0"
    assert catalog.gaps_in_wal() == catalog.earlier[0].gaps_in_wal() == []


def test_until_the_first_backup_one_is_due_and_the_old_ones_count_but_are_not_cloned(story, tmp_path):
    catalog = story.before_backup
    Record(tmp_path).record_catalog(catalog)
    state: BackupState = Record(tmp_path).read()

    due = catalog.due(state.last, Window())
    assert (due.kind, due.at) == ("full", state.last)
    assert (state.last, state.gap) == (catalog.earlier[0].backups[-1].ended, False)
    assert clone_source.choose(catalog, 3, 1 << 30, always=True).backup is None


def test_finishing_again_takes_no_second_backup(story):
    assert major_upgrade.finish(story.cluster.settings) == story.label
    old, new = story.cluster.versions
    assert [backup.major_version for backup in story.cluster.catalog().all_backups()] == [old, old, new]


def test_the_old_version_is_restored_up_to_its_last_commit(story):
    repository = Repository(story.cluster.settings)
    latest = repository.restorable(story.cluster.catalog().earlier[0]).latest

    assert story.restored_rows(story.cluster.old, {"time": times.show(times.from_seconds(latest))}) == "1 2 3"


def test_either_side_is_restored_to_a_time(story):
    assert story.restored_rows(story.cluster.old, {"time": story.marks["2"]["time"]}) == "1 2"
    assert story.restored_rows(story.cluster.new, {"time": story.marks["5"]["time"]}) == "1 2 3 4 5"


def test_a_named_backup_from_before_the_upgrade_is_listed_with_its_version_and_restored(story):
    (kept,) = Repository(story.cluster.settings).named.all()

    assert kept["major_version"] == story.cluster.versions[0]
    assert story.restored_rows(story.cluster.old, {"backup": "kept"}) == "1"


@pytest.mark.parametrize("kind", ["time", "name", "xid", "lsn"])
def test_a_target_belongs_to_the_version_that_wrote_it(story, kind):
    for row, expected in zip("35", story.cluster.versions, strict=True):
        version, plan = story.plan({kind: story.marks[row][kind]})

        assert isinstance(plan, Plan)
        assert version.major_version == plan.base.major_version == expected


@pytest.mark.parametrize("has_backup", [False, True])
@pytest.mark.parametrize("kind", ["time", "name", "xid", "lsn"])
def test_a_target_before_the_first_new_backup_is_refused_with_one_that_works(story, kind, has_backup):
    catalog = None if has_backup else story.before_backup
    _, refusal = story.plan({kind: story.marks["4"][kind]}, catalog)

    assert isinstance(refusal, Refusal)
    assert "across a major upgrade" in refusal.why
    assert isinstance(story.plan(refusal.nearest.fields(), catalog)[1], Plan)


def test_neither_latest_nor_a_reused_name_falls_back_to_the_old_version(story):
    assert isinstance(story.plan({}, story.before_backup)[1], Refusal)
    assert isinstance(story.plan({"name": "parity 0"})[1], Refusal), "the newest is of row 4, not of row 2"


def test_a_timeline_or_base_backup_of_the_old_version_is_followed_only_there(story):
    old = story.cluster.catalog().earlier[0]
    _, plan = story.plan({"timeline": "2"})

    assert plan.last_lsn == story.cluster.checkpoint
    first = old.backups[0]
    assert story.plan({"name": "after 3"}, base_backup=first.label)[1].base == first
    assert isinstance(story.plan({"name": "after 5"}, base_backup=first.label)[1], Refusal)


def test_programs_of_the_other_version_are_refused_before_a_file_is_restored(story):
    with pytest.raises(RestoreRefused) as refused:
        story.restored_rows(story.cluster.new, {"name": "after 3"})

    assert f"postgresql_version: {story.cluster.versions[0]}" in refused.value.hint
    assert not (story.cluster.new.place / "copy").exists()


def test_in_place_only_the_running_version_is_restored(story):
    def planned(typed):
        system = story.cluster.catalog().system_identifier
        return in_place.plan(story.cluster.settings, system, target_of(typed), (), "")[1]

    assert planned({"name": "after 5"})["backup"] == story.label
    for typed, args in (
        ({"name": "after 3"}, "--to-name 'after 3'"),
        ({"backup": "kept"}, "--to-backup kept"),
    ):
        with pytest.raises(RestoreRefused) as refused:
            planned(typed)
        assert refused.value.hint.endswith(f"--from {CLUSTER} --into inventory/NEW {args}`")


def test_status_and_list_show_both_versions(story, tmp_path, monkeypatch):
    monkeypatch.setattr(settings, "PATH", tmp_path / "backup.json")
    settings.PATH.write_text(json.dumps(asdict(story.cluster.settings)))
    old, new = story.cluster.versions

    status, listed, text = (
        CliRunner().invoke(backup_command, args, obj=tmp_path / "no-agent.yml", catch_exceptions=False).stdout
        for args in ("status --json", "list --json", "status")
    )

    (earlier,) = json.loads(status)["earlier_versions"]
    assert (earlier["major_version"], json.loads(status)["major_version"]) == (old, new)
    assert earlier["earliest"] < earlier["latest"] < json.loads(status)["earliest"]
    assert earlier["latest"] in text
    assert json.loads(listed)["major_versions"] == [old, new]


def test_the_controller_refuses_an_inventory_of_the_other_version(story, monkeypatch):
    monkeypatch.setattr(preview, "region_of", lambda _bucket, region: region)
    monkeypatch.setattr(preview, "_repository", lambda *_: Repository(story.cluster.settings))
    (old, new), typed = story.cluster.versions, {"time": story.marks["3"]["time"]}

    found = preview.preview("region", ["bucket"], CLUSTER, typed, old, generation=1)
    with pytest.raises(RestoreRefused) as refused:
        preview.preview("region", ["bucket"], CLUSTER, typed, new, generation=1)

    assert found["system_identifier"] == preview.existing_systems("region", "bucket", CLUSTER)[1]
    assert f"postgresql_version: {old}" in refused.value.hint


def test_verification_finds_no_fault_in_two_versions(story):
    backups = story.cluster.settings

    assert BackupRunner(backups, Permission(backups.agent)).verify() == ""


def test_the_old_versions_backups_are_kept_for_the_retention_and_then_expire(story):
    server, before = story.cluster.new, story.cluster.catalog().earlier

    server.pgbackrest("--repo1-retention-full-type=time", "--repo1-retention-full=1", "expire")
    assert story.cluster.catalog().earlier == before

    server.pgbackrest("--repo1-retention-full=1", "expire")
    assert story.cluster.catalog().earlier == ()
    assert not (server.place / f"repo/archive/{CLUSTER}/{story.cluster.versions[0]}-1").exists()
    assert story.restored_rows(story.cluster.old, {"backup": "kept"}) == "1"
