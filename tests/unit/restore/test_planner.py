"""The planner's answers in the cases that DBAs meet."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
from tests.support.archive_model import SEGMENT, US, Model, rows_of

from failover_agent.adapters.wal_batch import SEGMENTS_MAX
from failover_agent.core.backup.archive import TimelineHistory
from failover_agent.errors import RestoreRefused
from primacy.node.backup.catalog import NamedBackup
from primacy.node.backup.restore import in_place
from primacy.node.backup.restore.plan import DelayedStandby, Refusal
from primacy.node.backup.restore.planner import plan
from primacy.node.backup.restore.targets import OPTIONS, VARIABLES, Target
from primacy.node.backup.settings import Settings


@pytest.fixture
def model():
    model = Model()
    model.backup()
    return model


def archived(model, kind="commit", name=""):
    record = model.write(kind, name)
    model.switch()
    return record


def at(record, later_us=1, timeline=0):
    return Target("time", record.time_us + later_us, timeline=timeline)


def test_the_plan_takes_the_last_backup_before_the_target_and_the_wal_up_to_it(model):
    (first,) = model.backups
    early = [archived(model) for _ in range(3)]
    second = model.backup()
    late = [archived(model) for _ in range(2)]

    found, later = model.plan(at(early[1])), model.plan(at(late[0]))

    assert (found.base, found.segments, found.end_lsn) == (first, 3, early[1].end_lsn)
    assert (later.base, later.segments, later.later_segments) == (second, 2, 2)


def test_a_backup_with_damaged_pages_is_the_last_choice_and_comes_with_a_warning(model):
    (clean,) = model.backups
    damaged = replace(model.backup(), damaged=True)
    target, catalog = at(archived(model), 0), replace(model.catalog(), backups=(clean, damaged))

    assert plan(catalog, target, model.read).base == clean
    assert damaged.label in plan(catalog.only(damaged.label), target, model.read).warnings()[0]


def test_recovery_stops_after_the_last_commit_and_not_before_the_next(model):
    """What lies between may be DROP DATABASE."""
    kept, drop = archived(model), archived(model)

    assert model.plan(at(drop, -1)).last_lsn == kept.lsn
    assert model.plan(at(drop, 0)).last_lsn == drop.lsn


@pytest.mark.parametrize("kind", ["name", "xid", "lsn"])
def test_a_target_before_the_last_backup_takes_an_earlier_one(model, kind):
    (first,) = model.backups
    kept, point = archived(model), archived(model, "restore point", "x")
    archived(model)
    model.backup()
    numbers = {"name": 0, "xid": kept.xids[0] + (7 << 32), "lsn": point.end_lsn}

    found = model.plan(Target(kind, numbers[kind], "x" if kind == "name" else ""))

    assert (found.base, model.recover(found)) == (first, rows_of([kept]))


@pytest.mark.parametrize("target", [Target("name", name="typo"), Target("xid", 9999), Target("lsn", 1 << 40)])
def test_a_target_that_is_nowhere_is_refused(model, target):
    archived(model)

    assert isinstance(model.plan(target), Refusal)


@pytest.mark.parametrize("lacking", [{"line": None, "lines": {}, "archived": {}}, {"backups": ()}])
def test_a_repository_without_wal_or_without_a_backup_is_refused(model, lacking):
    archived(model)

    refusal = plan(replace(model.catalog(), **lacking), Target("latest"), model.read)

    assert (refusal.where, refusal.nearest) == ("early", None)


def test_a_transaction_that_was_rolled_back_is_refused_with_its_time(model):
    aborted = archived(model, "abort")

    assert model.plan(Target("xid", aborted.xids[0])).nearest == at(aborted, 0)


def test_a_time_that_no_archived_record_follows_is_refused_with_the_last_one(model):
    last = archived(model)
    unarchived = model.write()

    assert model.plan(at(unarchived)).nearest == at(last, 0)
    assert model.plan(Target("latest")).time_us == last.time_us


def test_a_time_inside_the_first_backup_is_refused_and_its_reported_end_works():
    model = Model()
    backup = model.backup(commits=2)
    inside = model.records[0]
    archived(model)

    nearest = model.plan(at(inside)).nearest

    assert nearest == Target("time", backup.ended * US)
    assert model.plan(nearest).end_lsn == backup.end_lsn


def test_a_time_in_a_gap_is_refused_with_the_nearer_end_of_it(model):
    before = archived(model)
    missing = [model.write() for _ in range(4)]
    del model.archive[model.switch()]
    for _ in range(SEGMENTS_MAX - 1):
        model.switch()
    archived(model)
    assert model.plan(Target("latest")).nearest == at(before, 0)
    closing = model.backup()
    archived(model)

    assert model.plan(at(missing[0])).nearest == at(before, 0)
    assert model.plan(at(missing[-1])).nearest == Target("time", closing.ended * US)
    assert model.plan(Target("latest")).base == closing


@pytest.mark.parametrize("later", [1, SEGMENTS_MAX - 1])
def test_latest_ends_before_a_segment_that_the_last_batch_lacks_and_warns(model, later):
    kept = archived(model)
    model.write()
    missing = model.switch()
    del model.archive[missing]
    for _ in range(later):
        archived(model)

    found = model.plan(Target("latest"))

    assert model.recover(found) == rows_of([kept])
    assert missing in found.warnings()[0]


def test_latest_passes_a_missing_segment_if_a_delayed_standby_has_received_it(model):
    kept = archived(model)
    model.write()
    del model.archive[model.switch()]
    last = archived(model)
    standby = DelayedStandby("db3", kept.end_lsn, model.position, 9)

    found = model.plan(Target("latest"), standby)

    assert (found.base, found.end_lsn, found.warnings()) == (standby, last.end_lsn, [])


def test_a_running_cluster_is_not_rolled_back_to_before_a_missing_segment_as_latest(model, monkeypatch):
    archived(model)
    model.write()
    missing = model.switch()
    del model.archive[missing]
    archived(model)
    catalog = model.catalog()
    repository = SimpleNamespace(catalog=lambda **_: catalog, reader=lambda *_, **__: model.read)
    monkeypatch.setattr(in_place, "Repository", lambda _: repository)

    with pytest.raises(RestoreRefused, match=missing):
        in_place.plan(Settings("shop", 0), catalog.system_identifier, Target("latest"), (), "")


def test_data_that_a_restore_discarded_is_reached_only_by_its_timeline(model):
    kept, discarded = archived(model), archived(model)
    abandoned_backup = model.backup()
    later = archived(model)
    model.restore(1, kept)
    again = archived(model)

    assert model.plan(at(discarded)).nearest == at(discarded, timeline=1)
    assert model.plan(at(later, timeline=1)).base == abandoned_backup
    assert model.recover(model.plan(at(kept))) == rows_of([kept]), "it is the same on both"
    assert model.recover(model.plan(Target("latest"))) == rows_of([kept, again])
    assert discarded.xids == again.xids
    assert isinstance(model.plan(Target("xid", again.xids[0])), Refusal)
    assert model.plan(Target("xid", again.xids[0], timeline=1)).last_lsn == discarded.lsn


def test_a_discarded_time_is_refused_also_when_its_wal_is_gone(model):
    kept, discarded = archived(model), archived(model)
    model.restore(1, kept)
    archived(model)
    model.archive = {
        n: r for n, r in model.archive.items() if n[7] == "2" or int(n[16:], 16) < kept.lsn // SEGMENT
    }

    assert isinstance(model.plan(at(discarded)), Refusal)


def test_a_restore_to_before_a_switchover_leaves_no_gap(model):
    kept = archived(model)
    archived(model)
    model.fail_over()
    archived(model)
    assert model.plan(at(kept)).recovery_timeline == "current", "not the timeline that it never reaches"

    model.restore(2, kept)  # as release 0.1.1 did
    last = archived(model)

    assert model.catalog().line == TimelineHistory(3, ((1, kept.end_lsn), (2, kept.end_lsn)))
    assert model.recover(model.plan(Target("latest"))) == rows_of([kept, last])


def fetched_to_plan(model, record):
    """Return the segments that are read to find the time of this record."""
    fetched = []

    def read(names):
        fetched.append(next(names))
        return model.archive[fetched[-1]]

    assert plan(model.catalog(), at(record), read).end_lsn == record.end_lsn
    return fetched


def test_the_wal_of_a_large_transaction_before_the_target_is_read_only_once(model):
    archived(model)
    without_commits = [model.switch() for _ in range(40)]
    kept, _ = (archived(model) for _ in range(2))

    fetched = fetched_to_plan(model, kept)

    assert max(map(fetched.count, without_commits)) == 1


def test_the_wal_of_a_large_transaction_before_the_last_backup_is_not_read(model):
    without_commits = [model.switch() for _ in range(40)]
    model.backup()
    *_, kept, _ = (archived(model) for _ in range(4))

    assert not set(fetched_to_plan(model, kept)) & set(without_commits)


def test_of_the_delayed_standbys_that_have_not_passed_the_target_the_furthest_is_taken(model):
    first, second, _ = (archived(model) for _ in range(3))
    hour, minutes = (
        DelayedStandby(name, lsn, model.position, 9)
        for name, lsn in (("db3", first.end_lsn), ("db4", second.lsn))
    )

    assert model.plan(at(second), hour, minutes).base == minutes
    assert model.plan(at(first), hour, minutes).base == hour
    assert model.plan(at(first), minutes).base in model.backups


def test_a_named_backup_needs_no_archive(model):
    (backup,) = model.backups
    catalog = replace(
        model.catalog(), backups=(), archived={}, named={"eve": NamedBackup(backup, "/p", "1", "17")}
    )

    found = plan(catalog, Target("backup", name="eve"), model.read)

    assert (found.repository, found.wal, found.end_lsn) == ("/p", (), backup.end_lsn)
    assert "eve" in plan(catalog, Target("backup", name="even"), model.read).why


def test_a_refusal_spells_the_nearest_target_as_the_user_types_it():
    refusal = Refusal(Target("latest"), "", Target("name", name="it's", timeline=2))

    assert refusal.error(OPTIONS).expected.endswith("--to-name 'it'\\''s' --timeline 2")
    assert refusal.error(VARIABLES).expected.endswith("restore_timeline=2")
