"""Two simulated clusters in two regions, with the peering between them and a witness in a third."""

from __future__ import annotations

import random

from failover_agent.core.model import LeaseItem, Pairing
from tests.sim import wal as w
from tests.sim.host import Host
from tests.sim.regions.archive import judge_replay
from tests.sim.regions.cluster import Cluster
from tests.sim.regions.history import Crossing, PairHistory
from tests.sim.regions.peering import Peering
from tests.sim.world import Shared
from tests.support.memory import MemoryLeaseStore

WITH_WITNESS = 0.88  # share of the runs
ARCHIVE_SEED = 3_700_000  # from here on, both clusters archive their WAL


class Pair:
    """The first of `clusters` has the data, and the other none. They are not attached yet."""

    def __init__(self, seed: int) -> None:
        self.seed, self.shared = seed, Shared()
        self.scheduler = self.shared.scheduler
        self.has_archives = seed >= ARCHIVE_SEED
        dice = self.dice_for("pair")
        self.history = PairHistory(has_witness=dice.random() < WITH_WITNESS)
        self.peering = Peering(self.scheduler, self.dice_for("peering"))
        self.witness = MemoryLeaseStore()
        self._begun: dict[str, tuple[str, str, float]] = {}  # how, by which node and when; until a promotion
        names = dice.sample(("a", "b"), 2)
        first, second = Cluster(self, names[0], has_data=True), Cluster(self, names[1], has_data=False)
        first.meet(second)
        second.meet(first)
        self.clusters = (first, second)
        self.history.clusters = {cluster.name: cluster.history for cluster in self.clusters}

    def dice_for(self, what: str) -> random.Random:
        return random.Random(f"{self.seed} {what}")  # noqa: S311  # chance that can be repeated

    def run(self, seconds: float) -> None:
        self.scheduler.run(self.scheduler.now + seconds)

    def close(self) -> None:
        for cluster in self.clusters:
            cluster.end_windows()
        self.scheduler.close(life for cluster in self.clusters for life in cluster.lives)

    def roles(self) -> tuple[Cluster, Cluster]:
        """Return the cluster that writes or last wrote, and the other."""
        first, second = self.clusters
        return (second, first) if _rank(second) > _rank(first) else (first, second)

    # What the ports tell

    def landed(self, cluster: Cluster, host: Host, before: LeaseItem | None, item: LeaseItem) -> None:
        was, own = before.pairing if before else None, item.pairing
        if own is None or own == was:
            return
        cluster.trace(host.name, "pairing", {"is": own})
        if was is not None and before is not None and before.follows and not item.follows:
            how = "takeover" if was.state == "taking over" else "switchover"
            self._begun[cluster.name] = (how if own.is_attached else "detach", host.name, self.scheduler.now)
        if was is not None and was.is_attached and not own.is_attached:
            self._detached(cluster, was)
        if was is None or (was.state, was.term) != (own.state, own.term):
            cluster.trigger(host, own.state)

    def _detached(self, cluster: Cluster, was: Pairing) -> None:
        """Note when two writers are wanted, or are the result of a false word that no agent could check.

        They are wanted after `--independent-copy`, and after a plain detach from a writer that is seen to
        serve and whose WAL this cluster has.
        """
        h, now, as_writer = self.history, self.scheduler.now, was.state == "writer"
        orders = [o for o in h.orders if o.step == "detach"]
        own = [o for o in orders if o.cluster == cluster.name]
        if any(o.says_gone for o in own):
            h.alone[cluster.name] = (now, as_writer)
        plain = (o for o in own if not o.says_gone and was.state == "standby" and was.streamed)
        is_agreed = any(o.begin <= at <= o.end and by == cluster.name for o in plain for at, by in h.served)
        is_wanted = is_agreed or (not as_writer and any(o.wants_copy for o in own))
        theirs = cluster.partner.item()
        is_second = bool(own) and len(own) < len(orders) and theirs is not None and not theirs.is_paired
        if is_wanted or (is_second and h.alone and (as_writer or cluster.name in h.alone)):
            h.parted_at = min(h.parted_at, now)

    def promoted(self, cluster: Cluster, host: Host) -> None:
        """At the first promotion of a term, the cluster inherits the promises that its WAL keeps."""
        wal, item, partner = host.postgres.wal, cluster.item(), cluster.partner
        if wal is None or item is None or item.pairing is None or cluster.name not in self._begun:
            return
        how, leader, begun_at = self._begun.pop(cluster.name)
        has = w.commits_of(wal)
        self.history.crossings.append(
            Crossing(
                self.scheduler.now,
                begun_at,
                cluster.name,
                host.name,
                item.pairing.term,
                how,
                host.name == leader,
                item.mode == "async",
                wal.history[-1],
                _furthest(partner),
                tuple(sorted(partner.acked.keys() - partner.lost - has)),
            )
        )
        if self.has_archives and how != "switchover":
            self.history.replays.append(judge_replay(cluster, wal, self.history.crossings[-1]))
        cluster.restored.clear()
        cluster.acked = {n: ack for n, ack in (cluster.acked | partner.acked).items() if n in has}
        cluster.lost = set()


def _rank(cluster: Cluster) -> tuple[bool, int]:
    item = cluster.item()
    if item is None or item.pairing is None:
        return (False, 0)
    return (not item.follows, item.pairing.term - (item.pairing.state == "standby"))


def _furthest(cluster: Cluster) -> int:
    on_disk = (host.postgres.wal.written for host in cluster.hosts.values() if host.postgres.wal)
    return max([cluster.destroyed_lsn, *on_disk, *(write.item.lsn for write in cluster.history.writes)])
