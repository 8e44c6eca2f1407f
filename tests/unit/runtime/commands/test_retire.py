"""`failoverctl retire` bars an instance for good (L9). tests/sim runs it beside its successor."""

from __future__ import annotations

import threading

import pytest
from tests.support.requests import give
from tests.support.world import World

from failover_agent.adapters.aws import lease_item
from failover_agent.core.model import LeaseItem, Mode, Pairing, Retired, ServerState
from failover_agent.core.requests import Impossible
from failover_agent.json_values import decode_item, encode

OLD = Retired("db2", "i-db2")
ITEM = LeaseItem("c", "system", None, 1, "token", 5.0, 1, 0)


def cluster(mode: Mode = "async") -> World:
    world = World("db1", "db2", "db3", mode=mode)
    assert world.bring_up() == "db1"
    world.run(2)
    return world


def retire(world: World, name: str = "db2", instance: str = "i-db2") -> dict[str, object]:
    """Give the command on db3. The cluster runs on while it waits."""

    def wait(done: threading.Event, timeout_s: float) -> bool:
        world.run_until(done.is_set, timeout_s)
        return True

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(world.clock, "wait", wait)
        return give(world.nodes["db3"].agent, "retire", name=name, instance=instance)


def test_a_retired_standby_stops_and_stays_retired_after_a_failover() -> None:
    world = cluster("quorum")

    assert [retire(world)["changed"], retire(world)["changed"]] == [True, False]
    world.run_until(lambda: world.lease().sync.members == ("db3",), limit_s=1)
    world.power_off("db1")
    world.run_until(lambda: world.acknowledges("db3"))

    assert world.postgres("db2").state is ServerState.STOPPED
    assert world.nodes["db3"].agent.cluster()["retired"] == [{"node": "db2", "instance": "i-db2"}]


@pytest.mark.parametrize(("instance", "claims"), [("i-db2", False), ("i-former", True)])
def test_only_the_retired_instance_of_a_node_leaves_a_free_lease_alone(instance: str, claims: bool) -> None:
    world = cluster()
    world.power_off("db2")
    assert retire(world, instance=instance)["ok"]
    world.power_off("db1")
    world.power_off("db3")

    world.power_on("db2")
    world.run(30)

    assert world.acknowledges("db2") is claims


def test_a_retired_instance_neither_gives_commands_nor_fences() -> None:
    world = cluster()
    retire(world)
    old = world.nodes["db2"].agent
    world.run_until(lambda: old.loop.rule == "retired")

    assert give(old, "pause", pause=True)["ok"] is False
    assert old.ask_for_pacemaker("fence-off", "db1")[1] == "this instance is retired"


@pytest.mark.parametrize(("instance", "admitted"), [("i-db2", []), ("i-former", ["10.0.0.2"])])
def test_a_replaced_name_is_admitted_only_from_its_new_instance(instance: str, admitted: list[str]) -> None:
    world = cluster()
    retire(world, instance=instance)
    admits = world.nodes["db1"].agent.context.retirements.admits

    assert [address for address in ("10.0.0.2", "10.0.0.9") if admits("db2", address)] == admitted
    assert admits("db3", "10.0.0.9"), "nothing changes for a node that was never replaced"


def test_the_holder_and_mistyped_instances_are_refused() -> None:
    world = cluster()

    assert "holds the lease" in str(retire(world, "db1", "i-db1")["why"])
    assert "the instance of db3" in str(retire(world, "db2", "i-db3")["why"])
    for instance in ("", "db2", "i-1 i-2"):
        with pytest.raises(Impossible):
            retire(world, instance=instance)
    assert world.lease().retired == ()


def test_nothing_is_retired_without_a_primary() -> None:
    world = cluster("quorum")
    world.power_off("db1")
    world.power_off("db2")
    world.run(10)

    assert retire(world, "db1", "i-db1")["ok"] is False
    assert world.lease().retired == ()


@pytest.mark.parametrize("item", [ITEM, ITEM.but(turn=2), ITEM.but(pairing=Pairing("b", 1, "writer"))])
def test_the_list_is_stored_and_relayed_and_is_absent_until_it_is_needed(item: LeaseItem) -> None:
    listing = item.retiring(OLD)

    assert lease_item.from_attributes(lease_item.to_attributes(listing)) == listing
    assert decode_item(encode(listing)) == listing
    assert listing.but(schema_version=1).schema_version == 8, "no later write lets a released agent claim"
    assert "retired" not in {*lease_item.to_attributes(item), *encode(item)}
