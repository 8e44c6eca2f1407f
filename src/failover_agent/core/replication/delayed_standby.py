"""The replay position of a delayed standby, and when it is not expected to stream. Pure.

PostgreSQL requests more WAL only after replaying what it has. So after a restart or the loss of its primary,
a delayed standby receives nothing for the length of its delay, and then everything at once.
"""

from __future__ import annotations

from dataclasses import dataclass

from failover_agent.core.model import Server, ServerState, Unknown


@dataclass(frozen=True, slots=True)
class Replayed:
    """The replay position of a running standby."""

    until: float  # Unix time on the primary's clock: no later commit has been replayed
    left_bytes: int  # the WAL that is received and not replayed
    whole_before: str = ""  # segments with lower names are complete on disk; empty: unknown
    lsn: int = 0  # the end of the last record that it replayed


def delayed_first(delay_min: int, server: Server | Unknown) -> bool:
    """True if a delayed standby still has WAL to replay before it requests more."""
    if not delay_min or not isinstance(server, Server) or server.state is not ServerState.STANDBY:
        return False
    return not server.streaming and server.replayed_lsn < server.received_lsn
