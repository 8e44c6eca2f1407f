"""Decides whether the source can no longer write, and this cluster has all that it wrote (X10). Pure.

A stopped server proves nothing, and neither does one in recovery: a failover of the source looks the same.
The fence is that every server is set up to follow this cluster, which also survives its restart.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from typing import Any

from failover_agent.core.model import Fork, Unknown
from failover_agent.core.regions.source import SourceServer
from failover_agent.core.replication.lsn import show

Seen = Mapping[str, SourceServer | Unknown]  # by name
Names = Mapping[tuple[str, int], str]  # the source's servers by each host name or address, with the port
COPIES = 2


def why_not_fenced(servers: Seen, names: Names, members: Collection[str]) -> str:
    """Return why one of the source's servers might still write, or have more WAL than it shows; or ""."""
    answered = {name: one for name, one in servers.items() if isinstance(one, SourceServer)}
    for name, one in servers.items():
        if isinstance(one, Unknown):
            return f"{name} does not answer ({one.why})"
        if one.is_primary:
            return f"{name} is a primary"

    for name, one in answered.items():
        if not _leads_here(name, answered, names, ()):
            return f"{name} does not follow this cluster"
        if one.promoter:
            return f"{name} could become a primary by {one.promoter}"
        if not one.has_read_its_wal:
            return f"{name} is still replaying its own WAL"
        if one.follows_us and one.application_name.lower() in members:
            return f"{name} would stream as {one.application_name}, the name of a node here"

    if len({one.server.timeline for one in answered.values()}) != 1:
        return "the source's servers are on different timelines"
    return ""


def astray(servers: Iterable[SourceServer], names: Names) -> list[str]:
    """Return the standbys that would not follow this cluster even once their primary does."""
    demoted = {one.name: replace(one, follows_us=True) if one.is_primary else one for one in servers}
    return [name for name in demoted if not _leads_here(name, demoted, names, ())]


def would_promote(patroni: Mapping[str, Any] | None) -> bool:
    """True if Patroni, with this dynamic configuration, promotes its leader whatever that one follows."""
    if patroni is None:
        return False
    section = patroni.get("standby_cluster")
    return not (isinstance(section, dict) and section.get("host"))


def _leads_here(name: str, servers: Mapping[str, SourceServer], names: Names, way: tuple[str, ...]) -> bool:
    """True if each host that the server may stream from is a node, or a server that follows the nodes."""
    if name in way or name not in servers:
        return False
    one = servers[name]
    if one.follows_us:
        return True
    upstreams = [names.get(upstream, "") for upstream in one.upstreams]
    return bool(upstreams) and all(_leads_here(up, servers, names, (*way, name)) for up in upstreams)


def end_of(servers: Seen) -> Fork:
    """Return where the WAL of a fenced source ends."""
    ends = (one.end for one in servers.values() if isinstance(one, SourceServer))
    return max(ends, key=lambda end: end.lsn)


def why_too_few_copies(nodes: Seen, end: Fork) -> str:
    """Return which nodes lack the WAL up to `end`, unless two have it, or the only one; else ""."""

    def has_all(one: SourceServer | Unknown) -> bool:
        if isinstance(one, Unknown) or one.is_primary:
            return False
        return one.server.timeline == end.timeline and one.server.received_lsn >= end.lsn

    lacking = [name for name, one in nodes.items() if not has_all(one)]
    if len(nodes) - len(lacking) >= min(COPIES, len(nodes)):
        return ""
    return f"the WAL up to {show(end.lsn)} on timeline {end.timeline} has not reached {', '.join(lacking)}"


def why_not_promotable(leader: SourceServer, others: Iterable[SourceServer], handed_at: Fork | None) -> str:
    """Return which WAL the promotion of this server of the source would lose; or "".

    Of the others, only what they have replayed counts: what they have received may end in half a record.
    """
    ends = {one.name: Fork(one.server.timeline, one.server.replayed_lsn) for one in others}
    if handed_at:
        ends["this cluster"] = handed_at
    for name, end in ends.items():
        if (end.timeline, end.lsn) > (leader.end.timeline, leader.end.lsn):
            return f"{leader.name} lacks the WAL up to {show(end.lsn)}, which {name} has"
    return ""
