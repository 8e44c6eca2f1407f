"""Agents that obey Pacemaker: who is promoted, demoted and stopped, and what a restart remembers (D1, D2)."""

from __future__ import annotations

import pytest
from tests.support.quorum import nothing_is_lost, three
from tests.support.requests import give, let_decide, place
from tests.support.safety import overlapping_gates
from tests.support.world import Died, World

from failover_agent.core.failover.fencing import Fencing
from failover_agent.core.failover.pacemaker import HOLDS, NEVER, OFFERED
from failover_agent.core.model import Damaged, Mode, ServerState
from failover_agent.errors import NoPrimary
from failover_agent.runtime.pacemaker.requests import DONE, HAND_OVER_S, NOT_RUNNING, PROMOTED


def ask(world: World, name: str, what: str, node: str = "") -> tuple[int, str]:
    return world.nodes[name].agent.ask_for_pacemaker(what, node)


def under_pacemaker(mode: Mode = "quorum") -> World:
    """db1 serves, db2 and db3 follow, and a Pacemaker that has just begun has seen them."""
    world = three(mode)
    let_decide(world, "pacemaker")
    for name in world.nodes:
        ask(world, name, "monitor")
    return world


def served_by(world: World) -> list[str]:
    return [name for name in world.nodes if world.acknowledges(name)]


def test_a_pacemaker_that_begins_adopts_what_runs() -> None:
    world = under_pacemaker()
    assert ask(world, "db1", "monitor") == PROMOTED
    assert ask(world, "db2", "monitor") == ask(world, "db3", "monitor") == DONE
    world.run(60)
    assert served_by(world) == ["db1"]
    assert world.nodes["db1"].pacemaker.scores[-1] == HOLDS


@pytest.mark.parametrize("mode", ["async", "quorum", "strict"])
def test_a_lost_primary_is_followed_only_by_whom_it_promotes(mode: Mode) -> None:
    world = under_pacemaker(mode)
    world.power_off("db1")
    world.run(20)
    assert served_by(world) == []
    assert ask(world, "db3", "promote") == DONE
    assert served_by(world) == ["db3"]
    assert mode == "async" or nothing_is_lost(world)


def test_a_demoted_primary_stops_and_whom_it_promotes_has_everything() -> None:
    world = under_pacemaker()
    assert ask(world, "db1", "demote") == DONE
    assert served_by(world) == []
    assert ask(world, "db2", "promote") == DONE
    assert served_by(world) == ["db2"]
    assert nothing_is_lost(world)
    world.run_until(lambda: world.postgres("db1").streaming)


@pytest.mark.parametrize("lost", [True, False], ids=["lost", "demoted"])
def test_whom_it_promotes_offers_the_archive_what_the_old_primary_had_not_archived(
    monkeypatch: pytest.MonkeyPatch, lost: bool
) -> None:
    monkeypatch.setattr(World, "archive_accepts_repeats", True)
    world = under_pacemaker()
    if lost:
        world.power_off("db1")
    else:
        ask(world, "db1", "demote")
    world.run(20)
    assert ask(world, "db2", "promote") == DONE
    assert world.postgres("db2").unarchived is not None


def test_a_switchover_offers_the_lease_and_pacemaker_sees_it_by_the_score() -> None:
    world = under_pacemaker()
    world.postmaster_dies("db1")
    world.run_until(lambda: world.lease().holder is None)
    successor = world.lease().offered_to
    target = world.nodes[successor].pacemaker
    world.run_until(lambda: target.scores[-1] == OFFERED, limit_s=1)
    assert served_by(world) == []
    assert ask(world, successor, "promote") == DONE
    assert served_by(world) == [successor]


def test_a_holder_that_hands_over_lowers_its_score_only_after_the_successor_has_had_its_time() -> None:
    """D3."""
    world = under_pacemaker()
    old = world.nodes["db1"].pacemaker
    world.postmaster_dies("db1")
    world.run_until(lambda: world.lease().holder is None)
    world.run(0.8 * HAND_OVER_S)
    assert old.scores[-1] == HOLDS
    world.run(HAND_OVER_S)
    assert old.scores[-1] < HOLDS


def test_a_promotion_waits_for_a_postgresql_that_has_yet_to_start() -> None:
    """D6."""
    world = under_pacemaker()
    ask(world, "db1", "demote")
    ask(world, "db2", "stop")
    ask(world, "db2", "start")
    assert world.postgres("db2").state is ServerState.STOPPED
    assert ask(world, "db2", "promote") == DONE
    assert served_by(world) == ["db2"]


def test_stopped_nodes_run_nothing_until_they_are_started() -> None:
    world = under_pacemaker()
    assert ask(world, "db3", "stop") == DONE
    world.run(30)
    assert world.postgres("db3").state is ServerState.STOPPED
    assert ask(world, "db3", "monitor") == NOT_RUNNING
    assert ask(world, "db3", "start") == DONE
    world.run_until(lambda: world.postgres("db3").streaming)


def test_a_demotion_that_arrives_after_the_stop_does_not_start_postgresql() -> None:
    """D7."""
    world = under_pacemaker()
    ask(world, "db1", "stop")

    ask(world, "db1", "demote")
    world.run(30)

    assert world.postgres("db1").state is ServerState.STOPPED
    assert ask(world, "db1", "monitor") == NOT_RUNNING


def test_a_server_whose_control_file_is_damaged_counts_as_stopped(monkeypatch: pytest.MonkeyPatch) -> None:
    world = under_pacemaker()
    damaged = world.postgres("db3")
    observe = type(damaged).observe
    monkeypatch.setattr(
        type(damaged),
        "observe",
        lambda one, **how: Damaged("wrong checksum") if one is damaged else observe(one, **how),
    )

    assert ask(world, "db3", "stop") == DONE


def test_an_order_outlives_the_agent_and_not_the_boot() -> None:
    world = under_pacemaker()
    ask(world, "db3", "stop")
    world.stop_agent("db3")
    world.start_agent("db3")
    world.run(10)
    assert world.postgres("db3").state is ServerState.STOPPED
    world.power_off("db3")
    world.power_on("db3")
    world.run_until(lambda: world.postgres("db3").streaming)


def test_a_node_that_believes_itself_promoted_beside_a_holder_says_so_no_more() -> None:
    """Somebody vouched for a fence that never happened: the lease keeps the second one out."""
    world = under_pacemaker()
    ask(world, "db2", "promote")
    assert served_by(world) == ["db1"]
    assert ask(world, "db2", "monitor") == DONE


def test_a_promote_request_ends_once_a_monitor_has_reported_a_standby() -> None:
    """D2. db1's agent was not running when Pacemaker demoted the node."""
    world = under_pacemaker()
    world.stop_agent("db1")
    world.postgres("db1").state = ServerState.STOPPED
    world.run(30)
    ask(world, "db2", "promote")
    world.start_agent("db1")
    world.run_until(lambda: world.postgres("db1").streaming)
    assert ask(world, "db1", "monitor") == DONE

    world.power_off("db2")
    world.run(20)

    assert served_by(world) == []
    assert ask(world, "db1", "monitor") == DONE


def test_a_stopped_pacemaker_leaves_the_primary_where_it_is() -> None:
    world = under_pacemaker()
    for node in world.nodes.values():
        node.pacemaker.runs = False
    world.run(300)
    assert served_by(world) == ["db1"]


def test_a_role_assigned_before_the_agents_took_over_no_longer_counts() -> None:
    world = under_pacemaker()
    let_decide(world, "agents")
    world.power_off("db1")
    world.run_until(lambda: served_by(world) != [])
    (serving,) = served_by(world)
    let_decide(world, "pacemaker")
    world.run(30)
    assert served_by(world) == [serving]


def test_two_nodes_a_standby_that_was_off_meanwhile_waits_for_the_other() -> None:
    world = World("db1", "db2", lag_limit_bytes=1 << 30)
    assert world.bring_up() == "db1"
    world.run(2)
    let_decide(world, "pacemaker")
    world.power_off("db2")
    world.run(30)
    world.power_off("db1")
    world.power_on("db2")
    world.run(60)
    scores = world.nodes["db2"].pacemaker.scores
    assert scores[-1] == NEVER
    [problem] = [e for e in world.nodes["db2"].agent.problems() if isinstance(e, NoPrimary)]
    assert "db1" in problem.value
    assert "crm_mon" in problem.fields()["remedy"]
    world.power_on("db1")
    world.run_until(lambda: scores[-1] != NEVER or world.nodes["db1"].pacemaker.scores[-1] > 0)


def test_during_a_pause_pacemaker_acts_only_on_an_operators_request() -> None:
    world = under_pacemaker()
    agent, pacemaker = world.nodes["db1"].agent, world.nodes["db1"].pacemaker
    ticket = place(agent, "pause", pause=True)
    agent.wake()
    world.run(1)
    assert ticket.error is None
    pacemaker.maintenance = True
    with agent.context.pacemaker.hands_free():
        assert not pacemaker.maintenance
    assert pacemaker.maintenance
    other = three("async").nodes["db1"]
    other.pacemaker.maintenance = True
    with other.agent.context.pacemaker.hands_free():
        assert other.pacemaker.maintenance


# Fences


def test_pacemaker_has_a_lost_node_fenced_and_the_new_primary_unfences_it() -> None:
    world = under_pacemaker()
    world.power_off("db1")
    assert ask(world, "db3", "fence-off", "db1") == DONE
    assert world.cloud.stopped == {"i-db1"}
    assert ask(world, "db3", "fence-status", "db1") == DONE
    assert ask(world, "db3", "fence-status", "db2")[0] == 2
    assert ask(world, "db3", "fence-off", "db3")[0] == 1
    assert "db9" in ask(world, "db3", "fence-off", "db9")[1]


def test_a_fence_device_is_healthy_while_ec2_answers_even_if_it_has_forgotten_a_node() -> None:
    world = under_pacemaker()
    world.cloud.forgotten.add("i-db1")
    assert ask(world, "db3", "fence-monitor") == DONE

    world.cloud.hides = True
    assert ask(world, "db3", "fence-monitor") != DONE


def lost_while_ec2_is_away() -> World:
    """db1 was primary. Pacemaker waits for its fence."""
    world = World(
        "db1", "db2", "db3", mode="quorum", fencing=Fencing("stop-instance", "wait", 20.0, "automatic")
    )
    assert world.bring_up() == "db1"
    world.run(3)
    let_decide(world, "pacemaker")
    world.cloud.silent = True
    world.power_off("db1")
    world.nodes["db2"].pacemaker.away = world.nodes["db3"].pacemaker.away = {"db1": "lost"}
    world.run(20)
    return world


@pytest.mark.parametrize(("typed_on", "serving"), [("db2", ["db2"]), ("db3", ["db2"]), (None, [])])
def test_while_ec2_is_unavailable_an_operators_confirmation_on_any_node_ends_the_wait(
    typed_on: str | None, serving: list[str]
) -> None:
    world = lost_while_ec2_is_away()
    if typed_on:
        assert give(world.nodes[typed_on].agent, "confirm-fenced", name="db1")["ok"]
    ask(world, "db2", "promote")
    assert served_by(world) == serving


def test_no_word_is_taken_for_a_node_that_pacemaker_hears() -> None:
    world = lost_while_ec2_is_away()
    assert give(world.nodes["db2"].agent, "confirm-fenced", name="db3")["error"] == "FenceRefused"
    assert world.nodes["db2"].pacemaker.away == {"db1": "lost"}


def test_a_fence_that_an_operator_confirmed_does_not_wait_for_ec2_to_come_back() -> None:
    world = lost_while_ec2_is_away()
    give(world.nodes["db2"].agent, "confirm-fenced", name="db1")
    assert ask(world, "db3", "fence-off", "db1") == DONE
    assert world.cloud.asked == []


# Deaths


def ask_who_dies(world: World, name: str, what: str, node: str = "") -> None:
    """The agent dies while it answers; its next life is there after a moment."""
    with pytest.raises(Died):
        ask(world, name, what, node)
    world.stop_agent(name)
    world.run(1)
    world.start_agent(name)


def test_an_order_noted_before_a_death_is_carried_out_by_the_next_life() -> None:
    world = under_pacemaker()
    world.die_at("ordered-before-done", with_host=False)
    ask_who_dies(world, "db1", "demote")
    world.run_until(lambda: world.lease().holder is None)
    assert served_by(world) == []
    assert ask(world, "db2", "promote") == DONE
    assert served_by(world) == ["db2"]
    assert nothing_is_lost(world)


@pytest.mark.parametrize("with_host", [False, True], ids=["agent", "host"])
def test_a_death_between_the_stop_and_the_release_leaves_no_second_primary(with_host: bool) -> None:
    world = under_pacemaker()
    world.die_at("stopped-before-release", with_host=with_host)
    ask(world, "db1", "demote")
    assert world.died == ["db1"]
    ask(world, "db2", "promote")
    world.run_until(lambda: served_by(world) == ["db2"])
    assert overlapping_gates(world) == []
    assert nothing_is_lost(world)


def test_a_fence_that_was_noted_and_not_asked_for_is_asked_for_again() -> None:
    world = under_pacemaker()
    world.power_off("db1")
    world.die_at("noted-before-ordered-fence", with_host=False)
    ask_who_dies(world, "db3", "fence-off", "db1")
    assert world.cloud.stopped == set()
    world.run(1)
    assert ask(world, "db3", "fence-off", "db1") == DONE
    assert world.cloud.stopped == {"i-db1"}


@pytest.mark.parametrize("with_host", [False, True], ids=["agent", "host"])
def test_a_death_right_after_the_stack_was_switched_leaves_one_authority(with_host: bool) -> None:
    world = three("quorum")
    world.die_at("stack-switched", with_host=with_host)
    place(world.nodes["db1"].agent, "stack", stack="pacemaker")
    world.nodes["db1"].agent.wake()
    world.run(30)
    assert (world.died, world.lease().stack) == (["db1"], "pacemaker")
    assert served_by(world) == ([] if with_host else ["db1"])  # nobody was promoted by Pacemaker
    ask(world, "db2", "promote")
    assert served_by(world) == (["db2"] if with_host else ["db1"])
