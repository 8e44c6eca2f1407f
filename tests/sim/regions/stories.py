"""Orders to a pair, each with the faults that make it dangerous. A run has one of these stories, or two."""

from __future__ import annotations

import random
from collections.abc import Callable
from functools import partial

from tests.sim.host import Host
from tests.sim.regions.cluster import Cluster
from tests.sim.regions.faults import RegionFaults
from tests.sim.regions.operators import order, take_over
from tests.sim.regions.pair import Pair

HURTS = (
    *("power-loss", "power-loss", "power-loss", "agent-killed", "agent-stopped", "pause"),
    *("postmaster-dies", "isolated", "answers-lost", "zombie-writes", "store-away"),
)


class Stories:
    def __init__(self, pair: Pair, dice: random.Random, faults: RegionFaults) -> None:
        self._pair, self._dice, self._faults = pair, dice, faults
        self._writer, self._standby = pair.roles()
        self._ends_at = 0.0

    def begin(self) -> float:
        """Begin one, and return for how long it runs."""
        stories = (
            *(self._takeover,) * 5,
            *(self._switchover,) * 3,
            *(self._leader_lost_as_the_term_passes, self._cut_as_the_term_passes),
            *(self._both_take_over, self._failover_behind_the_partner, self._any_orders),
            *(self._any_orders, self._detach, self._rebuilt),
        )
        story = self._dice.choice(stories)
        self._writer.trace("", "story", {"is": story.__name__})
        seconds = story()
        self._ends_at = self._pair.scheduler.now + seconds
        return seconds

    def _within(self, least_s: float, most_s: float, call: Callable[[], object]) -> None:
        def unless_over() -> None:
            if self._pair.scheduler.now < self._ends_at:
                call()

        self._pair.scheduler.after(self._dice.uniform(least_s, most_s), unless_over)

    def _maybe(self, chance: float) -> bool:
        return self._dice.random() < chance

    def _hurt(self, cluster: Cluster, host: Host | None = None) -> None:
        faults = self._faults.local[cluster.name]
        length = cluster.timings.ttl_s * self._dice.uniform(0.3, 4)
        faults.strike_by_name(self._dice.choice(HURTS), host or faults.victim(), length)

    def _hurt_at(self, cluster: Cluster, *moments: str) -> None:
        """Hurt the node that next comes to one of the moments."""

        def strike(host: Host) -> None:
            self._within(0.0, self._dice.choice((0.01, 0.3)), partial(self._hurt, cluster, host))

        self._faults.local[cluster.name].trigger_at(self._dice.choice(moments), strike)

    def _let_lag(self, cluster: Cluster, seconds: float) -> None:
        """Keep the WAL from those who would take over locally."""
        for host in cluster.in_service():
            if host.life is not None and not host.life.holds_lease():
                self._faults.local[cluster.name].strike_by_name("lags", host, seconds)

    def _takeover(self) -> float:
        """The writer is lost, cut off, or reaches only one of partner and witness. Either side fails over."""
        dice, f, writer, standby = self._dice, self._faults, self._writer, self._standby
        kinds = (
            f.region_lost,
            f.region_cut_off,
            f.region_cut_off,
            f.peering_cut,
            f.witness_away_here,
            f.holder_cut_off,
        )
        self._within(0, 3, partial(f.strike, dice.choice(kinds), writer, dice.uniform(10, 50)))
        if self._maybe(0.3):
            f.strike(dice.choice((f.witness_unreliable, f.dies_at)), standby, dice.uniform(3, 30))
        for _ in range(dice.randint(1, 2)):
            self._within(0, 6, partial(take_over, standby, dice))
        if self._maybe(0.3):  # the writer may then hear from one side for a while longer
            self._within(4, 15, partial(f.strike, f.region_cut_off, writer, 40))
        if self._maybe(0.4):
            self._within(0, 12, partial(self._hurt, writer))
        if self._maybe(0.3):
            self._hurt_at(standby, "witness", "taking over", "writer", "promote")
        elif self._maybe(0.3):
            self._within(0, 25, partial(self._hurt, standby))
        return dice.uniform(28, 38)

    def _rebuilt(self) -> float:
        """The writer loses all its data, and returns empty before or after the takeover."""
        item = self._standby.item()
        if item is None or item.pairing is None or not item.pairing.streamed:
            return self._takeover()
        self._faults.strike(self._faults.region_destroyed, self._writer, self._dice.uniform(2, 30))
        self._within(0, 5, partial(take_over, self._standby, self._dice))
        return 15.0

    def _switchover(self) -> float:
        dice, f, clusters = self._dice, self._faults, self._pair.clusters
        if self._maybe(0.5):
            self._let_lag(self._standby, dice.uniform(3, 15))
        for _ in range(dice.randint(1, 3)):
            self._within(0.5, 8, partial(order, dice.choice(clusters), dice, "switchover"))
        if self._maybe(0.4):
            self._hurt_at(self._writer, "release", "standby", "claim")
        if self._maybe(0.4):
            self._hurt_at(self._standby, "release", "writer", "claim", "promote")
        if self._maybe(0.3):
            f.strike(f.dies_at, self._writer, 10)
        return dice.uniform(10, 20)

    def _leader_lost_as_the_term_passes(self) -> float:
        """The only node of the standby cluster that has all WAL fails before it has taken the term."""
        dice, standby = self._dice, self._standby
        faults, length = self._faults.local[standby.name], standby.timings.ttl_s * dice.uniform(1.2, 3)

        def strike(_: Host) -> None:
            for host in standby.in_service():
                if host.life is not None and host.life.holds_lease():
                    faults.strike_by_name(dice.choice(("power-loss", "pause", "store-away")), host, length)
            if self._maybe(0.3):
                self._within(0, length, partial(self._hurt, self._writer))

        self._let_lag(standby, dice.uniform(2, 10))
        self._within(1, 2, partial(order, self._writer, dice, "switchover"))
        self._faults.local[self._writer.name].trigger_at("standby", strike)
        return length + 3

    def _cut_as_the_term_passes(self) -> float:
        """Neither cluster learns how a switchover ended, and either may be told to take over."""
        dice, f = self._dice, self._faults

        def strike(_: Host) -> None:
            kind = dice.choice((f.peering_cut, f.peering_cut, f.region_lost))
            f.strike(kind, self._writer, dice.uniform(3, 30))
            self._within(
                0, 3, partial(take_over, dice.choice((self._writer, self._writer, self._standby)), dice)
            )

        self._within(0.5, 1, partial(order, self._writer, dice, "switchover"))
        cluster, moment = dice.choice(((self._writer, "standby"), (self._standby, "writer")))
        f.local[cluster.name].trigger_at(moment, strike)
        return dice.uniform(10, 28)

    def _both_take_over(self) -> float:
        dice, f = self._dice, self._faults
        if self._maybe(0.7):
            f.strike(f.peering_cut, self._writer, dice.uniform(10, 60))
        for cluster in self._pair.clusters:
            if self._maybe(0.3):
                f.strike(f.witness_unreliable, cluster, dice.uniform(3, 30))
            for _ in range(dice.randint(1, 3)):
                self._within(0, dice.choice((1, 8, 30)), partial(take_over, cluster, dice))
        return dice.uniform(30, 45)

    def _failover_behind_the_partner(self) -> float:
        """The standby cluster has WAL that the writer's next primary lacks."""
        dice, writer = self._dice, self._writer
        self._let_lag(writer, dice.uniform(2, 6))
        self._within(0.5, 2, partial(self._hurt, writer))
        if self._maybe(0.5):
            self._hurt_at(self._standby, "rewind")
        if self._maybe(0.3):
            self._within(3, 20, partial(take_over, self._standby, dice))
        return dice.uniform(15, 25)

    def _any_orders(self) -> float:
        dice = self._dice
        for _ in range(dice.randint(2, 6)):
            give = dice.choice((partial(order, step="switchover"),) * 2 + (take_over,))
            self._within(0, 20, partial(give, dice.choice(self._pair.clusters), dice))
        return 25.0

    def _detach(self) -> float:
        """A detach races a takeover or a switchover."""
        dice, f, writer = self._dice, self._faults, self._writer
        if self._maybe(0.6):
            f.strike(f.peering_cut, writer, dice.uniform(5, 40))
        if self._maybe(0.5):
            f.strike(dice.choice((f.witness_unreliable, f.dies_at)), writer, dice.uniform(3, 20))
        self._within(0, 4, partial(order, dice.choice((writer, writer, self._standby)), dice, "detach"))
        self._within(
            0,
            6,
            partial(
                dice.choice((take_over, take_over, partial(order, step="switchover"))), self._standby, dice
            ),
        )
        return 30.0
