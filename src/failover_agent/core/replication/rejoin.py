"""Decide how a node rejoins a primary: follow it, or rewind first.

A timeline history says where each timeline ended. Two servers share their WAL up to the
end of the last timeline they have in common; a node that wrote beyond that point has
diverged and must be rewound. Same reasoning as pg_rewind's findCommonAncestorTimeline.
"""

from __future__ import annotations

from enum import Enum

from failover_agent.core.model import Fork, Server


class RejoinMethod(Enum):
    FOLLOW = "follow"
    REWIND = "rewind"


def choose_rejoin_method(local: Server, my_end: int, primary: Server) -> RejoinMethod:
    """Return what this node must do to follow `primary`. `my_end`: the end of its WAL; 0 if unknown.

    If in doubt, rewind: pg_rewind checks for itself and does nothing if nothing has diverged.
    """
    if not my_end or not local.timeline or not primary.timeline:
        return RejoinMethod.REWIND
    shared_timeline, shared_until = last_shared(local, primary)
    if shared_timeline != local.timeline:
        return RejoinMethod.REWIND
    if shared_timeline == primary.timeline:
        return RejoinMethod.FOLLOW  # the reported position is stale, so it is not an upper bound
    return RejoinMethod.FOLLOW if my_end <= shared_until else RejoinMethod.REWIND


def has_replayed_past_the_fork(local: Server, primary: Server) -> bool:
    """True if a running standby can never follow `primary`, and no wait could change that.

    WAL that it has only received may end in an incomplete record, which PostgreSQL drops at the fork. And
    until it has replayed everything, it may have reached a later timeline than it reports.
    """
    fork = next((fork.lsn for fork in primary.history if fork.timeline == local.timeline), None)
    return fork is not None and local.replayed_lsn == local.received_lsn > fork


def is_behind(one: Server, other: Server) -> bool:
    """True if `other` has all the WAL of `one`, and more."""
    follows = choose_rejoin_method(one, one.received_lsn, other) is RejoinMethod.FOLLOW
    return follows and one.received_lsn < other.received_lsn


def last_shared(local: Server, primary: Server) -> tuple[int, int]:
    """Return the last common timeline and where the first of the two left it; (0, 0) if there is none."""
    shared = (0, 0)
    for ours, theirs in zip(_line(local, primary), _line(primary, local), strict=False):
        if ours.timeline != theirs.timeline:
            break
        ends = [fork.lsn for fork in (ours, theirs) if fork.lsn]
        shared = (ours.timeline, min(ends, default=0))
        if ours.lsn != theirs.lsn:
            break  # one of them left this timeline earlier: nothing after it is common
    return shared


def _line(server: Server, other: Server) -> tuple[Fork, ...]:
    """Return a server's history plus its current timeline, whose end is 0.

    A node without a history file is assumed to share the other's: streaming would fetch that file, and
    PostgreSQL rejects WAL that does not match it.
    """
    past = server.history
    if not past and server.timeline > 1:
        past = tuple(fork for fork in other.history if fork.timeline < server.timeline)
    return (*past, Fork(server.timeline, 0))
