"""Halfway through an upgrade, an agent of either release takes commands, and takes over from the other."""

from __future__ import annotations

from functools import partial

import pytest

from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.release import LAST, Release
from rehearsal.scenarios.steps import TestRun, power_loss, switchover
from rehearsal.waiting import wait_for
from tests.lab.clusters import SHARED
from tests.lab.judgement import assert_all_there, assert_one_writer, assert_safe
from tests.lab.labs import copy_of, written_to

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]

RELEASE = Release(LAST)


def versions(run: TestRun) -> dict[str, str]:
    members = run.cluster.wait_until_healthy(run.nodes)["members"]
    return {member["name"]: member["version"] for member in members}


def go_back(run: TestRun, spec: ClusterSpec, node: str) -> None:
    RELEASE.play(run.cluster.lab, "upgrade_agent.yml", spec, "--limit", f"localhost,{node}")


def fail_over(run: TestRun) -> tuple[str, str]:
    """Return the agents' versions on the old and the new primary."""
    version_of = versions(run)
    old = run.cluster.primary()
    assert_safe(power_loss(run))
    return version_of[old], version_of[run.cluster.primary()]


def says_paused(cluster: Cluster, node: str, paused: bool) -> bool:
    status = cluster.status_of(node)
    return status is not None and bool(status["paused"]) is paused


def pause_and_resume_from(cluster: Cluster, typed_on: str) -> None:
    """A standby forwards each command to the primary, and every node learns of it."""
    for command, paused in (("pause", True), ("resume", False)):
        cluster.order(typed_on, command)
        for node in cluster.nodes():
            wait_for(f"{node} to hear of the {command}", partial(says_paused, cluster, node, paused), 30)


def fail_over_in_both_directions(run: TestRun, spec: ClusterSpec) -> None:
    cluster = run.cluster
    (today,) = set(versions(run).values())
    first = cluster.successor()
    go_back(run, spec, first)
    released = versions(run)[first]
    assert released != today

    pause_and_resume_from(cluster, first)
    assert_safe(switchover(run, first))
    versions(run)
    pause_and_resume_from(cluster, cluster.successor())
    assert fail_over(run) == (released, today)

    (second,) = cluster.nodes().keys() - {first, cluster.primary()}
    versions(run)  # the playbook requires a healthy cluster
    go_back(run, spec, second)
    assert fail_over(run) == (today, released)

    assert_one_writer(run.recorder)
    assert_all_there(run.recorder)


def test_a_cluster_with_agents_of_two_releases_fails_over_in_both_directions() -> None:
    RELEASE.install()
    with copy_of(SHARED) as cluster, written_to(cluster, SHARED) as run:
        fail_over_in_both_directions(run, SHARED)
