"""`failoverctl top` reads times as people type them, and prints users' text as text."""

from __future__ import annotations

import contextlib
import io
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import click
import pytest
from rich.console import Console
from tests.unit.monitor.test_load_store import T, second

from primacy.node.ctl.top import parse_since, view
from primacy.node.monitor.load import reports, store
from primacy.node.monitor.load.files import HourFiles
from primacy.node.monitor.load.logins import FailedLogins
from primacy.node.monitor.load.routes import Routes


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("90s", -90),
        ("1h30m", -5400),
        ("1.5 hours ago", -5400),
        ("7D", -604800),
        ("2020-01-01 01:00", 1577840400),
        ("2020-01-01T02:00+01:00", 1577840400),
    ],
)
def test_durations_and_times_are_understood(text: str, expected: int) -> None:
    assert parse_since(text) == expected


@pytest.mark.parametrize("text", ["00:00", "9:30", "23:59:59 UTC"])
def test_a_time_of_day_is_its_last_occurrence(text: str) -> None:
    assert 0 <= time.time() - parse_since(text) <= 86401


@pytest.mark.parametrize("text", ["", "5", "0m", "2 months", "10ms", "2999-01-01", "25:00"])
def test_anything_else_is_refused(text: str) -> None:
    with pytest.raises(click.BadParameter):
        parse_since(text)


@pytest.mark.parametrize("width", [80, 100_000])
def test_a_statement_is_neither_markup_nor_an_escape_sequence(tmp_path: Path, width: int) -> None:
    period, printed = reports.Period(T, T + 2), io.StringIO()
    with contextlib.closing(HourFiles(tmp_path, 1 << 30)) as files:
        store.add(files, [second(T, {'SELECT "[/red]\x1b[2J"' + ", a" * 300: 1})])
        seen = {
            "load": reports.load(files, period, "wait", 2),
            "top": {**reports.top(files, period), "cpus": 2},
            "locks": {"node": "db1", "at": None},
        }

    Console(file=printed, width=width).print(view(seen, None))

    assert '1.00   100%  CPU              SELECT "[/red]?[2J"' in printed.getvalue()
    assert "█·" in printed.getvalue()


@pytest.mark.parametrize(("node", "is_silent"), [("db1", False), ("db2", True)])
def test_an_unreachable_monitor_is_not_shown_as_having_no_samples(
    tmp_path: Path, node: str, is_silent: bool
) -> None:
    config, printed = SimpleNamespace(node="db1", address_of=str), io.StringIO()
    monitor: Any = SimpleNamespace(config=config, ask=lambda *_, **__: None)
    recorder: Any = SimpleNamespace(write=lambda: None)
    with contextlib.closing(HourFiles(tmp_path, 1 << 30)) as files:
        routes, query = Routes(monitor, files, recorder, FailedLogins(files)), {"node": node}
        seen = {"load": routes.load(query), "top": routes.top(query), "locks": {"node": node, "at": None}}

    Console(file=printed, width=200).print(view(seen, None))

    assert (f"monitor of {node}" in printed.getvalue(), "no samples" in printed.getvalue()) == (
        is_silent,
        not is_silent,
    )
