"""Goal: a pair has one writer through any faults and orders, and survives an agent's death at any step.

Method: seeds from FIRST_SEED on, and one order for each kill point. The checks have planted bugs.
"""

from __future__ import annotations

import pytest

from failover_agent import killpoints
from tests.sim.hunt import run_all
from tests.sim.regions import run
from tests.sim.regions.checkers import a_region_switchover_rewinds_nothing, judge_pair
from tests.sim.regions.faults import RegionFaults
from tests.sim.regions.history import PairHistory, Quiet, Replaced
from tests.sim.regions.operators import order, take_over
from tests.sim.regions.pair import Pair
from tests.sim.run import threaded_modules
from tests.sim.sched import threading_of
from tests.support.generations import IN_A_PAIR

SEEDS = 40
ONCE_WRONG = (3000123, 3000154, 3000708, 3001008, 3001849)  # each showed a bug of the agent


def test_pairs_show_no_anomaly() -> None:
    seeds = (*range(run.FIRST_SEED, run.FIRST_SEED + SEEDS), *ONCE_WRONG)
    found = {r.seed: r.anomalies for r in run_all(seeds) if r.anomalies}
    assert found == {}, f"again: ./run sim --seeds 1 --seed {min(found)}"


@pytest.mark.parametrize("point", sorted(IN_A_PAIR))
def test_a_pair_heals_after_a_death_at(point: str) -> None:
    pair = Pair(run.FIRST_SEED + 1)
    dice, (writer, standby) = pair.dice_for("test"), pair.clusters
    with threading_of(pair.scheduler, threaded_modules()):
        assert run.heals(pair)
        RegionFaults(pair, dice).local[writer.name].dies_at(point)
        try:
            take_over(standby, dice) if point == "witness-before-lease" else order(writer, dice, "switchover")
            assert pair.scheduler.run(pair.scheduler.now + 10, lambda: pair.shared.events[-1][2] == "dies-at")
        finally:
            killpoints.arm("", lambda: None)
        pair.run(1)
        run.heals(pair)
        pair.close()

    assert judge_pair(pair.history) == []
    has_committed = point in ("witness-before-lease", "term-released-before-claim")
    assert pair.roles()[0] is (standby if has_committed else writer)


def test_a_rewind_counts_only_within_an_undisturbed_switchover() -> None:
    history = PairHistory(
        has_witness=True, quiet=[Quiet("switchover", "a", 10, 20), Quiet("takeover", "b", 30, 40)]
    )
    history.replaced += [Replaced(at, "a.db1", "rewind") for at in (5, 35)]
    assert a_region_switchover_rewinds_nothing(history) == []

    history.replaced.append(Replaced(15, "a.db1", "rewind"))
    assert len(a_region_switchover_rewinds_nothing(history)) == 1
