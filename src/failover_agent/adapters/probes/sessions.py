"""Tries fresh sessions of this node's PostgreSQL, as a client would, and never waits for one (N4).

A fresh one each time: a session that lives goes on when the postmaster stands still. It comes in by the
slots that PostgreSQL keeps for superusers, so clients that take all theirs do not look like a death.
"""

from __future__ import annotations

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.probes.attempt import Attempt
from failover_agent.core.monitoring.liveness import PROBE_EVERY_S

MOST_OUT = 2
PROMPT_S = 0.1  # a round waits so long for what a server in good health answers at once
PATIENCE_S = 30.0  # then it is given up, so that another can be tried
# Rolled back, so that it does not look like a client's commit.
_STATEMENT = "BEGIN; SELECT 1; ROLLBACK"
# A server that answers, be it with a refusal (all slots taken, a wrong pg_hba.conf), is alive; unless
# what it says is that it is on its way down or up.
_ANSWERS = ("FATAL:", "ERROR:")
_NOT_THERE = ("shutting down", "starting up", "recovery mode", "not yet accepting", "terminating connection")


class SessionProbe:
    def __init__(self, plan: PostgresPlan) -> None:
        self._conninfo = session.conninfo(plan, "failover-probe")
        self._out: list[Attempt] = []
        self._next = 0.0
        self._refused = False
        self.answered = 0
        self.unanswered = 0

    @property
    def asking(self) -> bool:
        return bool(self._out) or self._refused

    def round(self, now: float) -> None:
        """Try anew when it is time, and take in what has ended."""
        if now >= self._next and len(self._out) < MOST_OUT:
            self._next = now + PROBE_EVERY_S
            self._out.append(Attempt(self._conninfo, _STATEMENT, now))
            self.unanswered += 1
        for attempt in list(self._out):
            if attempt.has_ended(PROMPT_S):
                self._leave(attempt)
                self._ended(attempt.words)
            elif now - attempt.started >= PATIENCE_S:
                self._leave(attempt)  # stays among the unanswered: what it began may still happen

    def rest(self) -> None:
        """There is nothing to ask here now."""
        self._refused = False
        for attempt in list(self._out):
            self._leave(attempt)
        self.unanswered = 0

    def _leave(self, attempt: Attempt) -> None:
        self._out.remove(attempt)
        attempt.end()

    def _ended(self, words: str) -> None:
        self.unanswered -= 1
        alive = not words or _is_an_answer(words)
        self._refused = not alive
        self.answered += alive


def _is_an_answer(words: str) -> bool:
    return any(w in words for w in _ANSWERS) and not any(w in words for w in _NOT_THERE)
