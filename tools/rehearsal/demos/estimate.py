"""Estimate a run's remaining time from the last run on this machine and the pace of the current one."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path

from pydantic import TypeAdapter, ValidationError

Runs = TypeAdapter(dict[str, dict[str, float]])  # seconds by stage, by kind of run

# Seconds for three nodes on two busy cores: the estimate if no earlier run is recorded.
USUAL_S = {
    "image": 60.0,
    "region": 6.0,
    "check": 15.0,
    "machines": 60.0,
    "hosts": 35.0,
    "postgresql": 40.0,
    "agent": 35.0,
    "client": 10.0,
    "replication": 10.0,
    "freeze": 15.0,
    "thaw": 30.0,
    "power loss": 3.0,
    "return": 10.0,
    "handover": 5.0,
    "removal": 10.0,
}
TRUST_S = 30.0  # damps the pace: one slow first stage says little about the rest


def left_s(expected: Mapping[str, float], taken: Mapping[str, float]) -> float:
    """Return the remaining seconds, at the pace so far. The last stage in `taken` is still running."""
    *ended, running = taken
    ended = [stage for stage in ended if stage in expected]
    took_s, should_s = sum(taken[stage] for stage in ended), sum(expected[stage] for stage in ended)
    pace = (took_s + TRUST_S) / (should_s + TRUST_S)
    of_running = max(0.0, pace * expected.get(running, 0.0) - taken[running])
    return of_running + pace * sum(seconds for stage, seconds in expected.items() if stage not in taken)


def expectation(stages: Iterable[str], last: Mapping[str, float]) -> dict[str, float]:
    """Return the expected seconds for each stage: from the last run, or else from USUAL_S."""
    return {stage: last.get(stage, USUAL_S[stage]) for stage in stages}


def foreword(total_s: float, ran_here: bool, loads: bool) -> str:
    """Describe the estimate and its basis. `loads` means that the host image must be built first."""
    basis = "the last run on this machine" if ran_here else "typical runs on two busy cores"
    about = f"This takes about {in_words(total_s)}, based on {basis}."
    once = "The first run downloads Debian and PostgreSQL, which takes longer on a slow network."
    return f"{about}\n{once}" if loads else about


def in_words(seconds: float) -> str:
    """Format an estimate, suitably rounded: 40 s, 2 min, 2 min 40 s."""
    if seconds < 57.5:
        return f"{max(5, 5 * round(seconds / 5))} s"
    minutes, tens = divmod(round(seconds / 10), 6)
    return f"{minutes} min" + (f" {tens}0 s" if tens else "")


def recall(file: Path, kind: str) -> dict[str, float]:
    """Return the stage durations of the last run of this kind; empty if the file is missing or damaged."""
    return _read(file).get(kind, {})


def remember(file: Path, kind: str, taken: Mapping[str, float]) -> None:
    """Save this run's stage durations. Stages that it skipped keep their earlier values."""
    runs = _read(file)
    runs[kind] = runs.get(kind, {}) | {stage: round(seconds, 1) for stage, seconds in taken.items()}
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(Runs.dump_json(runs, indent=2))


def _read(file: Path) -> dict[str, dict[str, float]]:
    try:
        return Runs.validate_json(file.read_bytes())
    except (OSError, ValidationError):
        return {}
