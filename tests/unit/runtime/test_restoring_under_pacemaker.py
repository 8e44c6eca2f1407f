"""Pacemaker is in maintenance mode for an in-place restore, and in control again afterwards (B1, D2)."""

from __future__ import annotations

from dataclasses import replace

import pytest
from tests.support.requests import give
from tests.support.safety import overlapping_gates
from tests.unit.runtime.pacemaker.test_pacemaker_requests import ask, served_by, under_pacemaker
from tests.unit.runtime.test_restoring import EARLIER, fail, is_back, noted, order, pause

from failover_agent.core.failover.pacemaker import NEVER
from failover_agent.errors import RestoreFailed, RestoreRefused
from failover_agent.runtime.pacemaker.requests import DONE, PROMOTED


@pytest.fixture
def world():
    made = under_pacemaker()
    made.moments[EARLIER] = replace(made.postgres("db1").disk)
    made.run(2)
    return made


def begin(world):
    assert order(world)["ok"]
    world.nodes["db1"].agent.context.restores.save(noted(world).but(pauses=True))
    assert world.nodes["db1"].pacemaker.maintenance


def is_managed(world):
    return not (world.lease().paused or world.nodes["db1"].pacemaker.maintenance)


def test_the_primary_stays_and_a_crash_does_not_leave_maintenance_mode_on(world):
    world.die_at("managed-before-resume", with_host=False)
    fail(world, RestoreRefused)  # a recovery that takes its time
    begin(world)
    world.run_until(lambda: noted(world).step == "replay")
    assert (served_by(world), ask(world, "db1", "route-monitor")) == ([], DONE)

    world.nodes["db1"].agent.context.ports.in_place_restore.lacks = None
    world.run_until(lambda: is_back(world) and is_managed(world), 120)

    assert (world.died, served_by(world), ask(world, "db1", "monitor")) == (["db1"], ["db1"], PROMOTED)
    assert overlapping_gates(world) == []


def test_the_pause_stays_until_pacemaker_answers(world):
    begin(world)
    world.nodes["db1"].pacemaker.runs = False
    world.run_until(lambda: is_back(world), 120)
    assert world.lease().paused

    world.nodes["db1"].pacemaker.runs = True
    world.run_until(lambda: is_managed(world))


def test_a_pacemaker_that_starts_with_the_rebooted_host_takes_it_for_the_primary(world):
    world.die_at("restored-before-replay", with_host=True, comes_back=False)
    begin(world)
    world.run_until(lambda: bool(world.died))
    world.power_on("db1")
    world.run(1)

    assert ask(world, "db1", "monitor") == PROMOTED
    world.run_until(lambda: is_back(world) and is_managed(world), 120)


def test_after_a_failure_pacemaker_promotes_a_standby_with_the_old_data(world):
    fail(world, RestoreFailed)
    begin(world)
    world.run_until(lambda: is_managed(world) and world.nodes["db1"].pacemaker.scores[-1] == NEVER, 60)

    assert ask(world, "db1", "demote") == ask(world, "db2", "promote") == DONE
    world.run_until(world.is_healthy, 120)

    assert (served_by(world), noted(world).step) == (["db2"], "given up")
    assert world.postgres("db2").disk.history[0].lsn >= world.moments["left"].end


def test_a_delayed_standby_is_refused_because_pacemaker_would_demote_it(world):
    pause(world)
    words = {"stanza": "c", "config": "/c", "by": "db3", "until": EARLIER, "timeline": 1}

    assert give(world.nodes["db1"].agent, "restore", **words)["error"] == "RestoreRefused"
