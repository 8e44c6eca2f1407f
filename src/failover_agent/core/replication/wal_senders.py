"""Keep replication clients from taking a member's name or its WAL sender (C5). Pure.

PostgreSQL reserves no WAL senders, and lets any of them acknowledge commits under a listed name. Members
stream under names that no client has by accident, so a client is terminated only if it has copied one, or
while a standby with an agent of 0.4.0 needs its bare name listed.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from failover_agent.core.replication.slots import Change, EndStream, LimitClientStreams, SlotsSeen

CLONE = "clone-"  # before the name under which a clone streams


def protect_members(seen: SlotsSeen, needs: Mapping[str, int], more: int = 0) -> Iterator[Change]:
    """Terminate the clients that count as members, and the newest of those that are in a node's way.

    `needs`: the senders that each running node takes when it connects. `more`: those that the agent needs.
    """
    yield from (EndStream(stream) for stream in seen.clients if stream.counts_as)

    connected = [name for name in seen.flushed if not name.startswith(CLONE)]
    missing = more + sum(count for name, count in needs.items() if name not in connected)
    most = max(0, seen.max_wal_senders - len(connected) - missing)
    if missing and seen.max_wal_senders and len(seen.clients) > most:
        yield LimitClientStreams(most)
