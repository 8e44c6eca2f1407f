"""The agent's event log: one event per change of decision, plus the phases of a takeover.

Lines are `key=value` pairs and suffice to reconstruct an incident. Phases carry wall-clock time, so the
journals of several nodes can be merged.
"""

from __future__ import annotations

import sys
from collections.abc import Callable

from failover_agent.core.model import Unknown
from failover_agent.core.rules.rule import Decision
from failover_agent.errors import AgentError, PostgresFailed, from_fields
from primacy_base.common import logfmt

PROBLEM_LASTS_S = 60.0

Sink = Callable[[str, dict[str, object]], None]


def to_stdout(event: str, values: dict[str, object]) -> None:
    """Write the event to stdout for journald, in a single write because several threads log."""
    sys.stdout.write(f"{logfmt.line(event, values)}\n")
    sys.stdout.flush()


class Journal:
    """Event logger that suppresses repeats of a decision or problem until it changes."""

    def __init__(self, wall: Callable[[], float], sink: Sink = to_stdout) -> None:
        self._wall = wall
        self._sink = sink
        self._logged: dict[str, object] = {}
        self._troubles: dict[str, tuple[float, AgentError]] = {}  # where → last time seen, error
        self._of_holder: set[str] = set()  # the activities that end with the lease

    def event(self, event: str, **values: object) -> None:
        self._sink(event, values)

    def phase(self, name: str, epoch: int) -> None:
        """Log a phase: `suspected`, `detected`, `claimed`, `fenced`, `promoted`, `opened` or `routed`."""
        self._sink("phase", {"name": name, "epoch": epoch, "at": round(self._wall(), 4)})

    def decision(self, decision: Decision, epoch: int) -> None:
        """Log a decision if it differs from the previous one."""
        values: dict[str, object] = {"rule": decision.rule, "epoch": epoch, "because": decision.because}
        self.once("decision", **values)

    def once(self, event: str, **values: object) -> None:
        """Log an event unless it repeats the last one of the same name."""
        if self._logged.get(event) != values:
            self._logged[event] = values
            self._sink(event, values)

    def problem(self, where: str, why: object) -> None:
        """Report an expected failure of activity `where`. It is logged again only if the reason changes."""
        key = f"trouble {where}"
        text = str(why.why if isinstance(why, Unknown) else why).replace("\nHINT: ", "; hint: ")
        self._troubles[where] = (self._wall(), _as_error(where, why))
        if self._logged.get(key) != text:
            self._logged[key] = text
            self._sink("trouble", {"where": where, "why": text})

    def holders_problem(self, where: str, why: object) -> None:
        """Like `problem`, for an activity that only the lease's holder repeats."""
        self._of_holder.add(where)
        self.problem(where, why)

    def resolved(self, where: str) -> None:
        """Clear the problem reported for `where`, if any."""
        self._troubles.pop(where, None)
        if self._logged.pop(f"trouble {where}", None) is not None:
            self._sink("fine", {"where": where})

    def resolve_earlier_role(self) -> None:
        """Clear the problems of PostgreSQL and of the lease's holder. One that persists is reported again."""
        for where, (_, error) in self._troubles.copy().items():
            if isinstance(error, PostgresFailed) or where in self._of_holder:
                self.resolved(where)

    def problems(self) -> tuple[AgentError, ...]:
        """Return the unresolved problems that were reported recently; persistent ones keep recurring."""
        now = self._wall()
        return tuple(
            error for at, error in self._troubles.copy().values() if abs(now - at) <= PROBLEM_LASTS_S
        )


def _as_error(where: str, why: object) -> AgentError:
    """Convert `why` to an AgentError, keeping its class if it has one and always setting `object`."""
    error = why.cause if isinstance(why, Unknown) else why
    if isinstance(error, AgentError):
        named = {**error.fields(), "object": error.object or where, "value": error.value or error.args[0]}
        return from_fields(named)
    text = why.why if isinstance(why, Unknown) else str(why)
    return AgentError.about(
        where,
        value=text,
        expected="success",
        hint="The agent will retry. See `journalctl -u failover-agent` for details.",
    )
