"""Decide whether a standby streams (N9). Every snapshot and report has its `streaming` from here.

A WAL receiver calls itself streaming from its login until its request is refused, and tries twice a second.
If it has diverged, each attempt even receives its segment up to the fork. So its word counts only if the
upstream is known to be able to continue its WAL.
"""

from __future__ import annotations

from dataclasses import replace

from failover_agent.core.model import LeaseItem, NodeReport, Server, Unknown
from failover_agent.core.replication.rejoin import RejoinMethod, choose_rejoin_method, is_behind


def with_verified_stream(server: Server | Unknown, upstream: NodeReport | None) -> Server | Unknown:
    """Clear `streaming` unless the upstream's report shows that it can continue this server's WAL."""
    if not isinstance(server, Server) or not server.streaming:
        return server
    if upstream is not None and _can_continue(upstream, server):
        return server
    return replace(server, streaming=False)


def _can_continue(upstream: NodeReport, server: Server) -> bool:
    theirs = upstream.server
    if not isinstance(theirs, Server) or theirs.system_identifier != server.system_identifier:
        return False

    can_follow = choose_rejoin_method(server, server.received_lsn, theirs) is RejoinMethod.FOLLOW
    is_newer_than_the_report = is_behind(theirs, server)
    wal_is_retained = server.received_lsn >= upstream.kept.oldest_wal
    return (can_follow or is_newer_than_the_report) and wal_is_retained


def shows_wal(report: NodeReport) -> bool:
    """True if the node's PostgreSQL has answered. Until it does again, that report stays the best one."""
    return isinstance(report.server, Server) and report.server.received_lsn > 0


def predates(report: NodeReport, item: LeaseItem | None) -> bool:
    """True if a member's report is from before the lease's timeline, whose fork it therefore lacks."""
    if item is None or item.follows or not isinstance(report.server, Server):
        return False
    return report.server.timeline < item.timeline
