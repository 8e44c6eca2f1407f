"""The record of who served when: its files, the timer's corrections, and what is derived without it."""

from __future__ import annotations

import json
import sys
import threading
import time
from dataclasses import asdict, replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from click.testing import CliRunner
from tests.support.archive_model import SEGMENT, Model
from tests.unit.backup.primary import primary

from failover_agent.errors import BackupFailed
from primacy.cli.cluster.remote import Refused
from primacy.cli.commands.extract import command
from primacy.cli.commands.migrate import steps
from primacy.node.backup.catalog import Catalog
from primacy.node.backup.extract import archive
from primacy.node.backup.repository import Repository
from primacy.node.backup.restore import versions
from primacy.node.backup.restore.plan import Plan, Refusal
from primacy.node.backup.restore.targets import VARIABLES, Target
from primacy.node.backup.restore.times import US
from primacy.node.backup.served import store, upkeep, window
from primacy.node.backup.served.periods import Period, Served, of_lifetimes
from primacy.node.backup.storage import LocalStorage
from primacy.node.backup.wal_gaps import Restorable
from primacy.node.migrate import moves, recording
from primacy.node.migrate.state import Migration, Move, Options
from primacy_base.common.wait import wait_until

__all__ = ["primary"]


def planned(model, target, *periods):
    catalog = replace(model.catalog(), served=Served("shop-g2", periods))
    return versions.plan(catalog, target, lambda _: model.read)[1]


@pytest.fixture
def model():
    model = Model()
    model.backup()
    for _ in range(4):
        model.write()
        model.switch()
    return model


@pytest.mark.guard
@pytest.mark.parametrize("publisher", ["shop", "shop-g3", ""])
def test_a_subscribers_time_is_refused_up_to_the_microsecond_of_the_switch(model, publisher):
    switch_us = model.records[1].time_us + 5
    periods = Period(0, publisher), Period(switch_us, "shop-g2")

    refusal = planned(model, Target("time", switch_us - 1), *periods)

    assert (refusal.elsewhere, refusal.nearest) == (periods[0], Target("time", switch_us))
    assert planned(model, refusal.nearest, *periods).warnings() == []
    assert planned(model, refusal.anyway, *periods).doubt


def test_an_uncertain_time_is_restored_with_a_warning(model):
    outcome = planned(model, Target("time", model.records[1].time_us), Period(0, "shop", is_certain=False))

    assert (type(outcome), len(outcome.warnings())) == (Plan, 1)


def cut_off(model):
    """Return the periods of a pair in which the partner takes over now, and a time in its term."""
    partners = Period(model.now_us + US, "dr", timeline=2, term=2, follows_partner=True)
    model.now_us += 60 * US
    return (Period(0, "shop-g2", 1, term=1), partners), Target("time", model.now_us - US)


@pytest.mark.guard
def test_a_writer_that_archives_once_more_after_a_takeover_does_not_claim_the_partners_time(model):
    periods, target = cut_off(model)
    last = model.write("checkpoint")
    model.write("checkpoint")
    model.switch()

    refusal = planned(model, target, *periods)

    assert (type(refusal), refusal.elsewhere, refusal.is_partners) == (Refusal, periods[1], True)
    assert refusal.error(VARIABLES).answer == {"in_partner": True}
    assert planned(model, refusal.anyway, *periods).time_us < target.number
    assert planned(model, replace(target, timeline=1), *periods).doubt
    assert planned(model, Target("time", last.time_us), *periods).doubt
    assert not planned(model, Target("time", periods[1].since_us - 1), *periods).doubt


def test_an_abandoned_timeline_is_not_offered_for_the_partners_time(model):
    periods, target = cut_off(model)
    model.write("checkpoint")
    model.switch()
    model.fail_over(lost=2)  # the partner's timeline, which this archive lacks
    model.position += 3 * SEGMENT
    model.fail_over()
    model.backup()

    refusal = planned(model, target, *periods)

    assert (refusal.elsewhere, refusal.nearest) == (periods[1], None)


def test_a_short_term_of_the_partner_is_restored_from_the_wal_that_came_back(model):
    model.write()
    model.fail_over()
    partners = Period(model.now_us, "dr", timeline=2, term=2, follows_partner=True)
    target = Target("time", model.write().time_us)
    model.fail_over()
    model.switch()

    assert planned(model, target, partners).warnings() == []


@pytest.mark.parametrize(
    ("lifetimes", "generations"),
    [
        ({"c": (0, 30), "c-g2": (10, 50)}, [1, 0, 2, 2]),
        ({"c": (0, 50), "c-g2": (10, 30)}, [1, 0, 1, 1]),  # aborted
        ({"c": (0, 30), "c-g2": (10, 50), "c-g3": (35, 55)}, [1, 0, 0, 3]),
    ],
)
def test_without_a_record_a_generation_is_certain_only_while_it_ran_alone(lifetimes, generations):
    served = Served("c", tuple(of_lifetimes(lifetimes)))

    assert [served.generation_at(time_us) for time_us in (5, 20, 40, 60)] == generations


@pytest.mark.guard
@pytest.mark.parametrize("ends", [(sys.maxsize, 900), (900, sys.maxsize), (900, 899), (899, 900)], ids=str)
def test_without_a_record_no_generation_is_chosen_by_an_archive_that_is_unread_or_a_moment_ahead(ends):
    lifetimes = {"c": (0, ends[0]), "c-g2": (10, ends[1])}

    latest = Served("c", tuple(of_lifetimes(lifetimes, close_us=5))).at(sys.maxsize)

    assert (latest.stanza, latest.is_certain) == ("c-g2", False)


@pytest.mark.parametrize(
    ("stanza", "expected"), [("c", (10, 20)), ("c-g2", (21, 50)), ("c-g3", (None, None))]
)
def test_the_window_lacks_the_times_without_the_clients(stanza, expected):
    served = Served(stanza, (Period(0, "c"), Period(20 * US + 1, "c-g2")))

    found = window.narrowed(Restorable(10, 50, ()), served)

    assert (found.earliest, found.latest) == expected


def recorded(node):
    return Repository(node.settings).served().periods


def record(node, *periods):
    node.write("repo/archive/c/archive.info", b"")
    node.write("repo/backup/c/other", b"")
    Repository(node.settings).periods.add("c", periods)


def test_a_damaged_file_makes_its_period_unknown(primary):
    record(primary, Period(1, "c"), Period(5, "c-g2"))
    primary.write("repo/archive/c/served/5.json", b"{")

    assert [period.is_certain for period in recorded(primary)] == [True, False]


def test_nothing_is_written_where_pgbackrest_has_yet_to_create_the_stanza(primary):
    Repository(primary.settings).periods.add("c", [Period(1, "c")])

    assert not (primary.place / "repo").exists()


@pytest.mark.parametrize(
    ("last", "has_clients", "is_corrected"),
    [
        (Period(1, "c-g2"), True, True),  # as after `take-clients`
        (Period(1, "c-g2"), False, False),
        (Period(1, "c"), True, False),
        (Period(1, "c", is_certain=False), True, True),
        (Period(0, "c", is_certain=False), True, False),  # 0: a switch that has just begun
        (Period(1, "", databases=("app",)), True, False),  # the migration is under way
    ],
)
def test_the_timer_records_clients_that_no_switch_has_announced(primary, last, has_clients, is_corrected):
    record(primary, replace(last, since_us=last.since_us or int(time.time()) * US))
    primary.agent.answer["clients"] = has_clients

    upkeep.run(primary.settings, Catalog(True))

    assert [period.stanza for period in recorded(primary)[1:]] == (["c"] if is_corrected else [])


@pytest.mark.parametrize(("stanzas", "stored"), [(["c"], []), (["c", "c-g2"], ["c"])])
def test_the_timer_begins_the_record_after_an_earlier_releases_upgrade(primary, stanzas, stored):
    record(primary)
    for stanza in stanzas:
        primary.write(f"repo/backup/{stanza}/other", b"")
    primary.agent.answer["clients"] = True

    upkeep.run(primary.settings, Catalog(True))

    assert [period.stanza for period in Repository(primary.settings).periods.read(stanzas)] == stored


@pytest.fixture
def migration(primary, monkeypatch):
    """A migration after its switch, whose S3 fails until `s3_answers` is set."""
    record(primary)
    primary.write("backup.json", json.dumps(asdict(primary.settings)).encode())
    s3_answers = threading.Event()
    write = LocalStorage.write

    def write_if_it_answers(*arguments):
        if not s3_answers.is_set():
            raise BackupFailed("no answer", hint="")
        write(*arguments)

    monkeypatch.setattr(LocalStorage, "write", write_if_it_answers)
    monkeypatch.setattr(recording, "AGAIN_S", 0.01)
    monkeypatch.setattr(moves, "END_S", 0.05)
    state = Migration(Options(generation=True), [], 0, clients_on="target")
    state.moves = [Move(1, "source"), Move(2, "target")]
    recorder = recording.Recorder(primary.place / "backup.json", 2)
    yield SimpleNamespace(state=state, node=SimpleNamespace(recorder=recorder), s3_answers=s3_answers)
    s3_answers.set()
    wait_until(lambda: not any("_keep_writing" in thread.name for thread in threading.enumerate()), 30)


def test_the_moves_are_written_once_s3_answers_and_nobody_waits_for_that(primary, migration):
    assert not migration.node.recorder.record(migration.state)

    migration.s3_answers.set()

    assert wait_until(lambda: len(recorded(primary)) == 2, 30)
    assert [period.stanza for period in recorded(primary)] == ["c-g2", "c"]


@pytest.mark.guard
def test_a_migration_ends_without_s3_and_leaves_its_moves_to_the_backup_timer(
    primary, migration, monkeypatch
):
    monkeypatch.setattr(recording.Recorder, "_next", lambda _: None)  # `finish` stops the service

    warnings = moves.end(migration)
    upkeep.run(primary.settings, Catalog(True))
    migration.s3_answers.set()
    upkeep.run(primary.settings, Catalog(True))

    assert len(warnings) == 1
    assert [(one.since_us, one.stanza) for one in recorded(primary)] == [(US, "c-g2"), (2 * US, "c")]
    assert not (primary.place / store.LEFT_FILE).exists()


@pytest.mark.parametrize(("code", "backups"), [("NoBackupYet", 1), ("Differs", 0)])
def test_a_switch_waits_for_the_first_backup_and_for_nothing_else(code, backups):
    cluster = Mock()
    target = Mock(cluster=cluster)
    target.request.side_effect = Refused({"error": code, "message": "", "remedy": ""})

    with pytest.raises(Refused):
        steps.move_clients(cluster, target, "switch", 10)

    assert (target.back_up.call_count, target.request.call_count) == (backups, 1 + backups)


def test_the_extraction_that_a_refusal_names_has_the_same_selection(monkeypatch, tmp_path):
    refusal = Refusal(Target("time", US), "", None, is_partners=True, elsewhere=Period(0, "shop-dr"))
    monkeypatch.setattr(command, "choose", Mock())
    monkeypatch.setattr(command, "_ask", Mock(side_effect=Refused(refusal.error(archive.OPTIONS).fields())))
    monkeypatch.chdir(tmp_path)

    said = CliRunner().invoke(command.extract, ["--to", "now", "-d", "my app", "-t", "a"], obj=Mock()).stderr

    assert "-i PARTNER_INVENTORY extract --to 1970-01-01T00:00:01Z --database 'my app' --table a`" in said
