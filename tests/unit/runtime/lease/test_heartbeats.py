"""Where members answer pulses a dead primary is missed sooner, and less has to be looked at meanwhile."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from tests.support.quorum import BALANCED, SUSPECT_S, nothing_is_lost, quorum
from tests.support.safety import overlapping_gates
from tests.support.world import World

from failover_agent.core.timings import gate_margin_s

SOON_S = BALANCED.pulse_suspect_after_s


def outage(world: World, hurt: Callable[[str], None]) -> float:
    """Seconds until another node serves after db1 was hurt."""
    began = world.clock.time
    hurt("db1")
    world.run_until(lambda: any(world.acknowledges(name) for name in ("db2", "db3")))
    assert overlapping_gates(world) == []
    assert nothing_is_lost(world)
    return world.clock.time - began


@pytest.mark.parametrize("how", ["power_off", "freeze", "stop_agent"])
def test_a_holder_whose_heartbeats_end_is_replaced_sooner(how: str) -> None:
    world = quorum("db1", "db2", "db3", k=1, heartbeats=True)

    assert world.lease().suspect_after_s == SOON_S
    assert SOON_S - BALANCED.pulse_s <= outage(world, getattr(world, how)) < SOON_S + 0.4


def test_where_one_member_answers_none_todays_timings_hold() -> None:
    world = World("db1", "db2", "db3", mode="quorum", heartbeats=True)
    world.deaf.add("db3")
    world.bring_up()
    world.run(10)

    assert world.lease().suspect_after_s == SUSPECT_S
    assert outage(world, world.power_off) >= SUSPECT_S - BALANCED.ask_s


def test_the_gate_shuts_before_members_may_suspect_an_unreachable_holder() -> None:
    world = quorum("db1", "db2", "db3", k=1, heartbeats=True)
    last_heard = world.clock.time
    world.no_api.add("db1")
    world.cut_links |= {frozenset(("db1", other)) for other in ("db2", "db3")}
    world.run(BALANCED.ttl_s)

    assert world.nodes["db1"].gate.openings[-1].end <= last_heard + SOON_S - gate_margin_s(SOON_S)
    assert overlapping_gates(world) == []


def test_a_silent_network_of_one_second_moves_nothing_and_ends_no_session() -> None:
    world = quorum("db1", "db2", "db3", k=1, heartbeats=True)
    gate = world.nodes["db1"].gate
    openings, links = len(gate.openings), {frozenset(("db1", other)) for other in ("db2", "db3")}
    for _ in range(5):
        world.no_api.add("db1")
        world.cut_links |= links
        world.run(1.0)
        world.no_api.clear()
        world.cut_links -= links
        world.run(3.0)

    assert world.lease().epoch == 1
    assert len(gate.openings) == openings, "never shut"


def test_a_member_reads_the_lease_once_per_renewal_while_heartbeats_arrive_and_at_once_when_they_end() -> (
    None
):
    world = quorum("db1", "db2", "db3", k=1, heartbeats=True)
    store = world.nodes["db2"].store
    before = store.reads
    world.run(20 * BALANCED.beat_s)
    assert store.reads - before <= 21

    world.deaf.add("db2")
    before = store.reads
    world.run(20 * BALANCED.beat_s)

    assert store.reads - before >= 20 * BALANCED.beat_s / BALANCED.poll_s - 5
