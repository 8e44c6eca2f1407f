"""How many read replicas run, and which."""

import itertools
import random

import pytest
from tests.unit.growth.replica_world import World

from primacy.node.monitor.replicas.model import Policy

BY_CPU = Policy(max=6, cpu_percent=60)
BY_SESSIONS = Policy(max=6, sessions=10)
HOUR_S = 3600


def scaled_out(replicas):
    world = World(BY_SESSIONS)
    world.sessions = 10 * (replicas + 1)
    assert len(world.run(300).running()) == replicas
    world.calls.clear()
    return world


@pytest.mark.parametrize(("least", "standbys", "expected"), [(0, 1, 0), (2, 1, 2), (0, 0, 1)])
def test_without_load_only_the_minimum_runs_but_always_one_reader(least, standbys, expected):
    world = World(Policy(min=least, max=4, cpu_percent=60), standbys)
    assert len(world.run(300).running()) == expected


@pytest.mark.parametrize(("sessions", "expected"), [(10, 0), (11, 1), (45, 4), (1000, 6)])
def test_a_lasting_load_starts_all_the_replicas_that_it_needs_at_once(sessions, expected):
    world = World(BY_SESSIONS)
    world.sessions = sessions
    assert world.run(175).running() == []
    assert len(world.run(10).running()) == expected
    assert len(world.run(HOUR_S).calls) == expected


def test_saturated_readers_scale_out_in_steps_until_they_are_at_the_target():
    world = World(BY_CPU)
    world.cpu = 290
    assert len(world.run(1200).readers()) == 5
    assert {verb for _, verb, _ in world.run(HOUR_S).calls} == {"start"}


def test_the_higher_of_two_targets_decides():
    world = World(Policy(max=6, cpu_percent=60, sessions=10))
    world.cpu, world.sessions = 70, 35
    assert len(world.run(300).running()) == 3


def test_short_peaks_start_nothing():
    world = World(BY_CPU)
    for world.cpu in [100, 10] * 10:
        world.run(170)
    assert world.calls == []


def test_time_without_a_primary_does_not_count_as_high_load():
    world = World(BY_CPU)
    world.cpu = 100
    world.run(10)
    world.now += 600
    assert world.run(170).calls == []


def test_replicas_stop_one_at_a_time_with_the_cooldown_between():
    world = scaled_out(3)
    world.sessions, began = 0, world.now
    times = [began, *(at for at, _, _ in world.run(HOUR_S).calls)]
    assert world.running() == []
    assert len(times) == 4
    assert all(later - earlier >= 900 for earlier, later in itertools.pairwise(times))


@pytest.mark.parametrize(("sessions", "expected"), [(19, 2), (18, 1)])
def test_a_scale_in_leaves_headroom(sessions, expected):
    world = scaled_out(2)
    world.sessions = sessions
    assert len(world.run(HOUR_S).running()) == expected


@pytest.mark.parametrize("name", ["db2", "read1"])
def test_an_unknown_load_stops_nothing(name):
    world = scaled_out(2)
    world.sessions, world.hosts[name].measures = 0, False
    assert world.run(HOUR_S).calls == []


@pytest.mark.parametrize(("open_sessions", "stops_after_s"), [(0, 35), (1, 335)])
def test_a_replica_stops_when_its_sessions_have_ended_or_the_drain_times_out(open_sessions, stops_after_s):
    world = scaled_out(1)
    world.hosts["read1"].held_sessions = open_sessions
    world.order(count=0)
    assert world.run(stops_after_s - 5).states()["read1"] == "draining"
    assert world.run(5).running() == []


def test_a_draining_replica_is_taken_back_before_another_is_started():
    world = scaled_out(1)
    world.order(count=0)
    world.run(10).order(count=1)
    assert world.run(60).calls == []
    assert "read1" in world.readers()


def test_readers_are_spread_over_the_zones():
    world = scaled_out(5)
    assert sorted(world.hosts[name].az for name in world.readers()) == list("aabbcc")
    world.order(count=2)
    assert sorted(world.hosts[name].az for name in world.run(60).readers()) == list("abc")


def test_another_zone_is_tried_when_one_has_no_capacity():
    world = World(BY_CPU, full_zones="a")
    world.order(count=1)
    assert [world.hosts[name].az for name in world.run(10).running()] == ["c"]
    assert world.failing() == ["read1"]
    world.full_zones = ""
    assert world.run(600).failing() == []


def test_a_manually_stopped_replica_is_replaced_and_never_started():
    world = scaled_out(1)
    world.hosts["read1"].started_at = None
    assert len(world.run(10).running()) == 1
    world.order(count=6)
    world.now += 48 * HOUR_S
    assert "read1" not in world.run(600).running()
    assert world.failing() == ["read1"]


def test_a_manually_started_replica_runs_until_the_cooldown_has_passed():
    world = World(BY_CPU)
    world.hosts["read2"].started_at = world.now
    assert world.run(900).running() == ["read2"]
    assert world.run(200).running() == []


def test_a_replica_that_falls_behind_is_replaced_and_the_surplus_stops_when_it_recovers():
    world = scaled_out(1)
    world.hosts["read1"].lags = True
    assert len(world.run(240).readers()) == 2
    assert world.failing() == ["read1"]
    world.hosts["read1"].lags = False
    assert len(world.run(120).running()) == 1


def test_a_reader_with_an_unknown_load_does_not_count_as_idle():
    world = World(BY_CPU, standbys=2)
    world.cpu, world.hosts["db2"].measures = 190, False
    assert len(world.run(300).running()) == 2


def test_lag_on_every_replica_starts_one_substitute_and_a_count_stops_both():
    world = scaled_out(1)
    for name in world.plan.replicas:
        world.hosts[name].lags = True
    assert len(world.run(HOUR_S).running()) == 2
    world.order(count=0)
    assert world.run(60).running() == []


def test_a_replica_that_ec2_refuses_to_stop_is_reported_and_used_again():
    world = scaled_out(1)
    world.hosts["read1"].is_protected = True
    world.order(count=0)
    assert world.run(400).failing() == ["read1"]
    world.order(count=1)
    assert (world.run(20).readers(), world.failing()) == (["db2", "read1"], [])


def test_a_replica_compensates_for_a_lost_standby():
    world = scaled_out(1)
    world.hosts["db2"].started_at = None
    assert len(world.run(240).running()) == 2


def test_a_count_overrides_the_load_and_the_minimum_until_it_is_lifted():
    world = World(Policy(min=1, max=3, sessions=10))
    world.sessions = 40
    world.order(count=0)
    assert world.run(HOUR_S).running() == []
    world.order(count=None)
    assert len(world.run(5).running()) == 1
    assert len(world.run(200).running()) == 3


def test_nothing_stops_during_a_playbook_and_all_that_it_started_stop_after_it():
    world = scaled_out(1)
    world.order(held_until=world.now + 2 * HOUR_S)
    for host in world.hosts.values():
        host.started_at = host.started_at or world.now
    assert world.run(HOUR_S).calls == []
    world.order(held_until=0)
    assert world.run(60).running() == ["read1"]


def test_a_replica_that_a_playbook_skipped_is_not_started():
    world = World(BY_CPU)
    world.order(count=6, skipped=("read3",))
    assert set(world.hosts) - set(world.run(300).readers()) == {"read3"}


@pytest.mark.parametrize("change", [{"lsn": 5 << 30}, {"timeline": 2}, {"now": 1_100_000}])
def test_stopped_replicas_catch_up_one_at_a_time(change):
    world = World(BY_CPU)
    vars(world).update(change)
    for _ in range(200):
        assert len(world.run(5).readers()) <= 2
    assert sorted(name for _, verb, name in world.calls if verb == "start") == sorted(world.plan.replicas)
    assert world.running() == []


@pytest.mark.parametrize("seed", range(8))
def test_after_any_history_fifteen_replicas_settle_at_the_load_and_stay_there(seed):
    draw = random.Random(seed)  # noqa: S311  # seeded
    world = World(Policy(max=15, sessions=10, scale_in_after_s=60), standbys=0)
    replicas = list(world.hosts.values())
    for _ in range(30):
        world.sessions, world.full_zones = draw.randrange(200), draw.choice(["", "", "a", "bc"])
        world.order(count=draw.choice([None, None, draw.randrange(16)]))
        world.timeline += draw.random() < 0.1
        draw.choice(replicas).lags = draw.random() < 0.3
        world.run(draw.randrange(5, 300))
    world.order(count=None)
    world.full_zones, world.sessions = "", draw.randrange(1, 150)
    for host in replicas:
        host.lags = False
    readers = len(world.run(2400).readers())
    assert world.sessions / 10 <= readers < world.sessions / 9 + 1
    world.calls.clear()
    assert world.run(600).calls == []
    assert len(world.running()) == readers


def test_a_generation_without_the_clients_keeps_its_replicas_ready_and_scales_in_slowly_after_a_switch():
    world = World(Policy(max=3, cpu_percent=60))
    assert world.running() == []

    world.has_clients = False
    assert (world.run(3600).running(), world.failing()) == (["read1", "read2", "read3"], [])

    world.has_clients = True
    assert len(world.run(600).running()) == 3
    assert world.run(3600).running() == []
