"""Draw rounds of overlapping faults from a seed. The faults name roles, so that a seed fits any cluster."""

from __future__ import annotations

import random
from dataclasses import dataclass

FAULTS_PER_ROUND = (2, 3, 3, 4)
LATEST_START_S = 12
SHORTEST_S, LONGEST_S = 4, 22
RECOVERY_SHARE = 0.75  # of the rounds; after the others, the next faults hit a cluster that is recovering

# Steps with their weights. None accepts a loss, as `failover --force` would. faults.py knows the cures.
FAULTS = {
    "crash {host}": 4,
    "pause {host}": 2,
    "isolate P": 5,
    "cut {host}": 2,
    "cut {host} --from {peer}": 2,
    "cut {host} --one-way": 2,
    "cut {host} --from {peer} --one-way": 1,
    "loss {share} {host}": 2,
    "drop-large {host}": 2,
    "drop-new-flows {host}": 1,
    "zone down FAR": 1,
    "disk-stall {host}": 1,
    "disk-hang {host}": 1,
    "disk-fill {host}": 2,
    "api slow {slow_s}": 3,
    "api down": 3,
    "api lost-answers on": 1,
    "api late-routes {late_s}": 3,
    "ec2 down": 3,
    "switchover": 4,
    "kill {host} postgres": 4,
    "kill {host} agent": 2,
    "restart-agent {host}": 2,
    "stop-agent {host}": 1,
    "suspend {standby} walreceiver": 1,
    "suspend P walsender": 1,
}


@dataclass(frozen=True, slots=True)
class Fault:
    step: str
    starts_s: float  # after the round's start
    lasts_s: float


@dataclass(frozen=True, slots=True)
class Round:
    faults: tuple[Fault, ...]
    awaits_recovery: bool


def draw_round(seed: int, number: int) -> Round:
    dice = random.Random(f"{seed}/{number}")  # noqa: S311  # it must be repeatable
    later = [dice.uniform(0, LATEST_START_S) for _ in range(dice.choice(FAULTS_PER_ROUND) - 1)]
    faults = (Fault(_draw_step(dice), at, dice.uniform(SHORTEST_S, LONGEST_S)) for at in (0, *sorted(later)))
    return Round(tuple(faults), awaits_recovery=dice.random() < RECOVERY_SHARE)


def _draw_step(dice: random.Random) -> str:
    (step,) = dice.choices(list(FAULTS), list(FAULTS.values()))
    standby = dice.choice(("S1", "S2"))
    host, peer = ("P", standby) if dice.random() < 0.6 else (standby, "P")
    return step.format(
        host=host,
        peer=peer,
        standby=standby,
        share=dice.choice((0.1, 0.25, 0.4)),
        slow_s=dice.choice((0.6, 1, 1.5, 2.2, 3)),
        late_s=dice.choice((3, 8, 15)),
    )
