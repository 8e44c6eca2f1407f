"""Test seals against a real PostgreSQL (F2), with a frozen agent and a client that bypasses the gate.

The client uses the primary's Unix socket, so only the seals keep it from getting acknowledgements for commits
that the next primary lacks. Replay is paused on the standbys, but they still receive WAL: a standby that was
merely reconfigured, and not sealed, would keep acknowledging for the old primary.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager

from rehearsal.clients import writer
from rehearsal.clients.controls import AGENTS_PYTHON, INTERVAL_S, LOCAL_DSN
from rehearsal.clients.history import Ack
from rehearsal.clients.program import Program
from rehearsal.clients.recorder import first_id
from rehearsal.cluster import Cluster
from rehearsal.scenarios.faults import frozen_agent
from rehearsal.scenarios.steps import ASYNC_WINDOW_S, StepResult, TestRun, reign, result, wait_for_another
from rehearsal.waiting import wait_for, wait_until


def replay_blocked(run: TestRun) -> StepResult:
    """Freeze the primary's agent while replay is paused on the standbys and a local client commits."""
    cluster, before = run.cluster, reign(run)
    standbys = [node for node in cluster.nodes() if node != before.node]
    told: list[Ack] = []
    with ExitStack() as stack:
        stack.enter_context(_local_writer(cluster, before.node, told))
        stack.enter_context(_replay_paused(cluster, standbys))
        run.say(f"stopping the agent of {before.node}, replay is paused on {', '.join(standbys)}")
        fault_at = time.time()
        with frozen_agent(cluster, before.node):
            first_write = wait_for_another(run, before.node, fault_at)
            run.say(f"writes resume after {first_write - fault_at:.2f} s")
            wait_until(fault_at + run.still_s)
        healed_at = time.time()
    rejoined_s = cluster.wait_until_streaming(before.node, healed_at)
    may_lose_since = fault_at - ASYNC_WINDOW_S
    present = _present(cluster, cluster.primary())
    allowed_since = may_lose_since if run.mode == "async" else None
    gone = [ack for ack in told if ack.id not in present]
    beyond = [ack for ack in gone if allowed_since is None or ack.received < allowed_since]
    run.say(f"{len(told)} local commits were acknowledged, {len(gone)} of them lost")
    step = result("replay_blocked", run, fault_at, healed_at, rejoined_s, may_lose_since, deposed=before)
    return step.with_more_lost(len(gone), len(beyond))


@contextmanager
def _local_writer(cluster: Cluster, node: str, told: list[Ack]) -> Iterator[None]:
    streams = json.dumps([("local", LOCAL_DSN, INTERVAL_S, first_id())])
    with Program(
        cluster.lab, node, writer, streams, lambda line: told.append(Ack(*json.loads(line))), AGENTS_PYTHON
    ):
        wait_for("a local commit", lambda: bool(told), timeout_s=30)
        yield


@contextmanager
def _replay_paused(cluster: Cluster, nodes: Sequence[str]) -> Iterator[None]:
    for node in nodes:
        cluster.query(node, "select pg_wal_replay_pause()")
    try:
        wait_for("replay to pause", lambda: all(_is_paused(cluster, node) for node in nodes), timeout_s=30)
        yield
    finally:
        for node in cluster.nodes():
            cluster.try_query(node, "select pg_wal_replay_resume() where pg_is_in_recovery()")


def _is_paused(cluster: Cluster, node: str) -> bool:
    return cluster.try_query(node, "select pg_get_wal_replay_pause_state()") == "paused"


def _present(cluster: Cluster, node: str) -> set[int]:
    return {int(row) for row in cluster.query(node, "select id from rehearsal").split()}
