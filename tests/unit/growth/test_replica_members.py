"""A replica is a member that never counts, and that may be powered off (S11)."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest
from tests.support.egress import NodePeers
from tests.support.requests import give, let_decide
from tests.support.world import World
from tests.unit.runtime.test_restoring import pause
from tests.unit.test_config import GOOD

from failover_agent import plans
from failover_agent.config import parse
from failover_agent.core.model import Endpoint, Mode, ServerState
from failover_agent.core.replication.slots import REPLICA_GONE_S
from failover_agent.errors import ConfigRefused
from failover_agent.runtime.agent import Ports, Settings
from primacy_base.hosts.healthy import problems

READ1 = {"name": "read1", "address": "10.0.11.20", "az": "a", "instance_id": "i-3", "replica": True}
WITH_READ1 = GOOD | {"members": [*GOOD["members"], READ1]}
ON_READ1 = WITH_READ1 | {"node": "read1", "instance": GOOD["instance"] | {"id": "i-3"}}
MODES = ("async", "quorum", "strict")


class WithReplicas(World):
    """Every node whose name does not begin with `db` is a replica."""

    def adapt(self, ports: Ports, settings: Settings) -> tuple[Ports, Settings]:
        me, *rest = (replace(m, replica=not m.name.startswith("db")) for m in (settings.me, *settings.others))
        others, replicas = (tuple(m for m in rest if m.replica is wanted) for wanted in (False, True))
        peers, of_replicas = (NodePeers(self, me.name, only=[m.name for m in x]) for x in (others, replicas))
        settings = replace(settings, me=me, others=others, replicas=replicas, nofailover=me.replica)
        return replace(ports, peers=peers, replicas=of_replicas), settings

    def status(self, node: str = "db1") -> dict[str, Any]:
        return self.nodes[node].agent.cluster()

    def who_keeps(self, slot: str) -> set[str]:
        return {name for name, node in self.nodes.items() if slot in node.postgres.has_slots}


def running(mode: Mode = "quorum", **more: Any) -> WithReplicas:
    world = WithReplicas("db1", "db2", "db3", "read1", "read2", mode=mode, failsafe=True, **more)
    world.bring_up()
    world.run(8)
    return world


def test_the_agent_keeps_replicas_apart_from_the_members_that_count() -> None:
    config = parse(WITH_READ1, where="test")

    assert [m.name for m in plans.others(config)] == ["db2"]
    assert [(m.name, m.replica) for m in plans.replicas(config)] == [("read1", True)]
    assert list(plans.postgres_plan(config).members) == ["db1", "db2"]


@pytest.mark.parametrize(
    ("plain", "named"),
    [
        (ON_READ1 | {"members": [READ1]}, "only replicas"),
        (ON_READ1 | {"replay_delay_min": 5}, "replay_delay_min"),
        (
            WITH_READ1
            | {"endpoints": [{"name": "r", "vip": "::1", "leads_to": "reader", "nodes": ["read1"]}]},
            "no virtual IP",
        ),
    ],
)
def test_an_invalid_replica_configuration_is_refused(plain: dict[str, Any], named: str) -> None:
    with pytest.raises(ConfigRefused, match=named):
        parse(plain, where="test")


@pytest.mark.parametrize("is_off", [True, False])
def test_a_replica_neither_bootstraps_the_cluster_nor_delays_the_bootstrap(is_off: bool) -> None:
    world = WithReplicas("a-read", "db1", "db2")
    if is_off:
        world.power_off("a-read")

    assert world.bring_up() == "db1"


@pytest.mark.parametrize("mode", MODES)
def test_the_lease_names_no_replica(mode: Mode) -> None:
    item = running(mode, heartbeats=True).lease()

    assert set(item.may_claim) == {"db1", "db2", "db3"}
    assert set(item.sync.members or item.early_claimants) == {"db2", "db3"}


@pytest.mark.parametrize("mode", MODES)
def test_a_replica_never_takes_over_even_if_it_is_the_last_node(mode: Mode) -> None:
    world = running(mode)
    for name in ("db1", "db2", "db3"):
        world.power_off(name)
    world.run(60)

    assert world.lease().last_holder == "db1"
    assert world.reads("read1")


@pytest.mark.parametrize("node", ["db1", "read1", "read2"])
@pytest.mark.parametrize("kind", ["switchover", "switchover-check", "failover"])
def test_no_command_promotes_a_replica(kind: str, node: str) -> None:
    world = running()

    answer = give(world.nodes[node].agent, kind, to="read1", accept_loss=True)

    assert (answer["ok"], answer["expected"]) == (False, "one of db1, db2, db3")
    assert world.primary() == "db1"


def test_promises_keep_the_primary_writable_while_a_replica_is_off() -> None:
    world = running("async")
    world.power_off("read1")
    world.no_api |= set(world.nodes)
    world.run(30)

    assert world.acknowledges("db1")


def test_readers_of_the_virtual_ip_go_to_the_primary_rather_than_to_a_replica() -> None:
    reader = Endpoint("reader", "172.16.52.2", 5432, "reader")
    world = running(endpoints=(reader,))
    world.power_off("db2")
    world.power_off("db3")
    world.run(20)

    assert set(world.led[reader.vip].values()) == {"eni-db1"}
    assert not world.nodes["read1"].addresses.here


def test_a_replica_has_slots_only_while_it_runs() -> None:
    world = running()
    assert world.who_keeps("primacy_read1") == {"db1", "db2", "db3"}
    assert not world.postgres("read1").has_slots

    world.power_off("read1")
    world.run(REPLICA_GONE_S + 8)
    assert world.who_keeps("primacy_read1") == set()

    world.power_on("read1")
    world.run_until(lambda: world.postgres("db1").streams_by("primacy_read1"), 10)
    assert world.rules_of("read1").count("clone") == 1


def test_a_replica_returns_without_a_new_copy_after_two_failovers() -> None:
    world = running()
    world.power_off("read1")
    for _ in range(2):
        old = world.primary()
        world.power_off(old)
        world.run_until(world.is_healthy)
        world.power_on(old)
        world.run(20)
    world.postgres("read1").starts.clear()

    world.power_on("read1")
    world.run_until(lambda: world.reads("read1"), 10)

    assert world.postgres("read1").starts == [f"standby of {world.primary()}"]


def test_replicas_rewind_without_the_permit_that_standbys_wait_for() -> None:
    world = running("async")
    world.lagging |= {"db2", "db3"}
    world.run(1)
    world.power_off("db1")
    world.run_until(lambda: any(world.acknowledges(name) for name in ("db2", "db3")))
    world.lagging.clear()

    world.run_until(world.is_healthy, 10)  # the permit would wait 30 s for db1

    assert all(f"rewind {world.primary()}" in world.postgres(name).starts for name in ("read1", "read2"))


def test_a_replica_is_rebuilt_by_a_command_on_another_node_even_in_strict_mode() -> None:
    world = running("strict")
    world.power_off("db2")
    world.power_off("db3")

    answer = give(world.nodes["db1"].agent, "reinit", name="read1", step="begin")
    world.run(5)

    assert (answer["ok"], answer["warnings"]) == (True, [])
    assert world.postgres("read1").starts.count("clone db1") == 2


def test_a_replica_drains_while_there_is_no_primary() -> None:
    world = running()
    for name in ("db1", "db2", "db3"):
        world.power_off(name)

    answer = give(world.nodes["read1"].agent, "drain")

    assert (answer["ok"], answer["drained"]) == (True, True)


def test_a_replica_follows_without_pacemaker_when_that_decides() -> None:
    world = running()
    let_decide(world, "pacemaker")
    world.run(5)

    assert not world.nodes["read1"].agent.context.pacemaker.decides()
    assert world.nodes["read1"].agent.loop.rule == "following"


@pytest.mark.parametrize(
    "words", [{"kind": "pause", "pause": False}, {"kind": "confirm-fenced", "name": "db1"}]
)
def test_a_replica_refuses_what_pacemaker_would_not_hear_of(words: dict[str, Any]) -> None:
    world = running()
    let_decide(world, "pacemaker")
    pause(world)
    world.power_off("db1")
    world.run(20)

    answer = give(world.nodes["read1"].agent, **words)

    assert (answer["ok"], "db2" in str(answer["remedy"]), bool(world.lease().paused)) == (False, True, True)


def test_an_unreachable_replica_is_neither_unhealthy_nor_logged() -> None:
    world = running()
    world.power_off("read1")
    world.events.clear()
    world.run(2 * REPLICA_GONE_S)

    status = world.status("read2")
    assert [m.get("replica") for m in status["members"]] == [None, None, None, True, True]
    assert (list(problems(status, None, routed=True)), status["problems"]) == ([], [])
    assert list(problems(status, ["read1"], routed=False)) == ["read1 silent"]
    assert {event for _, _, event, _ in world.events} == {"slots"}


def test_a_replica_that_runs_and_does_not_stream_is_unhealthy() -> None:
    world = running()
    world.lagging.add("read1")
    world.run(5)

    assert world.postgres("read1").state is ServerState.STANDBY
    assert list(problems(world.status(), None, routed=False)) == ["read1 not streaming"]
