"""The cluster is put back to an earlier moment in place, whatever dies meanwhile (B1)."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest
from tests.support.in_place_restore import BY_A_BACKUP, WHEN_IT_SERVES
from tests.support.requests import give, place
from tests.support.safety import overlapping_gates
from tests.support.world import World

from failover_agent.core.backup.restoring import Restoring
from failover_agent.core.model import Mode, ServerState
from failover_agent.errors import PostgresFailed, RestoreFailed, RestoreRefused

EARLIER = "2026-12-24T12:00:00Z"


@pytest.fixture(params=["async", "quorum"])
def world(request: pytest.FixtureRequest) -> World:
    """Whole, with db1 serving, and with a moment that was followed by ten seconds of commits."""
    mode: Mode = request.param
    made = World("db1", "db2", "db3", mode=mode)
    assert made.bring_up() == "db1"
    made.run(3)
    made.moments[EARLIER] = replace(made.postgres("db1").disk)
    made.run(10)
    return made


def order(world: World, node: str = "db1", until: str = EARLIER, **more: object) -> dict[str, Any]:
    """As the command does; pausing is a matter of its own tests, and needs rounds that go on meanwhile."""
    pause(world)
    words = {"stanza": "c", "config": "/c", "backup": "F", "until": until, "timeline": 1}
    return give(world.nodes[node].agent, "restore", **words, **more)


def pause(world: World, on: bool = True) -> None:
    agent = world.nodes[world.lease().last_holder].agent
    ticket = place(agent, "pause", pause=on)
    agent.wake()
    world.run(1)
    assert ticket.done.is_set()


def noted(world: World, node: str = "db1") -> Restoring:
    found = world.nodes[node].agent.context.restores.request
    assert found is not None
    return found


def is_back(world: World) -> bool:
    """All nodes have the earlier data, and what was written since."""
    if not world.is_healthy():
        return False
    lines = {(p.disk.timeline, p.disk.history) for p in (world.postgres(n) for n in world.nodes)}
    forks = [fork.lsn for fork in world.postgres(world.primary()).disk.history]
    return len(lines) == 1 and forks[:1] == [world.moments[EARLIER].end]


def has_the_roles_of_db1(world: World, node: str) -> bool:
    """The node has applied them, reports that, and keeps no verifiers."""
    agent = world.nodes[node].agent
    report = give(agent, "go-back", by=node, carry_over=True)
    expected = {"ok": True, "key": "left", "findings": ["roles of db1"]}
    return world.carried.get(node) == "of db1" and report == expected


def test_all_nodes_go_back_and_the_lease_speaks_for_nothing_older(world: World) -> None:
    before = world.lease()

    assert order(world)["ok"]
    world.run_until(lambda: is_back(world), 120)

    after = world.lease()
    assert world.primary() == "db1"
    assert after.epoch > before.epoch
    assert after.timeline > before.timeline
    assert after.sync.version > before.sync.version
    assert (noted(world).step, noted(world).left) == ("done", "left")
    assert overlapping_gates(world) == []
    assert world.served_unnamed == []


@pytest.mark.parametrize("with_host", [False, True], ids=["agent", "host"])
@pytest.mark.parametrize("point", [*BY_A_BACKUP, *WHEN_IT_SERVES])
def test_whatever_dies_the_restore_ends_and_no_node_serves_older_or_half_restored_data(
    world: World, point: str, with_host: bool
) -> None:
    world.die_at(point, with_host=with_host)
    order(world)

    world.run_until(lambda: bool(world.died) and is_back(world), 200)

    assert noted(world).step == "done"
    assert has_the_roles_of_db1(world, "db1")
    assert world.primary() == "db1"
    assert overlapping_gates(world) == []
    assert world.served_unnamed == []


@pytest.mark.parametrize("refused", [True, False])
def test_the_pause_ends_with_the_order_that_began_it(world: World, refused: bool) -> None:
    back: Any = world.nodes["db1"].agent.context.ports.in_place_restore
    back.refuses = PostgresFailed("S3 does not answer", hint="It is a test.") if refused else None
    order(world)
    restores = world.nodes["db1"].agent.context.restores
    restores.save(noted(world).but(pauses=True))

    world.run_until(lambda: noted(world).is_over and world.is_healthy(), 120)
    world.run(3)

    assert noted(world).step == ("refused" if refused else "done")
    assert world.lease().paused == ""


@pytest.mark.parametrize("step", ["ordered", "waits", "done"])
def test_a_request_from_before_another_primary_does_not_end_a_later_pause(world: World, step) -> None:
    old = Restoring("c", "/c", "F", EARLIER, 1, epoch=world.lease().epoch, step=step, pauses=True)
    world.power_off("db1")
    world.nodes["db1"].state_files.save("restoring", old.but(by="db3" if step == "waits" else "").plain())
    world.run_until(lambda: world.acknowledges("db2") or world.acknowledges("db3"))
    world.power_on("db1")
    world.run_until(world.is_healthy)
    assert noted(world).is_over

    pause(world)
    place(world.nodes[world.primary()].agent, "switchover", to="db1")
    world.run_until(lambda: world.acknowledges("db1"))
    world.run(3)

    assert world.lease().paused


def test_no_node_takes_over_while_the_node_that_restores_is_gone(world: World) -> None:
    world.die_at("restored-before-replay", with_host=True, comes_back=False)
    order(world)
    world.run(60)

    assert world.died == ["db1"]
    assert not any(world.acknowledges(name) for name in world.nodes)

    world.power_on("db1")
    world.run_until(lambda: is_back(world), 120)


@pytest.mark.parametrize("lives", [True, False], ids=["it lives", "it is gone"])
def test_resuming_failover_ends_the_restore_and_another_node_serves_all_data(
    world: World, lives: bool
) -> None:
    end = world.postgres("db1").disk.end
    if lives:
        back: Any = world.nodes["db1"].agent.context.ports.in_place_restore
        back.lacks = RestoreRefused("it stands for a recovery that never ends", hint="It is a test.")
    else:
        world.die_at("restored-before-replay", with_host=True, comes_back=False)
    order(world)
    world.run(20)
    assert not any(world.acknowledges(name) for name in world.nodes)

    if lives:
        pause(world, on=False)
    else:
        assert give(world.nodes["db2"].agent, "pause", pause=False)["ok"]
    world.run_until(lambda: any(world.acknowledges(name) for name in world.nodes), 60)
    assert world.primary() != "db1"
    assert world.postgres(world.primary()).disk.end >= end

    if not lives:
        world.power_on("db1")
    world.run_until(world.is_healthy, 120)
    assert noted(world).step == "given up"
    assert f"clone {world.primary()}" in world.postgres("db1").starts


def test_no_client_is_admitted_until_the_roles_are_carried_over(world, monkeypatch):
    def refuse(*_):
        raise PostgresFailed("the session was lost", hint="It is a test.")

    monkeypatch.setattr(world.nodes["db1"].agent.context.ports.in_place_restore, "reapply_roles", refuse)
    order(world)
    world.run(20)
    assert (noted(world).step, world.postgres("db1").is_primary()) == ("ready", True)
    assert not any(world.answers(name) for name in world.nodes), "nor a reader on a standby"

    monkeypatch.undo()
    world.run_until(lambda: is_back(world), 120)
    assert has_the_roles_of_db1(world, "db1")


@pytest.mark.guard
def test_roles_that_keep_failing_admit_no_client_until_the_operator_accepts_the_old_ones(world, monkeypatch):
    def refuse(*_):
        raise PostgresFailed("the session was lost", hint="It is a test.")

    def ask(**words):
        return give(agent, "go-back", by="db1", carry_over=True, **words)

    agent = world.nodes["db1"].agent
    monkeypatch.setattr(agent.context.ports.in_place_restore, "reapply_roles", refuse)
    order(world)
    world.run(20)
    ask(accepts_old_roles=True)  # too early to be an answer to this failure
    world.run(120)
    assert not any(world.acknowledges(name) for name in world.nodes)
    assert ask()["blocked"] == "the session was lost"

    ask(accepts_old_roles=True)
    world.run_until(lambda: is_back(world), 120)

    (finding,) = ask()["findings"]
    assert "the session was lost" in finding
    assert not ask().keys() & {"blocked", "before"}


@pytest.mark.guard
@pytest.mark.parametrize(("restores_roles", "step"), [(False, "refused"), (True, "done")])
def test_roles_that_cannot_be_read_refuse_a_restore_that_is_to_keep_them(
    world, monkeypatch, restores_roles, step
):
    def refuse():
        raise PostgresFailed("pg_authid is damaged", hint="It is a test.")

    monkeypatch.setattr(world.nodes["db1"].agent.context.ports.in_place_restore, "current_roles", refuse)
    order(world, restores_roles=restores_roles)
    world.run_until(lambda: noted(world).is_over and world.acknowledges("db1"), 120)

    assert (noted(world).step, "restore" in world.postgres("db1").starts) == (step, restores_roles)


@pytest.mark.parametrize("is_for_this_data", [True, False])
def test_roles_saved_for_going_back_from_an_upgrade_reach_only_that_data(world, is_for_this_data):
    key = world.lease().system_identifier if is_for_this_data else "of the old version"
    for name in ("db2", "db3"):
        roles = world.nodes[name].agent.context.restores.roles
        roles.save({"key": key, "before": {"roles": "of the new version"}})

    world.power_off("db1")
    world.run_until(lambda: world.acknowledges("db2") or world.acknowledges("db3"), 60)

    context = world.nodes[world.primary()].agent.context
    assert world.carried.get(world.primary()) == ("of the new version" if is_for_this_data else None)
    assert ("before" in context.restores.roles.saved) != is_for_this_data


def test_without_the_last_wal_nothing_is_changed(world: World) -> None:
    back: Any = world.nodes["db1"].agent.context.ports.in_place_restore
    back.refuses = PostgresFailed("S3 does not answer", hint="It is a test.")
    order(world)
    world.run(5)

    assert (noted(world).step, noted(world).why) == ("refused", "S3 does not answer")
    assert world.acknowledges("db1")
    assert "restore" not in world.postgres("db1").starts
    assert "stop" not in world.postgres("db1").starts


def test_a_restore_is_refused_on_a_standby_with_the_name_of_the_primary(world: World) -> None:
    answer = order(world, "db2")

    assert (answer["ok"], answer["error"]) == (False, "RestoreRefused")
    assert "db1 does" in str(answer["why"])
    assert world.nodes["db2"].agent.context.restores.request is None
    assert world.postgres("db2").state is ServerState.STANDBY


def fail(world, error):
    world.nodes["db1"].agent.context.ports.in_place_restore.lacks = error(
        "it cannot be restored", hint="It is a test."
    )


@pytest.mark.parametrize("error", [RestoreFailed, PostgresFailed], ids=["verification", "every attempt"])
@pytest.mark.parametrize("dies", ["", "agent", "host"])
def test_after_a_failure_a_standby_serves_the_old_data(world, error, dies):
    fail(world, error)
    if dies:
        world.die_at("failed-before-undo", with_host=dies == "host")
    order(world)

    world.run_until(lambda: noted(world).is_over and world.is_healthy(), 200)

    assert (noted(world).step, noted(world).why) == ("given up", "it cannot be restored")
    assert world.primary() != "db1"
    assert world.postgres(world.primary()).disk.history[0].lsn >= world.moments["left"].end
    assert (world.lease().paused, "discard" in world.postgres("db1").starts) == ("", True)
    assert overlapping_gates(world) == []


def test_resuming_gives_it_up_also_after_the_host_has_restarted_in_a_new_epoch(world):
    world.die_at("restored-before-replay", with_host=True, comes_back=False)
    order(world)
    world.run(10)
    world.power_on("db1")
    fail(world, RestoreRefused)
    world.run_until(lambda: world.lease().epoch > 1, 60)
    world.run(5)

    pause(world, on=False)
    world.run_until(lambda: noted(world).is_over and world.is_healthy(), 120)

    assert world.postgres(world.primary()).disk.history[0].lsn >= world.moments["left"].end


def test_a_failure_that_passes_is_tried_again(world):
    fail(world, PostgresFailed)
    order(world)
    world.run_until(lambda: noted(world).failures == 1, 60)
    world.nodes["db1"].agent.context.ports.in_place_restore.lacks = None

    world.run_until(lambda: is_back(world), 120)

    assert world.primary() == "db1"


def test_a_standby_that_lacks_old_commits_does_not_take_over_and_a_new_command_replaces_the_failed_one(world):
    fail(world, RestoreFailed)
    world.nodes["db1"].agent.context.ports.in_place_restore.unsent = 1
    order(world)
    world.run(60)

    assert (noted(world).step, bool(world.lease().paused)) == ("failed", True)
    assert not any(world.acknowledges(name) for name in world.nodes)

    world.nodes["db1"].agent.context.ports.in_place_restore.lacks = None
    words = {"stanza": "c", "config": "/c", "backup": "F", "until": "left", "timeline": 1}
    assert give(world.nodes["db1"].agent, "restore", **words)["ok"]
    world.run_until(lambda: noted(world).step == "done" and world.is_healthy(), 120)

    assert world.postgres("db1").disk.history[0].lsn == world.moments["left"].end


def test_the_job_of_a_replaced_order_notes_nothing_more(world):
    fail(world, RestoreRefused)
    order(world)
    world.run_until(lambda: noted(world).step == "replay", 60)
    old, restores = noted(world), world.nodes["db1"].agent.context.restores

    assert restores.replace(old.but(until="left", ordered_at=old.ordered_at + 1, left=""))

    with pytest.raises(RestoreRefused):
        restores.advance(old.but(step="ready"))
    assert (noted(world).step, noted(world).until, noted(world).left) == ("files", "left", "left")
