"""Refuse a planned change of the primary that would empty unlogged tables without consent (N10)."""

from __future__ import annotations

from failover_agent.core.failover.unlogged_loss import UnloggedRows
from failover_agent.core.requests import OperatorRequest
from failover_agent.runtime.context import AgentContext

CONSENT = "lose_unlogged_rows"  # the word of a request


def has_consent(context: AgentContext, request: OperatorRequest) -> bool:
    return context.settings.lose_unlogged_rows or request.words.get(CONSENT) is True


def require_consent(context: AgentContext, request: OperatorRequest) -> UnloggedRows:
    """Return what the request may empty. Raises UnloggedRowsLost. It may take seconds, and is no round's."""
    rows = context.ports.postgres.unlogged_rows()
    must_be_empty = not has_consent(context, request)
    if must_be_empty:
        rows.require_none()
    context.pending.unlogged_must_stay_empty = must_be_empty
    context.pending.has_empty_unlogged = must_be_empty and rows.has_relations
    is_expendable = context.settings.lose_unlogged_rows  # then no switchover waits for them to be written
    context.pending.keeps_unlogged = bool(rows.tables or rows.unknown) and not is_expendable
    return rows


def require_still_empty(context: AgentContext) -> None:
    """Search again, also for tables that were created since. Raises UnloggedRowsLost.

    Behind the closed gate, no row is acknowledged any more. After a refusal, the next round opens it again.
    """
    if context.pending.unlogged_must_stay_empty:
        context.ports.postgres.unlogged_rows().require_none()
