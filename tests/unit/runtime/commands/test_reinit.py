"""`reinit` rebuilds a standby that the cluster can spare; no crash or failure leaves it worse off (N5)."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest
from tests.support.quorum import nothing_is_lost, three
from tests.support.requests import give
from tests.support.safety import overlapping_gates
from tests.support.world import World

from failover_agent.core.model import Damaged, Mode, PacemakerRequest, Server, ServerState, Unknown
from failover_agent.core.replication.reinit import consequences, obstacle
from failover_agent.core.requests import Impossible
from failover_agent.core.rules import decide
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import PeerSilent, ReinitFailed, ReinitRefused
from failover_agent.runtime.reinit import BEGINS_WITHIN_S
from primacy.node.ctl.reinit import SILENT_S, follow

MODES = ("async", "quorum", "strict")


def reinit(world: World, step: str, name: str = "db3", on: str = "db2", **words: object) -> dict[str, Any]:
    return give(world.nodes[on].agent, "reinit", name=name, step=step, **words)


def clones(world: World, name: str = "db3") -> int:
    """Not counting the one that made the node."""
    return sum(start.startswith("clone") for start in world.postgres(name).starts[1:])


def until(world: World, step: str, name: str = "db3") -> None:
    world.run_until(lambda: reinit(world, "look", name, on=name)["step"] == step, BEGINS_WITHIN_S + 10)


def seen_by_db3(world: World) -> Snapshot:
    seen = world.nodes["db3"].agent.loop.seen
    assert seen is not None
    return seen


@pytest.mark.parametrize("mode", MODES)
def test_a_standby_leaves_the_sync_set_is_cloned_once_and_returns(mode: Mode) -> None:
    world = three(mode)
    before = world.nodes["db3"].agent.report().incarnation

    assert reinit(world, "begin")["step"] == reinit(world, "begin")["step"] == "requested"
    world.run_until(lambda: clones(world) == 1)
    assert "db3" not in (*world.lease().sync.members, *world.postgres("db1").waits.members)
    until(world, "streaming")
    world.run(20)

    assert clones(world) == 1
    assert world.nodes["db3"].agent.report().incarnation != before
    assert world.lease().sync.members == (() if mode == "async" else ("db2", "db3"))


def test_a_check_changes_nothing() -> None:
    world = three("quorum")

    answer = reinit(world, "check")
    world.run(10)

    assert (answer["step"], answer["source"], len(answer["warnings"]), clones(world)) == (
        "checked",
        "db1",
        1,
        0,
    )


def test_the_primary_and_an_unknown_node_are_refused() -> None:
    world = three("quorum")

    assert reinit(world, "begin", "db1", accept_single_copy=True)["error"] == "ReinitRefused"
    with pytest.raises(Impossible):
        reinit(world, "begin", "db9")


def test_reinit_is_refused_without_a_serving_primary() -> None:
    world = World("db1", "db2", mode="quorum")
    world.nofailover.add("db2")
    world.start_agent("db2")
    world.bring_up()
    world.power_off("db1")
    world.run(20)

    assert reinit(world, "begin", "db2", accept_single_copy=True)["error"] == "ReinitRefused"


@pytest.mark.parametrize("mode", MODES)
def test_the_last_standby_needs_an_explicit_yes_and_is_never_taken_in_strict_mode(mode: Mode) -> None:
    world = three(mode)
    world.power_off("db2")
    world.run(10)

    assert reinit(world, "begin", on="db1")["error"] == "ReinitRefused"
    assert reinit(world, "begin", on="db1", accept_single_copy=True)["ok"] is (mode != "strict")
    world.run(BEGINS_WITHIN_S)  # the permit first waits for the silent node
    assert clones(world) == (mode != "strict")


def test_a_copy_that_does_not_fit_is_refused_before_anything_stops() -> None:
    world = three("quorum")
    world.postgres("db3").refuses_to_follow = ReinitRefused("no space", hint="It is a test.")

    assert reinit(world, "begin")["error"] == "ReinitRefused"
    world.run(10)
    assert "stop" not in world.postgres("db3").starts


def test_a_failed_copy_is_not_repeated_and_the_node_returns_with_its_old_data() -> None:
    world = three("quorum")
    world.postgres("db3").refuse_clone = True

    reinit(world, "begin")
    until(world, "failed")
    world.run(20)

    assert (clones(world), world.is_healthy(), world.lease().sync.members) == (1, True, ("db2", "db3"))


def test_a_request_that_can_no_longer_begin_is_dropped_and_does_not_strike_later() -> None:
    world = three("strict")
    reinit(world, "begin")
    world.power_off("db2")

    until(world, "failed")
    world.power_on("db2")
    world.run(30)

    assert (clones(world), world.is_healthy()) == (0, True)


def test_a_request_ends_with_its_epoch() -> None:
    world = three("quorum")
    reinit(world, "begin")
    world.power_off("db1")

    until(world, "failed")
    world.power_on("db1")
    world.run_until(world.is_healthy)
    world.run(10)

    assert (clones(world), nothing_is_lost(world)) == (0, True)


@pytest.mark.parametrize("mode", MODES)
def test_two_requests_at_once_never_stop_both_standbys(mode: Mode) -> None:
    world = three(mode)
    reinit(world, "begin", "db2")
    reinit(world, "begin", "db3")

    def both_are_done() -> bool:
        assert world.postgres("db2").streaming or world.postgres("db3").streaming
        return clones(world, "db2") == clones(world, "db3") == 1

    world.run_until(both_are_done)


@pytest.mark.parametrize("with_host", [False, True], ids=["agent", "host"])
@pytest.mark.parametrize("point", ["granted-before-copy", "cloned-before-notes", "cloned-before-start"])
def test_the_rebuild_is_finished_after_a_crash_at(point: str, with_host: bool) -> None:
    world = three("quorum")
    world.die_at(point, with_host=with_host)

    reinit(world, "begin")
    world.run_until(lambda: bool(world.died))
    assert "db3" not in world.lease().may_claim
    world.run(2)
    until(world, "streaming")

    assert (world.died, clones(world) >= 1, overlapping_gates(world)) == (["db3"], True, [])


def test_if_the_primary_dies_during_the_rebuild_the_other_standby_takes_over_with_every_commit() -> None:
    world = three("quorum")
    world.die_at("granted-before-copy", with_host=False)
    reinit(world, "begin")
    world.run_until(lambda: bool(world.died))

    world.power_off("db1")
    world.run_until(world.is_healthy)

    assert (world.primary(), nothing_is_lost(world)) == ("db2", True)


def test_a_server_that_cannot_be_read_or_never_finishes_starting_is_rebuilt_too() -> None:
    world = three("quorum")
    asked = seen_by_db3(world).but(reinit_epoch=world.lease().epoch)

    assert decide(asked.but(server=Unknown("pg_control is damaged"))).rule == "reinit"
    assert obstacle(asked.but(server=Unknown("not mounted"), server_before=None, blind_s=60.0), True)
    assert decide(asked.but(job="start")).rule == "reinit-stops"
    assert decide(asked.but(job="rewind")).rule == "busy"
    assert decide(asked.but(reinit_epoch=world.lease().epoch + 1)).rule == "following"


@pytest.mark.parametrize("before", [None, Server(ServerState.PRIMARY)], ids=["restarted", "former primary"])
def test_a_damaged_control_file_names_the_command_and_is_no_obstacle_to_it(before: Server | None) -> None:
    world = three("quorum")
    seen = seen_by_db3(world).but(server=Damaged("wrong checksum"), server_before=before, blind_s=60.0)

    assert (decide(seen).rule, "primacy reinit db3" in decide(seen).because) == ("damaged", True)
    assert decide(seen.but(reinit_epoch=world.lease().epoch)).rule == "reinit"
    assert decide(seen.but(server=Unknown("it runs and does not answer"))).rule == "fence"


def test_pacemaker_and_hung_storage_are_obstacles_and_a_delay_or_a_pause_is_announced() -> None:
    seen = seen_by_db3(three("async"))
    item = seen.item()
    assert item is not None

    def leased(**changes: object) -> Snapshot:
        return seen.but(lease=replace(seen.lease, item=item.but(**changes)))  # type: ignore[type-var]

    assert (obstacle(seen, False), consequences(seen)) == (None, [])
    assert (
        obstacle(leased(stack="pacemaker").but(pacemaker_request=PacemakerRequest("standby", seen.now)), True)
        is None
    )
    assert obstacle(
        leased(stack="pacemaker").but(pacemaker_request=PacemakerRequest("stopped", seen.now)), True
    )
    assert obstacle(seen.but(health=replace(seen.health, hung=True)), True)
    assert len(consequences(leased(paused="2026-01-01T00:00:00Z").but(replay_delay_min=60))) == 2


@pytest.mark.parametrize("fails", [False, True])
def test_the_command_returns_only_when_the_node_streams(fails: bool) -> None:
    world = three("quorum")
    world.postgres("db3").refuse_clone = fails
    reinit(world, "begin")

    def look() -> dict[str, Any]:
        world.run(0.1)
        return reinit(world, "look")

    if fails:
        with pytest.raises(ReinitFailed):
            follow("db3", look, range(1000))
    else:
        follow("db3", look, range(1000))
        assert (clones(world), world.postgres("db3").streaming) == (1, True)


def test_the_command_stops_waiting_for_an_agent_that_stays_silent() -> None:
    asked: list[int] = []

    def look() -> dict[str, Any]:
        asked.append(1)
        raise PeerSilent("silence", hint="It is a test.")

    with pytest.raises(ReinitFailed):
        follow("db3", look, range(1000), now=lambda: float(len(asked)))
    assert len(asked) == SILENT_S
