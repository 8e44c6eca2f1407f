"""Goal: a pair that is being built says so until it streams, and never afterwards. Alerts rely on it."""

from __future__ import annotations

from failover_agent.runtime.regions.answers import partner_status
from tests.sim.regions import run
from tests.sim.regions.operators import order
from tests.sim.regions.pair import Pair
from tests.sim.run import threaded_modules
from tests.sim.sched import threading_of


def seen(cluster):
    life, found = cluster.in_service()[0].life, []
    agent = life.agent
    life.spawn("status", lambda: found.append(partner_status(agent.context, cluster.item(), agent.report())))
    cluster.pair.run(0.25)
    return found[0]


def test_only_a_new_standby_cluster_is_excused() -> None:
    pair = Pair(run.FIRST_SEED + 1)
    writer, standby = pair.clusters
    with threading_of(pair.scheduler, threaded_modules()):
        pair.run(30)
        unattached = [seen(one)["first_copy"] for one in pair.clusters]

        order(writer, pair.dice_for("test"), "attach")
        copying = [seen(standby) for _ in range(60)]

        assert run.heals(pair)
        built = [seen(one)["first_copy"] for one in pair.clusters]
        assert standby.item().epoch == 1, "which tells the first leader's standbys from later ones"
        pair.close()

    assert (unattached, built) == ([False, True], [False, False])
    assert any(one["first_copy"] and one["state"] == "standby" for one in copying)
    assert not any(one["first_copy"] and one["streaming"] for one in copying[-5:])
