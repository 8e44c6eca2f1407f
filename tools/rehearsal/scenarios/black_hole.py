"""The primary loses its large packets. The same steps judge Primacy and its peers.

Small commits of open sessions can pass such a fault unharmed. So two visitors open a session for each write,
and their rows make WAL packets of full size. A failover is not required: TCP may find a smaller size.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace

from rehearsal.clients.history import Ack, longest_gap, on_one_disk
from rehearsal.clients.recorder import Recorder
from rehearsal.errors import CommandFailed
from rehearsal.lab import Lab
from rehearsal.scenarios.steps import ASYNC_WINDOW_S, StepResult, TestRun, result, with_losses_of
from rehearsal.waiting import wait_for, wait_until

NAME = "large_packets_lost"
SHORTEST_S = 20.0  # a primary that gives up its standbys has done so by then
LONGEST_S = 45.0  # an outage of this length means that only the end of the fault helped
SAMPLE_S = 1.0
CONNECT_S = 2.0  # for a visitor's login, as in the service files
PATIENT_CONNECT_S = 15.0  # enough for TCP to find a smaller size in each direction
RECEIVED = "select greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) - '0/0'"

Query = Callable[[str, str], str]  # runs a statement on a node; raises CommandFailed


@dataclass(frozen=True, slots=True)
class BlackHole:
    """The clients' view from the fault until its end."""

    began_at: float
    healed_at: float
    visitors_outage_s: float
    patient_outage_s: float
    visitors_acks: list[Ack]
    alone: int  # acknowledged commits that no other node had received

    def add_to(self, done: StepResult) -> StepResult:
        return replace(
            done,
            outage_s=max(done.outage_s, self.visitors_outage_s),
            patient_outage_s=max(done.outage_s, self.patient_outage_s),
            alone=self.alone,
        )


def large_packets_lost(run: TestRun) -> StepResult:
    """Drop the primary's packets above 1,400 bytes, for 20 s and until all clients write again."""
    cluster = run.cluster
    victim = cluster.primary()
    run.say(f"dropping the large packets of {victim}")
    hole = inject(cluster.lab, run.recorder, victim, cluster.nodes(), cluster.query)

    cluster.wait_until_healthy(run.nodes)
    rejoined_s = time.time() - hole.healed_at
    may_lose_since = hole.began_at - ASYNC_WINDOW_S
    done = hole.add_to(result(NAME, run, hole.began_at, hole.healed_at, rejoined_s, may_lose_since))
    done = replace(with_losses_of(hole.visitors_acks, done, run, may_lose_since), victim=victim)

    may_commit_alone = run.mode == "async" or (run.mode == "quorum" and run.nodes < 3)
    return replace(done, alone=None) if may_commit_alone else done


def inject(lab: Lab, recorder: Recorder, victim: str, nodes: Iterable[str], query: Query) -> BlackHole:
    """Hold the fault, and compare the victim's acknowledgements with the other nodes' WAL meanwhile."""
    others = [node for node in nodes if node != victim]
    alone: set[Ack] = set()

    with (
        recorder.with_new_sessions(CONNECT_S) as visitor,
        recorder.with_new_sessions(PATIENT_CONNECT_S) as patient,
    ):
        clients = (recorder, visitor, patient)
        timeline = visitor.acks()[-1].timeline
        began_at = time.time()
        lab.fault("drop-large", victim)
        try:
            while not _is_over(clients, began_at):
                acks = [ack for client in clients for ack in client.acks() if ack.sent > began_at]
                with contextlib.suppress(CommandFailed):  # a node that does not answer may have them
                    alone.update(on_one_disk(acks, timeline, [int(query(node, RECEIVED)) for node in others]))
                wait_until(time.time() + SAMPLE_S)
        finally:
            lab.fault("heal", victim)

        healed_at = time.time()
        wait_for("writes in new sessions", lambda: all(one.acked_since(healed_at) for one in clients), 180)

    def outage_s(client: Recorder) -> float:
        gap = longest_gap(client.acks(), "writer", began_at, healed_at)
        assert gap is not None, "there were writes before and after"
        return round(gap.seconds, 3)

    acks = visitor.acks() + patient.acks()
    return BlackHole(began_at, healed_at, outage_s(visitor), outage_s(patient), acks, len(alone))


def _is_over(clients: Iterable[Recorder], began_at: float) -> bool:
    lasted_s = time.time() - began_at
    all_write = all(client.acked_since(began_at + SHORTEST_S) for client in clients)
    return all_write or lasted_s >= LONGEST_S
