"""A simulated PostgreSQL in a pair: cascading replication, slots that admit one sender, and a far upstream.

Like the real one it tells timelines apart by their numbers alone.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING

from failover_agent.adapters.postgres.plan import REPLICATOR
from failover_agent.core.model import ServerState
from failover_agent.core.regions.terms import next_own, parity_of
from failover_agent.core.replication import slots as s
from failover_agent.errors import PostgresFailed, RewindPostponed
from failover_agent.ports import Progress
from tests.sim.commits import Sender
from tests.sim.host import Host
from tests.sim.network import Network
from tests.sim.postgres import SimPostgres
from tests.sim.replicas import PostgresWithSlots
from tests.sim.replication import Receiver, fits
from tests.sim.wal import Wal
from tests.support.postgres_plan import PLAN

if TYPE_CHECKING:
    from tests.sim.regions.cluster import Cluster

SEGMENT_BYTES = 1 << 24
BULK_BYTES = 1 << 12


class PairedPostgres(PostgresWithSlots):
    world: Cluster

    def __init__(self, host: Host, world: Cluster) -> None:
        super().__init__(host, world)
        self._far: set[Sender] = set()  # those of its walsenders that feed the partner

    def write_much(self, size: int) -> None:
        """Simulated segments are small, and each costs time."""
        super().write_much(min(size, BULK_BYTES) if self.world.pair.has_archives else size)

    def application_name(self, upstream: str) -> str:
        """Return the name under which the real adapter would stream from `upstream`."""
        members = {name: member.address for name, member in self.world.members.items()}
        partners = {member.name: member.address for member in self.world.partner.seen_from_afar()}
        plan = replace(PLAN, node=self.host.name, cluster=self.world.name, members=members, partners=partners)
        conninfo = plan.conninfo(upstream, user=REPLICATOR, application_name=self.host.name)
        return dict(word.split("=") for word in conninfo.split())["application_name"]

    def promote(self, timeout_s: float, deadline: float, *, above: int, **_archive: object) -> int | None:
        """As `timelines.pass_over`, it skips an ID of the partner's above the history files here."""
        known = self.wal.known_timeline if self.wal is not None else 0
        above = next_own(max(above, known), parity_of(self.world.name, self.world.partner.name)) - 1
        return PostgresWithSlots.promote(self, timeout_s, deadline, above=above)

    def _release(self, by: Sender) -> None:
        before = self._released
        super()._release(by)
        members = [s for s in self.senders if s not in self._far and s.standby in s.wait.members]
        if self._released > before and sum(s.flushed >= self._released for s in members) < by.wait.k:
            self.world.mistake(self.host, "X5", "a node of the partner confirms its commits")

    def slots(self) -> s.SlotsSeen:
        self._end_silent_senders()
        in_use = {sender.slot for sender in self.senders}
        kept = tuple(s.Slot(name, active=name in in_use) for name in sorted(self.has_slots))
        flushed = {sender.standby: sender.flushed for sender in self.senders}
        return s.SlotsSeen(self.state is ServerState.PRIMARY, s.RetainedWal(kept, oldest_wal=1), flushed)

    def admit(self, standby: PairedPostgres) -> Sender | None:
        """Start a walsender, unless its slot is missing or in use."""
        slot, is_far = standby.slot, standby.world is not self.world
        self._end_silent_senders()
        if slot and (slot not in self.has_slots or any(sender.slot == slot for sender in self.senders)):
            return None
        near = (sender.standby for sender in self.senders if sender not in self._far)
        if not is_far and standby.host.name in near:
            return None  # as in a single cluster
        name = standby.application_name(standby.upstream)
        sender = Sender(name, self.shown, self.host.scheduler.now, slot=slot)
        self.senders.append(sender)
        self._far |= {sender} if is_far else set()
        return sender

    def clone(self, upstream: str, progress: Progress) -> None:
        super().clone(upstream, progress)
        self.has_slots.clear()

    def rewind(self, upstream: str, progress: Progress) -> Mapping[str, object]:
        """On one timeline number pg_rewind does nothing, even if this node is ahead or has other WAL."""
        if self.wal is not None and not self.half_rewound:
            try:
                theirs = self.world.source(self.host, upstream).wal
            except PostgresFailed as error:
                raise RewindPostponed("it cannot be reached", hint="It is a simulation.") from error
            assert theirs is not None
            if theirs.timeline == self.wal.timeline:
                self.host.disk_busy(0.1, 0.8)
                return {}
            if self.wal.shares_until(theirs) < self.wal.divergence(theirs):
                self.world.mistake(self.host, "X4", f"pg_rewind cannot see where it left {upstream}")
        kept = super().rewind(upstream, progress)
        if kept:
            self.has_slots.clear()
        return kept


def postgres_of(host: Host) -> PairedPostgres:
    assert isinstance(host.postgres, PairedPostgres)
    return host.postgres


class PairedReceiver(Receiver):
    """Streams from a primary or a standby of either cluster. WAL from the other region comes a round late."""

    def __init__(self, host: Host, cluster: Cluster) -> None:
        self._cluster = cluster
        self._on_its_way: tuple[Sender | None, int] = (None, 0)
        super().__init__(host, cluster.known, cluster.network, cluster.dice_for(f"receiver {host.name}"))

    def _link(self, source: Host) -> tuple[Network, str, str]:
        return self._cluster.link(self._host, source)

    def _attach(self, wal: Wal, source: Host, theirs: Wal) -> Sender | None:
        """A receiver fetches the history files first, and asks for WAL from the start of its segment."""
        wal.known_timeline = max(wal.known_timeline, theirs.timeline)
        is_near = (
            wal.timeline == theirs.timeline and wal.written - wal.written % SEGMENT_BYTES <= theirs.flushed
        )
        if not (fits(wal, theirs) or is_near):
            self._record_refusal()
            return None
        return postgres_of(source).admit(postgres_of(self._host))

    def receive(self, pg: SimPostgres, sender: Sender, source: Host, upto: int) -> None:
        wal, theirs = pg.wal, source.postgres.wal
        assert wal is not None
        assert theirs is not None
        if wal.timeline != theirs.timeline and not fits(wal, theirs):
            pg.streaming = False  # the sender, a standby, has switched to a timeline that forked earlier
            return
        if source.postgres.world is not self._cluster:
            (before, sent), self._on_its_way = self._on_its_way, (sender, upto)
            upto = sent if before is sender else 0
        if upto > wal.written and wal.line is not theirs.line_at(wal.written):
            self._cluster.mistake(
                self._host, "X4", f"it appends WAL of {source.full_name} to another history"
            )
            self.lags = True  # once is enough
        super().receive(pg, sender, source, upto)
