"""Seals: how standbys ensure that the old primary acknowledges no further commits (S1, F1 to F6).

A sealed member has stopped replicating from the old primary and reports its WAL position. The sync set
(S, k) and its invariant are defined in `core.replication.quorum`.

Theorem (quorum and strict): every later primary has every commit that was acknowledged to a client that
waited for it (S8). If too few members answer to prove this, the cluster waits.

1. With |S| - k + 1 members sealed, the old primary has at most k - 1 left and needs k for each commit. It
   acknowledges nothing more, however long it runs.
2. These members together hold every acknowledged commit (S1), so the most advanced of them holds them all.
   Only such a member may claim the lease (`claiming`).
3. A seal counts only for the epoch and version in the claim's condition, and for the data directory that S
   records (S5). A renewal changes the token and a change of S also the version, so DynamoDB accepts either
   that write or the claim, never both (F5).
4. A seal lasts until the claim is decided. It is recorded on disk before the stream is cut (F2), is applied
   again before PostgreSQL starts (F3), and ends only with a later version or epoch (F4). If no node claims,
   the members stay sealed until the primary writes a new version.

A needless seal blocks commits, so seals are requested only after enough members have voted for one (F1).

The gate (F6). A claim by seals can precede the end of the lease, so the holder's gate must close earlier
too. A member does not seal within `suspect_after` of a renewal that it read, or of a heartbeat or status
request in which the holder stated that it holds the lease. If k members have recorded such a contact, the
other |S| - k are one seal short. The gate therefore closes `suspect_after` less a margin after the later of
two send times: the last accepted renewal, and the k-th most recent recorded contact. The end of the lease
bounds both. A change that lets members claim sooner shortens the gate's deadline before it is written.

Nodes may have different timings. The holder writes its `suspect_after` into the lease, and members wait for
the greater of that and their own. A lower value binds the holder before it is written, a higher one counts
once accepted, and no member is relied on for longer than its own answer says.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from failover_agent.core.lease.heartbeats import HeartbeatAnswer
from failover_agent.core.lease.promises import any_node_may_claim
from failover_agent.core.lease.suspicion import is_expired, suspects_after_s
from failover_agent.core.model import LeaseItem, LeaseSeen, NodeReport, Server, SyncSet, Timings
from failover_agent.core.replication.lsn import show
from failover_agent.core.replication.quorum import seals_needed
from failover_agent.core.timings import gate_margin_s


@dataclass(frozen=True, slots=True)
class Seal:
    """The record that a member writes to disk before it cuts the replication stream (F2 to F4)."""

    cluster: str
    epoch: int
    version: int
    incarnation: str  # identifies the data directory that is sealed (S5)
    against: str  # the holder that is cut off


@dataclass(frozen=True, slots=True, order=True)
class Position:
    """The end of a sealed member's WAL. A later timeline is ahead regardless of its LSN."""

    timeline: int
    lsn: int  # the greater of received and replayed


@dataclass(frozen=True, slots=True)
class Sealed:
    """A member's answer once it can no longer receive anything from the old primary."""

    name: str
    seal: Seal
    timeline: int
    lsn: int

    @property
    def position(self) -> Position:
        return Position(self.timeline, self.lsn)


@dataclass(frozen=True, slots=True)
class CollectedSeals:
    """The answers of the members of S to a node that wants to claim; empty if none was asked."""

    seals: tuple[Sealed, ...] = ()
    enough_since: float = math.inf  # when enough seals for a claim had arrived
    why_not: tuple[tuple[str, str], ...] = ()  # name and reason of each member that did not seal


NOTHING_GATHERED = CollectedSeals()


def ends(seal: Seal, item: LeaseItem) -> bool:
    """True if a consistent read of `item` ends the seal: by a later version or epoch, never by time (F4).

    After a later epoch the member may stream only from the new holder. Otherwise it would acknowledge
    commits of the deposed primary (tests/model: "unsealed to the old one").
    """
    return (item.epoch, item.sync.version) > (seal.epoch, seal.version)


def why_not_seal(
    seen: LeaseSeen, now: float, holder_contact_at: float | None, own: Timings, request: Seal
) -> str:
    """Vote on a seal, without side effects (F1): return the reason to refuse, or "" to agree.

    `holder_contact_at` is the last direct contact with the holder, `seen` shows its lease renewals, and `own`
    are this member's timings.
    """
    item = seen.item
    if (item.cluster, item.epoch, item.sync.version) != (request.cluster, request.epoch, request.version):
        return (
            f"the lease is at epoch {item.epoch} version {item.sync.version},"
            f" but the request is for epoch {request.epoch} version {request.version}"
        )
    if not item.last_holder or item.last_holder != request.against:
        return f"the lease is {_whose(item)}, but the seal would be against {request.against or 'no node'}"

    if is_expired(seen, now):
        return ""  # even if its agent still answers: a holder without DynamoDB must not block failover
    if item.holder is None:
        return f"the lease is offered to {item.offered_to}" if item.offered_to else ""
    return _why_not_suspected(seen, now, holder_contact_at, suspects_after_s(item, own))


def _whose(item: LeaseItem) -> str:
    if item.holder is not None:
        return f"held by {item.holder.name}"
    return f"released by {item.released_by or 'an unknown node'}"


def _why_not_suspected(
    seen: LeaseSeen, now: float, holder_contact_at: float | None, suspect_after_s: float
) -> str:
    name = seen.item.last_holder
    if holder_contact_at is not None and now - holder_contact_at < suspect_after_s:
        return f"{name} answered {now - holder_contact_at:.1f} s ago"
    unrenewed_s = seen.read_at - seen.token_seen_at
    if unrenewed_s < suspect_after_s:
        return f"{name} renewed its lease {unrenewed_s:.1f} s before the last read"
    return ""


def may_claim_early(
    seen: LeaseSeen, me: str, now: float, holder_contact_at: float | None, own: Timings
) -> bool:
    """True if the holder's gate is closed by now, although its lease in async mode has not expired (F7).

    The gate stays open only while the holder renews, or while *every* early claimant answers its heartbeats.
    """
    item = seen.item
    if item.mode != "async" or item.holder is None or me not in item.early_claimants:
        return False
    return not _why_not_suspected(seen, now, holder_contact_at, suspects_after_s(item, own))


def sealed_members(reports: Iterable[NodeReport], epoch: int, version: int) -> tuple[str, ...]:
    """Return the members that are sealed for this version. The holder then writes a new one (F4)."""
    return tuple(sorted(r.name for r in reports if r.sealed == (epoch, version)))


def counted(item: LeaseItem, answers: Iterable[Sealed]) -> dict[str, Sealed]:
    """Return the seals that count for a claim of `item`: member of S, same version and incarnation."""
    incarnations = dict(zip(item.sync.members, item.sync.incarnations, strict=False))
    seals = {}
    for answer in answers:
        seal = answer.seal
        is_member = answer.name in item.sync.members
        sealed_for = (seal.cluster, seal.epoch, seal.version)
        same_version = sealed_for == (item.cluster, item.epoch, item.sync.version)
        same_data = seal.incarnation == incarnations.get(answer.name, seal.incarnation)
        if is_member and same_version and same_data and answer.timeline >= item.timeline:
            seals[answer.name] = answer
    return seals


def eligible_by_seals(item: LeaseItem, answers: Iterable[Sealed]) -> tuple[Sealed, ...]:
    """Return the sealed members that may claim, most advanced first. Requires k > 0.

    Each is the most advanced of some |S| - k + 1 sealed members, itself included, so it has every
    acknowledged commit (S1). If more members are sealed than needed, several may qualify.
    """
    seals = counted(item, answers).values()
    needed = seals_needed(item.sync)

    fit = []
    for member in seals:
        not_ahead = [other for other in seals if other.position <= member.position]
        if len(not_ahead) >= needed:
            fit.append(member)

    by_name = sorted(fit, key=lambda a: a.name)
    return tuple(sorted(by_name, key=lambda a: a.position, reverse=True))


def have_every_commit(item: LeaseItem, syncs: Iterable[SyncSet], streaming: Iterable[NodeReport]) -> set[str]:
    """Return the nodes in `streaming` that have every commit that a dead PostgreSQL acknowledged.

    A dead server sends no WAL, so their reports count as seals. `syncs`: the sync sets that may be in force.
    """
    answers = []
    for sync in syncs:
        for r in streaming:
            if isinstance(r.server, Server) and not r.server.stale:
                seal = Seal(item.cluster, item.epoch, sync.version, r.incarnation, against=item.last_holder)
                answers.append(Sealed(r.name, seal, r.server.timeline, r.server.received_lsn))

    names_by_set = []
    for sync in syncs:
        if not sync.k:
            return set()  # commits may have been acknowledged without any standby
        names_by_set.append({a.name for a in eligible_by_seals(item.but(sync=sync), answers)})
    return set.intersection(*names_by_set) if names_by_set else set()


def why_not_claim(item: LeaseItem, me: str, answers: Iterable[Sealed]) -> str:
    """Return why a claim of `item` by `me` could lose acknowledged commits, or "" if it cannot.

    In async mode, lag_limit_bytes decides instead (S9). A node that is in `may_claim` but not in S is the
    last holder, which has everything it acknowledged. All other nodes need seals (S1).
    """
    if any_node_may_claim(item):
        return ""
    if me not in item.may_claim:
        return f"only {', '.join(item.may_claim)} may claim" if item.may_claim else "no node may claim"
    if me not in item.sync.members:
        return ""

    seals = counted(item, answers)
    if len(seals) < seals_needed(item.sync):
        return _too_few(item, me, seals)
    if me not in seals:
        return "it is not sealed itself"
    if me in (a.name for a in eligible_by_seals(item, seals.values())):
        return ""

    best = max(seals.values(), key=lambda a: a.position)
    own_seal = seals[me]
    return f"{best.name} has received {show(best.lsn)}, it has {show(own_seal.lsn)}"


def _too_few(item: LeaseItem, me: str, seals: dict[str, Sealed]) -> str:
    """Name the nodes that an operator can start. This one seals itself once enough of them answer."""
    away = [name for name in item.sync.members if name not in seals and name != me] or [me]
    return (
        f"{len(seals)} of {seals_needed(item.sync)} seals of version {item.sync.version} collected;"
        f" waiting for {', '.join(away)}"
    )


class HeartbeatAck(NamedTuple):
    """A member's acknowledgement of the holder, and for how long it will not suspect it (F6)."""

    sent_at: float  # when the holder sent the heartbeat or request
    patience_s: float

    def as_early_as(self, suspect_after_s: float) -> float:
        """Return the send time, moved back by as much as the member waits less than `suspect_after_s`.

        A member that has not read the holder's last write uses its own timings, or those of an earlier item.
        """
        return self.sent_at - max(0.0, suspect_after_s - self.patience_s)


def counts_as_ack(report: NodeReport | HeartbeatAnswer, epoch: int) -> bool:
    """True if the member recorded the holder of `epoch` while unsealed, and so will not seal soon (F6).

    The epoch matters: a member whose seal was ended by another node's claim is unsealed too.
    """
    return report.acknowledged_epoch == epoch > 0 and report.sealed == (0, 0)


def unchallenged_until(
    item: LeaseItem,
    valid_until: float,
    beat_sent: float,
    answered: Mapping[str, HeartbeatAck],
    timings: Timings,
) -> float:
    """Return the time (exclusive) before which no node can have claimed `item`, even by seals (F6).

    No member suspects the holder sooner than the item's `suspect_after_s`, whatever its own timings.
    """
    members = item.sync.members
    k = item.sync.k
    if item.mode == "async":  # each of them can claim alone (F7)
        members = item.early_claimants
        k = len(item.early_claimants)
    if not members:
        return valid_until

    suspect_after_s = item.suspect_after_s or timings.suspect_after_s
    margin_s = gate_margin_s(suspect_after_s)
    no_ack = HeartbeatAck(-math.inf, math.inf)

    acks = [answered.get(member, no_ack).as_early_as(suspect_after_s) for member in members]
    return gate_until(valid_until, beat_sent, acks, k, suspect_after_s, margin_s)


def gate_until(
    valid_until: float,
    last_renewal_sent: float,
    answered: Iterable[float],
    k: int,
    suspect_after_s: float,
    margin_s: float,
) -> float:
    """Return the time (exclusive) until which the gate may be open if members can claim by seals (F6).

    The lease alone is not enough: after an early claim, sessions that wait for no standby (S8) would still
    be served here. `answered`: for each member of S that acknowledged us, when we *sent* that message.
    """
    acks = sorted(answered, reverse=True)
    by_members = acks[k - 1] if 0 < k <= len(acks) else last_renewal_sent
    return min(valid_until, max(last_renewal_sent, by_members) + suspect_after_s - margin_s)
