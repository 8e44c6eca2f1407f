"""The primary tickles the clients of a failed node, when their answers can reach it (R2)."""

from __future__ import annotations

import pytest
from tests.support.requests import place
from tests.support.world import VIP, World
from tests.unit.runtime.test_endpoint_router import POOL, READER, passed_to, with_readers

from failover_agent.core.model import Endpoint, ServerState
from failover_agent.core.network import connection_reset
from failover_agent.core.network.connection_reset import Connection
from failover_agent.errors import ClientsNotTold
from failover_agent.runtime.connection_reset import KEPT_S

CLIENTS = (Connection(VIP, 5432, "10.0.11.7", 40112), Connection(VIP, 9999, "10.0.12.7", 40114))


def with_clients() -> World:
    world = World("db1", "db2")
    world.bring_up()
    world.nodes["db1"].clients.here = list(CLIENTS)
    world.run(5)
    return world


def lose_the_primary(world: World) -> None:
    world.power_off("db1")
    world.run_until(lambda: world.nodes["db2"].agent.report().serving)


def test_resets_are_sent_a_few_times_and_then_stop() -> None:
    world = with_clients()
    assert world.nodes["db2"].clients.tickled == []

    lose_the_primary(world)
    world.run(0.1)
    assert world.nodes["db2"].clients.tickled == [CLIENTS] * 2, "as it serves, and as its route is accepted"

    world.run(60)
    assert world.nodes["db2"].clients.tickled == [CLIENTS] * (1 + len(connection_reset.AFTER_S))


def is_tickled_within(world: World, seconds: float, by: str, clients=CLIENTS) -> bool:
    tickled = world.nodes[by].clients.tickled
    tickled.clear()
    world.run(seconds)
    return clients in tickled


def test_resets_are_repeated_for_as_long_as_only_forwarding_can_bring_the_answers() -> None:
    world = with_clients()
    world.no_ec2 |= {"db1", "db2"}
    lose_the_primary(world)
    world.run(0.6)
    assert CLIENTS in world.nodes["db2"].clients.tickled

    world.run(KEPT_S)
    assert is_tickled_within(world, connection_reset.UNROUTED_EVERY_S + 0.1, "db2")

    world.no_ec2.clear()
    world.run_until(lambda: set(world.tables.values()) == {"eni-db2"})
    world.run(10)
    assert not is_tickled_within(world, 10, "db2")


def test_clients_of_a_primary_are_reset_by_its_second_successor_if_the_first_had_no_route() -> None:
    world = World("db1", "db2", "db3")
    world.bring_up()
    world.nodes["db1"].clients.here = list(CLIENTS)
    world.run(5)
    world.no_ec2 |= set(world.nodes)
    lose_the_primary(world)
    world.run(5)

    world.power_off("db2")
    world.run_until(lambda: world.acknowledges("db3"))
    world.run(1)

    assert CLIENTS in world.nodes["db3"].clients.tickled


def lose_the_store_and_the_standby(world: World) -> None:
    world.no_api |= set(world.nodes)
    world.run(10)
    world.cut_links.add(frozenset(world.nodes))
    world.run_until(lambda: world.postgres("db1").state is ServerState.STOPPED)
    world.cut_links.clear()


def crash(world: World) -> None:
    world.power_off("db2")
    world.postmaster_dies("db1")


def reboot(world: World) -> None:
    for name in world.nodes:
        world.power_off(name)
    world.nodes["db1"].clients.here = []
    world.power_on("db1")


@pytest.mark.parametrize("interruption", [lose_the_store_and_the_standby, crash, reboot])
def test_a_primary_that_serves_again_resets_its_own_former_clients(interruption) -> None:
    world = World("db1", "db2", mode="quorum", failsafe=True)
    world.bring_up()
    clients = world.nodes["db1"].clients
    clients.here = list(CLIENTS)
    world.postgres("db1").replays_for_s = 1.0
    world.run(10)
    assert clients.tickled == []

    interruption(world)
    clients.here = []
    world.run_until(lambda: world.acknowledges("db1"))
    world.run(1)

    assert CLIENTS in clients.tickled


def test_a_restart_of_the_agent_tickles_no_client() -> None:
    world = with_clients()

    world.end_agent("db1")
    world.start_agent("db1")
    world.run(10)

    assert world.nodes["db1"].clients.tickled == []


def test_resets_are_repeated_while_a_route_that_ec2_has_accepted_stays_where_it_was() -> None:
    world = with_clients()
    lose_the_primary(world)
    for _ in range(40):
        world.tables |= dict.fromkeys(world.tables, "eni-db1")
        world.run(0.5)
    tickled = world.nodes["db2"].clients.tickled
    tickled.clear()

    world.run(5)

    assert CLIENTS in tickled


def test_a_connection_that_was_closed_before_is_not_reset() -> None:
    world = with_clients()
    world.nodes["db1"].clients.here.pop()
    world.run(5)

    lose_the_primary(world)
    world.run(0.1)

    assert set(world.nodes["db2"].clients.tickled) == {CLIENTS[:1]}


def test_a_connection_opened_after_the_last_report_is_reset_too() -> None:
    world = with_clients()
    newest, survivor = Connection(VIP, 5432, "10.0.13.7", 40116), world.nodes["db2"]
    survivor.clients.announced[survivor.agent.context.settings.others[0].address].append(newest)

    lose_the_primary(world)
    world.run(0.1)

    assert survivor.clients.tickled[:2] == [CLIENTS, (newest,)]


def with_a_session_on_each_node(endpoint: Endpoint) -> World:
    world = with_readers("db1", "db2", "db3", endpoint=endpoint)
    for port, node in enumerate(world.nodes.values(), 40001):
        node.clients.here = [Connection(endpoint.vip, endpoint.port, "10.0.11.7", port)]
    world.run(5)
    return world


def tickled(world: World) -> set[Connection]:
    return {one for node in world.nodes.values() for some in node.clients.tickled for one in some}


@pytest.mark.parametrize(("endpoint", "lost"), [(READER, "db2"), (POOL, "db2"), (POOL, "db1")])
def test_only_the_lost_nodes_sessions_are_reset_as_soon_as_their_address_has_moved(
    endpoint: Endpoint, lost: str
) -> None:
    world = with_a_session_on_each_node(endpoint)
    assert f"eni-{lost}" in world.led[endpoint.vip].values()

    world.power_off(lost)
    took_s = world.run_until(lambda: f"eni-{lost}" not in world.led[endpoint.vip].values())
    world.run(0.2)

    assert tickled(world) == set(world.nodes[lost].clients.here)
    assert took_s < 2.5 or lost == "db1"  # that of an async primary follows the takeover
    assert not any(lost in passed_to(world, name) for name in world.nodes.keys() - {lost})


def test_a_lost_standbys_readers_are_tickled_until_it_is_back_if_their_route_cannot_move() -> None:
    world = with_a_session_on_each_node(READER)
    readers = tuple(world.nodes["db2"].clients.here)
    world.no_ec2 |= set(world.nodes)

    world.power_off("db2")
    world.run(20)
    assert is_tickled_within(world, connection_reset.UNROUTED_EVERY_S + 0.1, "db1", readers)

    world.power_on("db2")
    world.run(20)
    assert not is_tickled_within(world, 10, "db1", readers)


def test_a_switchover_tickles_no_session_of_a_pooler() -> None:
    world = with_a_session_on_each_node(POOL)

    place(world.nodes["db1"].agent, "switchover", to="db2")
    world.run(20)

    assert world.acknowledges("db2")
    assert tickled(world) == set()


def test_an_older_primary_reports_no_clients_and_is_still_replaced() -> None:
    world = with_clients()
    world.older = ("db1",)
    world.run(5)

    lose_the_primary(world)
    world.run(20)

    assert world.acknowledges("db2")
    assert world.nodes["db2"].clients.tickled == []


def test_a_node_that_may_not_tickle_serves_and_says_so() -> None:
    world = with_clients()
    world.nodes["db2"].clients.may_send = False

    lose_the_primary(world)
    world.run(1)

    assert world.acknowledges("db2")
    assert ClientsNotTold in map(type, world.nodes["db2"].agent.problems())


def test_only_members_receive_the_list_of_clients() -> None:
    primary = with_clients().nodes["db1"].agent

    assert connection_reset.understood(primary.report_to_standby().clients, frozenset([VIP])) == CLIENTS
    assert primary.report().clients == ()


@pytest.mark.parametrize(
    "line",
    ["10.0.11.4 5432 10.0.11.7 40112", f"{VIP} 5432 10.0.11.7 70000", f"{VIP} x 10.0.11.7 40112", VIP, ""],
)
def test_nothing_is_sent_in_the_name_of_another_address_or_for_what_is_no_connection(line: str) -> None:
    assert connection_reset.understood([line], frozenset([VIP])) == ()


def test_a_report_names_only_so_many() -> None:
    many = [Connection(VIP, 5432, "10.0.11.7", port) for port in range(1, 2 * connection_reset.MOST_REPORTED)]

    (line,) = connection_reset.encode(many)

    assert len(line.split()) == 3 + connection_reset.MOST_REPORTED
