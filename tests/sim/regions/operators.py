"""An operator who runs `failoverctl region`, on whichever node of a cluster is at hand."""

from __future__ import annotations

import random

from tests.sim.regions.cluster import Cluster
from tests.sim.regions.history import Order
from tests.support.requests import give


def order(cluster: Cluster, dice: random.Random, step: str, **words: object) -> Order | None:
    """Give the order, without waiting for its answer. None: no agent runs there."""
    lives = [h.life for h in cluster.in_service() if h.life is not None and h.life.alive and h.life.agent]
    if not lives:
        return None
    life, scheduler = dice.choice(lives), cluster.scheduler
    given = Order(scheduler.now, cluster.name, step, words)
    cluster.pair.history.orders.append(given)
    cluster.trace(life.host.name, "region-order", {"step": step, **words})

    def run() -> None:
        assert life.agent is not None
        answer = give(life.agent, "region", step=step, **words)
        given.answer, given.end = answer, scheduler.now
        cluster.trace(life.host.name, "region-answer", answer if answer["ok"] else {"why": answer["why"]})

    life.spawn("request", lambda: life.run_thread(run))
    return given


def take_over(cluster: Cluster, dice: random.Random) -> Order | None:
    return order(cluster, dice, "takeover", accept_loss=True)
