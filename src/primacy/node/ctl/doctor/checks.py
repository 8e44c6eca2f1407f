"""Run the doctor's read-only checks in parallel; one that misses the deadline is reported and abandoned."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from failover_agent.errors import AgentError, CheckTookTooLong
from failover_agent.ports import Clock
from primacy.common.threads import Workers


@dataclass(frozen=True, slots=True)
class Finding:
    found: str
    errors: tuple[AgentError, ...] = ()


@dataclass(frozen=True, slots=True)
class Check:
    name: str
    look: Callable[[], Finding]  # an AgentError that it raises also counts as a finding


@dataclass(frozen=True, slots=True)
class Result:
    check: str
    finding: Finding

    def plain(self) -> dict[str, object]:
        errors = [error.fields() for error in self.finding.errors]
        return {"check": self.check, "fine": not errors, "found": self.finding.found, "problems": errors}


def examine(checks: Sequence[Check], workers: Workers, clock: Clock, deadline_s: float) -> tuple[Result, ...]:
    """Run the checks and return their results in the same order."""
    until = clock.now() + deadline_s
    boxes = [_Box(check) for check in checks]
    for box in boxes:
        workers.start(f"check-{box.check.name}", box.run)
    for box in boxes:
        clock.wait(box.done, max(0.0, until - clock.now()))
    return tuple(
        Result(box.check.name, box.finding or _too_long(box.check.name, deadline_s)) for box in boxes
    )


class _Box:
    def __init__(self, check: Check) -> None:
        self.check = check
        self.done = threading.Event()
        self.finding: Finding | None = None

    def run(self) -> None:
        try:
            self.finding = self.check.look()
        except AgentError as error:
            self.finding = Finding("", (error,))
        except Exception as error:  # a bug in one check must not hide the results of the others
            self.finding = Finding("", (_mistake(self.check.name, error),))
        self.done.set()


def _mistake(name: str, error: Exception) -> AgentError:
    return AgentError.about(
        f"check {name}",
        value=f"{type(error).__name__}: {error}",
        expected="the check to complete",
        hint="Run `failoverctl doctor` as root on a database node. If you did, report this as a bug.",
    )


def _too_long(name: str, deadline_s: float) -> Finding:
    error = CheckTookTooLong.about(
        f"check {name}",
        value=f"timed out after {deadline_s:g} s",
        expected="a result",
        hint="Something that the check queries is not responding. Look for a hung disk or packet loss.",
    )
    return Finding("", (error,))


def problems(results: Sequence[Result]) -> tuple[AgentError, ...]:
    """Return each problem once, even if several checks found it."""
    told: dict[tuple[str, str], AgentError] = {}
    for result in results:
        for error in result.finding.errors:
            told.setdefault((type(error).__name__, error.object), error)
    return tuple(told.values())
