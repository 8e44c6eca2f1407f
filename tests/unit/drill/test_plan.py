"""A drill is refused unless the cluster would survive it, and its verdict follows from what was measured."""

from __future__ import annotations

from dataclasses import asdict, replace
from datetime import datetime
from typing import Any
from unittest.mock import Mock

import pytest
from click.testing import CliRunner
from tests.support.pair_status import partner

from failover_agent.core.failover.fencing import Fencing
from failover_agent.errors import DrillRefused, LogicalSlotsLost, UnloggedRowsLost
from primacy.cli.commands.drill import command
from primacy.node.drill import main
from primacy.node.drill.node import settled
from primacy.node.drill.plan import FAILURES, KINDS, Plan, check_unattended, plan
from primacy.node.drill.report import Report, broken_promises, longest_gap_s, text
from primacy_base.common.window import parse_weekly_window, window_text

MEMBERS = [{"name": "db1", "state": "running"}, *({"name": n, "state": "streaming"} for n in ("db2", "db3"))]
READ1 = {"name": "read1", "state": "streaming", "replica": True}
ZONES = [{"leads_to": f"nat{i}", "nodes": [f"db{i}"], "open": True} for i in (1, 2, 3)]
STATUS = {
    "holder": "db1",
    "epoch": 4,
    "mode": "quorum",
    "stack": "agents",
    "paused": False,
    "problems": [],
    "members": MEMBERS,
    "sync": {"members": ["db2", "db3"], "k": 1, "in_place": True},
    "endpoints": [{"name": "writer", "target": "db1"}],
    "way_out": {"kind": "nat-instances", "zones": ZONES},
    "cluster": "shop",
    "partner": partner("writer"),
}
LOCAL = [kind for kind in KINDS if kind != "region"]
STANDBYS = [{"name": name, "why_not": "", "lost_logical_slots": []} for name in ("db2", "db3")]
DRY_RUN = {"possible": True, "target": "db3", "standbys": STANDBYS}
NO_FENCING = Fencing()


def planned(kind: str, dry_run: Any = DRY_RUN, fencing: Fencing = NO_FENCING, **changes: Any) -> Plan:
    return plan(kind, STATUS | changes, dry_run, fencing, ttl_s=20)


def refused_kinds(**changes: Any) -> set[str]:
    found = set()
    for kind in KINDS:
        try:
            planned(kind, **changes)
        except DrillRefused:
            found.add(kind)
    return found


@pytest.mark.guard
@pytest.mark.parametrize("kind", KINDS)
def test_every_change_of_primary_names_unlogged_rows_and_needs_consent(kind: str) -> None:
    rows = DRY_RUN | {"unlogged_tables": ["shop.public.carts"]}
    check_unattended(planned(kind, rows | {"may_lose_unlogged_rows": True}))

    found = planned(kind, rows)

    assert ("shop.public.carts" in " ".join(found.notices), bool(found.unlogged_loss)) == (kind != "nat",) * 2
    if found.unlogged_loss:
        with pytest.raises(UnloggedRowsLost):
            check_unattended(found)


@pytest.mark.parametrize(
    ("changes", "kinds"),
    [
        ({}, ()),
        ({"paused": True}, KINDS),
        ({"generation": 2, "clients": False}, KINDS),
        ({"problems": [{"message": "a disk is full"}]}, KINDS),
        ({"members": [*MEMBERS[:2], {"name": "db3", "state": "silent"}]}, KINDS),
        ({"members": [*MEMBERS, READ1 | {"state": "silent"}]}, ()),
        ({"mode": "strict", "members": [*MEMBERS[:2], READ1]}, FAILURES),
        ({"endpoints": [{"name": "writer", "target": "db2"}]}, KINDS),
        ({"sync": {"members": [], "k": 0, "in_place": True}}, KINDS),
        ({"dry_run": DRY_RUN | {"possible": False}}, LOCAL),
        ({"dry_run": {"message": "No such option: --dry-run"}}, LOCAL),
        ({"partner": None}, ("region",)),
        ({"partner": partner("detached")}, ("region",)),
        ({"partner": partner("writer", streaming=False)}, ("region",)),
        ({"partner": partner("standby")}, KINDS),
        ({"fencing": Fencing("stop-instance", undo="person")}, FAILURES),
        ({"fencing": Fencing("stop-instance", undo="automatic")}, ()),
        ({"stack": "pacemaker"}, ("agent",)),
        ({"mode": "strict"}, ()),
        ({"mode": "strict", "members": MEMBERS[:2]}, FAILURES),
        ({"way_out": {"kind": "nat-gateway", "zones": []}}, ("nat",)),
        (
            {"way_out": {"kind": "nat-instances", "zones": [z | {"leads_to": "nat1"} for z in ZONES]}},
            ("nat",),
        ),
        ({"way_out": {"kind": "nat-instances", "zones": [ZONES[0], ZONES[1] | {"open": None}]}}, ("nat",)),
    ],
)
def test_only_the_drills_that_the_cluster_might_not_survive_are_refused(
    changes: dict[str, Any], kinds: tuple[str, ...]
) -> None:
    assert refused_kinds(**changes) == set(kinds)


def test_the_observer_is_neither_the_victim_nor_the_successor_and_the_fault_outlasts_the_lease() -> None:
    result = planned("cut-off")

    assert (result.victim, result.successor, result.observer, result.hold_s) == ("db1", "db3", "db2", 60)
    assert planned("nat").victim == "nat1"


def test_the_plan_names_the_logical_slots_that_its_successor_lacks() -> None:
    dry_run = DRY_RUN | {"standbys": [one | {"lost_logical_slots": [one["name"]]} for one in STANDBYS]}

    assert [planned(kind, dry_run).lost_slots for kind in ("switchover", "nat")] == [["db3"], []]
    assert planned("cut-off", dry_run).lost_slots == ["db2", "db3"]
    assert planned("region", dry_run | {"failover_slots": ["cdc"]}).lost_slots == ["cdc", "db2", "db3"]


@pytest.mark.guard
@pytest.mark.parametrize("kind", [kind for kind in KINDS if kind != "nat"])
@pytest.mark.parametrize("options", [[], ["--lose-logical-slots"]])
def test_a_drill_that_loses_a_slot_begins_only_with_consent(
    kind: str, options: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    found = planned(kind, DRY_RUN | {"standbys": [one | {"lost_logical_slots": ["cdc"]} for one in STANDBYS]})
    monkeypatch.setattr(main, "_plan", lambda *_: found)
    confirmed = [f"--confirmed={notice}" for notice in found.notices]
    node = Mock()

    done = CliRunner().invoke(main.begin, [kind, "--by=alice", *confirmed, *options], obj=node)

    is_refused = isinstance(done.exception, LogicalSlotsLost)
    assert (is_refused, node.items.lock.called) == (not options, bool(options))
    assert "cdc" in " ".join(found.notices)


def test_only_a_failure_in_async_mode_warns_of_lost_commits() -> None:
    def warned(**changes: Any) -> set[str]:
        return {kind for kind in KINDS if any("LOST" in line for line in planned(kind, **changes).notices)}

    assert (warned(), warned(mode="async", sync=None)) == (set(), set(FAILURES))


@pytest.mark.parametrize(
    ("kind", "mode", "measured", "passes"),
    [
        ("cut-off", "quorum", {}, True),
        ("cut-off", "quorum", {"lost_rows": 1}, False),
        ("cut-off", "async", {"lost_rows": 1}, True),
        ("switchover", "async", {"lost_rows": 1}, False),
        ("agent", "quorum", {"new_primary": "db1"}, False),
        ("nat", "quorum", {"new_primary": "db1", "rerouted_after_s": 8.0}, True),
        ("nat", "quorum", {"new_primary": "db1"}, False),
        ("region", "async", {"new_primary": "db1", "pauses_s": [1, 2]}, True),
        ("region", "async", {"pauses_s": [1, 2], "lost_rows": 1}, False),
        ("region", "async", {"pauses_s": []}, False),
        ("nat", "quorum", {"rerouted_after_s": 8.0}, False),
    ],
)
def test_the_verdict(kind: str, mode: str, measured: dict[str, Any], passes: bool) -> None:
    report = replace(Report("id", kind, "shop", "alice", 0.0, new_primary="db2", lost_rows=0), **measured)

    assert (not list(broken_promises(planned(kind, mode=mode), report))) == passes


@pytest.mark.parametrize("kind", FAILURES)
def test_only_a_power_loss_without_a_failover_suggests_a_longer_fault(kind: str) -> None:
    report = Report("id", kind, "shop", "alice", 0.0, new_primary="db1", lost_rows=0)

    reasons = " ".join(broken_promises(planned(kind), report))

    assert ("`primacy drill cut-off`" in reasons) == (kind == "power-loss")


def test_the_outage_is_the_longest_gap_since_the_start_even_if_writes_never_resume() -> None:
    assert longest_gap_s([0, 9, 10, 12.5, 13], since=9.5, until=13.1) == 2.5
    assert longest_gap_s([9, 10], since=9.5, until=70) == 60


def test_a_report_without_measurements_can_be_shown() -> None:
    report = Report("id", "nat", "shop", "{alice}", 0.0, reasons=["paused"])

    assert text(asdict(report)).split() == [
        "Drill",
        "id:",
        "refused",
        "started",
        "by",
        "{alice}",
        "reason",
        "paused",
    ]


def test_the_command_offers_every_kind() -> None:
    assert command.KINDS == KINDS


def at(moment: str) -> float:
    return datetime.fromisoformat(f"{moment}Z").timestamp()


@pytest.mark.parametrize(
    "typed",
    [
        "Sun 23:30-00:30",
        "sunday  23:30-00:30 ",
        "sun:23:30-Mon:00:30",
        "sun:23:30-mon:0:30",
        "Sun 23:30-0:30",
        "Sundays, 23:30 \u2013 0:30 UTC",
        "Sun 11:30pm to 12:30 AM",
    ],
)
def test_a_weekly_window_opens_on_its_day_and_may_span_midnight(typed: str) -> None:
    window, opens = parse_weekly_window(typed), at("2026-12-27T23:30")

    assert window.opened_at(opens) == window.opened_at(at("2026-12-28T00:29:59")) == opens
    assert window.opened_at(at("2026-12-28T00:31"), late_s=180) == opens
    assert [window.opened_at(opens + later_s) for later_s in (-1, 3600, 86400)] == [None] * 3


@pytest.mark.parametrize(
    "typed", ["Sun", "Son 03:00-04:00", "Sun 03:00-03:10", "Sat Sun 03:00-04:00", "sun:03:00-mon:04:00", ""]
)
def test_an_impossible_window_is_refused(typed: str) -> None:
    with pytest.raises(ValueError, match=r"window|minutes"):
        parse_weekly_window(typed)


def test_a_status_read_during_a_lease_renewal_is_read_again() -> None:
    renewing = STATUS | {"sync": {"members": ["db2", "db3"], "k": 1, "in_place": False}}

    assert settled(iter([renewing, STATUS]).__next__, within_s=60) == STATUS
    assert settled(lambda: renewing, within_s=0) == renewing


def test_a_replica_is_never_the_observer() -> None:
    assert planned("switchover", members=[*MEMBERS, READ1]).observer == "db2"


@pytest.mark.parametrize(
    ("value", "text"), [(None, ""), ("None", ""), ("OFF", ""), ("3:00-5:00", "3:00-5:00")]
)
def test_none_in_any_case_is_no_window(value: str | None, text: str) -> None:
    assert window_text(value) == text
