"""The holder's agent is restarted on purpose: nobody takes over, and no session ends (L8)."""

from __future__ import annotations

import pytest
from tests.support.quorum import BALANCED, GATE_S, SUSPECT_S, nothing_is_lost, quorum
from tests.support.safety import overlapping_gates
from tests.support.world import World

from failover_agent.core.model import Mode
from failover_agent.core.timings import RESTART_TTL_S
from failover_agent.runtime.lease import restart

RIGHT_S = BALANCED.ttl_s - BALANCED.margin_s  # of a renewal, from its sending
LONG_S = RESTART_TTL_S - BALANCED.margin_s - 0.1  # nearly all of an extended lease


def three() -> World:
    return quorum("db1", "db2", "db3", k=1, failsafe=True)


def away(world: World, seconds: float, name: str = "db1") -> None:
    """Its agent ends, and the next one begins `seconds` later."""
    world.end_agent(name)
    world.run(seconds)
    world.start_agent(name)


@pytest.mark.parametrize("failsafe", [True, False])
@pytest.mark.parametrize("mode", ["async", "quorum", "strict"])
@pytest.mark.parametrize("seconds", [0.3, SUSPECT_S + 0.5, BALANCED.ttl_s + 1, LONG_S])
def test_a_restart_within_the_extended_lease_changes_nothing(
    mode: Mode, seconds: float, failsafe: bool
) -> None:
    world = World("db1", "db2", "db3", mode=mode, failsafe=failsafe)
    assert world.bring_up() == "db1"
    world.run(10.3)
    gate = world.nodes["db1"].gate
    opened, sessions, item = len(gate.openings), gate.sessions, world.lease()

    away(world, seconds)
    world.nodes["db1"].agent.loop.round()  # before any renewal, as in `Agent.run`
    world.run(BALANCED.ttl_s)

    assert len(gate.openings) == opened, "never shut in between"
    assert gate.sessions > sessions
    assert gate.is_open()
    assert (world.lease().epoch, world.lease().sync) == (item.epoch, item.sync)
    assert not world.said("sealed")
    assert not world.said("sessions-ended")


def test_the_next_run_needs_no_standby_to_serve_and_to_restore_the_usual_timings() -> None:
    world = three()
    gate = world.nodes["db1"].gate
    opened = len(gate.openings)
    world.cut_links |= {frozenset(("db1", "db2")), frozenset(("db1", "db3"))}

    away(world, BALANCED.ttl_s)
    world.run(BALANCED.beat_s)

    assert (world.lease().ttl_s, world.lease().suspect_after_s) == (BALANCED.ttl_s, SUSPECT_S)
    assert len(gate.openings) == opened
    assert gate.is_open()


def test_a_run_that_is_slow_between_its_start_and_its_first_round_keeps_the_lease() -> None:
    world = three()
    away(world, 1)
    world.stop_agent("db1")
    world.run(BALANCED.ttl_s + 1)
    world.nodes["db1"].agent_stopped = False
    world.run(BALANCED.ttl_s)

    assert (world.primary(), world.lease().epoch) == ("db1", 1)
    assert not world.said("lease-lost")


def test_the_extension_stays_until_the_next_run_reaches_dynamodb() -> None:
    world = quorum("db1", "db2", "db3", k=1, failsafe=False)
    world.end_agent("db1")
    world.no_api.add("db1")
    world.start_agent("db1")
    world.run(BALANCED.ttl_s + 1)
    assert world.nodes["db1"].gate.is_open()

    world.no_api.clear()
    world.run(BALANCED.beat_s)

    assert (world.lease().epoch, world.lease().ttl_s) == (1, BALANCED.ttl_s)


def test_once_the_agent_is_back_a_failover_is_as_quick_as_ever() -> None:
    world = three()
    away(world, 1)
    world.run(BALANCED.beat_s)

    world.stop_agent("db1")
    world.run(SUSPECT_S + 1.5)

    assert world.primary() in ("db2", "db3")
    assert overlapping_gates(world) == []


def test_a_life_that_is_killed_extends_nothing_and_its_gate_shuts_before_anybody_suspects() -> None:
    world = three()
    killed = world.clock.time
    world.stop_agent("db1")
    world.run(BALANCED.ttl_s)

    assert world.nodes["db1"].gate.openings[-1].end <= killed + GATE_S
    assert world.primary() in ("db2", "db3")


def test_the_lease_is_not_extended_for_an_agent_that_ends_for_good() -> None:
    world = three()
    world.end_agent("db1", for_good=True)
    ended = world.clock.time
    world.run(SUSPECT_S + 1.5)

    assert world.nodes["db1"].gate.openings[-1].end <= ended + GATE_S
    assert world.primary() in ("db2", "db3")


@pytest.mark.parametrize("host_dies", [True, False])
def test_an_agent_that_does_not_come_back_is_waited_for_only_until_the_extension_ends(
    host_dies: bool,
) -> None:
    world = three()
    world.end_agent("db1")
    ended = world.clock.time
    if host_dies:
        world.power_off("db1")
    world.run(LONG_S)
    assert world.lease().epoch == 1
    assert world.nodes["db1"].gate.is_open() or host_dies

    world.run_until(lambda: any(world.acknowledges(name) for name in ("db2", "db3")))

    assert RESTART_TTL_S <= world.clock.time - ended < RESTART_TTL_S + SUSPECT_S
    assert overlapping_gates(world) == []
    assert nothing_is_lost(world)


def test_standbys_whose_agents_restart_meanwhile_wait_all_the_same() -> None:
    world = three()
    world.end_agent("db1")
    for name in ("db2", "db3"):
        world.stop_agent(name)
        world.start_agent(name)
    world.run(LONG_S)

    assert not world.said("sealed")
    world.start_agent("db1")
    world.run(BALANCED.ttl_s)
    assert (world.primary(), world.lease().epoch) == ("db1", 1)


def test_the_lease_is_not_extended_for_a_holder_that_serves_no_client() -> None:
    world = three()
    world.nodes["db1"].agent.keeper.shut()
    world.end_agent("db1")

    assert world.lease().ttl_s == BALANCED.ttl_s


def test_an_extension_that_dynamodb_has_not_confirmed_holds_nothing_open() -> None:
    world = three()
    world.no_api.add("db1")
    ended = world.clock.time
    world.end_agent("db1")
    world.run(BALANCED.ttl_s)

    assert world.nodes["db1"].gate.openings[-1].end <= ended + GATE_S
    assert world.primary() in ("db2", "db3")


def test_readers_stay_while_the_agent_of_their_standby_restarts() -> None:
    world = three()
    gate = world.nodes["db2"].gate
    opened = len(gate.openings)

    away(world, LONG_S, "db2")
    world.run(BALANCED.ttl_s)

    assert world.reads("db2")
    assert len(gate.openings) == opened


def test_the_next_run_closes_the_gate_of_a_standby_that_no_longer_follows() -> None:
    world = three()
    world.end_agent("db2")
    world.postmaster_dies("db2")
    world.start_agent("db2")

    world.nodes["db2"].agent.loop.round()

    assert not world.nodes["db2"].gate.is_open()


def test_a_change_during_the_agents_restart_is_applied_without_closing_the_gate() -> None:
    """A standby came back: to name it in the lease, a gate that the new life did not drive yet was shut."""
    world = three()
    world.lagging.add("db3")
    world.run(10)
    assert world.lease().sync.members == ("db2",)
    gate = world.nodes["db1"].gate
    opened = len(gate.openings)

    world.end_agent("db1")
    world.lagging.discard("db3")
    world.run(1)
    world.start_agent("db1")
    world.run(BALANCED.ttl_s)

    assert world.lease().sync.members == ("db2", "db3")
    assert len(gate.openings) == opened
    assert not world.said("sessions-ended", by="db1")


@pytest.mark.parametrize("mode", ["async", "quorum"])
def test_a_primary_that_once_let_readers_in_as_a_standby_is_restarted_as_calmly(mode: Mode) -> None:
    """→ the note of its readers, older than its promotion, undid what its clients had been let in by."""
    world = World("db1", "db2", "db3", mode=mode, failsafe=True)
    assert world.bring_up() == "db1"
    world.run(3)
    assert world.reads("db2")
    assert world.reads("db3")
    world.power_off("db1")
    world.run_until(lambda: world.acknowledges("db2") or world.acknowledges("db3"))
    world.run(3)
    name = world.primary()
    world.events.clear()

    away(world, 0.5, name)
    world.run(BALANCED.ttl_s)

    assert world.primary() == name
    assert not world.said("sessions-ended", by=name)


def test_the_gate_is_never_open_for_longer_than_the_state_file_says() -> None:
    """The agent may be killed at any moment, and a released one that follows trusts the file."""
    world = three()

    assert restart.extend(world.nodes["db1"].agent.keeper._lease)

    saved = world.nodes["db1"].run_files.load("lease") or {}
    assert world.clock.time + LONG_S < world.nodes["db1"].gate.openings[-1].end
    assert world.nodes["db1"].gate.openings[-1].end <= float(str(saved["valid_until"]))


def test_a_lease_that_the_next_run_releases_is_offered_for_the_usual_ttl() -> None:
    world = three()
    away(world, 1)

    assert world.nodes["db1"].agent.keeper.release("db2")

    assert world.lease().ttl_s == BALANCED.ttl_s


def test_a_gate_that_outlasts_the_state_file_closes_before_a_lower_ttl_is_written() -> None:
    """The state file predates the last renewal. The next run stalls after `begin`."""
    world = three()
    assert restart.extend(world.nodes["db1"].agent.keeper._lease)
    notes = world.nodes["db1"].run_files
    notes.save("lease", dict(notes.load("lease") or {}) | {"valid_until": world.clock.time + RIGHT_S})
    world.stop_agent("db1")
    world.run(BALANCED.ttl_s + 1)

    world.start_agent("db1")
    world.stop_agent("db1")
    world.run_until(lambda: any(world.acknowledges(name) for name in ("db2", "db3")))

    assert not world.nodes["db1"].gate.is_open()
    assert overlapping_gates(world) == []
