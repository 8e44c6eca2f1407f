"""Planned restarts of the primary's agent, with the profile that leaves the least time for them (L8)."""

from __future__ import annotations

import time
from contextlib import nullcontext

import pytest

from rehearsal.clients.history import longest_gap
from rehearsal.scenarios.steps import TestRun
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC
from tests.lab.judgement import assert_all_there, assert_one_writer
from tests.lab.sessions import busy_session, restart_agent, slow_start

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

CONFIG = "/etc/failover-agent/agent.yml"
RESTARTS = 20


def test_twenty_restarts_with_fast_under_load_move_no_primary_and_end_no_session(run: TestRun) -> None:
    cluster = run.cluster
    primary = cluster.wait_until_healthy(SPEC.nodes)["holder"]
    for node in sorted(cluster.nodes(), key=lambda name: name == primary):
        cluster.lab.execute(node, "sed", "-i", "s/^profile: .*/profile: fast/", CONFIG)
        assert cluster.lab.execute(node, "grep", "^profile:", CONFIG).split() == ["profile:", "fast"]
        restart_agent(cluster, node)
    before, began = cluster.wait_until_healthy(SPEC.nodes), time.time()
    assert before["holder"] == primary

    with busy_session(cluster, "service=writer") as ended:
        for number in range(RESTARTS):
            with slow_start(cluster, primary) if number % 5 == 0 else nullcontext():
                restart_agent(cluster, primary)
            now = cluster.wait_until_healthy(SPEC.nodes)
            assert (now["holder"], now["epoch"], ended()) == (primary, before["epoch"], ""), number

    finished = time.time()
    wait_for("a write after the restarts", lambda: run.recorder.acked_since(finished), timeout_s=30)
    gap = longest_gap(list(run.recorder.acks()), "writer", began, finished)
    print(f"longest gap between writes: {gap.seconds if gap else None} s")
    for node in cluster.nodes():
        journal = cluster.journal(node, began)
        assert "event=sealed" not in journal, node
        assert "Traceback" not in journal, node
    assert_one_writer(run.recorder)
    assert_all_there(run.recorder)
