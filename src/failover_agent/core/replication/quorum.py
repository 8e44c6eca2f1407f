"""The commit quorum, and the order in which it may change (S1, S3, S4).

The quorum is stored in two places. The lease item has (S, k): *any |S| - k + 1 members of S together hold
every acknowledged commit*, and a claim needs that many seals. PostgreSQL has `ANY q (T)`: it acknowledges a
commit when q members of T have flushed it. The two cannot change atomically, so between any two steps:

    Invariant: k <= q - |T - S|, or k = 0.

Proof of S1: of the q members that acknowledge a commit, at most |T - S| are outside S, so at least k are in
S. At most |S| - k members of S then lack the commit, and any |S| - k + 1 include one that has it. With k = 0
the item guarantees nothing, and only the last holder, which has every commit, may claim (S2).

Commits acknowledged before a change remain covered (S3):

- To relax the quorum, the item changes first. S keeps all its members and k does not rise, so what k members
  held, k members still hold.
- To tighten it, PostgreSQL changes first. The item follows when k members of the new S have flushed a
  *barrier*: an LSN taken after PostgreSQL was seen to apply the new list
  (`adapters.postgres.replication.synchronous` shows how).

An unanswered write is resent, and a pending reload completed, before anything else changes (S4).

The plan is stateless: it derives one step from the item and from PostgreSQL. A restarted agent continues
where the last one died, and no interrupted sequence breaks the invariant (tests/unit/core/test_quorum_plan.py
replays them all; tests/model adds crashes and late writes).
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from failover_agent.core.model import SyncSet, Unknown


@dataclass(frozen=True, slots=True)
class CommitQuorum:
    """The standbys that a commit waits for: any `k` of `members` (sorted), or none."""

    members: tuple[str, ...] = ()
    k: int = 0


NO_QUORUM = CommitQuorum()


def waits(members: Iterable[str], k: int) -> CommitQuorum:
    """Return the quorum in canonical form. Raises ValueError if PostgreSQL could never satisfy it."""
    names = tuple(sorted(set(members)))
    if not 0 <= k <= len(names) or (k == 0 and names):
        raise ValueError(f"any {k} of {len(names)} members ({', '.join(names)}) cannot be waited for")
    return CommitQuorum(names, k)


def of_item(sync: SyncSet) -> CommitQuorum:
    """Return the PostgreSQL quorum that matches the lease item."""
    return waits(sync.members, sync.k)


def seals_needed(sync: SyncSet) -> int:
    """Return how many members of S must be sealed for a claim (S1). Requires k > 0."""
    if sync.k < 1:
        raise ValueError("a lease without a sync set cannot be claimed by seals")
    return len(sync.members) - sync.k + 1


def acknowledgers_inside(wait: CommitQuorum, members: Iterable[str]) -> int:
    """Return the minimum number of a commit's acknowledgements that come from `members`."""
    return wait.k - len(set(wait.members) - set(members))


def permits(sync: SyncSet, wait: CommitQuorum) -> bool:
    """True if the invariant allows PostgreSQL to wait for `wait` while the item has `sync`."""
    return sync.k == 0 or sync.k <= acknowledgers_inside(wait, sync.members)


def complaint(sync: SyncSet, wait: CommitQuorum) -> str:
    """Describe how the invariant is violated, or return "" if it holds."""
    if permits(sync, wait):
        return ""
    inside = max(0, acknowledgers_inside(wait, sync.members))
    return (
        f"PostgreSQL waits for {show(wait)}, which guarantees {inside} acknowledgement(s) from"
        f" {', '.join(sync.members)}; version {sync.version} of the lease requires {sync.k}"
    )


def at_start(written: CommitQuorum | Unknown, counted_on: Iterable[SyncSet]) -> CommitQuorum | None:
    """Return the quorum for a primary that starts in place with `written` in agent.conf.

    `counted_on`: the item's sync set, and that of any unanswered write. `written` is kept if all of them
    permit it; otherwise the item's own quorum is used. None means that they contradict each other.
    """
    versions = tuple(counted_on)
    candidates = [*map(of_item, versions), NO_QUORUM]
    if isinstance(written, CommitQuorum):
        candidates.insert(0, written)

    for candidate in candidates:
        if all(permits(sync, candidate) for sync in versions):
            return candidate
    return None


def show(wait: CommitQuorum) -> str:
    return f"any {wait.k} of {', '.join(wait.members)}" if wait.k else "nobody"


def laxer(sync: SyncSet, now: CommitQuorum, wanted: CommitQuorum) -> SyncSet:
    """Return a sync set that lets PostgreSQL change from `now` to `wanted` and covers all earlier commits.

    It keeps every member of S and does not raise k.
    """
    k = min(sync.k, now.k, wanted.k)
    if k == 0:
        return SyncSet(version=sync.version + 1)
    members = {*sync.members, *now.members, *wanted.members}
    return SyncSet(tuple(sorted(members)), k, sync.version + 1)


@dataclass(frozen=True, slots=True)
class SyncSeen:
    """The primary's synchronous replication state, read over a fresh connection."""

    shown: CommitQuorum
    written: CommitQuorum  # the list in the agent's own file
    flushed: Mapping[str, int]  # the flush position of each standby that streams from this primary
    proved: bool = True  # a commit was seen to wait in this server process
    waiting: int = 0  # sessions whose commit is waiting
    longest_wait_s: float = 0.0  # the age of the oldest statement among them
    renamed: bool = False  # a member streams under another name than when the list was written


# The plan


@dataclass(frozen=True, slots=True)
class Barrier:
    """An LSN taken after `wait` began to apply to every acknowledgement."""

    wait: CommitQuorum
    lsn: int


@dataclass(frozen=True, slots=True)
class SyncState:
    """All inputs of `next_step`."""

    sync: SyncSet  # the sync set of the last accepted lease item
    unsettled: bool  # a write of the item was sent and its outcome is unknown
    shown: CommitQuorum | Unknown  # the list that a new connection shows
    # the list in the agent's own file, which the next reload or start applies
    written: CommitQuorum | Unknown
    barrier: Barrier | None
    flushed: Mapping[str, int]  # the flush position of each standby that streams from this primary
    wanted: CommitQuorum
    sealed: tuple[str, ...] = ()  # members that report a seal for this version
    proved: bool = True  # see SyncSeen
    renamed: bool = False  # likewise


@dataclass(frozen=True, slots=True)
class ResendWrite:
    """Resend the unanswered write unchanged, before any other step (S4)."""


@dataclass(frozen=True, slots=True)
class Recheck:
    why: str


@dataclass(frozen=True, slots=True)
class SetPostgres:
    """Set this quorum in PostgreSQL, verify it over a fresh connection, and take a barrier."""

    wait: CommitQuorum


@dataclass(frozen=True, slots=True)
class WriteItem:
    """Write this sync set to the item, conditional on the item's version and token."""

    sync: SyncSet


@dataclass(frozen=True, slots=True)
class AwaitBarrier:
    """Wait for the new quorum to flush the barrier."""

    lsn: int
    behind: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class InPlace:
    """The item and PostgreSQL both have the wanted quorum."""


Step = ResendWrite | Recheck | SetPostgres | WriteItem | AwaitBarrier | InPlace


def next_step(at: SyncState) -> Step:
    """Return the next step towards `wanted`. The invariant holds even if no further step follows."""
    if at.unsettled:
        return ResendWrite()
    if isinstance(at.shown, Unknown):
        return Recheck(at.shown.why)
    if isinstance(at.written, Unknown):
        return Recheck(at.written.why)

    if at.written != at.shown:
        # An unconfirmed change may take effect at any time, so complete it first.
        return SetPostgres(at.written if permits(at.sync, at.written) else at.shown)
    if not permits(at.sync, at.shown):
        return SetPostgres(of_item(at.sync))  # changed from outside: restore the item's quorum
    if at.shown.k > 0 and not at.proved:
        # After a restart the list shows at once, but no commit waits until the checkpointer has read it.
        return SetPostgres(at.shown)
    if at.renamed:
        return SetPostgres(at.shown)

    if at.shown != at.wanted:
        if permits(at.sync, at.wanted):
            return SetPostgres(at.wanted)  # no laxer than the item: PostgreSQL first
        return WriteItem(laxer(at.sync, at.shown, at.wanted))  # laxer: the item first
    if of_item(at.sync) != at.wanted:
        return _tighten(at, at.shown)
    return _unseal(at) if at.sealed else InPlace()


def _unseal(at: SyncState) -> Step:
    """Write a new version, the only way to end seals that no claim followed (F4)."""
    return WriteItem(SyncSet(at.sync.members, at.sync.k, at.sync.version + 1))


def _tighten(at: SyncState, shown: CommitQuorum) -> Step:
    """Bring the item in line with PostgreSQL once the new quorum has flushed all earlier commits."""
    if at.barrier is None or at.barrier.wait != shown:
        return SetPostgres(shown)
    behind = behind_barrier(at.barrier, at.flushed)
    caught_up = len(shown.members) - len(behind)
    if caught_up < shown.k:
        # Sealed members receive no WAL until a later version exists, so waiting for them would deadlock.
        return _unseal(at) if at.sealed else AwaitBarrier(at.barrier.lsn, behind)
    return WriteItem(SyncSet(shown.members, shown.k, at.sync.version + 1))


def behind_barrier(barrier: Barrier, flushed: Mapping[str, int]) -> tuple[str, ...]:
    return tuple(name for name in barrier.wait.members if flushed.get(name, 0) < barrier.lsn)


def is_clear_of(name: str, at: SyncState) -> bool:
    """True if nothing relies on `name` any more, so that its data directory may be modified (S5)."""
    if at.unsettled or isinstance(at.shown, Unknown) or isinstance(at.written, Unknown):
        return False
    return name not in {*at.sync.members, *at.shown.members, *at.written.members}
