"""This version reads what the releases' programs on the nodes, other than the agent, have stored."""

from __future__ import annotations

import contextlib
import json
import sqlite3
from dataclasses import asdict
from pathlib import Path
from typing import Any

import pytest
from tests.support.memory import MemoryLeaseStore
from tests.unit.released.stored import V0_4, WRITTEN, each, lost, store_with, unpacked

from failover_agent.core.replication import lsn
from failover_agent.json_values import decode, encode
from primacy.node import maintenance, schedule
from primacy.node.backup import copy_status
from primacy.node.backup import settings as backup
from primacy.node.backup.checks import Check, MeasuredRestore
from primacy.node.backup.damage import Damage
from primacy.node.backup.extract.diverged.kept import KeptWal
from primacy.node.backup.named import NamedBackups
from primacy.node.backup.record import BackupState
from primacy.node.backup.served.store import Left, PeriodStore
from primacy.node.backup.storage import LocalStorage
from primacy.node.drill.items import DrillItems
from primacy.node.drill.report import Report
from primacy.node.housekeeping import job as housekeeping
from primacy.node.iam_login import settings as iam_login
from primacy.node.migrate.state import Migration
from primacy.node.monitor.alerts.checksums import Noticed
from primacy.node.monitor.alerts.tracking import Active
from primacy.node.monitor.events.outbox import Outbox
from primacy.node.monitor.history.changes import read_changes
from primacy.node.monitor.history.store import Recorder
from primacy.node.monitor.load import sample
from primacy.node.monitor.load.files import HOUR_S, HourFiles
from primacy.node.monitor.load.store import of_primaries
from primacy.node.monitor.replicas import item as replicas
from primacy.node.monitor.replicas.model import Orders
from primacy.node.rotation import settings as rotation
from primacy.node.storage import settings as storage
from primacy.node.verify.suspicion import Suspicion
from primacy_base.common.copy_receipt import Receipt
from primacy_base.common.programs import Finished
from primacy_base.common.records import from_json
from primacy_base.hosts import switch_version

RECORDS = {
    "suspect-pages.json": Suspicion,
    "checksum-failures.json": Noticed,
    "backup state": BackupState,
    "backup check": Check,
    "backup settings": backup.Settings,
    "measured restore": MeasuredRestore,
    "damage in a backup": Damage,
    "unrecorded.json": Left,
    "copied.json": copy_status._Closed,
    "open directories of the copy": copy_status._Open,
    "receipt of the copy": Receipt,
    "housekeeping": housekeeping.Record,
    "IAM login settings": iam_login.Settings,
    "raised alert": Active,
    "rotation results": rotation.Results,
    "rotation settings": rotation.Settings,
    "storage state": storage.State,
    "storage settings": storage.Settings,
}
FILES = [(commit, name) for commit in WRITTEN for name in RECORDS if name in WRITTEN[commit].get("files", {})]
PROSE = ("/cause", "/text")


@pytest.fixture
def table() -> MemoryLeaseStore:
    """A cluster's partition, with every item of 0.4.0."""
    store = MemoryLeaseStore()
    for key, item in V0_4["items"].items():
        store.put_record(key, item)
    return store


def json_of(key: str) -> Any:
    return json.loads(V0_4["items"][key]["json"])


@pytest.mark.parametrize(("commit", "name"), FILES)
def test_a_file_keeps_every_field(commit: str, name: str) -> None:
    written = WRITTEN[commit]["files"][name]

    assert lost(written, asdict(from_json(RECORDS[name], written))) == {}


@each("items", "maintenance")
def test_the_record_of_maintenance_keeps_every_field(written: Any) -> None:
    record = maintenance.read(store_with("maintenance", written))

    assert lost(json.loads(written["json"]), asdict(record)) == {}


def test_the_last_run_of_maintenance_keeps_every_field(table: MemoryLeaseStore) -> None:
    assert lost(json_of("scheduler"), asdict(maintenance.read_last_run(table))) == {}


def test_a_scheduled_switchover_keeps_its_state(table: MemoryLeaseStore) -> None:
    written = V0_4["items"]["schedule#switchover"]

    switchover = schedule.as_of(schedule.ITEM.read(table), now=int(written["at"]))

    assert schedule.is_open(switchover)
    assert lost(written, switchover).keys() == {"/at", "/advanced_at"}  # a number now, and never shown
    assert switchover["at"] == int(written["at"])


def test_a_drill_keeps_its_lock_progress_window_and_report(table: MemoryLeaseStore) -> None:
    items = DrillItems(table, lambda: 0.0)

    drill, parts = items.read()
    (report,) = items.reports()

    assert lost(json_of("drill#live##lock"), asdict(drill)) == {}
    assert lost(json_of("drill#live#db1"), asdict(parts["db1"])) == {}
    assert lost(json_of("drill#report#id"), asdict(from_json(Report, report))) == {}
    assert not items.claim_window(float(V0_4["items"]["drill#window"]["opened_at"]))


def test_the_replicas_keep_their_plan_and_the_operators_requests(table: MemoryLeaseStore) -> None:
    item = replicas.ITEM.read(table)

    assert lost(json.loads(V0_4["items"]["replicas"]["plan"]), asdict(replicas.plan(item))) == {}
    assert replicas.orders(item) == Orders(2, "alice", 1799180939, ("replica1", "replica2"))


def test_the_history_has_the_facts_that_the_release_showed(table: MemoryLeaseStore) -> None:
    changed = lost(V0_4["shown"]["history"], read_changes(table))

    assert {path: value for path, value in changed.items() if not path.endswith(PROSE)} == {}


def test_the_history_of_0_1_2_has_the_facts_that_it_showed() -> None:
    written = WRITTEN["345bc99b"]
    store = MemoryLeaseStore()
    for key, item in written["history_items"].items():
        store.put_record(key, item)

    changed = lost(written["shown"]["history"], read_changes(store))

    assert {path: value for path, value in changed.items() if not path.endswith(PROSE)} == {}


@each("files", "history.json")
def test_the_monitor_resumes_its_records_of_the_history(written: Any, tmp_path: Path) -> None:
    file = tmp_path / "history.json"
    file.write_text(json.dumps(written))

    assert lost(written, encode(Recorder("db1", file, MemoryLeaseStore)._state)) == {}


@each("files", "events.json")
def test_the_events_that_were_waiting_are_kept(written: Any, tmp_path: Path) -> None:
    file = tmp_path / "events.json"
    file.write_text(json.dumps(written))
    outbox = Outbox(file, "shop", written["targets"], now=1e10)
    file.unlink()

    outbox.notice(None, None, now=1e10)

    assert lost(written, json.loads(file.read_text())) == {}


@each("files", "diverged.json")
def test_the_wal_that_a_rewind_kept_has_its_bounds(written: Any, tmp_path: Path) -> None:
    kept = KeptWal.read(unpacked({"diverged.json": json.dumps(written)}, tmp_path))

    assert (kept.system_identifier, kept.timeline) == (written["system_identifier"], written["timeline"])
    assert (lsn.show(kept.fork), kept.end - kept.fork) == (written["fork"], written["lost"]["bytes"])


@each("load")
def test_an_hour_of_load_has_its_samples(written: Any, tmp_path: Path) -> None:
    samples = sample.from_json(written["samples"])
    hour = samples[0].at - samples[0].at % HOUR_S
    with contextlib.closing(sqlite3.connect(tmp_path / f"{hour}.sqlite")) as file:
        file.executescript("\n".join(written["dump"]))

    with contextlib.closing(HourFiles(tmp_path, 1 << 30)) as files:
        assert of_primaries(files, hour, hour + HOUR_S) == samples


@each("directories", "repository")
def test_the_record_of_who_served_keeps_every_period(written: Any, tmp_path: Path) -> None:
    stored = [json.loads(text) for name, text in sorted(written.items()) if "/served/" in name]

    periods = PeriodStore(LocalStorage(), unpacked(written, tmp_path)).read(["c"])

    assert [period.is_certain for period in periods] == [False, True]
    assert lost(stored, [asdict(period) for period in periods]) == {}


@each("directories", "repository")
def test_a_named_backup_is_listed_and_restorable(written: Any, tmp_path: Path) -> None:
    mark = json.loads(written["named/c/before/snapshot.json"])

    backups = NamedBackups(LocalStorage(), unpacked(written, tmp_path), "c")

    assert lost([mark], backups.all()) == {}
    assert backups.restorable()["before"].backup.label == mark["label"]


@each("directories", "prepared upgrade")
def test_a_prepared_major_upgrade_switches_to_its_staged_files(written: Any, tmp_path: Path) -> None:
    staging = "var/lib/failover-agent/upgrade/files/"
    staged = {name.removeprefix(staging): text for name, text in written.items() if name.startswith(staging)}
    node = switch_version.Node(unpacked(written, tmp_path), lambda *_, **__: Finished(0, "", ""))

    node.switch()

    assert switch_version.AGENT_CONFIG in staged
    assert {name: (tmp_path / name).read_text() for name in staged} == staged


@each("migrations", "state")
def test_a_migration_keeps_its_state_except_the_digests_of_dumps(written: Any) -> None:
    """0.1.2 compared dumps. Their digests do not fit the catalogs, so no difference is accepted yet."""
    has_dumps = "equivalent" in written["databases"][0]

    migration = decode(Migration, written)

    assert list(lost(written, encode(migration))) == ["/databases/0/equivalent/key"] * has_dumps
    assert (migration.databases[0].accepted is None, migration.is_undoable) == (has_dumps, not has_dumps)
