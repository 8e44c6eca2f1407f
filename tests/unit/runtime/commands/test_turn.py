"""The clients pass between two generations, and never do both accept writes (T1, T2)."""

from __future__ import annotations

from collections.abc import Callable, Iterator

import pytest
from tests.support.generations import GENERATION, IN_A_TURN, NODES, Generations
from tests.support.requests import give
from tests.support.safety import overlapping_gates
from tests.support.world import VIP

from failover_agent.adapters.http import checks
from failover_agent.core.model import Endpoint
from failover_agent.core.requests import OperatorRequest
from failover_agent.errors import PostgresFailed
from failover_agent.runtime.commands.turn import STOP_S
from primacy_base.hosts import healthy

READER = Endpoint("reader", "172.16.52.2", 5432, "reader")
POOL = Endpoint("pool", "172.16.52.3", 6432, "pool")


def two(**settings: object) -> Generations:
    made = Generations(**{"mode": "quorum", "failsafe": True, **settings})
    made.add(2, beside=1)
    return made


@pytest.fixture
def world() -> Iterator[Generations]:
    made = two()
    yield made
    assert overlapping_gates(made) == []


def routed_to(world: Generations, vip: str = VIP) -> set[int]:
    return {GENERATION[to.removeprefix("eni-")] for to in world.led.get(vip, world.tables).values()}


def bound_in(world: Generations, vip: str = VIP) -> set[int]:
    return {GENERATION[name] for name, node in world.nodes.items() if vip in node.addresses.here}


def await_writer(world: Generations, number: int) -> None:
    world.run_until(lambda: world.writers() == [number] and routed_to(world) == bound_in(world) == {number})


def fail_over(world: Generations, number: int) -> None:
    epoch = world.item(number).epoch
    world.power_off(world.holder(number))
    world.run_until(lambda: world.item(number).epoch > epoch and world.is_up(number))


def restart_agent(world: Generations, number: int) -> None:
    world.stop_agent(name := world.holder(number))
    world.start_agent(name)


def test_a_new_generation_is_healthy_without_clients_and_the_first_keeps_its_schema(
    world: Generations,
) -> None:
    green = world.nodes[world.holder(2)].agent
    status = green.cluster()

    assert (world.writers(), routed_to(world), bound_in(world)) == ([1], {1}, {1})
    assert (world.item(1).schema_version, world.item(1).epoch) == (2, 1)
    assert (world.item(2).schema_version, world.item(2).cluster) == (6, "c#2")
    assert (status["generation"], status["clients"], status["problems"]) == (2, False, [])
    assert list(healthy.problems(status, None, routed=True)) == []
    assert checks.primary(green.report())[0] == 503
    assert green.may_back_up()["serves"] is True
    assert [world.reads(name) for name in NODES[2]] == [False, True, True]


def test_a_generation_without_the_clients_fails_over_without_opening_a_gate_as_primary(
    world: Generations,
) -> None:
    fail_over(world, 2)
    restart_agent(world, 2)
    world.run(10)
    assert give(world.nodes[world.holder(2)].agent, "switchover", to="")["ok"]

    assert (world.writers(), routed_to(world), bound_in(world)) == ([1], {1}, {1})


def test_the_clients_go_there_and_back_without_waiting_for_a_poll(world: Generations) -> None:
    for turn, (old, new) in enumerate([(1, 2), (2, 1), (1, 2), (2, 1)], 1):
        began = world.clock.now()
        world.switch(old, new)

        assert (world.writers(), routed_to(world), bound_in(world)) == ([new], {new}, {new})
        assert (world.item(new).turn, world.item(new).epoch) == (turn, 1)
        assert world.clock.now() - began < 0.1
    assert world.postgres("db1").starts.count("end sessions") == 2


def test_a_later_holder_inherits_the_clients_or_their_lack(world: Generations) -> None:
    world.switch(1, 2)
    fail_over(world, 1)
    fail_over(world, 2)

    await_writer(world, 2)


def test_a_third_generation_follows_the_second_when_the_first_is_gone(world: Generations) -> None:
    world.switch(1, 2)
    for name in NODES[1]:
        world.power_off(name)
    world.stores[1].delete()
    world.run(5)
    world.add(3, beside=2)
    assert world.writers() == [2]

    world.switch(2, 3)

    await_writer(world, 3)


def test_nothing_is_taken_that_was_not_given(world: Generations) -> None:
    world.turn(1, "close")
    assert world.turn(2, "take")["ok"] is False
    world.turn(1, "reopen")
    world.switch(1, 2)
    token = world.turn(2, "close")["token"]
    assert world.turn(1, "take")["ok"] is False
    world.power_off(world.holder(1))  # its lease still shows the turn that generation 2 has had
    world.turn(2, "give", token=token)

    await_writer(world, 1)
    world.run(5)
    assert world.writers() == [1]


def test_a_turn_is_taken_once_even_while_the_giver_still_shows_it(world: Generations) -> None:
    world.switch(1, 2)
    token = world.turn(2, "close")["token"]
    for name in NODES[1]:
        world.power_off(name)

    assert give(world.nodes[world.holder(2)].agent, "turn", step="give", token=token)["clients"] is False
    world.run(10)

    assert world.writers() == []


def test_a_generation_without_the_clients_can_neither_stop_nor_give_them(world: Generations) -> None:
    green = world.nodes[world.holder(2)].agent

    assert [give(green, "turn", step=step)["ok"] for step in ("close", "give")] == [False, False]
    assert world.item(2).turn == 0


BREAKS: dict[str, Callable[[Generations], object]] = {
    "reopen": lambda world: world.turn(1, "reopen"),
    "time limit": lambda world: world.run(STOP_S + 1),
    "failover": lambda world: fail_over(world, 1),
    "restart of the agent": lambda world: restart_agent(world, 1),
    "flushed gate": lambda world: world.nodes["db1"].agent.keeper.repair_gate(),
}


@pytest.mark.parametrize("how", BREAKS)
def test_after_a_break_the_clients_are_served_and_the_old_give_fails(world: Generations, how: str) -> None:
    token = world.turn(1, "close")["token"]
    world.run(2)
    assert (world.writers(), bound_in(world), world.nodes["db1"].gate.sessions) == ([], set(), 0)

    BREAKS[how](world)

    await_writer(world, 1)
    assert world.turn(1, "give", token=token)["ok"] is False
    world.run(2)
    assert world.turn(1, "close")["ok"]
    assert world.turn(1, "give", token=token)["ok"] is False, "it belongs to the earlier stop"
    assert world.item(1).clients


def test_sessions_that_do_not_end_undo_the_stop(world: Generations, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(_self: object, _limit_s: float) -> None:
        raise PostgresFailed("a backend does not exit", hint="It is a test.")

    monkeypatch.setattr(type(world.postgres("db1")), "end_client_sessions", refuse)

    assert world.turn(1, "close")["error"] == "PostgresFailed"
    assert (world.writers(), bound_in(world)) == ([1], {1})


def test_an_order_from_a_generation_that_is_not_the_other_is_refused(world: Generations) -> None:
    for sender in ({"from": 3, "to": 1}, {"from": 2, "to": 3}):
        order = OperatorRequest("turn", {"step": "close", **sender})
        assert world.nodes["db1"].agent.handle_request(order, from_member=True)["ok"] is False
    assert world.writers() == [1]


def test_the_other_generation_takes_the_clients_even_without_a_request(world: Generations) -> None:
    world.turn(1, "give", token=world.turn(1, "close")["token"])
    for name in (*NODES[1], world.holder(2)):
        world.power_off(name)

    await_writer(world, 2)
    assert world.turn(1, "reopen") == {"ok": True, "clients": False}


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("fault", ["late_writes", "lost_answers"])
def test_the_gate_stays_closed_while_the_write_is_unanswered(
    world: Generations, fault: str, restarts: bool
) -> None:
    token = world.turn(1, "close")["token"]
    getattr(world, fault).add("db1")
    assert world.nodes["db1"].agent.keeper.clients.give(token, 2)
    if restarts:
        restart_agent(world, 1)
    ticket = world.nodes["db1"].agent.context.pending.place(OperatorRequest("turn", {"step": "reopen"}))
    world.run(1)
    assert ticket is not None
    assert (1 in world.writers(), ticket.done.is_set()) == (False, False)

    world.land_writes()
    getattr(world, fault).clear()

    await_writer(world, 2)
    world.run_until(ticket.done.is_set)
    assert ticket.result == {"clients": False}


def test_a_write_that_arrives_after_a_failover_gives_nothing(world: Generations) -> None:
    token = world.turn(1, "close")["token"]
    world.late_writes.add("db1")
    world.nodes["db1"].agent.keeper.clients.give(token, 2)
    fail_over(world, 1)
    assert world.turn(1, "reopen")["clients"] is True

    world.land_writes()
    world.run(5)

    await_writer(world, 1)


@pytest.mark.parametrize("with_host", [False, True])
@pytest.mark.parametrize("point", sorted(IN_A_TURN))
def test_a_death_at_any_step_leaves_one_writer(world: Generations, point: str, with_host: bool) -> None:
    world.die_at(point, with_host=with_host)

    world.turn(1, "give", token=world.turn(1, "close").get("token", ""))
    world.turn(2, "take")

    await_writer(world, 1 if point == "clients-stopped-before-give" else 2)
    assert len(world.died) == 1


def test_readers_follow_the_clients_and_pooled_sessions_stay_reachable() -> None:
    world = two(endpoints=(READER, POOL))
    blue = {world._members[name].address for name in NODES[1] if POOL.vip in world.nodes[name].addresses.here}

    def forwards_to(name: str) -> set[str]:
        return {
            node for plan in world.nodes[name].addresses.plans if plan.vip == POOL.vip for node in plan.nodes
        }

    assert routed_to(world, READER.vip) == bound_in(world, READER.vip) == routed_to(world, POOL.vip) == {1}
    assert len(blue) > 1
    assert all(blue <= forwards_to(name) for name in NODES[2]), "before any route moves"
    for name in NODES[1]:
        world.nodes[name].addresses.in_use |= {READER.vip, POOL.vip}

    for old, new in ((1, 2), (2, 1), (1, 2)):
        world.switch(old, new)
        world.run(0.1)
        assert routed_to(world, READER.vip) == routed_to(world, POOL.vip) == {new}
        world.run(8)
        assert (bound_in(world, READER.vip), bound_in(world, POOL.vip)) == ({new}, {1, 2})
        assert world._members["db202"].address in forwards_to("db2")

    restart_agent(world, 2)
    world.nodes["db201"].agent.loop.round()
    world.nodes["db201"].agent.endpoint_router.round()
    assert blue <= forwards_to("db201"), "before its first poll"

    world.power_off("db2")
    world.run_until(lambda: world._members["db2"].address not in forwards_to("db202"), 10)


def seize(world: Generations, number: int) -> dict[str, object]:
    return give(world.nodes[world.holder(number)].agent, "take-clients", other_is_stopped=True)


@pytest.mark.parametrize("has_taken", [False, True])
def test_a_lost_generation_that_returns_has_no_clients(world: Generations, has_taken: bool) -> None:
    token = world.turn(1, "close")["token"]
    if not has_taken:
        world.no_api |= set(NODES[2])
    world.turn(1, "give", token=token)
    world.run(2)
    assert world.item(2).clients is has_taken
    for name in NODES[2]:
        world.power_off(name)

    assert seize(world, 1) == {"ok": True, "generation": 1, "changed": True}

    await_writer(world, 1)
    world.no_api.clear()
    for name in NODES[2]:
        world.power_on(name)
    world.run_until(lambda: world.is_up(2))
    world.run(5)
    assert world.writers() == [1]
    world.switch(1, 2)
    await_writer(world, 2)


@pytest.mark.parametrize("is_reached", [True, False])
def test_the_clients_are_not_taken_from_a_running_generation(world: Generations, is_reached: bool) -> None:
    if not is_reached:
        world.cut_links |= {frozenset((a, b)) for a in NODES[1] for b in NODES[2]}

    assert seize(world, 2)["expected"] == ("stopped instances" if is_reached else "an expired lease")
    world.run(5)
    assert (world.writers(), world.item(1).epoch) == ([1], 1)


def test_the_clients_can_be_taken_when_the_other_lease_is_deleted(world: Generations) -> None:
    for name in NODES[1]:
        world.power_off(name)
    world.stores[1].delete()
    world.run(10)
    assert world.writers() == [], "a missing lease gives nothing"

    assert seize(world, 2)["ok"]

    await_writer(world, 2)


def test_only_the_generation_with_the_clients_passes_a_load_balancers_checks(world: Generations) -> None:
    def passing() -> set[int]:
        reports = {name: world.nodes[name].agent.report() for name in (*NODES[1], *NODES[2])}
        asked = (checks.reader, checks.replica)
        return {GENERATION[name] for name in reports if any(ask(reports[name])[0] == 200 for ask in asked)}

    assert passing() == {1}
    for old, new in ((1, 2), (2, 1)):
        world.switch(old, new)
        world.run_until(lambda new=new: passing() == {new}, 3)


def test_a_generation_that_gives_the_clients_up_admits_no_reader_until_they_return(
    world: Generations,
) -> None:
    def reading() -> set[int]:
        return {GENERATION[name] for name in (*NODES[1], *NODES[2]) if world.reads(name)}

    assert reading() == {1, 2}, "the new version can be tried"
    for old, new in ((1, 2), (2, 1)):
        world.switch(old, new)
        world.run_until(lambda new=new: reading() == {new}, 3)
        fail_over(world, old)
        assert reading() == {new}


def test_no_password_is_published_while_the_clients_are_stopped(world: Generations) -> None:
    blue = world.nodes[world.holder(1)].agent

    world.turn(1, "close")
    assert blue.may_back_up()["clients"] is False
    world.turn(1, "reopen")
    assert blue.may_back_up()["clients"] is True
