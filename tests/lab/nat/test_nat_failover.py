"""NAT instances die under load: the primary serves on, and a zone gets out by another's (W1 to W4)."""

from __future__ import annotations

import time

import pytest

from failover_agent.core.network.nat import WELL_S
from failover_agent.runtime.egress.watch import POLL_REPAIRED_S
from rehearsal.aws import nat_of
from rehearsal.cluster import Cluster
from rehearsal.scenarios.disturbances import disturb, problems_told
from rehearsal.scenarios.steps import TestRun
from rehearsal.waiting import wait_for
from tests.lab.judgement import assert_kept

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]  # each NAT failure doubles the failback delay

DEAD_S = 30.0
BACK_S = 300.0  # a NAT instance has to be well for a minute first; the machine may be busy


def test_another_nat_instance_takes_the_routes_of_a_dead_one_and_the_primary_stays(cluster: Cluster) -> None:
    lab, primary = cluster.lab, cluster.primary()
    dead = nat_of(lab, primary)

    lab.fault("crash", dead)
    try:
        wait_for("a route to another NAT instance", lambda: nat_of(lab, primary) != dead, BACK_S)
    finally:
        lab.fault("start", dead)

    assert cluster.primary() == primary


def test_no_route_returns_to_a_nat_instance_until_it_has_power_again(cluster: Cluster) -> None:
    lab, primary = cluster.lab, cluster.primary()
    zones = {host["name"]: host["az"] for host in lab.hosts()}
    own = next(name for name in lab.running("nat") if zones[name] == zones[primary])
    wait_for(f"{own} to be in use, after an earlier test", lambda: nat_of(lab, primary) == own, BACK_S)

    lab.fault("crash", own)
    try:
        wait_for("a route to another NAT instance", lambda: nat_of(lab, primary) != own, BACK_S)
        until = time.monotonic() + WELL_S + 2 * POLL_REPAIRED_S  # by then it would count as healthy
        while time.monotonic() < until:
            assert nat_of(lab, primary) != own
            time.sleep(1)
    finally:
        lab.fault("start", own)

    wait_for(f"{own} to be used again", lambda: nat_of(lab, primary) == own, BACK_S)


def test_a_zone_whose_nat_dies_gets_out_by_another_and_by_its_own_when_that_is_back(run: TestRun) -> None:
    lab, primary = run.cluster.lab, run.cluster.primary()
    zones = {host["name"]: host["az"] for host in lab.hosts()}
    own = next(name for name in lab.running("nat") if zones[name] == zones[primary])
    wait_for(f"{own} to be in use, after an earlier test", lambda: nat_of(lab, primary) == own, BACK_S)

    result = disturb(run, "nat_dead", DEAD_S)  # fails where nobody repairs the way out

    print(result)
    assert_kept(result)
    assert result.failovers == 0, result
    began = time.time()
    wait_for(f"{own} to be used again", lambda: nat_of(lab, primary) == own, BACK_S)
    print(f"{primary}'s zone gets out by {own} again, {time.time() - began:.0f} s after the disturbance")


def test_where_every_nat_is_dead_the_primary_serves_on_and_the_status_says_so(run: TestRun) -> None:
    result = disturb(run, "nats_dead", DEAD_S)  # fails where no status says so

    print(result)
    assert_kept(result)
    assert result.failovers == 0, result
    wait_for("a status without it", lambda: "NoWayOut" not in problems_told(run.cluster), BACK_S)
