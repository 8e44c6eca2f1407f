"""Decide whether a standby leader would serve clients if it were promoted now (X7). Pure."""

from __future__ import annotations

from failover_agent.core.model import NodeReport, Server
from failover_agent.core.regions.partner import Obstacle, PartnerAnswer
from failover_agent.core.replication.sync_choice import least_acknowledgements
from failover_agent.core.snapshot import Snapshot

BEHIND_BYTES = 256 << 20  # a standby that lacks more would keep the gate closed for long
OTHER_LEADER = "make another node the standby leader with `primacy -i PARTNER_INVENTORY switchover`"


def obstacle(answer: PartnerAnswer) -> Obstacle | None:
    """Return why the answering node would not serve."""
    return _of_node(answer.report) or answer.obstacle


def _of_node(r: NodeReport) -> Obstacle | None:
    held = r.server.held if isinstance(r.server, Server) else ""
    explain = "primacy -i PARTNER_INVENTORY explain"
    undrain = f"primacy -i PARTNER_INVENTORY undrain --node {r.name}"
    found = (
        (r.paused, "has paused failover", "run `primacy -i PARTNER_INVENTORY resume`"),
        (r.nofailover and not r.in_cooldown, "is marked nofailover", OTHER_LEADER),
        (r.health.full, "has a full data volume", f"free space: `{explain} disk-full`"),
        (r.health.hung, "has hung storage", f"see `{explain} storage-hung`"),
        (r.health.write_fault, f"cannot write: {r.health.write_fault}", f"see `{explain} volume-unwritable`"),
        (r.drained, "is drained, and about to stop", f"run `{undrain}`"),
        (r.doing not in ("", "start"), f"is busy: {r.doing}", "wait until that has ended"),
        (held, f"has paused replay: {held}", f"see `{explain} ReplayHeld`"),
    )
    for applies, why, remedy in found:
        if applies:
            return Obstacle(f"{r.name} {why}", remedy)
    return None


def of_standbys(s: Snapshot, most_members: int, *, for_partner: bool = False) -> Obstacle | None:
    """Return what this holder's cluster lacks for strict mode, whose gate waits for the sync set (S2)."""
    item = s.held_lease.item if s.held_lease else None
    if item is None or item.pairing is None:
        return None
    mode_as_writer = item.pairing.mode if item.follows else item.mode
    if mode_as_writer != "strict":
        return None
    missing = [member.name for member in s.others if not _would_acknowledge(s, s.report_of(member.name))]
    least = least_acknowledgements(len(s.others), most_members)
    if len(s.others) - len(missing) >= least:
        return None
    program = "primacy -i PARTNER_INVENTORY" if for_partner else "primacy"
    return Obstacle(
        f"mode strict needs {least} streaming standby(s) without nofailover, and {', '.join(missing)} cannot"
        " acknowledge commits",
        f"start them, or run `{program} config replication --mode quorum`",
    )


def _would_acknowledge(s: Snapshot, r: NodeReport | None) -> bool:
    if r is None or not isinstance(r.server, Server) or (r.nofailover and not r.in_cooldown):
        return False
    end = s.server.received_lsn if isinstance(s.server, Server) else 0
    follows = r.server.streaming and r.server.upstream == s.me.name
    is_caught_up = end - r.server.received_lsn <= BEHIND_BYTES
    return follows and is_caught_up and not r.health.full and not r.health.hung
