"""Build the lease items that a holder or a claimant writes (L1, S2)."""

from __future__ import annotations

from dataclasses import replace

from failover_agent.core.failover.fencing import unfenced_after_claim
from failover_agent.core.model import Fork, Holder, LeaseItem, Mode, Server, ServerState, Stack, SyncSet
from failover_agent.core.regions.partner import is_qualified
from failover_agent.core.upgrade.upgrading import LeaseUpgrade

UPGRADE_SCHEMA_VERSION = 5
FORKS_KEPT = 8  # a candidate further behind than so many timelines has too little WAL anyway


def renewal(
    old: LeaseItem,
    holder: Holder,
    token: str,
    ttl_s: float,
    server: Server,
    agent: str = "",
    members: tuple[str, ...] = (),
    *,
    suspect_after_s: float,
) -> LeaseItem:
    """Renew the lease in the same epoch, recording the system identifier once there is one (L6).

    `members`: the nodes that may claim in async mode; empty: any node.
    """
    old = _as_it_follows(old, server)
    server = _unless_outdated(old, server)
    return _open_to(old, members).but(
        holder=holder,
        token=token,
        ttl_s=ttl_s,
        suspect_after_s=suspect_after_s,
        system_identifier=old.system_identifier or server.system_identifier,
        timeline=max(old.timeline, server.timeline),
        history=_history(old, server),
        lsn=_position(old, server),
        agent=agent,
        early_claimants=(),
    )


def _open_to(old: LeaseItem, members: tuple[str, ...]) -> LeaseItem:
    """Store the nodes that may claim in the item, with a version. Only the holder changes them (P2).

    Otherwise a new node that the holder cannot see could claim while the others keep their promises.
    """
    if old.mode != "async" or old.sync.members or old.may_claim == members:
        return old
    return old.but(may_claim=members, sync=replace(old.sync, version=old.sync.version + 1))


def claim(
    cluster: str,
    old: LeaseItem | None,
    holder: Holder,
    token: str,
    ttl_s: float,
    server: Server,
    agent: str = "",
    mode: Mode = "async",
    *,
    suspect_after_s: float,
    fences: bool = False,
    clients: bool = True,
) -> LeaseItem:
    """Begin the next epoch. Its sync set is empty: no standby acknowledges its commits yet (S2).

    `mode` and `clients` apply only to the first item; later ones inherit them, and any pause. With `fences`,
    the previous holder stays listed until it is fenced.
    """
    if old is None:
        first = _first(cluster, holder, token, ttl_s, server, agent, mode)
        return first.but(suspect_after_s=suspect_after_s, clients=clients)

    old = _as_it_follows(upgrade_canceled(old), server)
    is_promoted = server.state is ServerState.STANDBY and not old.follows
    if old.last_holder == holder.name and is_promoted:  # saves its promotion a write
        old = old.but(reserved_timeline=max(old.highest_timeline, server.timeline) + 1)

    must_fence = fences and not old.follows
    return old.but(
        system_identifier=old.system_identifier or server.system_identifier,
        holder=holder,
        epoch=old.epoch + 1,
        token=token,
        ttl_s=ttl_s,
        suspect_after_s=suspect_after_s,
        timeline=max(old.timeline, server.timeline),
        history=_history(old, server),
        lsn=server.received_lsn,
        agent=agent,
        sync=SyncSet(version=old.sync.version + 1),
        # In a synchronous mode, only the claimant may claim until standbys acknowledge its commits (S2).
        may_claim=may_claim_after(old.mode, holder.name, (), old.may_claim),
        schema_version=schema_version(old.mode, old.paused, old.stack),
        offered_to="",
        released_by="",
        revoked_by="",
        have_all_wal=None,
        early_claimants=(),
        unfenced=unfenced_after_claim(old, holder) if must_fence else (),
    )


def _first(
    cluster: str, holder: Holder, token: str, ttl_s: float, server: Server, agent: str, mode: Mode
) -> LeaseItem:
    """Build the first item. Only adopted data already has a system identifier and a history (L6)."""
    return LeaseItem(
        cluster,
        server.system_identifier,
        holder,
        1,
        token,
        ttl_s,
        timeline=server.timeline,
        lsn=server.received_lsn,
        history=server.history[-FORKS_KEPT:],
        agent=agent,
        mode=mode,
        may_claim=may_claim_after(mode, holder.name),
        schema_version=schema_version(mode),
    )


def release(
    old: LeaseItem, offered_to: str, token: str, server: Server, *, data_lost: bool = False
) -> LeaseItem:
    """Release the lease. For one TTL only `offered_to` may claim it (empty: any eligible node).

    The sync set and `may_claim` stay, as the members still hold the same commits. Only a holder that lost its
    data is removed.
    """
    old = _as_it_follows(old, server)
    server = _unless_outdated(old, server)
    gone = old.holder.name if old.holder and data_lost else ""
    return old.but(
        holder=None,
        token=token,
        offered_to=offered_to,
        released_by=old.last_holder,
        have_all_wal=(),
        early_claimants=(),
        may_claim=tuple(name for name in old.may_claim if name != gone),
        timeline=max(old.timeline, server.timeline),
        history=_history(old, server),
        lsn=server.received_lsn or old.lsn,
    )


def wal_delivered(released: LeaseItem, to: tuple[str, ...]) -> LeaseItem:
    """Name the standbys that have all WAL. `lsn` cannot tell: it may be from before the stop (C1)."""
    return released.but(have_all_wal=to)


def given_way(released: LeaseItem, to: str, lsn: int) -> LeaseItem:
    """Let `to` claim a released lease as its last holder may: only with all WAL up to `lsn` (S2)."""
    return released.but(may_claim=(*released.may_claim, to), lsn=lsn)


def may_claim_after(
    mode: Mode, holder: str, members: tuple[str, ...] = (), before: tuple[str, ...] = ()
) -> tuple[str, ...]:
    """Return the nodes that may claim after `holder` while `members` acknowledge its commits (S2).

    In async mode no standby acknowledges commits, so the list stays as it was `before` (P2).
    """
    return before if mode == "async" else (holder, *members)


def switched(old: LeaseItem, mode: Mode, holder: str) -> tuple[SyncSet, tuple[str, ...]]:
    """Return the sync set and `may_claim` for the write that switches to `mode` (S3).

    A switch from or to async empties the sync set; between the other modes its members stay.
    """
    version = old.sync.version + 1
    if "async" in (old.mode, mode):
        return SyncSet(version=version), may_claim_after(mode, holder)
    return replace(old.sync, version=version), old.may_claim


def with_pause(old: LeaseItem, since: str) -> LeaseItem:
    """Set the start of the pause, or end the pause if `since` is empty."""
    return old.but(paused=since, schema_version=schema_version(old.mode, since, old.stack))


def with_stack(old: LeaseItem, stack: Stack) -> LeaseItem:
    """Give control of failover to `stack`."""
    return old.but(stack=stack, schema_version=schema_version(old.mode, old.paused, stack))


def upgrade_begun(old: LeaseItem, plan: LeaseUpgrade) -> LeaseItem:
    """Name a major upgrade as under way. Agents that do not know of upgrades then stay out (U1)."""
    return old.but(upgrade=plan, schema_version=UPGRADE_SCHEMA_VERSION)


def upgrade_canceled(old: LeaseItem) -> LeaseItem:
    """Remove an upgrade that is under way. One that is committed stays (U1)."""
    if not old.is_upgrading:
        return old
    return old.but(upgrade=None, schema_version=schema_version(old.mode, old.paused, old.stack))


def upgrade_committed(old: LeaseItem, identifier: str, built: tuple[str, ...]) -> LeaseItem:
    """Name the upgraded data, which the holder and the standbys in `built` have in full (U1).

    Its timeline starts again at 1, so the old number remains only as a reservation (N2). In async mode the
    identifier alone keeps other nodes from claiming.
    """
    if not old.is_upgrading:
        return old
    return old.but(
        system_identifier=identifier,
        sync=SyncSet(version=old.sync.version + 1),
        may_claim=may_claim_after(old.mode, old.last_holder, built, old.may_claim),
        timeline=1,
        history=(),
        lsn=0,
        reserved_timeline=old.highest_timeline,
        schema_version=schema_version(old.mode, old.paused, old.stack),
    )


def _as_it_follows(old: LeaseItem, server: Server) -> LeaseItem:
    """Name a standby leader's timeline even if it is lower: a rewind to the partner can lower it (X3)."""
    if old.pairing is None or not old.follows or server.state is not ServerState.STANDBY:
        return old
    if server.streaming and is_qualified(server.upstream):
        old = old.but(pairing=replace(old.pairing, streamed=True))
    if not 0 < server.timeline < old.timeline:
        return old
    return old.but(timeline=server.timeline, history=(), reserved_timeline=old.highest_timeline)


def _position(old: LeaseItem, server: Server) -> int:
    """Leave out what a takeover replays from the archive (X9): any standby can, however far it lags."""
    is_taking_over = old.pairing is not None and old.pairing.state == "taking over"
    position = server.received_lsn or old.lsn
    return min(position, old.lsn) if is_taking_over and not server.streaming else position


def _unless_outdated(old: LeaseItem, server: Server) -> Server:
    """Ignore the old version's timeline and position once an upgrade is committed."""
    outdated = old.upgrade is not None and server.system_identifier != old.system_identifier
    return Server(ServerState.ABSENT) if outdated else server


def schema_version(mode: Mode, paused: str = "", stack: Stack = "agents") -> int:
    """Return the lowest schema version that can express these settings.

    An agent that does not know them must not claim, and its next renewal would drop them.
    """
    if stack == "pacemaker":
        return 4
    if paused:
        return 3
    return 1 if mode == "async" else 2


def _history(old: LeaseItem, server: Server) -> tuple[Fork, ...]:
    """Return the history of the timeline being written, never that of another."""
    if server.timeline == max(old.timeline, server.timeline) and server.history:
        return server.history[-FORKS_KEPT:]
    return old.history if old.timeline >= server.timeline else ()
