"""One cluster of a pair: a world like any other, whose nodes also know those of the partner."""

from __future__ import annotations

import random
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import TYPE_CHECKING, cast

from failover_agent.core.model import Absent, LeaseItem, Member, Version, WriteAccepted, WriteOutcome
from failover_agent.core.timings import RESTART_TTL_S
from failover_agent.errors import PostgresFailed
from failover_agent.ports import LeaseStore, Peers
from failover_agent.runtime.agent import Ports
from failover_agent.runtime.regions import Partner
from tests.sim.commits import RUNNING
from tests.sim.host import Host, Session
from tests.sim.life import Life
from tests.sim.network import Network, Way
from tests.sim.postgres import SimPostgres
from tests.sim.regions import archive
from tests.sim.regions.history import Replaced
from tests.sim.regions.peering import PartnerPeers, SimWitness
from tests.sim.regions.postgres import PairedPostgres, PairedReceiver
from tests.sim.replication import Receiver
from tests.sim.wal import commits_of
from tests.sim.world import World

if TYPE_CHECKING:
    from tests.sim.regions.pair import Pair


class PairedLife(Life):
    world: Cluster

    def __init__(self, world: Cluster, host: Host) -> None:
        super().__init__(world, host)
        if world.pair.has_archives:
            self.spawn("archiver", lambda: self.run_thread(lambda: archive.archiver(self)))
            self.spawn("restorer", lambda: self.run_thread(lambda: archive.restorer(self)))

    def _ports(self) -> Ports:
        cluster, host, partner = self.world, self.host, self.world.partner
        witness = cast("LeaseStore", SimWitness(cluster, host)) if cluster.pair.history.has_witness else None
        peers = cast("Peers", PartnerPeers(cluster, host))
        far = Partner(partner.name, f"region of {partner.name}", partner.seen_from_afar(), peers, witness)
        theirs = archive.SimPartnerArchive(host, partner.archive) if cluster.pair.has_archives else None
        return replace(super()._ports(), partner=far, partner_archive=theirs)


class Cluster(World):
    partner: Cluster  # the pair sets it

    def __init__(self, pair: Pair, name: str, *, has_data: bool) -> None:
        self.pair, self.name, self._has_data = pair, name, has_data
        self.known: dict[str, Host] = {}  # the nodes of both clusters, by the names that they have here
        self.witness_ways: dict[str, list[Way]] = {"": [Way(slow_s=0.05)]}
        self.destroyed_lsn = 0  # how far its WAL went when all volumes were lost
        self.archive = archive.Archive()
        self.restored: list[tuple[int, int]] = []  # line and LSN of what its nodes took from the partner's
        self._follows_since = 0.0
        super().__init__(pair.seed, 0, pair.shared)

    def dice_for(self, what: str) -> random.Random:
        return super().dice_for(f"{self.name} {what}")

    def _host(self, name: str, index: int, members: list[str]) -> Host:
        host = self.known[name] = super()._host(name, index, members)
        host.full_name, host.postgres = f"{self.name}.{name}", PairedPostgres(host, self)
        host.token = self._has_data
        return host

    def _receiver(self, name: str) -> Receiver:
        return PairedReceiver(self.hosts[name], self)

    def _fill(self, dice: random.Random) -> None:
        if self._has_data:
            super()._fill(dice)

    def _life(self, host: Host) -> Life:
        return PairedLife(self, host)

    def meet(self, partner: Cluster) -> None:
        self.partner = partner
        self.known |= {host.full_name: host for host in partner.hosts.values()}

    def seen_from_afar(self) -> tuple[Member, ...]:
        """Return the partner's setting. It lists the spare node, too, which is silent until it is added."""
        return tuple(replace(member, name=f"{self.name}.{name}") for name, member in self.members.items())

    def name_of(self, host: Host, *, at: Host) -> str:
        return host.name if at.postgres.world is self else host.full_name

    def link(self, host: Host, other: Host) -> tuple[Network, str, str]:
        """Return the network between a node of this cluster and any other, and their names in it."""
        if other.postgres.world is self:
            return self.network, host.name, other.name
        return self.pair.peering, host.full_name, other.full_name

    def trace(self, node: str, event: str, values: dict[str, object]) -> None:
        super().trace(f"{self.name}.{node}", event, values)

    # What the ports tell

    def lands(self, host: Host, item: LeaseItem, only_if: Absent | Version) -> WriteOutcome:
        before = self.item()
        outcome = super().lands(host, item, only_if)
        if isinstance(outcome, WriteAccepted):
            self.pair.landed(self, host, before, item)
            if item.follows and not (before and before.follows):
                self._follows_since = self.scheduler.now
        return outcome

    def promoted(self, host: Host) -> None:
        self.pair.promoted(self, host)
        super().promoted(host)

    def open_session(self, host: Host, *, as_reader: bool, local: bool = False) -> Session:
        """X3: a node shows no lost commit once it has read, or should have read, that its cluster follows."""
        agent, wal = host.life.agent if host.life else None, host.postgres.wal
        is_unaware = agent is not None and (seen := agent.keeper.latest()) is not None and not seen.follows
        is_recent = self.scheduler.now < self._follows_since + RESTART_TTL_S + 2 * self.slowest.ttl_s
        item = None if is_unaware and is_recent else self.item()
        for last in self.pair.history.crossings[-1:] if as_reader and wal and item and item.follows else ():
            is_lost = last.cluster != self.name and last.how == "takeover"
            if is_lost and wal and not commits_of(wal).isdisjoint(last.missing):
                self.mistake(host, "X3", f"it admits a reader to commits that term {last.term} has lost")
        return super().open_session(host, as_reader=as_reader, local=local)

    # Replication and copies

    def _fed_by(self, host: Host) -> Iterator[tuple[str, Receiver]]:
        for cluster in (self, self.partner):
            for name, receiver in cluster.receivers.items():
                if receiver.streams_from(host):
                    yield cluster.name_of(cluster.hosts[name], at=host), receiver

    def replicas_of(self, name: str) -> tuple[str, ...]:
        return tuple(standby for standby, _ in self._fed_by(self.hosts[name]))

    def drain(self, host: Host) -> bool:
        return all([receiver.drain(host) for _, receiver in self._fed_by(host)])  # noqa: C419  # all get their turn

    def source(self, host: Host, upstream: str) -> SimPostgres:
        """Return the server that a copy is made from, which may be a standby. Raises PostgresFailed."""
        other = self.known[upstream]
        network, here, there = self.link(host, other)
        is_reached = network.passes(here, there) and network.passes(there, here) and other.talks()
        if not is_reached or other.postgres.state not in RUNNING or other.postgres.stopping:
            raise PostgresFailed(f"{upstream} cannot be copied from", hint="It is a simulation.")
        return other.postgres

    @contextmanager
    def destructive(self, host: Host, what: str) -> Iterator[None]:
        if what:
            self.pair.history.replaced.append(Replaced(self.scheduler.now, host.full_name, what))
        with super().destructive(host, what):
            yield
