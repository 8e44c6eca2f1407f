"""Commits wait for a failed standby about as long as clients wait for a failed primary (S6)."""

from __future__ import annotations

import pytest
from tests.support.quorum import BALANCED
from tests.support.world import World

from failover_agent.core.replication import blocked_commits
from failover_agent.core.replication.quorum import SyncSeen, waits

SOON_S = BALANCED.pulse_suspect_after_s


def two(mode: str = "quorum", leave_after_s: float = 10.0, sessions_waiting: int = 1) -> World:
    world = World("db1", "db2", mode=mode, heartbeats=True, leave_after_s=leave_after_s)
    world.bring_up()
    world.run(10)
    world.postgres("db1").sessions_waiting = sessions_waiting
    assert world.lease().sync.members == ("db2",)
    return world


def leaves_after_s(world: World) -> float:
    return world.run_until(lambda: world.postgres("db1").waits.k == 0)


def test_a_standby_without_power_leaves_early_although_its_walsender_remains(monkeypatch) -> None:
    world = two()
    last = world.postgres("db1").flushed()
    monkeypatch.setattr(type(world.postgres("db1")), "flushed", lambda _: last)

    world.power_off("db2")

    assert SOON_S - BALANCED.pulse_s <= leaves_after_s(world) <= 1.5 * SOON_S
    for _ in range(30):
        assert (world.lease().sync.members, world.postgres("db1").waits.k) == ((), 0)
        world.run(0.1)


@pytest.mark.parametrize(("leave_after_s", "sessions_waiting"), [(10.0, 0), (20.0, 1)])
def test_the_standby_stays_while_no_commit_waits_or_if_the_operator_configured_more_time(
    leave_after_s, sessions_waiting
) -> None:
    world = two(leave_after_s=leave_after_s, sessions_waiting=sessions_waiting)

    world.power_off("db2")

    assert leaves_after_s(world) >= leave_after_s


def test_strict_mode_keeps_waiting() -> None:
    world = two("strict")

    world.power_off("db2")
    world.run(30)

    assert world.postgres("db1").waits.members == ("db2",)


def test_a_standby_that_acknowledges_commits_stays_while_its_agent_is_down() -> None:
    world = two()

    world.stop_agent("db2")
    world.run(5)

    assert world.lease().sync.members == ("db2",)


@pytest.mark.parametrize(
    ("flushed", "since"), [({"db2": 7}, 1.0), ({}, 1.0), ({"db2": 7, "db3": 9}, 1.0), ({"db2": 8}, 2.0)]
)
def test_only_progress_of_a_member_restarts_the_count(flushed, since) -> None:
    def looked(flushed):
        return SyncSeen(waits(["db2"], 1), waits(["db2"], 1), flushed, waiting=1)

    before = blocked_commits.observe(None, looked({"db2": 7}), 1.0)

    assert blocked_commits.observe(before, looked(flushed), 2.0).since == since
