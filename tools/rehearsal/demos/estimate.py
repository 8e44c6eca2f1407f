"""How long a run still takes: by what the last one on this machine took, corrected by what this one did.

Stages are named as in `stages`. All but `recall` and `remember` is pure.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path

from pydantic import TypeAdapter, ValidationError

Runs = TypeAdapter(dict[str, dict[str, float]])  # seconds by stage, by kind of run

# Seconds for three nodes on two busy cores: the estimate where no run is remembered.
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
TRUST_S = 30.0  # a first stage that took twice as long says little of the rest


def left_s(expected: Mapping[str, float], taken: Mapping[str, float]) -> float:
    """Seconds until the end. `taken` holds the stages that have begun; the last of them still runs.

    What has ended tells how much slower or quicker than expected this run is.
    """
    *ended, running = taken
    ended = [stage for stage in ended if stage in expected]
    took_s, should_s = sum(taken[stage] for stage in ended), sum(expected[stage] for stage in ended)
    pace = (took_s + TRUST_S) / (should_s + TRUST_S)
    of_running = max(0.0, pace * expected.get(running, 0.0) - taken[running])
    return of_running + pace * sum(seconds for stage, seconds in expected.items() if stage not in taken)


def expectation(stages: Iterable[str], last: Mapping[str, float]) -> dict[str, float]:
    """Seconds for each of `stages`: as in the last run, or as usual where it had no such stage."""
    return {stage: last.get(stage, USUAL_S[stage]) for stage in stages}


def foreword(total_s: float, ran_here: bool, loads: bool) -> str:
    """The estimate, and what it rests on. `loads`: the hosts' image is not on this machine yet."""
    basis = (
        "by the last run on this machine" if ran_here else "by runs on two busy cores; it is the first here"
    )
    about = f"This takes about {in_words(total_s)}, {basis}."
    once = "Debian and PostgreSQL are loaded for it, only this once: a slow network needs longer."
    return f"{about}\n{once}" if loads else about


def in_words(seconds: float) -> str:
    """As exact as an estimate may sound: 40 s, 2 min, 2 min 40 s."""
    if seconds < 57.5:
        return f"{max(5, 5 * round(seconds / 5))} s"
    minutes, tens = divmod(round(seconds / 10), 6)
    return f"{minutes} min" + (f" {tens}0 s" if tens else "")


def recall(file: Path, kind: str) -> dict[str, float]:
    """Seconds by stage of the last run of this kind; none where there was none, or the file is damaged."""
    return _read(file).get(kind, {})


def remember(file: Path, kind: str, taken: Mapping[str, float]) -> None:
    """Keep what this run took. Stages that it did without, such as loading the image, stay as they were."""
    runs = _read(file)
    runs[kind] = runs.get(kind, {}) | {stage: round(seconds, 1) for stage, seconds in taken.items()}
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(Runs.dump_json(runs, indent=2))


def _read(file: Path) -> dict[str, dict[str, float]]:
    try:
        return Runs.validate_json(file.read_bytes())
    except (OSError, ValidationError):
        return {}
