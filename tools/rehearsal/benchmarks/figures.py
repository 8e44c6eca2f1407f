"""Compute medians and ranges of fault test results, and format them as a section of a page."""

from __future__ import annotations

import os
import statistics
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from rehearsal.benchmarks import cost, data, series, size
from rehearsal.benchmarks.cost import Cost
from rehearsal.benchmarks.delays import NONE, Delays
from rehearsal.benchmarks.series import Reading
from rehearsal.release import VERSIONS
from rehearsal.scenarios.disturbances import GAP_ALLOWED_S, DisturbanceResult
from rehearsal.scenarios.steps import StepResult

HEAD = ("step", "runs", "outage, s", "floor, s", "rejoin, s", "lost", "double", "late")
POOLED_HEAD = ("outage through the pooler, s",)
ALONE_HEAD = ("on one disk only",)
DISTURBANCE_HEAD = (
    "disturbance",
    "runs",
    "duration, s",
    "failovers",
    "interventions",
    "longest stall, s",
    "stall due to the agent, s",
    "longest control stall, s",
    "lost",
    "double",
)

# Targets for the median outage in seconds, by mode and profile. A section reports those that it misses.
FAST = {"postmaster_killed": 1.5}
HUNG = {"storage_hung": 15.0}
TARGETS_S: dict[tuple[str, str], dict[str, float]] = {
    ("async", "fast"): {**FAST, **HUNG, "power_loss": 4.0},
    ("async", "balanced"): HUNG,
    ("quorum", "fast"): {**FAST, **HUNG, "power_loss": 2.0},
    ("quorum", "balanced"): {**HUNG, "power_loss": 3.0},
}
PACEMAKER_TARGETS_S: dict[tuple[str, str], dict[str, float]] = {
    ("quorum", "fast"): {**FAST, **HUNG, "power_loss": 5.0, "cut_off": 6.0, "switchover": 1.0}
}


@dataclass(frozen=True, slots=True)
class Measured:
    """The results for one profile."""

    profile: str
    steps: tuple[StepResult, ...]
    versions: dict[str, str]
    mode: str = "async"
    calm: tuple[DisturbanceResult, ...] = ()
    cost: Cost | None = None
    stack: str = "pgpool"
    readings: Mapping[str, tuple[Reading, ...]] = field(default_factory=dict)  # by command-line flag
    nodes: int = 0
    other_cores: float = 0.0  # what other work on the machine used meanwhile
    release: str = ""  # whose agents ran; empty: this checkout's
    delays: Delays = NONE
    lists_nodes: bool = False  # the client needed no virtual IP

    @property
    def good(self) -> bool:
        return all(step.good for step in self.steps) and all(result.good for result in self.calm)


def head(steps: Sequence[StepResult]) -> tuple[str, ...]:
    """Return the column headings for `rows`."""
    has_pooler = any(step.pooled_outage_s is not None for step in steps)
    return HEAD + (POOLED_HEAD if has_pooler else ()) + (ALONE_HEAD if _counts_alone(steps) else ())


def _counts_alone(steps: Sequence[StepResult]) -> bool:
    return any(step.alone is not None for step in steps)


def rows(steps: Sequence[StepResult]) -> list[tuple[str, ...]]:
    """Return one table row per kind of step."""
    found: list[tuple[str, ...]] = []
    for name in dict.fromkeys(step.name for step in steps):
        these = [step for step in steps if step.name == name]
        pooled = [step.pooled_outage_s for step in these if step.pooled_outage_s is not None]
        alone = str(sum(step.alone or 0 for step in these)) if _counts_alone(these) else "-"
        found.append(
            (
                label(name),
                str(len(these)),
                spread([step.outage_s for step in these], 2),
                spread([step.floor_s for step in these], 2),
                spread([step.rejoined_s for step in these], 1),
                str(sum(step.lost for step in these)),
                str(sum(step.double for step in these)),
                str(sum(step.late for step in these)),
                *([spread(pooled, 2)] if pooled else []),
                *([alone] if _counts_alone(steps) else []),
            )
        )
    return found


def disturbance_rows(results: Sequence[DisturbanceResult]) -> list[tuple[str, ...]]:
    """Return one table row per disturbance, with the longest stalls of all its runs."""
    found: list[tuple[str, ...]] = []
    for name in dict.fromkeys(result.name for result in results):
        these = [result for result in results if result.name == name]
        found.append(
            (
                label(name),
                str(len(these)),
                f"{max(r.seconds for r in these):.0f}",
                str(sum(r.failovers for r in these)),
                str(sum(r.interventions for r in these)),
                f"{max(r.longest_gap_s for r in these):.2f}",
                f"{max(r.agents_gap_s for r in these):.2f}",
                f"{max(r.controls_gap_s for r in these):.2f}",
                str(sum(r.lost for r in these)),
                str(sum(r.double for r in these)),
            )
        )
    return found


def reading_rows(measured: Measured) -> list[tuple[str, ...]]:
    """Return one table row per measured quantity, with the columns of `series.HEAD`."""
    without_a_table = (some for name, some in measured.readings.items() if name not in ("size", "data"))
    found = series.by_what(reading for some in without_a_table for reading in some)
    found.pop("throughput lost to agents and gate, %", None)  # noise: its range is wider than its value
    return [(what, str(len(values)), spread(values, 1)) for what, values in found.items()]


def size_rows(measured: Measured) -> list[tuple[str, ...]]:
    """Return the rows of `--size`, with the columns of `size.HEAD`."""
    return size.rows(measured.readings.get("size", ()))


def data_table(measured: Measured) -> tuple[tuple[str, ...], list[tuple[str, ...]]]:
    """Return the head and the rows of `--data`."""
    readings = measured.readings.get("data", ())
    return data.head(readings), data.rows(readings)


def spread(values: Sequence[float], digits: int) -> str:
    """Format values as "median (minimum-maximum)"."""
    median = f"{statistics.median(values):.{digits}f}"
    return f"{median} ({min(values):.{digits}f}-{max(values):.{digits}f})"


def phase_rows(steps: Sequence[StepResult]) -> list[tuple[str, ...]]:
    """Return one table row per kind of step, with the median seconds from the fault to each phase."""
    found = []
    for name in dict.fromkeys(step.name for step in steps):
        these = [step.phases for step in steps if step.name == name]
        values = [[p[phase] for p in these if phase in p] for phase in PHASES]
        medians = [f"{statistics.median(v):.2f}" if v else "-" for v in values]
        found.append((label(name), *medians))
    return found


PHASES = ("detected", "claimed", "promoted", "opened", "routed", "first_write")


def missed(measured: Sequence[Measured]) -> list[str]:
    """Describe each target that the results miss."""
    said = []
    for one in measured:
        targets = PACEMAKER_TARGETS_S if one.stack == "pacemaker" else TARGETS_S
        limits_s = targets.get((one.mode, one.profile), {}) if one.delays == NONE else {}
        for name, limit_s in limits_s.items():
            outages = [step.outage_s for step in one.steps if step.name == name]
            if outages and (median := statistics.median(outages)) > limit_s:
                said.append(f"{label(name)} with `{one.profile}`: {median:.2f} s, target {limit_s:g} s")
        said += [
            f"{label(result.name)} with `{one.profile}`: {result.failovers} failovers, a stall of "
            f"{result.agents_gap_s:.2f} s, target none and at most {GAP_ALLOWED_S:g} s"
            for result in one.calm
            if not result.good
        ]
        said += size.missed(one.readings.get("size", ()))
        said += data.missed(one.readings.get("data", ()))
    return said


def as_part(measured: Sequence[Measured], command: str, nodes: int) -> str:
    """Format the section that one command writes into a page."""
    versions, mode = measured[0].versions, measured[0].mode
    machine = f"{os.cpu_count()} cores, kernel {versions['kernel']}, {versions['host']}"
    lines = [
        f"## {title(measured, nodes)}",
        "",
        f"Generated by `{command}`",
        f"on {time.strftime('%Y-%m-%d', time.gmtime())}: {machine}, {versions['postgresql']},",
        f"{versions['agent']}, mode `{mode}`, {nodes} nodes.",
        "",
    ]
    for one in measured:
        lines += [f"### Profile `{one.profile}`{agents_of(one)}", ""]
        if one.steps:
            lines += [*table(head(one.steps), rows(one.steps)), ""]
            lines += ["Median seconds from the fault to each phase, from the agents' journals:", ""]
            lines += [*table(("step", *PHASES), phase_rows(one.steps)), ""]
        if one.calm:
            lines += [*table(DISTURBANCE_HEAD, disturbance_rows(one.calm)), ""]
        if one.cost:
            lines += [*table(cost.HEAD, cost.rows(one.cost)), "", *cost.sentences(one.cost), ""]
        if reading_rows(one):
            lines += [*table(series.HEAD, reading_rows(one)), ""]
        if size_rows(one):
            lines += [*table(size.HEAD, size_rows(one)), ""]
        if "data" in one.readings:
            lines += [*table(*data_table(one)), ""]
    if any(one.calm for one in measured):
        lines += ["An *intervention* is a takeover or a reopened gate.", ""]
    return "\n".join([*lines, *(f"Target missed: {said}." for said in missed(measured))])


def agents_of(measured: Measured) -> str:
    """Return the words that a heading needs if a release's agents ran."""
    return f", agents of {VERSIONS[measured.release]}" if measured.release else ""


def delays_of(measured: Measured) -> str:
    """Return the words that a heading needs if AWS took time."""
    return f", {measured.delays.describe()}" if measured.delays != NONE else ""


def title(measured: Sequence[Measured], nodes: int) -> str:
    """Return the section's title, which identifies it: other steps, nodes or modes get another section."""
    one = measured[0]
    names = dict.fromkeys([step.name for step in one.steps] + [result.name for result in one.calm])
    names |= {"cost": None} if one.cost else {}
    names |= dict.fromkeys(one.readings)
    words = ", ".join(map(label, names))
    words += " with a pooler" if POOLED_HEAD[0] in head(one.steps) else ""
    words = words[:1].upper() + words[1:]
    words += " under Pacemaker" if one.stack == "pacemaker" else ""
    return f"{words}: {nodes} nodes, mode `{one.mode}`{delays_of(one)}"


def table(head: Sequence[str], body: Sequence[Sequence[str]]) -> list[str]:
    return [
        "| " + " | ".join(head) + " |",
        "|" + "---|" * len(head),
        *("| " + " | ".join(r) + " |" for r in body),
    ]


def label(name: str) -> str:
    spellings = {"api": "API", "nat": "NAT", "dynamodb": "DynamoDB"}
    return " ".join(spellings.get(word, word) for word in name.split("_"))
