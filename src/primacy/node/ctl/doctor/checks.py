"""Run the doctor's read-only checks in parallel; one that misses the deadline is reported and abandoned."""

from __future__ import annotations

import functools
import threading
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import Future
from dataclasses import dataclass
from typing import ParamSpec, TypeVar

from failover_agent.errors import AgentError, CheckTookTooLong
from failover_agent.ports import Clock
from primacy_base.common.threads import Threads, Workers

P = ParamSpec("P")
K = TypeVar("K")
T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Finding:
    found: str
    errors: tuple[AgentError, ...] = ()


@dataclass(frozen=True, slots=True)
class Check:
    name: str
    run: Callable[[], Finding]  # an AgentError that it raises also counts as a finding


@dataclass(frozen=True, slots=True)
class Result:
    check: str
    finding: Finding

    def plain(self) -> dict[str, object]:
        errors = [error.fields() for error in self.finding.errors]
        return {"check": self.check, "fine": not errors, "found": self.finding.found, "problems": errors}


def examine(checks: Sequence[Check], workers: Workers, clock: Clock, deadline_s: float) -> tuple[Result, ...]:
    """Run the checks and return their results in the same order."""
    until, done = clock.now() + deadline_s, [threading.Event() for _ in checks]
    findings = [_too_long(check.name, deadline_s) for check in checks]

    def run(number: int) -> None:
        findings[number] = _finding_of(checks[number])
        done[number].set()

    for number, check in enumerate(checks):
        workers.start(f"check-{check.name}", functools.partial(run, number))
    for event in done:
        clock.wait(event, max(0.0, until - clock.now()))
    return tuple(Result(check.name, finding) for check, finding in zip(checks, findings, strict=True))


def _finding_of(check: Check) -> Finding:
    try:
        result = attempt(check.run)
    except Exception as error:  # a bug in one check must not hide the results of the others
        result = AgentError.about(
            f"check {check.name}",
            value=f"{type(error).__name__}: {error}",
            expected="the check to complete",
            hint="Run `primacy doctor --node THIS_NODE`, which runs as root. If you did, report a bug.",
        )
    return result if isinstance(result, Finding) else Finding("", (result,))


def _too_long(name: str, deadline_s: float) -> Finding:
    error = CheckTookTooLong.about(
        f"check {name}",
        value=f"timed out after {deadline_s:g} s",
        expected="a result",
        hint="Something that the check queries is not responding. Look for a hung disk or packet loss.",
    )
    return Finding("", (error,))


def attempt(call: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T | AgentError:
    """Return the call's result or its error, so that one failure does not hide the next."""
    try:
        return call(*args, **kwargs)
    except AgentError as error:
        return error


def attempt_all(call: Callable[[K], T], arguments: Sequence[K]) -> list[T | AgentError]:
    """Attempt the call with each argument, in parallel. An executor's threads would delay the exit."""

    def run(argument: K, outcome: Future[T | AgentError]) -> None:
        try:
            outcome.set_result(attempt(call, argument))
        except Exception as error:  # raised again in the caller's thread
            outcome.set_exception(error)

    outcomes: list[Future[T | AgentError]] = [Future() for _ in arguments]
    for argument, outcome in zip(arguments, outcomes, strict=True):
        Threads().start("attempt", functools.partial(run, argument, outcome))
    return [outcome.result() for outcome in outcomes]


def errors_among(results: Iterable[object]) -> tuple[AgentError, ...]:
    return tuple(result for result in results if isinstance(result, AgentError))


def once(observe: Callable[[], T]) -> Callable[[], T]:
    """Share one observation among the checks, and its error too, or each would wait for its own timeout."""
    cached = functools.cache(lambda: attempt(observe))
    lock = threading.Lock()

    def shared() -> T:
        with lock:
            outcome = cached()
        if isinstance(outcome, AgentError):
            raise outcome
        return outcome

    return shared


def problems(results: Sequence[Result]) -> tuple[AgentError, ...]:
    """Return each problem once, even if several checks found it."""
    distinct: dict[tuple[str, str], AgentError] = {}
    for result in results:
        for error in result.finding.errors:
            distinct.setdefault((type(error).__name__, error.object), error)
    return tuple(distinct.values())
