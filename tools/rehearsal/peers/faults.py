"""Applies the faults of `./run measure` to Patroni, with the same writer and the same verdicts."""

from __future__ import annotations

import random
import time
from collections.abc import Iterator

from rehearsal.benchmarks.measure import told
from rehearsal.clients.history import Ack, double, longest_gap, lost
from rehearsal.clients.recorder import Recorder
from rehearsal.cluster import Say
from rehearsal.peers.patroni import DATA, Patroni
from rehearsal.scenarios import black_hole, isolation, slow_volume
from rehearsal.scenarios.faults import A_WRITERS_BACKEND, kill
from rehearsal.scenarios.steps import StepResult, give_power_back
from rehearsal.waiting import wait_for, wait_until

QUICK_STEPS = ("power_loss", "postmaster_killed", "backend_killed", "switchover")
STEPS = (*QUICK_STEPS, black_hole.NAME, isolation.NAME, slow_volume.NAME)
STRUCK_S = 0.5  # by then the old primary acknowledges nothing more
STREAMING = "select count(*) from pg_stat_replication where state = 'streaming'"
PID_FILE = f"{DATA}/data/postmaster.pid"


def repeat(peer: Patroni, name: str, runs: int, loop_wait_s: float, say: Say) -> Iterator[StepResult]:
    """Run a step on a healthy cluster, each time with new connections and at another point of its loop."""
    cluster, dice = peer.cluster, random.Random(0)  # noqa: S311  # no secret
    for number in range(runs):
        leader = peer.healthy_leader()
        with Recorder(cluster.lab, cluster.app, dict(peer.addresses), conninfo=peer.conninfo) as recorder:
            wait_until(time.time() + 1 + dice.uniform(0, loop_wait_s))
            done = _strike(peer, recorder, name, leader)
        if name == black_hole.NAME:  # or the next run would inherit the smaller size that TCP has found
            peer.restart(leader)

        say(f"{number + 1}. {told(done)}")
        yield done


def _strike(peer: Patroni, recorder: Recorder, name: str, leader: str) -> StepResult:
    lab = peer.cluster.lab
    began = healed_at = time.time()
    hole, slow_s, other_acks = None, None, list[Ack]()
    if name == "power_loss":
        lab.fault("crash", leader)
    elif name == "postmaster_killed":
        began = healed_at = kill(lab, leader, int(lab.execute(leader, "head", "-n", "1", PID_FILE)))
    elif name == "backend_killed":
        began = healed_at = kill(lab, leader, int(peer.query(leader, A_WRITERS_BACKEND)))
    elif name == black_hole.NAME:
        hole = black_hole.inject(lab, recorder, leader, peer.addresses, peer.query)
        began, healed_at, other_acks = hole.began_at, hole.healed_at, hole.visitors_acks
    elif name == isolation.NAME:
        cut = isolation.inject(lab, recorder, leader, peer.addresses)
        began, healed_at, other_acks = cut.began_at, cut.healed_at, cut.acks
    elif name == slow_volume.NAME:
        slow = slow_volume.inject(lab, recorder, leader)
        began, healed_at, slow_s = slow.began_at, slow.healed_at, slow.slow_s
    else:
        peer.switch_over(leader)

    struck = time.time() + STRUCK_S
    wait_for("a write after the fault", lambda: recorder.acked_since(struck), timeout_s=180, every_s=0.05)
    if name == "power_loss":
        healed_at = give_power_back(lab, leader)
    _await_standbys(peer)

    until = time.time()
    acks = recorder.acks()
    gap = longest_gap(acks, "writer", began, until)
    assert gap is not None, "there were writes before and after"
    done = StepResult(
        name,
        round(gap.seconds, 3),
        acked=sum(ack.received >= began for ack in acks),
        lost=len(lost([*acks, *other_acks], recorder.present())),
        double=len(double(acks, began)),
        rejoined_s=round(until - healed_at, 2),
        began_at=began,
        healed_at=healed_at,
        victim=leader,
        rewound=peer.has_rewound(leader, began),
        slow_s=slow_s,
    )
    return hole.add_to(done) if hole else done


def _await_standbys(peer: Patroni) -> None:
    def all_stream() -> bool:
        count = peer.cluster.lab.execute(
            peer.cluster.app, "psql", "-XAtqc", STREAMING, peer.conninfo, check=False
        )
        return count == f"{len(peer.addresses) - 1}\n"

    wait_for("all standbys to stream", all_stream, 300)
