"""A server that died or was deposed: restarted in place, handed over, rewound, cloned."""

from __future__ import annotations

from dataclasses import replace

import pytest
from tests.support.memory_postgres import MemoryPostgres
from tests.support.safety import assert_safe, serving
from tests.support.world import World

from failover_agent.runtime.actions.handover import wait_for


def test_an_old_primary_with_wal_of_its_own_is_rewound_and_follows(world: World) -> None:
    world.run(5)
    world.postgres("db1").disk.end += 500  # written, and not received by anybody
    world.power_off("db1")
    world.run_until(lambda: bool(serving(world)))

    world.power_on("db1")
    took = world.run_until(world.is_healthy)

    assert "rewind db2" in world.postgres("db1").starts
    assert took <= 10


def test_an_old_primary_without_wal_of_its_own_just_follows(world: World) -> None:
    world.clients_write = False
    world.run(5)
    world.power_off("db1")
    world.run_until(lambda: bool(serving(world)))

    world.power_on("db1")
    world.run_until(world.is_healthy)

    assert "rewind db2" not in world.postgres("db1").starts


def test_a_rewind_that_fails_ends_in_a_clone(world: World) -> None:
    world.run(5)
    world.postgres("db1").disk.end += 500
    world.postgres("db1").refuse_rewind = True
    world.power_off("db1")
    world.run_until(lambda: bool(serving(world)))

    world.power_on("db1")
    world.run_until(world.is_healthy)

    assert "clone db2" in world.postgres("db1").starts


@pytest.mark.parametrize(("refusals", "clones"), [(2, False), (3, True)])
def test_a_rewind_refused_before_it_began_is_tried_again_before_a_clone(refusals: int, clones: bool) -> None:
    world = World("db1", "db2")
    world.bring_up()
    world.postgres("db1").disk.end += 500
    world.postgres("db1").rewinds_to_refuse = refusals
    world.power_off("db1")
    world.run_until(lambda: bool(serving(world)))

    world.power_on("db1")
    world.run_until(world.is_healthy)

    assert ("clone db2" in world.postgres("db1").starts) is clones


@pytest.mark.parametrize("has_overwritten", [True, False])
def test_a_power_loss_during_a_rewind_ends_in_a_clone_only_if_data_was_overwritten(
    world: World, has_overwritten: bool
) -> None:
    world.postgres("db1").disk.end += 500
    world.power_off("db1")
    world.run_until(lambda: bool(serving(world)))
    world.nodes["db1"].state_files.save("rewinding", {"upstream": "db2"})
    world.postgres("db1").half_rewound = has_overwritten

    world.power_on("db1")
    world.run_until(world.is_healthy)

    starts = world.postgres("db1").starts
    assert ("clone db2" in starts, "rewind db2" in starts) == (has_overwritten, not has_overwritten)


def test_a_dead_postmaster_hands_over_to_a_standby_that_has_everything(world: World) -> None:
    world.run(5)
    world.replicate()
    world.postmaster_dies("db1")

    took = world.run_until(lambda: serving(world) == ["db2"])

    assert took < 1.0, "nobody waits for the lease to expire"
    assert world.lease().epoch == 2
    assert_safe(world)


def test_a_dead_postmaster_restarts_in_place_when_no_standby_has_everything(world: World) -> None:
    world.run(5)
    world.clients_write = False
    world.lagging |= set(world.nodes)
    world.postgres("db1").disk.end += 10
    world.postmaster_dies("db1")

    world.run_until(lambda: serving(world) == ["db1"])

    assert world.postgres("db1").starts[-1] == "primary"
    assert world.lease().epoch == 1
    assert world.postgres("db1").disk.timeline == 1


def test_where_commits_wait_a_dead_postmaster_hands_over_to_who_has_each_commit(three: World) -> None:
    acknowledged = _dies_with_a_tail(three, more="db3")

    assert three.run_until(lambda: serving(three) == ["db3"]) < 1
    three.lagging.clear()
    assert three.postgres("db3").disk.end >= acknowledged
    three.run_until(three.is_healthy)
    assert "rewind db3" in three.postgres("db1").starts
    assert_safe(three)


def test_the_primary_restarts_in_place_while_a_standby_that_may_have_the_last_commit_is_silent(
    three: World,
) -> None:
    three.stop_agent("db3")
    _dies_with_a_tail(three, more="db3")

    three.run_until(lambda: three.acknowledges("db1"))

    assert three.lease().epoch == 1
    assert_safe(three)


def test_a_standbys_stale_position_does_not_hide_the_last_commit(three, monkeypatch) -> None:
    earlier, observe = replace(three.postgres("db3").observe(), stale=True), MemoryPostgres.observe
    monkeypatch.setattr(MemoryPostgres, "observe", lambda pg: earlier if pg.name == "db3" else observe(pg))
    three.postgres("db2").disk.end += 5
    acknowledged = _dies_with_a_tail(three, more="db3")

    three.run_until(lambda: bool(serving(three)))

    assert three.postgres(serving(three)[0]).disk.end >= acknowledged


def test_a_standby_that_flushes_while_the_memory_is_freed_still_takes_over(world, monkeypatch) -> None:
    def kill(_, may_linger=False):
        if not may_linger:
            world.postgres("db2").disk.end = world.postgres("db1").disk.end

    world.run(5)
    monkeypatch.setattr(MemoryPostgres, "kill", kill)
    _dies_with_a_tail(world, more="db2")

    world.run_until(lambda: bool(serving(world)))

    assert serving(world) == ["db2"]


@pytest.mark.parametrize("is_streaming", [True, False])
def test_wal_in_flight_is_awaited_only_while_a_standby_streams(world, is_streaming) -> None:
    world.run(5)
    world.postgres("db2").streaming, began = is_streaming, world.clock.now()

    assert wait_for(world.nodes["db1"].agent.context, ["db2"], 1 << 60, 0.3, while_streaming=True) == []
    assert (world.clock.now() - began > 0.2) is is_streaming


@pytest.fixture
def three() -> World:
    world = World("db1", "db2", "db3", mode="quorum")
    world.bring_up()
    world.run(3)
    return world


def _dies_with_a_tail(world: World, more: str) -> int:
    """`more` alone has the last commit, and nobody the last bytes. Returns where that commit ends."""
    world.clients_write = False
    world.lagging |= set(world.nodes)
    acknowledged = world.postgres("db1").disk.end + 10
    world.postgres(more).disk.end = acknowledged
    world.postgres("db1").disk.end = acknowledged + 500
    world.postmaster_dies("db1")
    return acknowledged


def test_a_primary_that_does_not_start_any_more_leaves_the_lease_to_others(world: World) -> None:
    world.run(5)
    world.clients_write = False
    world.lagging |= set(world.nodes)
    world.postgres("db1").disk.end += 10
    world.postgres("db1").refuse_start = True
    world.postmaster_dies("db1")

    world.run_until(lambda: serving(world) == ["db2"], limit_s=15)

    assert_safe(world)


def test_a_node_that_slept_gives_its_standby_the_whole_time_to_stream_again(world: World) -> None:
    """N7: time that ran while the process slept is no ground to doubt the WAL."""
    world.lagging.add("db2")
    world.run(2)
    node = world.nodes["db2"]
    assert node.agent.observer.observe(world.clock.now(), 0.0).unstreamed_s >= 1.5
    world.freeze("db2")
    world.run(60)
    world.thaw("db2")
    world.run(0.5)

    assert "woke" in world.rules_of("db2")
    assert node.agent.observer.observe(world.clock.now(), 0.0).unstreamed_s <= 1.0


def test_only_one_node_at_a_time_gets_its_turn_to_rejoin(world: World) -> None:
    agent = world.nodes["db1"].agent
    assert agent.grant_rejoin("db2")
    assert not agent.grant_rejoin("db3")
    assert agent.grant_rejoin("db2")
    world.run(31)
    assert agent.grant_rejoin("db3")
