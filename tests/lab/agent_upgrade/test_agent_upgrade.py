"""A new release of the agent on a running cluster. tests/long/agent_upgrade begins with the last one."""

from __future__ import annotations

import time
from pathlib import Path

import pytest

from rehearsal.clients.history import longest_gap
from rehearsal.scenarios.steps import TestRun
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC
from tests.lab.judgement import assert_all_there, assert_one_writer
from tests.support.releases import CHANGED_VERSION, another_release

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]


def test_an_upgrade_of_the_agents_is_no_failover_and_loses_nothing(run: TestRun, tmp_path: Path) -> None:
    cluster, before = run.cluster, run.cluster.wait_until_healthy(SPEC.nodes)
    source = another_release(tmp_path / "source")
    began = time.time()

    log = tmp_path / "upgrade.log"
    cluster.play("upgrade_agent.yml", SPEC, print, log, "-e", f"failover_agent_source={source}")

    ended = time.time()
    after = cluster.wait_until_healthy(SPEC.nodes)
    assert (after["holder"], after["epoch"]) == (before["holder"], before["epoch"])
    assert all(member["version"].startswith(CHANGED_VERSION) for member in after["members"]), after
    assert restarted_in_order(log.read_text())[-1] == before["holder"], "the holder is the last"
    wait_for("a write after the upgrade", lambda: run.recorder.acked_since(ended), timeout_s=30)
    gap = longest_gap(list(run.recorder.acks()), "writer", began, ended)
    print(f"longest gap between writes: {gap.seconds if gap else None} s")
    assert_one_writer(run.recorder)
    assert_all_there(run.recorder)


def restarted_in_order(log: str) -> list[str]:
    parts = log.split("TASK [failover_agent : Restart failover-agent.service]")[1:]
    return [part.split("changed: [", 1)[1].split("]", 1)[0] for part in parts]
