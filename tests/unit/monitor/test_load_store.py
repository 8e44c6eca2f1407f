"""Stored load: exact averages, gaps, limits, damage, and copies between nodes. All on real SQLite files."""

from __future__ import annotations

import contextlib
import json
import shutil
import sqlite3
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from primacy.node.monitor.load import reports, sample, store
from primacy.node.monitor.load.activity import in_tree_order
from primacy.node.monitor.load.copies import Copier
from primacy.node.monitor.load.files import HOUR_S, HOURS, SPARED_HOURS, HourFiles
from primacy.node.monitor.load.logins import FailedLogins
from primacy.node.monitor.load.reports import Period
from primacy.node.monitor.load.routes import Routes
from primacy.node.monitor.load.sample import Sample
from primacy_base.common.journal import Entry

T = 490_000 * HOUR_S


def second(at: int, statements: dict[str, int], node: str = "db1", primary: bool = True) -> Sample:
    groups = [("CPU", (text, "shop", "local", "shop", "web"), n) for text, n in statements.items()]
    return Sample(node, primary, at, sample.count(groups))


@pytest.fixture
def files(tmp_path: Path) -> Iterator[HourFiles]:
    with contextlib.closing(HourFiles(tmp_path, 1 << 30)) as opened:
        yield opened


def test_a_missed_second_is_a_gap_and_an_idle_one_is_zero(files: HourFiles) -> None:
    store.add(files, [second(T, {"a": 4}), second(T + 2, {}), second(T, {"a": 9})])

    assert reports.load(files, Period(T, T + 3), "wait", 3)["total"] == [4, None, 0]
    assert reports.load(files, Period(T, T + 10), "wait", 2)["total"] == [2, None]
    assert reports.top(files, Period(T + 3, T + 9))["average"] is None


@pytest.mark.parametrize(("since", "until"), [(0, 9000), (59, 61), (601, 7199), (3599, 7261), (3600, 7200)])
def test_sums_over_minutes_and_hours_agree_with_the_samples(files: HourFiles, since: int, until: int) -> None:
    taken = {at: {f"s{at % 13}": 1 + at % 5} for at in (*range(0, 9000, 17), 59, 60, 3599, 3600, 7199, 7200)}
    store.add(files, [second(T + at, statements) for at, statements in taken.items()])
    within = [Counter(statements) for at, statements in taken.items() if since <= at < until]
    expected = sum(within, Counter())

    top = reports.top(files, Period(T + since, T + until))

    assert (top["sampled_s"], top["average"]) == (len(within), round(expected.total() / len(within), 3))
    assert [row["average"] for row in top["statement"][:10]] == [
        round(n / len(within), 3) for _, n in expected.most_common(10)
    ]


def test_without_a_node_the_load_is_that_of_each_times_primary(files: HourFiles) -> None:
    store.add(files, [second(T, {"a": 1}), second(T, {"b": 7}, "db2", False), second(T + 2, {"c": 3}, "db2")])

    cluster = reports.load(files, Period(T, T + 3), "statement", 3)

    assert (cluster["nodes"], cluster["total"]) == (["db1", None, "db2"], [1, None, 3])
    assert reports.load(files, Period(T, T + 3, "db2"), "user", 3)["total"] == [7, None, 3]


def test_countless_statements_lose_no_load_and_hide_no_heavy_one(files: HourFiles) -> None:
    for at in range(40):
        store.add(files, [second(T + at, {f"s{at}-{n}": 1 for n in range(100)})])
    store.add(files, [second(T + 40, {"heavy": 100})])

    top = reports.top(files, Period(T, T + HOUR_S))

    assert (top["average"], top["statement"][0]["name"], top["statement"][-1]["name"]) == (
        100,
        "heavy",
        "other",
    )
    assert files.read(T, "SELECT count(*) FROM names WHERE dimension = 0") == [(store.NAMES_ANY + 1,)]


def fill(files: HourFiles, hours: int) -> list[int]:
    store.add(files, [second(T + hour * HOUR_S, {"a": 1}) for hour in range(hours)])
    files.close()
    return files.hours()


def test_seven_days_are_kept_even_if_the_clock_jumps(files: HourFiles, tmp_path: Path) -> None:
    hours = [T + n * HOUR_S for n in range(HOURS + 2)]
    for hour in hours:
        (tmp_path / f"{hour}.sqlite").touch()

    files.trim(T + 365 * 24 * HOUR_S)
    assert files.hours() == hours[2:]

    (tmp_path / f"{T * 2}.sqlite").touch()
    files.trim(hours[-1])
    assert files.hours() == hours[2:]
    assert reports.top(files, Period(0, T * 2))["sampled_s"] == 0


def test_the_oldest_hours_give_way_to_the_size_limit(files: HourFiles, tmp_path: Path) -> None:
    hours = fill(files, 5)
    size = (tmp_path / f"{T}.sqlite").stat().st_size

    HourFiles(tmp_path, 2 * size).trim(hours[-1])

    assert files.hours() == hours[-2:]
    with pytest.raises(OSError, match="exceeds"):
        store.add(HourFiles(tmp_path, size), [second(hours[-1] + 1, {})])


def test_a_full_volume_gets_room_and_the_last_hours_stay_readable(
    files: HourFiles, monkeypatch: pytest.MonkeyPatch
) -> None:
    hours = fill(files, 5)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(total=8 << 30, free=1 << 20))

    files.trim(hours[-1])

    with pytest.raises(OSError, match="nearly full"):
        store.add(files, [second(hours[-1] + 1, {})])
    assert reports.top(files, Period(0, T * 2))["sampled_s"] == SPARED_HOURS


@pytest.mark.parametrize("intact_bytes", [0, 4096])
def test_a_corrupt_file_costs_only_its_hour(files: HourFiles, tmp_path: Path, intact_bytes: int) -> None:
    hours = fill(files, 3)
    for hour in hours[1:]:
        path = tmp_path / f"{hour}.sqlite"
        path.write_bytes(path.read_bytes()[:intact_bytes].ljust(path.stat().st_size, b"\xff"))

    with pytest.raises(sqlite3.DatabaseError):
        store.add(files, [second(hours[2] + 1, {})])
    store.add(files, [second(hours[2] + 2, {})])

    assert reports.top(files, Period(0, T * 2))["sampled_s"] == 2


def routes_of(files: HourFiles, recent: list[Sample]) -> Routes:
    monitor: Any = SimpleNamespace(config=SimpleNamespace(node="db1"))
    recorder: Any = SimpleNamespace(recent=recent, write=lambda: None)
    return Routes(monitor, files, recorder, FailedLogins(files))


def test_a_standby_copies_the_newest_samples_first_and_then_what_it_missed(
    files: HourFiles, tmp_path: Path
) -> None:
    earlier = [second(T + at, {"a": 2}, "db3") for at in range(0, 2 * HOUR_S, 900)]
    store.add(files, [*earlier, second(T + 1, {"on a standby": 5}, primary=False)])
    now = T + 3 * HOUR_S
    recent = [second(now, {"b": 2})]
    routes, requests = routes_of(files, recent), []

    def ask(_node: str, path: str, **query: object) -> Any:
        requests.append(path)
        answer = getattr(routes, path.removeprefix("/load/"))({k: str(v) for k, v in query.items()})
        return None if len(requests) == 5 else json.loads(json.dumps(answer))  # one request fails

    with contextlib.closing(HourFiles(tmp_path / "standby", 1 << 30)) as copied:
        copier = Copier(copied, ask)
        copier.copy("db1", now)
        assert store.of_primaries(copied, now, now + 1) == recent
        for _ in range(6):
            copier.copy("db1", now)

        assert store.of_primaries(copied, T, now + 1) == earlier + recent
        assert requests[-2:] == ["/load/recent"] * 2


@pytest.mark.parametrize(
    "query",
    [{"since": "nan"}, {"since": "1e13"}, {"since": "9", "until": "9"}, {"by": "sql"}, {"points": "0"}],
)
def test_a_query_that_cannot_work_is_refused(files: HourFiles, query: dict[str, str]) -> None:
    with pytest.raises(ValueError, match=next(iter(query))):
        routes_of(files, []).load(query)


def test_a_deadlock_lists_each_session_once() -> None:
    sessions = {
        pid: {"pid": pid, "blocked_by": [by], "waiting_s": 1} for pid, by in {1: 2, 2: 1, 3: 2}.items()
    }

    assert [(one["pid"], one["depth"]) for one in in_tree_order(sessions)] == [(1, 0), (2, 1), (3, 2)]


def test_only_the_first_error_of_a_process_can_be_a_failed_login(files: HourFiles) -> None:
    logins = FailedLogins(files)
    for pid, line in (
        (7, "[7] 08P01 10.0.0.1 x"),
        (7, "[7] 28P01 192.0.2.1 a@b c FATAL:  forged with the right pid"),
        (7, "[8] 28P01 192.0.2.1 a@b c FATAL:  forged with another pid"),
        (9, "[9] 42501 10.0.0.1 a@b c ERROR:  permission denied for table t FATAL:  "),
        (8, "[8] 00000 10.0.0.2 a@b c LOG:  connection received"),
        (8, "[8] 28P01 10.0.0.2 a@b c FATAL:  password authentication failed"),
        (8, "[8] 28P01 10.0.0.2 a@b c DETAIL:  Connection matched"),
    ):
        logins.read(Entry(T, line, pid))
    logins.write()

    assert [(one["host"], one["count"]) for one in logins.report(T, T + 1)["failures"]] == [("10.0.0.2", 1)]


def test_a_restarted_monitor_counts_no_login_twice(files: HourFiles) -> None:
    for entries in (2, 3):
        logins = FailedLogins(files)
        for pid in range(entries):
            logins.read(Entry(T + pid, f"[{pid}] 28P01 ::1 a@b c FATAL:  x", pid))
        logins.write()

    assert (logins.total, logins.report(T, T + 9)["total"]) == (1, 3)
