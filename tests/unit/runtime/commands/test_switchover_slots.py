"""A switchover keeps the logical slots that it can, and loses the others only with consent."""

from __future__ import annotations

from dataclasses import replace

import pytest
from tests.support.operator import Operator, run_while_commands_wait
from tests.support.requests import give
from tests.support.world import World

from failover_agent.core.model import Unknown
from failover_agent.core.replication.slots import Slot
from failover_agent.errors import AgentError
from failover_agent.runtime.commands.long_waits import SLOTS_STALLED_S
from failover_agent.runtime.commands.registry import COMMANDS
from primacy.node.control_client import Refused
from primacy_base.common.switchover_loss import SwitchoverLoss

PLAIN = Slot("plain", 50, logical=True)
CDC = Slot("cdc", 50, logical=True, failover=True, confirmed=60)
READY = replace(CDC, synced=True, confirmed=50)
BEGUN = replace(READY, lsn=1000, temporary=True)


@pytest.fixture
def world(monkeypatch: pytest.MonkeyPatch) -> World:
    made = World("db1", "db2", "db3")
    made.bring_up()
    made.postgres("db1").disk.end += 1 << 34
    made.run(5)
    run_while_commands_wait(made, monkeypatch)
    return made


def have(world: World, **slots: Slot) -> None:
    for name, slot in slots.items():
        world.postgres(name).logical = (slot,)
    world.run(5)


@pytest.mark.parametrize("ready", ["db2", "db3"])
def test_the_standby_that_has_the_slots_is_chosen(world: World, ready: str) -> None:
    have(world, db1=CDC, **{ready: READY})
    operator = Operator(world)

    checked = operator.order("switchover-check")
    done = operator.switch_over(may_lose=[])

    assert SwitchoverLoss.of(checked).slots_at_risk == []
    assert (checked["target"], done["target"], operator.shown) == (ready, ready, [])


def test_the_replay_of_the_standby_that_has_the_slots_is_awaited(world: World) -> None:
    have(world, db1=CDC, db3=READY)
    world.postgres("db3").fall_behind(2 * SLOTS_STALLED_S)

    assert Operator(world).switch_over()["target"] == "db3"


def test_a_standby_whose_replay_stands_still_does_not_prevent_the_switchover(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    have(world, db1=CDC, db3=READY)
    stuck = world.postgres("db3")
    monkeypatch.setattr(type(stuck), "_left_s", lambda postgres: 30.0 if postgres is stuck else 0.0)
    world.clients_write = False

    done = Operator(world).switch_over()

    assert (done["target"], done["lost_logical_slots"]) == ("db2", ["cdc"])


def test_a_slot_is_awaited_for_as_long_as_it_advances(world: World) -> None:
    have(world, db1=CDC, db2=BEGUN)
    operator = Operator(world)
    began = world.clock.now()

    def consume() -> None:
        (slot,) = world.postgres("db1").logical
        world.postgres("db1").logical = (replace(slot, lsn=slot.lsn + 40),)
        if slot.lsn >= BEGUN.lsn:
            world.postgres("db2").logical = (READY,)

    operator.between_requests = consume

    assert operator.switch_over(may_lose=[])["target"] == "db2"
    assert world.clock.now() - began > 2 * SLOTS_STALLED_S


def test_an_earlier_wait_in_vain_does_not_shorten_one_that_follows_a_replay(world: World) -> None:
    have(world, db1=CDC)
    operator = Operator(world)
    with pytest.raises(Refused):
        operator.switch_over("db2", may_lose=[])

    def synchronize_once_awaited() -> None:
        if any(CDC.name in line for line in operator.shown):
            world.postgres("db2").logical = (READY,)

    operator.shown.clear()
    operator.between_requests = synchronize_once_awaited
    world.postgres("db2").fall_behind(30)

    assert operator.switch_over("db2")["lost_logical_slots"] == []


@pytest.mark.parametrize(
    ("slot", "max_wait_s", "waits_s"), [(PLAIN, 1000, 0), (CDC, 1000, 45), (CDC, 10, 10)]
)
def test_an_operators_switchover_goes_ahead_and_names_the_loss(
    world: World, slot: Slot, max_wait_s: float, waits_s: float
) -> None:
    have(world, db1=slot)
    began = world.clock.now()

    done = Operator(world).switch_over(max_wait_s=max_wait_s)

    assert done["lost_logical_slots"] == [slot.name]
    assert waits_s <= world.clock.now() - began < waits_s + 15


@pytest.mark.guard
@pytest.mark.parametrize("slot", [PLAIN, CDC])
def test_no_slot_is_lost_without_consent_even_if_it_is_new(world: World, slot: Slot) -> None:
    world.postgres("db1").logical = (slot,)

    with pytest.raises(Refused) as refused:
        Operator(world).switch_over(may_lose=["another"])

    assert (refused.value.kind, world.primary(), world.lease().epoch) == ("LogicalSlotsLost", "db1", 1)
    assert Operator(world).switch_over(may_lose=[slot.name])["lost_logical_slots"] == [slot.name]


@pytest.mark.guard
def test_slots_that_cannot_be_read_are_not_taken_for_none(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(type(world.postgres("db1")), "slots", lambda _: Unknown("no answer"))

    with pytest.raises(AgentError):
        Operator(world).switch_over(may_lose=[])

    assert world.primary() == "db1"


def test_the_successors_slot_has_the_confirmed_position_when_its_gate_opens(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    have(world, db1=CDC, db2=READY)
    keeper = world.nodes["db2"].agent.context.keeper
    serve = keeper.serve
    at_opening = []

    def look_and_serve(epoch: int) -> None:
        at_opening.append(world.postgres("db2").logical[0].confirmed)
        serve(epoch)

    monkeypatch.setattr(keeper, "serve", look_and_serve)
    Operator(world).switch_over("db2")

    assert at_opening[0] == CDC.confirmed


@pytest.mark.parametrize("fault", ["an older agent", "its agent restarts", "PostgreSQL is too slow"])
def test_a_successor_that_cannot_advance_its_slots_still_serves(
    world: World, monkeypatch: pytest.MonkeyPatch, fault: str
) -> None:
    have(world, db1=CDC, db2=READY)
    answers = {"an older agent": {"ok": False}, "its agent restarts": {"ok": True}}
    if fault in answers:
        monkeypatch.setattr(COMMANDS["confirmed-slots"], "execute", lambda _: answers[fault])
    else:
        world.postgres("db2").refuse_slots = True

    assert Operator(world).switch_over("db2")["target"] == "db2"
    assert world.postgres("db2").logical == (READY,)


@pytest.mark.guard
@pytest.mark.parametrize(("epoch", "position", "confirmed"), [(1, 60, 60), (0, 60, 50), (1, 1 << 50, 50)])
def test_after_a_crash_in_the_handover_no_slot_skips_changes(
    world: World, epoch: int, position: int, confirmed: int
) -> None:
    """The primary has sent its positions, which may be old or beyond the WAL that a standby has."""
    have(world, db1=CDC, db2=READY, db3=READY)
    for name in ("db2", "db3"):
        give(world.nodes[name].agent, "confirmed-slots", epoch=epoch, positions={"cdc": position})

    world.power_off("db1")
    world.run_until(lambda: world.acknowledges("db2") or world.acknowledges("db3"))

    assert world.postgres(world.primary()).logical[0].confirmed == confirmed


def test_without_failover_slots_the_handover_asks_nothing_more(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    have(world, db1=PLAIN)
    for kind in ("confirmed-slots", "sync-slots"):
        monkeypatch.setattr(COMMANDS[kind], "execute", lambda _: pytest.fail("it was asked"))

    assert Operator(world).switch_over("db2")["target"] == "db2"
