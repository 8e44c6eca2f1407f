"""A standby that replays minutes late, for a quick way back: how far it is, when it need not stream. Pure.

PostgreSQL asks for more WAL only when it has replayed what it has. So after a restart, or after its primary
was lost, such a standby receives nothing for as long as it is behind, and then all at once.
"""

from __future__ import annotations

from dataclasses import dataclass

from failover_agent.core.model import Server, ServerState, Unknown


@dataclass(frozen=True, slots=True)
class Replayed:
    """How far a running standby has replayed."""

    until: float  # seconds since 1970, by the primary's clock: it has no commit of a later moment
    left_bytes: int  # of WAL, received and not replayed
    whole_before: str = ""  # segments of lesser names lie whole on its disk; empty: not known
    lsn: int = 0  # the end of the last record that it replayed


def delayed_first(delay_min: int, server: Server | Unknown) -> bool:
    """Whether it still has WAL to replay before it asks for more."""
    if not delay_min or not isinstance(server, Server) or server.state is not ServerState.STANDBY:
        return False
    return not server.streaming and server.replayed_lsn < server.received_lsn
