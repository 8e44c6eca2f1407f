"""What goes wrong between the regions, and to a region or the witness as a whole."""

from __future__ import annotations

import random
from collections.abc import Callable
from functools import partial

from failover_agent.core.model import ServerState
from failover_agent.core.replication.quorum import NO_QUORUM
from tests.sim.faults import Faults
from tests.sim.faults_network import Undo
from tests.sim.host import Host
from tests.sim.network import Way
from tests.sim.regions.archive import S3_FAULTS
from tests.sim.regions.cluster import Cluster
from tests.sim.regions.pair import Pair
from tests.sim.regions.postgres import postgres_of
from tests.support.generations import IN_A_PAIR

Kind = Callable[[Cluster], Undo]


def together(*undos: Undo | None) -> Undo:
    def undo() -> None:
        for each in filter(None, undos):
            each()

    return undo


class RegionFaults:
    """Faults of a pair. `local` has each cluster's ordinary faults, which also take these back."""

    def __init__(self, pair: Pair, dice: random.Random) -> None:
        self._pair, self._dice = pair, dice
        self.local = {c.name: Faults(c, c.dice_for(f"faults {dice.random()}")) for c in pair.clusters}
        self.kinds: tuple[Kind, ...] = (
            *(self.peering_cut, self.peering_cut, self.peering_one_way, self.node_off_the_peering),
            *(
                self.peering_poor,
                self.holder_cut_off,
                self.region_lost,
                self.region_cut_off,
                self.witness_lost,
            ),
            *(self.witness_away_here, self.witness_unreliable, self.witness_unreliable, self.dies_at),
        )

    def strike(self, kind: Kind, cluster: Cluster, length: float) -> None:
        name, host = kind.__name__.replace("_", "-"), cluster.in_service()[0]
        self.local[cluster.name].strike_for(length, name, host, lambda _host, _length: kind(cluster))

    def unleash(self, seconds: float) -> None:
        dice = self._dice
        for _ in range(dice.randint(0, 4)):
            fault = (dice.choice(self.kinds), dice.choice(self._pair.clusters), dice.uniform(0.5, 40))
            self._pair.scheduler.after(dice.uniform(0, seconds), partial(self.strike, *fault))

    def heal(self) -> None:
        for faults in self.local.values():
            faults.heal()

    # The peering

    def _links(self, cluster: Cluster, hosts: list[Host] | None = None) -> list[tuple[str, str]]:
        """Return the links from nodes of `cluster` to the partner's."""
        far = cluster.partner.hosts.values()
        return [(a.full_name, b.full_name) for a in hosts or cluster.hosts.values() for b in far]

    def _cut(self, links: list[tuple[str, str]]) -> Undo:
        cut = self._pair.peering.cut
        for link in links:
            cut[link] = cut.get(link, 0) + 1
        return lambda: cut.update({link: cut[link] - 1 for link in links})

    def peering_cut(self, cluster: Cluster) -> Undo:
        return self._cut(self._links(cluster) + self._links(cluster.partner))

    def peering_one_way(self, cluster: Cluster) -> Undo:
        return self._cut(self._links(cluster))

    def node_off_the_peering(self, cluster: Cluster) -> Undo:
        links = self._links(cluster, [self._dice.choice(cluster.in_service())])
        return self._cut(links + [(b, a) for a, b in links])

    def peering_poor(self, cluster: Cluster) -> Undo:
        peering, links = self._pair.peering, self._links(cluster) + self._links(cluster.partner)
        what, value = self._dice.choice(((peering.lossy, 0.4), (peering.slow, 0.5), (peering.slow, 3.0)))
        what.update(dict.fromkeys(links, value))
        return what.clear

    # A region

    def region_lost(self, cluster: Cluster) -> Undo:
        faults = self.local[cluster.name]
        return together(*(faults.power_loss(host, 0.0) for host in cluster.hosts.values()))

    def region_destroyed(self, cluster: Cluster) -> Undo:
        """Its instances are rebuilt with empty volumes. Its lease remains."""
        undo = self.region_lost(cluster)
        for host in cluster.hosts.values():
            pg = postgres_of(host)
            cluster.destroyed_lsn = max(cluster.destroyed_lsn, pg.wal.written if pg.wal else 0)
            pg.wal, pg.system, pg.state, pg.half_rewound, host.token = (
                None,
                "",
                ServerState.ABSENT,
                False,
                False,
            )
            pg.written = NO_QUORUM
            pg.has_slots.clear()
            host.state_files.pages.clear()
        return undo

    def holder_cut_off(self, cluster: Cluster) -> Undo:
        """Only the lease holder reaches neither partner nor witness."""
        item = cluster.item()
        host = cluster.hosts[item.last_holder if item is not None and item.last_holder else "db1"]
        links = self._links(cluster, [host])
        away = self._witness(cluster, Way(away=True), host.name)
        return together(self._cut(links + [(b, a) for a, b in links]), away)

    def region_cut_off(self, cluster: Cluster) -> Undo:
        """It is alive and has its clients, but reaches neither partner nor witness."""
        return together(self.peering_cut(cluster), self.witness_away_here(cluster))

    def dies_at(self, cluster: Cluster) -> Undo:
        return self.local[cluster.name].dies_at(self._dice.choice(sorted(IN_A_PAIR)))

    # The archive

    def s3_fails(self, cluster: Cluster, how: str = "") -> Undo:
        """The partner cannot read this cluster's archive, or only slowly."""
        return cluster.archive.fail(how or self._dice.choice(S3_FAULTS), self._pair.scheduler)

    # The witness

    def _witness(self, cluster: Cluster, way: Way, node: str = "") -> Undo:
        ways = cluster.witness_ways.setdefault(node, [])
        ways.append(way)
        return lambda: ways.remove(way)

    def witness_away_here(self, cluster: Cluster) -> Undo:
        return self._witness(cluster, Way(away=True))

    def witness_lost(self, cluster: Cluster) -> Undo:
        return together(self.witness_away_here(cluster), self.witness_away_here(cluster.partner))

    def witness_unreliable(self, cluster: Cluster) -> Undo:
        """Calls are slow, stay unanswered, or land when their caller has given up."""
        dice = self._dice
        late = Way(late=dice.choice((0.4, 1.0)), late_s=dice.uniform(3, 30))
        return self._witness(cluster, dice.choice((late, late, Way(lost_answers=0.7), Way(slow_s=1.5))))
