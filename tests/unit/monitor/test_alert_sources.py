"""The metrics, backups and alerts of a monitor whose sources are missing or damaged."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path

import pytest
from prometheus_client.core import GaugeMetricFamily, Metric
from prometheus_client.parser import text_string_to_metric_families
from pydantic import ValidationError

from failover_agent.core.backup.archive import TimelineHistory
from primacy.node.backup.catalog import Catalog
from primacy.node.backup.record import STATE_FILE, BackupState, Record
from primacy.node.backup.wal_gaps import Backup, name_of
from primacy.node.monitor.alerts import backups
from primacy.node.monitor.alerts.database import ArchivedSegments, ReplayLag
from primacy.node.monitor.config import MonitorConfig
from primacy.node.monitor.context import Monitor
from primacy.node.monitor.watcher import Watcher

LOCKS = {"at": 1, "longest_wait_s": 99, "waiting": 1, "sessions": []}


def config(place: Path, **more: object) -> MonitorConfig:
    return MonitorConfig.model_validate(
        {
            "cluster": "shop",
            "node": "db1",
            "state_dir": place,
            "run_dir": place,
            "members": [{"name": "db1", "address": "127.0.0.1", "az": "a"}],
            "store": {"region": "us-east-1", "table": "leases"},
            "postgres": {"version": 17, "socket_dir": place, "data_mount": place},
            "tls": dict.fromkeys(("ca", "cert", "key"), place / "none"),
        }
        | more
    )


def watcher(place: Path, monitor: Monitor | None = None) -> Watcher:
    return Watcher(monitor or Monitor(config(place)), place, place / "pool.prom")


def scrape(of: Watcher) -> dict[tuple[str, ...], float]:
    families = text_string_to_metric_families(of.metrics().decode())
    samples = [((s.name, *s.labels.values()), s.value) for family in families for s in family.samples]
    assert len(dict(samples)) == len(samples)
    return dict(samples)


def names(of: Watcher) -> list[tuple[str, bool]]:
    return [(alert["name"], alert["stale"]) for alert in of.alerts({})["alerts"]]


@pytest.mark.parametrize(
    "damage",
    [b"primacy_pool_x 1", b"primacy_pool_x one\n", b"\xff\n", b"\0\0\0\n", b"primacy_x{a=\n", b"x 1\n"],
)
def test_a_damaged_file_is_reported_and_leaves_the_other_metrics_intact(
    tmp_path: Path, damage: bytes
) -> None:
    Record(tmp_path).record_failure("S3 refused")
    (tmp_path / "pool.prom").write_bytes(damage)

    scraped = scrape(watcher(tmp_path))

    assert (scraped["primacy_backup_failures",], scraped["primacy_agent_up",]) == (1, 0)
    assert [scraped["primacy_monitor_source_failing", source] for source in ("pool", "backup")] == [1, 0]


def test_a_failing_collector_and_a_repeated_name_leave_the_exposition_valid(tmp_path: Path) -> None:
    def broken() -> Iterator[Metric]:
        yield GaugeMetricFamily("primacy_half", "", value=1)
        raise OSError

    monitor = Monitor(config(tmp_path))
    monitor.collectors += [broken, *[lambda: [GaugeMetricFamily("primacy_twice", "", value=2)]] * 2]

    scraped = scrape(watcher(tmp_path, monitor))

    assert (scraped["primacy_twice",], scraped["primacy_monitor_source_failing", "collectors"]) == (2, 1)


def test_an_alert_outlives_a_restart_and_a_broken_source_until_it_is_found_false(tmp_path: Path) -> None:
    monitor = Monitor(config(tmp_path))
    monitor.route("/locks/now", lambda _: LOCKS)
    watcher(tmp_path, monitor).evaluate()

    monitor.route("/locks/now", lambda _: {"another": "format"})
    restarted = watcher(tmp_path, monitor)
    restarted.evaluate()
    assert ("long-lock", True) in names(restarted)

    monitor.route("/locks/now", lambda _: LOCKS | {"longest_wait_s": 0})
    restarted.evaluate()
    assert "long-lock" not in dict(names(restarted))


def test_an_alert_is_raised_although_it_cannot_be_saved(tmp_path: Path) -> None:
    (tmp_path / "alerts.json").mkdir()
    monitor = Monitor(config(tmp_path))
    monitor.route("/locks/now", lambda _: LOCKS)
    watching = watcher(tmp_path, monitor)

    with pytest.raises(IsADirectoryError):
        watching.evaluate()

    assert ("long-lock", False) in names(watching)


def test_the_configuration_converts_thresholds_and_refuses_unknown_alerts(tmp_path: Path) -> None:
    assert config(tmp_path, thresholds={"long-lock": "2min"}).thresholds == {"long-lock": 120}
    with pytest.raises(ValidationError, match="long-lock"):
        config(tmp_path, thresholds={"longlocks": 1})


def test_backups_are_described_from_the_newest_record_and_the_archivers_progress(tmp_path: Path) -> None:
    created = [
        Backup(f"b{at}", "full", at - 1, at, name_of(1, 2), name_of(1, 2), 0, 0, 9, 1) for at in (100, 200)
    ]
    Record(tmp_path).record_catalog(Catalog(True, tuple(created), TimelineHistory(1, ())))
    record = backups.read(tmp_path)
    assert record
    records = {"db1": {**record, "at": 0, "failures": 3}, "db2": record, "db3": None}

    found = backups.summary(records, {"archive": {"last_wal_age_s": 10}}, now=300)

    assert (found["node"], found["failures"], found["last"]) == ("db2", 0, record["recent"][0])
    assert [backup["label"] for backup in record["recent"]] == ["b200", "b100"]
    assert found["restorable"] == {"earliest": 100, "latest": 290}
    assert backups.summary({"db1": {}}, None, 300)["restorable"] is None


def test_a_damaged_record_of_backups_is_unknown_and_a_missing_one_is_empty(tmp_path: Path) -> None:
    assert backups.read(tmp_path) == {}
    (tmp_path / STATE_FILE).write_text("{")
    assert backups.read(tmp_path) is None


def test_the_primarys_idle_time_is_no_lag_but_wal_that_waits_is() -> None:
    lag = ReplayLag()
    samples = [(0, 10, 10), (15, 20, 10), (30, 30, 29), (45, 40, 29), (60, 50, 29), (75, 50, 50)]

    assert [lag.seconds(*sample, 9000, delayed=False) for sample in samples] == [0, 15, 15, 30, 45, 0]


def test_a_new_monitor_takes_the_commits_age_as_lag_except_on_a_delayed_standby() -> None:
    assert [ReplayLag().seconds(0, 20, 10, 9000, delayed) for delayed in (False, True)] == [9000, 0]


@pytest.mark.parametrize(
    ("archived", "segment_bytes", "count"),
    [
        (["", "000000010000000000000005"], 16 << 20, 0),
        (["000000010000000000000005", "000000010000000000000045"], 16 << 20, 64),
        (["0000000100000000000000FF", "000000010000000100000001"], 16 << 20, 2),
        (["00000001000000000000003F", "000000010000000100000001"], 64 << 20, 2),
        (["000000010000000000000005", "000000010000000000000002.00000028.backup"], 16 << 20, 0),
        (["000000010000000000000005", "00000003.history", "000000030000000000000090"], 16 << 20, 1),
    ],
    ids=["before the monitor", "a batch", "carry", "larger segments", "backup label", "primary again"],
)
def test_every_segment_of_a_batch_is_counted(archived: list[str], segment_bytes: int, count: int) -> None:
    counter = ArchivedSegments()

    for name in archived:
        counter.note(name, segment_bytes)

    assert counter.count == count


def test_the_last_backup_stays_known_when_the_node_that_took_it_falls_silent(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    members = [{"name": f"db{n}", "address": f"127.0.0.{n}", "az": "a"} for n in (1, 2)]
    monitor = Monitor(config(tmp_path, members=members))
    standby = watcher(tmp_path, monitor)
    record = asdict(BackupState()) | {"at": 100, "recent": [{"ended": 90}]}
    reports = iter([standby.report() | {"backups": record}, None])
    monkeypatch.setattr(monitor, "ask", lambda *_: next(reports))

    standby.ask("db2")
    standby.ask("db2")

    assert standby.alerts({})["silent"] == ["db2"]
    assert standby.backups({})["last"] == {"ended": 90}


def test_the_time_of_the_first_backup_outlasts_its_expiry(tmp_path: Path) -> None:
    file = tmp_path / backups.FIRST_FILE
    records = [None, {}, {"earliest": 0}, {"earliest": 100}, {}, {"earliest": 200}]

    assert [backups.first_backup_at(file, one) for one in records] == [None, None, None, 100, None, 100]
