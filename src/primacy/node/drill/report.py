"""A drill's report: its fields, its verdict and its text. Pure."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any

from primacy.node.drill.plan import FAILURES, Plan


@dataclass(slots=True)
class Report:
    """None means not measured."""

    id: str
    kind: str
    cluster: str
    by: str
    began_at: float
    result: str = "refused"  # no fault was caused; otherwise passed or failed
    reasons: list[str] = field(default_factory=list)
    remarks: list[str] = field(default_factory=list)
    mode: str | None = None
    victim: str | None = None
    observer: str | None = None
    old_primary: str | None = None
    new_primary: str | None = None
    outage_s: float | None = None  # the longest time between two acknowledged writes
    pauses_s: list[float] | None = None  # region: the outage of each switchover
    acknowledged_rows: int | None = None
    lost_rows: int | None = None
    rerouted_after_s: float | None = None  # nat: until every zone had egress without the victim
    healthy_after_s: float | None = None
    phases: list[dict[str, Any]] = field(default_factory=list)  # from `failoverctl history`


def drill_id(kind: str, at: float) -> str:
    return f"{datetime.fromtimestamp(at, UTC):%Y%m%dT%H%M%SZ}-{kind}"


def longest_gap_s(times: Sequence[float], since: float, until: float) -> float:
    """Return the longest time without an acknowledgement that ends after `since`, counting up to `until`."""
    gaps = (after - before for before, after in itertools.pairwise((*times, until)) if after > since)
    return round(max(gaps, default=0.0), 2)


def pauses_s(times: Sequence[float], moves: Sequence[float]) -> list[float]:
    """Return the time without an acknowledgement that ended with each of `moves`."""
    return [round(after - before, 2) for before, after in itertools.pairwise(times) if after in moves]


def broken_promises(plan: Plan, report: Report) -> Iterator[str]:
    """Yield each way in which a cluster that has recovered still failed the drill."""
    if report.lost_rows and not (plan.mode == "async" and plan.kind in FAILURES):
        yield f"{report.lost_rows} acknowledged rows are missing"
    if plan.kind == "nat":
        if report.rerouted_after_s is None:
            yield f"no other NAT instance replaced {plan.victim} within {plan.hold_s} s"
        if report.new_primary != plan.primary:
            yield f"the primary changed from {plan.primary} to {report.new_primary}"
    elif plan.kind == "region":
        if len(report.pauses_s or ()) < 2:
            yield "the partner acknowledged no write"
    elif report.new_primary == plan.primary:
        yield f"no standby took over: {plan.primary} is still the primary"
        if plan.kind == "power-loss":
            yield (
                f"{plan.primary} may have rebooted before it was declared lost. HINT: run"
                f" `primacy drill cut-off`, which lasts {plan.hold_s} s."
            )


def text(report: Mapping[str, Any]) -> str:
    """Return the report for people."""
    rows = [
        ("cluster", "{cluster}, {mode} mode", "mode"),
        ("started by", "{by}", "by"),
        ("victim", "{victim}", "victim"),
        ("primary", "{old_primary} before, {new_primary} after", "new_primary"),
        ("outage", "{outage_s:.2f} s without an acknowledged write, measured on {observer}", "outage_s"),
        ("lost", "{lost_rows} of {acknowledged_rows} acknowledged rows", "lost_rows"),
        ("rerouted", "after {rerouted_after_s:.0f} s", "rerouted_after_s"),
        ("healthy", "{healthy_after_s:.0f} s after the fault began", "healthy_after_s"),
    ]
    shown = [(label, form.format_map(report)) for label, form, key in rows if report[key] is not None]
    if pauses := report.get("pauses_s"):  # earlier releases' reports lack it
        shown.append(("pauses", ", then ".join(f"{pause:.2f} s" for pause in pauses)))
    shown += [("phase", f"{p['after_s']:5.2f} s on {p['node']}: {p['text']}") for p in report["phases"]]
    shown += [("reason", reason) for reason in report["reasons"]]
    shown += [("note", remark) for remark in report["remarks"]]
    lines = [f"Drill {report['id']}: {report['result']}", *(f"  {label:11}{value}" for label, value in shown)]
    return "\n".join(lines)
