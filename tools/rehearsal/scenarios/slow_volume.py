"""Each write to the primary's data volume waits. The same steps judge Primacy and its peers."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace

from rehearsal.clients.history import gaps
from rehearsal.clients.recorder import Recorder
from rehearsal.lab import Lab
from rehearsal.scenarios.steps import StepResult, TestRun, result
from rehearsal.waiting import wait_until

NAME = "slow_volume"
STALL_S = 0.4
SLOW_S = 0.3  # between two commits
QUICK_S = 5.0  # without such a gap
LONGEST_S = 90.0  # this result means that only the end of the fault helped
SAMPLE_S = 1.0


@dataclass(frozen=True, slots=True)
class SlowVolume:
    began_at: float
    healed_at: float
    slow_s: float  # from the fault until the last slow commit


def slow_volume(run: TestRun) -> StepResult:
    """Slow the primary's volume down. A cluster leaves a volume once in an hour, so this runs once."""
    cluster = run.cluster
    victim = cluster.primary()
    run.say(f"slowing down the data volume of {victim}")
    fault = inject(cluster.lab, run.recorder, victim)

    cluster.wait_until_healthy(run.nodes)
    rejoined_s = time.time() - fault.healed_at
    done = result(NAME, run, fault.began_at, fault.healed_at, rejoined_s, may_lose_since=None)
    return replace(done, slow_s=fault.slow_s, victim=victim)


def inject(lab: Lab, recorder: Recorder, victim: str) -> SlowVolume:
    """Hold the fault until commits are quick again, or for LONGEST_S."""
    began_at = time.time()

    def slow_until() -> float:
        slow = gaps(recorder.acks(), "writer", began_at, time.time(), SLOW_S)
        return slow[-1].ended if slow else began_at

    with stalling(lab, victim):
        while time.time() < began_at + LONGEST_S and not recorder.acked_since(slow_until() + QUICK_S):
            wait_until(time.time() + SAMPLE_S)
        slow_s = min(slow_until() - began_at, LONGEST_S)
    return SlowVolume(began_at, time.time(), round(slow_s, 1))


@contextmanager
def stalling(lab: Lab, node: str) -> Iterator[None]:
    lab.fault("disk-stall", node, "--stall", str(STALL_S), "--gap", "0.01")
    try:
        yield
    finally:
        lab.fault("disk-free", node)
