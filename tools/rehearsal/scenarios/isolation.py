"""The primary reaches its clients but no other node. The same steps judge Primacy and its peers.

A second client cancels each write after a second, as a driver's query timeout does. PostgreSQL then ends the
commit's wait for a standby, and reports success.
"""

from __future__ import annotations

import time
from collections.abc import Iterable
from dataclasses import dataclass, replace

from rehearsal.clients.history import Ack
from rehearsal.clients.recorder import Recorder
from rehearsal.lab import Lab
from rehearsal.scenarios.steps import ASYNC_WINDOW_S, StepResult, TestRun, result, with_losses_of
from rehearsal.waiting import wait_for

NAME = "isolated"


@dataclass(frozen=True, slots=True)
class Isolation:
    began_at: float
    healed_at: float
    acks: list[Ack]  # of the client with the timeout


def isolated(run: TestRun) -> StepResult:
    """Cut the primary off from the other nodes until one of them takes over, which needs three nodes."""
    cluster = run.cluster
    victim = cluster.primary()
    run.say(f"cutting {victim} off from the other nodes")
    fault = inject(cluster.lab, run.recorder, victim, cluster.nodes())

    cluster.wait_until_healthy(run.nodes)
    rejoined_s = time.time() - fault.healed_at
    may_lose_since = fault.began_at - ASYNC_WINDOW_S
    done = result(NAME, run, fault.began_at, fault.healed_at, rejoined_s, may_lose_since)
    return replace(with_losses_of(fault.acks, done, run, may_lose_since), victim=victim)


def inject(lab: Lab, recorder: Recorder, victim: str, nodes: Iterable[str]) -> Isolation:
    """Hold the fault until both clients write on a later timeline."""
    with recorder.with_a_timeout() as impatient:
        timeline = impatient.acks()[-1].timeline
        began_at = time.time()

        def have_moved() -> bool:
            last_acks = (client.sent_since(began_at)[-1:] for client in (recorder, impatient))
            return all(last and last[0].timeline > timeline for last in last_acks)

        try:
            for other in sorted({*nodes} - {victim}):
                lab.fault("cut", victim, "--from", other)
            wait_for(f"writes on a node other than {victim}", have_moved, timeout_s=120)
        finally:
            lab.fault("heal", victim)
        healed_at = time.time()

    return Isolation(began_at, healed_at, impatient.acks())
