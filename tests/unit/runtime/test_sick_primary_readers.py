"""A primary that loses all standbys at once leaves their readers alone while they may replace it (S13)."""

from __future__ import annotations

import pytest
from tests.support.world import World
from tests.unit.runtime.test_endpoint_router import MOVED_WITHIN_S, POOL, READER

from failover_agent.core.model import Endpoint, Mode
from failover_agent.core.network.connection_reset import Connection
from failover_agent.core.network.endpoints import CALM_S


def cluster(*names: str, mode: Mode = "quorum", endpoint: Endpoint = READER) -> World:
    world = World(*names, mode=mode, heartbeats=True, endpoints=(endpoint,))
    assert world.bring_up() == "db1"
    for port, name in enumerate(names[1:], 40001):
        world.nodes[name].clients.here = [Connection(endpoint.vip, endpoint.port, "10.0.11.7", port)]
    world.run(CALM_S + 5)
    return world


def targets(world: World) -> set[str]:
    return {target.removeprefix("eni-") for tables in world.led.values() for target in tables.values()}


@pytest.mark.parametrize("endpoint", [READER, POOL], ids=["reader", "pool"])
@pytest.mark.parametrize("loses", ["their agents", "their streams"])
def test_routes_and_sessions_stay_until_the_standbys_have_revoked_the_lease(endpoint, loses) -> None:
    world = cluster("db1", "db2", "db3", endpoint=endpoint)
    before = dict(world.led[endpoint.vip])

    for name in ("db2", "db3"):
        if loses == "their agents":
            world.cut_links.add(frozenset(("db1", name)))
        world.lagging.add(name)
        world.run(0.3)
    world.run_until(lambda: bool(world.lease().revoked_by))

    assert world.led[endpoint.vip] == before
    assert world.nodes["db1"].clients.tickled == []


def test_the_primary_takes_the_readers_once_no_standby_has_replaced_it() -> None:
    world = cluster("db1", "db2", "db3")
    world.power_off("db2")
    world.power_off("db3")

    assert world.run_until(lambda: targets(world) == {"db1"}) > world.timings.ttl_s


@pytest.mark.parametrize(
    ("names", "mode", "lost"),
    [
        (("db1", "db2", "db3"), "quorum", ("db2",)),
        (("db1", "db2", "db3"), "async", ("db2", "db3")),
        (("db1", "db2"), "quorum", ("db2",)),
    ],
    ids=["one of two", "async", "the only one"],
)
def test_readers_move_at_once_if_the_lost_standbys_cannot_replace_the_primary(names, mode, lost) -> None:
    world = cluster(*names, mode=mode)
    for name in lost:
        world.power_off(name)

    assert world.run_until(lambda: targets(world).isdisjoint(lost)) < MOVED_WITHIN_S
