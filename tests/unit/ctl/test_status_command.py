"""`status` adds what the monitor knows, works without it, and keeps watching while the agent is down."""

from __future__ import annotations

import io
import json
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from rich.console import Console
from tests.support import pair_status
from tests.support.one_agent import OneAgent, one_agent

from primacy.node.ctl import status, table
from primacy_base.common.typed_commands import STOPPED_VARIABLE

NOW = time.time()
MEMBER = {
    "name": "db1",
    "az": "ap-southeast-2a",
    "role": "standby",
    "state": "streaming",
    "lag_bytes": 0,
    "replay_lag_bytes": 3 << 20,
    "version": "0.1.0+0123456789ab",
    "certificates_expire_at": {"node": NOW + 100.5 * 86400},
}
CLUSTER = {"cluster": "c", "mode": "async", "epoch": 1, "holder": "db2", "members": [MEMBER], "endpoints": []}
PLANNED = {"state": "scheduled", "at": NOW + 60, "to": "", "by": "alice", "reason": "[/b]", "outcome": ""}


@pytest.fixture
def monitor(agent: OneAgent, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[OneAgent]:
    agent.answers["/cluster"] = lambda _: CLUSTER
    (tmp_path / "m").mkdir()
    with one_agent(tmp_path / "m") as one:
        one.answers["/database"] = lambda _: {"nodes": {"db1": {"postgres": {"pending_restart": ["port"]}}}}
        one.answers["/backups"] = lambda _: {"enabled": True, "last": {"ended": NOW - 3 * 3600}}
        one.answers["/scheduled"] = lambda _: {"switchover": PLANNED}
        monkeypatch.setattr(status, "SOCKET", one.socket)
        yield one


@pytest.mark.usefixtures("monitor")
def test_status_shows_what_the_monitor_knows(agent: OneAgent, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(status, "MONITOR_S", 60)

    result, text = json.loads(agent.run("status", "--json").stdout), agent.run("status").stdout

    assert result["members"] == [
        MEMBER | {"pending_restart": ["port"], "certificate_days_left": {"node": 100.5}, "updates": None}
    ]
    assert (result["last_backup_at"], result["scheduled_switchover"]) == (NOW - 3 * 3600, PLANNED)
    assert [part for part in ("3.0 MiB", "for port", "3 h ago", "100 more", "[/b]") if part not in text] == []


@pytest.mark.parametrize("hangs", [False, True], ids=["is absent", "hangs"])
def test_status_works_if_the_monitor(agent: OneAgent, monitor: OneAgent, hangs: bool) -> None:
    over = threading.Event()
    monitor.answers = {path: lambda _: {"ok": over.wait()} for path in monitor.answers}
    if not hangs:
        monitor.socket.unlink()

    result = json.loads(agent.run("status", "--json").stdout)
    over.set()

    assert (result["holder"], result["last_backup_at"], result["members"][0]["pending_restart"]) == (
        "db2",
        None,
        None,
    )


def test_a_narrow_terminal_cuts_nothing_off() -> None:
    text = io.StringIO()

    table.show(CLUSTER, Console(file=text, width=60))

    assert "…" not in text.getvalue()


def test_watch_outlasts_the_agent_and_ends_when_its_reader_leaves(agent: OneAgent) -> None:
    agent.answers["/cluster"] = lambda _: CLUSTER
    args = ("--config", str(agent.config), "status", "--watch", "--interval", "0.1", "--json")
    command = (sys.executable, "-m", "primacy.node.ctl.main", *args)
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as watch:
        assert watch.stdout
        assert watch.stderr
        lines: Iterator[Any] = map(json.loads, watch.stdout)

        assert next(lines)["holder"] == "db2"
        away = agent.socket.rename(agent.socket.with_name("away"))
        assert any(line.get("error") == "NoAgent" for line in lines)
        away.rename(agent.socket)
        assert any(line.get("holder") == "db2" for line in lines)
        watch.stdout.close()

        assert watch.stderr.read() == ""


@pytest.mark.parametrize(
    ("state", "lag_s", "parts"),
    [
        (
            "writer",
            0.25,
            ["writer in term 3", "far in eu-west-1", "streaming, lag 2.0 KiB and 0.25 s", "3 h ago"],
        ),
        (
            "standby",
            0.5,
            ["standby cluster of far", "standby leader", "unused in", "backups are taken in far"],
        ),
    ],
)
def test_status_shows_the_partner_with_the_lag_that_the_holder_measured(
    agent: OneAgent,
    monitor: OneAgent,
    monkeypatch: pytest.MonkeyPatch,
    state: str,
    lag_s: float,
    parts: list[str],
) -> None:
    monkeypatch.setattr(status, "MONITOR_S", 60)
    agent.answers["/cluster"] = lambda _: pair_status.status(state, lag_bytes=2048)
    facts = {"db1": {"partner_lag_s": 0.25, "upstream_lag_s": 0.5}, "db2": {"upstream_lag_s": 9}}
    monitor.answers["/database"] = lambda _: {"nodes": {name: {"postgres": f} for name, f in facts.items()}}

    result, text = json.loads(agent.run("status", "--json").stdout), agent.run("status").stdout

    assert result["partner"]["lag_s"] == lag_s
    assert [part for part in parts if part not in text] == []
    assert "generation" not in text


def egress_shown(age_s: int = 0, **changes: object) -> str:
    zone = {"az": "b", "table": "rtb-b", "leads_to": "nat-b", "open": True} | changes
    zone |= dict.fromkeys(("belongs_to", "repaired_by", "repaired_at"), "")
    cluster: Any = CLUSTER | {"way_out": {"kind": "nat-instances", "zones": [zone], "age_s": age_s}}
    text = io.StringIO()
    table.show(cluster, Console(file=text, width=200))
    return " ".join(text.getvalue().split())


@pytest.mark.parametrize(
    ("stopped", "is_open", "row"),
    [
        ("nat-a", True, "nat-b yes"),
        ("nat-a,nat-b", True, "nat-b (stopped) - -"),
        ("nat-b", False, "nat-b (stopped) no"),
    ],
)
def test_a_stopped_nat_instance_is_no_working_route(
    monkeypatch: pytest.MonkeyPatch, stopped: str, is_open: bool, row: str
) -> None:
    monkeypatch.setenv(STOPPED_VARIABLE, stopped)

    assert row in egress_shown(open=is_open)


def test_old_routes_are_shown_with_their_age() -> None:
    assert ("4 min ago" in egress_shown(240), "ago" in egress_shown(1)) == (True, False)


@pytest.mark.parametrize("own", ["nat-b", ""])
def test_a_zone_that_is_left_on_another_nat_instance_gets_the_remedy(own: str) -> None:
    assert ("`primacy resize`" in egress_shown(leads_to="nat-c", bypasses=own)) is bool(own)
