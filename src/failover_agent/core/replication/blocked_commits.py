"""Detect members that commits wait for in vain, so that they leave the sync set early (S6)."""

from __future__ import annotations

from dataclasses import dataclass

from failover_agent.core.replication.quorum import SyncSeen

BLOCKED_S = 0.2  # longer than a commit waits for a healthy member
LEAVE_AFTER_S = 10.0  # the default. Whoever sets more prefers blocked commits to unprotected ones


@dataclass(frozen=True, slots=True)
class Blocked:
    """Commits have been waiting since `since`, and no member has flushed more than `flushed`."""

    since: float
    flushed: tuple[int, ...]


def observe(before: Blocked | None, observed: SyncSeen, now: float) -> Blocked | None:
    """Update the record. A member that disconnects has made no progress either."""
    if not observed.waiting:
        return None
    flushed = tuple(observed.flushed.get(name, 0) for name in observed.shown.members)
    if before is None or len(flushed) != len(before.flushed):
        return Blocked(now, flushed)
    moved = any(lsn > earlier for lsn, earlier in zip(flushed, before.flushed, strict=True))
    return Blocked(now, flushed) if moved else before


def has_failed(
    blocked: Blocked | None, now: float, gone_s: float, suspect_after_s: float, leave_after_s: float
) -> bool:
    """True if commits are blocked and a member has been gone for as long as it takes to suspect a primary.

    `gone_s`: how long it has not streamed, or its agent has not answered. A host without power still counts
    as streaming until its walsender times out.
    """
    is_blocked = blocked is not None and now - blocked.since >= BLOCKED_S
    return is_blocked and gone_s >= suspect_after_s and leave_after_s <= LEAVE_AFTER_S
