"""An operator who types every `region` command and flag, above all while two regions are lost."""

from __future__ import annotations

import random
from functools import partial
from typing import get_args

from failover_agent.core.model import PairState
from tests.sim.regions.cluster import Cluster
from tests.sim.regions.faults import RegionFaults
from tests.sim.regions.operators import order, take_over
from tests.sim.regions.pair import Pair
from tests.sim.regions.stories import Stories

GONE, COPY = {"partner_is_gone": True}, {"independent_copy": True}
COMMANDS: tuple[tuple[str, dict[str, object]], ...] = (
    ("attach", {}),
    *(("switchover", {"to": name}) for name in ("", "a", "b", "neither")),
    *(("takeover", {"accept_loss": accepts}) for accepts in (False, True, True)),
    *(("detach", words) for words in ({}, GONE, GONE)),
)
RARER = (*COMMANDS, *(("detach", words) for words in ({}, {}, COPY, GONE | COPY)))
AND_AGAIN = (("detach", {"as_writer": True}), ("attach", {"again": True}))
AGAIN_SEED = 3_600_000  # from here on; earlier seeds keep their stories
STATES = get_args(PairState)


class Outages:
    def __init__(self, pair: Pair, dice: random.Random, faults: RegionFaults) -> None:
        self._pair, self._dice, self._faults = pair, dice, faults

    def begin(self) -> float:
        """Begin a story, and return for how long it runs."""
        dice, pair = self._dice, self._pair
        seconds = 0.0
        if dice.random() < 0.5:  # it leaves the pair in any state
            seconds = Stories(pair, dice, self._faults).begin()
        if not seconds or dice.random() < 0.6:
            after_s = dice.uniform(0, seconds / 2)
            pair.scheduler.after(after_s, self._two_are_lost)
            seconds = after_s + 70
        for _ in range(dice.choice((0, 1, 3, 6))):
            step, words = dice.choice(COMMANDS)
            give = partial(order, dice.choice(pair.clusters), dice, step, **words)
            pair.scheduler.after(dice.uniform(0, seconds), give)
        self._type_at_any_moment(seconds)
        if pair.seed >= AGAIN_SEED:
            self._detach_and_attach_again(seconds)
        return seconds

    def _type_at_any_moment(self, seconds: float) -> None:
        """Give orders at once, and just as a cluster enters a state: some states are too brief for chance."""
        pair = self._pair
        dice, ends_at = pair.dice_for(f"typing {pair.scheduler.now}"), pair.scheduler.now + seconds

        def give(cluster: Cluster, _: object = None) -> None:
            step, words = dice.choice(RARER)
            if pair.scheduler.now < ends_at:
                order(cluster, dice, step, **words)

        for cluster in pair.clusters:
            if dice.random() < 0.2:
                pair.scheduler.after(dice.uniform(0, 5), partial(give, cluster))
            for state in STATES:
                if dice.random() < 0.25:
                    self._faults.local[cluster.name].trigger_at(state, partial(give, cluster))

    def _detach_and_attach_again(self, seconds: float) -> None:
        """Give the orders of `primacy upgrade`, in both clusters (X8)."""
        pair, (detach, attach) = self._pair, AND_AGAIN
        dice = pair.dice_for(f"again {pair.scheduler.now}")
        for cluster in pair.clusters:
            times = sorted(dice.uniform(0, seconds) * dice.random() for _ in range(4))
            for after_s, (step, words) in zip(times, (detach, attach, attach, attach), strict=True):
                pair.scheduler.after(after_s, partial(order, cluster, dice, step, **words))

    def _two_are_lost(self) -> None:
        """One cluster is left, and is told that its partner is gone. The others return in any order."""
        dice, f, after = self._dice, self._faults, self._pair.scheduler.after
        writer, standby = self._pair.roles()
        left: Cluster = dice.choice((standby, standby, standby, writer))
        gone, away_s = left.partner, dice.uniform(15, 55)
        f.strike(dice.choice((f.region_lost, f.region_cut_off)), gone, away_s)
        if dice.random() < 0.4:  # it returns to the witness alone, or to nothing
            f.strike(dice.choice((f.peering_cut, f.peering_one_way)), left, 70)
        if dice.random() < 0.85:
            kind = dice.choice((f.witness_lost, f.witness_lost, f.witness_away_here))
            f.strike(kind, left, dice.uniform(10, 70))
        after(dice.uniform(0, 2), partial(take_over, left, dice))
        for most_s in (5, 30)[: dice.randint(1, 2)]:
            after(dice.uniform(0, most_s), partial(order, left, dice, "detach", **GONE))
        if dice.random() < 0.25:
            local = f.local[left.name]
            hurt = partial(local.strike_by_name, dice.choice(("power-loss", "agent-killed")))
            after(dice.uniform(0, 30), lambda: hurt(local.victim(), 5))
        if dice.random() < 0.4:
            after(dice.uniform(away_s, 70), partial(take_over, gone, dice))
