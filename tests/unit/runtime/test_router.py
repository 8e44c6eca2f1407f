"""When the route tables are read and when they are written (R1)."""

from __future__ import annotations

import threading
from itertools import pairwise

import pytest
from tests.support.egress import NodeRoutes
from tests.support.inline import Inline
from tests.support.requests import place
from tests.support.world import World

from failover_agent.core.model import Endpoint, Unknown
from failover_agent.errors import RouteTableMissing
from failover_agent.runtime.egress.watch import POLL_S
from failover_agent.runtime.routes import CHANGING_S, RECONCILE_S, THROTTLED_CHANGE_S, THROTTLED_READ_S
from primacy_base.common.threads import Threads, Work

READER = Endpoint("reader", "172.16.52.2", 5432, "reader")
POOL = Endpoint("pool", "172.16.52.3", 9999, "pool")


def routes(world: World, name: str) -> NodeRoutes:
    found = world.nodes[name].agent.context.ports.routes
    assert isinstance(found, NodeRoutes)
    return found


def with_all_endpoints() -> World:
    world = World("db1", "db2", "db3", heartbeats=True, endpoints=(READER, POOL))
    world.bring_up()
    world.run(CHANGING_S + 20)
    for name in world.nodes:
        routes(world, name).calls.clear()
    return world


def count(world: World, kind: str, name: str) -> int:
    return [made for made, _ in routes(world, name).calls].count(kind)


def throttle(world: World, kind: str) -> None:
    for name in world.nodes:
        routes(world, name).throttled.add(kind)


def test_a_new_holder_moves_every_endpoint_although_no_read_is_answered() -> None:
    world = with_all_endpoints()
    throttle(world, "look")
    world.power_off("db1")

    world.run_until(lambda: set(world.tables.values()) == {"eni-db2"}, limit_s=10)
    world.run_until(lambda: set(world.led[READER.vip].values()) == {"eni-db3"}, limit_s=20)
    world.run_until(lambda: "eni-db1" not in world.led[POOL.vip].values(), limit_s=10)
    assert world.nodes["db2"].agent.ask_for_pacemaker("route", "")[0] == 0


def test_after_a_power_loss_both_routers_are_woken_before_the_promotion() -> None:
    world = with_all_endpoints()
    woken = []
    for name in ("db2", "db3"):
        context = world.nodes[name].agent.context
        wakers = (context.routes_waker, context.endpoints_waker)
        world.postgres(name).when_promoted = lambda w=wakers: woken.extend(one.is_set() for one in w)  # type: ignore[misc]

    world.power_off("db1")
    world.run_until(lambda: bool(woken))

    assert woken == [True, True]


def test_a_read_that_hangs_delays_no_route_change(monkeypatch: pytest.MonkeyPatch) -> None:
    world = World("db1", "db2")
    world.bring_up()
    asked, answer, timed_out = threading.Event(), threading.Event(), threading.Event()

    def hangs(*_: object) -> Unknown:
        asked.set()
        if not answer.wait(30):
            timed_out.set()
            answer.set()
        return Unknown("no answer")

    def start(_: Inline, name: str, work: Work) -> None:
        if name == "read-routes":
            Threads().start(name, work)
        else:
            work()

    monkeypatch.setattr(NodeRoutes, "read", hangs)
    monkeypatch.setattr(Inline, "start", start)
    world.run(2 * RECONCILE_S)
    assert asked.wait(30)
    world.power_off("db1")

    world.run_until(lambda: set(world.tables.values()) == {"eni-db2"})

    answer.set()
    assert not timed_out.is_set()


def test_a_holder_that_has_never_read_the_tables_replaces_a_lost_reader() -> None:
    world = with_all_endpoints()
    world.stop_agent("db1")
    world.start_agent("db1")
    throttle(world, "look")
    world.power_off("db2")

    world.run_until(lambda: set(world.led[READER.vip].values()) == {"eni-db3"}, limit_s=20)


def test_throttled_reads_back_off_with_jitter_and_are_not_relayed() -> None:
    world = with_all_endpoints()
    throttle(world, "look")
    world.run(180)

    moments = {name: [at for _, at in routes(world, name).calls] for name in world.nodes}
    assert all(180 / THROTTLED_READ_S / 2 < len(made) < 15 for made in moments.values())
    assert len({round(b - a) for a, b in pairwise(moments["db1"][3:])}) > 2
    assert all(node.agent.report().reaches_ec2 for node in world.nodes.values())


def test_throttled_changes_back_off_and_are_not_relayed() -> None:
    world = with_all_endpoints()
    throttle(world, "point")
    world.tables["rtb-a"] = "eni-stranger"
    world.run(60)
    assert 0 < count(world, "point", "db1") < 30
    assert count(world, "point", "db2") + count(world, "point", "db3") == 0

    routes(world, "db1").throttled.clear()
    world.run_until(lambda: world.tables["rtb-a"] == "eni-db1", limit_s=THROTTLED_CHANGE_S + 1)


def test_changes_that_ec2_refuses_back_off_too(monkeypatch: pytest.MonkeyPatch) -> None:
    world, calls = with_all_endpoints(), []

    def refuse(*call: object) -> None:
        calls.append(call)
        raise RouteTableMissing("rtb-a does not exist", hint="Run site.yml.")

    monkeypatch.setattr(type(routes(world, "db1")), "point", refuse)
    world.tables["rtb-a"] = "eni-stranger"
    world.run(60)

    assert 0 < len(calls) < 30


@pytest.mark.parametrize("is_deleted", [True, False])
def test_a_table_that_reads_lack_is_set_once_and_holds_up_no_takeover(is_deleted, monkeypatch) -> None:
    world, read, point = with_all_endpoints(), NodeRoutes.read, NodeRoutes.point

    def read_without(self, vips):
        return {
            v: {t: to for t, to in found.items() if t != "rtb-a"} for v, found in read(self, vips).items()
        }

    def refuse(self, table, *route):
        if is_deleted and table == "rtb-a":
            raise RouteTableMissing("rtb-a does not exist", hint="Run site.yml.")
        return point(self, table, *route)

    monkeypatch.setattr(NodeRoutes, "read", read_without)
    monkeypatch.setattr(NodeRoutes, "point", refuse)
    world.run(CHANGING_S + 1)
    assert RouteTableMissing in map(type, world.nodes["db1"].agent.problems())
    monkeypatch.setattr(NodeRoutes, "read", read)
    throttle(world, "look")
    world.power_off("db1")
    world.run(15)

    assert world.nodes["db2"].agent.ask_for_pacemaker("route-monitor", "")[0] == 0
    assert (world.tables["rtb-a"], world.tables["rtb-b"]) == (
        "eni-db1" if is_deleted else "eni-db2",
        "eni-db2",
    )


def test_an_idle_cluster_reads_the_tables_rarely_whatever_its_endpoints() -> None:
    world = with_all_endpoints()
    world.run(120)

    nat_watch = 3 * 3600 / POLL_S
    assert 30 * sum(count(world, "look", name) for name in world.nodes) + nat_watch <= 3178 / 5


def test_a_late_change_by_the_old_holder_is_repaired_sooner_than_an_idle_holder_reads() -> None:
    world = with_all_endpoints()
    world.power_off("db1")
    world.run_until(lambda: set(world.tables.values()) == {"eni-db2"})

    for _ in range(3):
        world.tables["rtb-a"] = "eni-db1"
        world.run_until(lambda: world.tables["rtb-a"] == "eni-db2", limit_s=RECONCILE_S + 0.5)


def test_a_new_holder_that_cannot_read_repeats_its_changes_for_a_limited_time() -> None:
    world = with_all_endpoints()
    throttle(world, "look")
    world.power_off("db1")
    world.run_until(lambda: set(world.tables.values()) == {"eni-db2"})
    world.run(20)

    tables = (world.tables, world.led[READER.vip], world.led[POOL.vip])
    for table in tables:
        table["rtb-a"] = "eni-db1"
    world.run_until(lambda: all(table["rtb-a"] != "eni-db1" for table in tables), limit_s=15)

    world.run(CHANGING_S)
    assert count(world, "point", "db2") <= 12 * sum(map(len, tables))
    routes(world, "db2").calls.clear()
    world.run(CHANGING_S)
    assert count(world, "point", "db2") == 0


def test_no_route_comes_before_the_lease_and_the_address_and_the_end_of_old_sessions() -> None:
    """The route may come before the gate opens, as the API takes its time; but not before these."""
    world = World("db1", "db2")
    world.bring_up()
    world.run(5)
    world.power_off("db1")
    db2 = world.nodes["db2"]
    world.run_until(lambda: set(world.tables.values()) == {"eni-db2"})

    holder = world.lease().holder
    assert holder is not None
    assert holder.name == "db2"
    assert db2.addresses.here
    assert world.promoted_with_readers == []


def test_a_node_that_gave_the_lease_up_moves_no_route_any_more() -> None:
    world = World("db1", "db2")
    world.bring_up()
    world.run(5)
    place(world.nodes["db1"].agent, "switchover", to="db2")
    world.nodes["db1"].agent.wake()
    world.run_until(lambda: world.acknowledges("db2"))
    routes(world, "db1").calls.clear()
    world.run(30)

    assert {kind for kind, _ in routes(world, "db1").calls} == {"look"}


@pytest.mark.parametrize("moved", ["rtb-a", "rtb-b"])
def test_a_holder_whose_tables_are_right_writes_nothing(moved: str) -> None:
    world = World("db1", "db2")
    world.bring_up()
    world.run(5)
    routes(world, "db1").calls.clear()
    world.run(20)
    assert {kind for kind, _ in routes(world, "db1").calls} == {"look"}

    world.tables[moved] = "eni-stranger"
    world.run(10)
    assert [kind for kind, _ in routes(world, "db1").calls].count("point") == 1


def test_a_lease_lost_while_the_address_is_looked_at_moves_no_route(monkeypatch: pytest.MonkeyPatch) -> None:
    """R1: the lease is looked at last, right before the call. → a frozen agent woke between the two."""
    world = World("db1", "db2")
    world.bring_up()
    world.run(5)
    node = world.nodes["db1"]
    bound, routes_of = type(node.addresses).bound, routes(world, "db1")

    def bound_and_asleep(addresses: object) -> frozenset[str]:
        here = bound(node.addresses)
        if addresses is node.addresses:
            node.agent.keeper.drop("slept longer than the lease")
        return here

    world.tables["rtb-a"] = "eni-stranger"
    routes_of.calls.clear()
    monkeypatch.setattr(type(node.addresses), "bound", bound_and_asleep)
    node.agent.router.routes.read(node.agent.context.settings.vips())
    node.agent.router.round()

    assert [kind for kind, _ in routes_of.calls if kind == "point"] == []
    monkeypatch.undo()
    assert not node.agent.keeper.holds(1)
