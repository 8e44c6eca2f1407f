"""The status names a member's job in a field of its own, so that no reader parses its progress."""

from __future__ import annotations

from dataclasses import replace

from tests.support.world import World

from failover_agent.core.model import Unknown
from failover_agent.runtime.status import cluster_status
from primacy.common.cluster_status import MemberStatus, job_of


def cloning_standby(**changes: object) -> MemberStatus:
    """Return a standby's own row while a job reports progress, with these changes to its report."""
    world = World("db1", "db2")
    assert world.bring_up() == "db1"
    agent = world.nodes["db2"].agent
    reports = []

    def clone(progress) -> None:
        progress("clone 42 %")
        reports.append(agent.report())

    assert agent.context.jobs.start("clone", clone)
    world.run(1)

    report = replace(reports[0], **changes)
    return cluster_status(agent.context, agent.observer, agent.router, report, "", ())["members"][1]


def test_the_job_is_named_beside_its_progress() -> None:
    member = cloning_standby(server=Unknown("stopped"))

    assert (member["state"], member["job"]) == ("clone 42 %", "clone")


def test_a_member_that_streams_shows_no_job() -> None:
    member = cloning_standby()

    assert (member["state"], member["job"]) == ("streaming", "")


def test_the_job_of_an_older_peer_is_omitted_and_not_taken_for_none() -> None:
    member = cloning_standby(server=Unknown("stopped"), job=None)

    assert ("job" in member, job_of(member)) == (False, "clone")
