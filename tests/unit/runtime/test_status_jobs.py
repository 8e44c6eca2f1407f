"""The status names a member's job in a field of its own, so that no reader parses its progress."""

from __future__ import annotations

from dataclasses import replace

import pytest
from tests.support.world import World

from failover_agent.core.model import Unknown
from failover_agent.runtime.status import cluster_status
from primacy.node.ctl.table import work_line
from primacy_base.common.cluster_status import MemberStatus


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


def test_a_job_is_shown_as_work_with_its_percentage() -> None:
    member = cloning_standby(server=Unknown("stopped"))

    assert member["work"] == {"name": "clone", "step": "", "elapsed_s": 0, "percent": 42, "left_bytes": None}
    assert "42 %" in work_line(member)


def test_other_nodes_show_what_a_claimant_has_left_to_replay() -> None:
    world = World("db1", "db2", "db3")
    assert world.bring_up() == "db1"
    world.postgres("db1").disk.end += 1 << 30
    world.run(5)
    for name in ("db2", "db3"):
        world.postgres(name).fall_behind(100)
    world.power_off("db1")
    world.run_until(lambda: world.lease().epoch == 2)
    claimant = world.lease().last_holder
    (other,) = {"db2", "db3"} - {claimant}

    def shown() -> MemberStatus:
        return next(m for m in world.nodes[other].agent.cluster()["members"] if m["name"] == claimant)

    world.run(3)
    earlier = shown()["work"]
    world.run(10)
    later = shown()["work"]

    assert later["name"] == "replay"
    assert 0 < later["left_bytes"] < earlier["left_bytes"]
    assert later["elapsed_s"] - earlier["elapsed_s"] == pytest.approx(10, abs=3)
    assert "MiB" in work_line(shown())


def test_a_member_that_streams_shows_no_job() -> None:
    member = cloning_standby()

    assert (member["state"], member["job"]) == ("streaming", "")
