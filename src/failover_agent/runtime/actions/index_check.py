"""Keep a primary's gate closed until the indexes that other libraries have written are checked (I1)."""

from __future__ import annotations

from dataclasses import replace

from failover_agent.core.facts import indexes
from failover_agent.core.model import LeaseItem, Server
from failover_agent.ports import Progress
from failover_agent.runtime.context import AgentContext

RETRY_S = 10.0  # after a failed check, in which an operator can change the rows that it has named


class IndexCheck:
    """The loop calls both methods. Its job only sets `_next_try`."""

    def __init__(self, context: AgentContext) -> None:
        self._context = context
        self._next_try = 0.0

    def mark_if_restored(self, server: Server, item: LeaseItem) -> Server:
        """Mark restored data, before any other node may follow it. Raises AgentError."""
        if not self._context.restores.is_half_made() or indexes.are_unchecked(server, item):
            return server
        self._context.ports.postgres.mark_indexes(indexes.FOREIGN)
        return replace(server, index_mark=indexes.FOREIGN)

    def begin(self, item: LeaseItem) -> None:
        context = self._context

        def check(progress: Progress) -> None:
            try:
                result = context.ports.postgres.check_indexes(indexes.state_when_checked(item), progress)
            finally:
                self._next_try = context.ports.clock.now() + RETRY_S
            context.journal.event("indexes-checked", result=result)

        if context.ports.clock.now() >= self._next_try:
            context.jobs.start(indexes.JOB, check)
