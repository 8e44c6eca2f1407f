"""A standby that replays late brings the cluster back to an earlier moment, whatever dies meanwhile (B1)."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime
from typing import Any

import pytest
from tests.support.in_place_restore import BY_A_BACKUP, BY_A_DELAYED_STANDBY, WHEN_IT_SERVES
from tests.support.requests import give
from tests.support.safety import overlapping_gates
from tests.support.world import World
from tests.unit.runtime.test_restoring import EARLIER, has_the_roles_of_db1, is_back, noted, pause

from failover_agent.core.model import Fork, Mode, NodeReport, Server, ServerState
from failover_agent.errors import PostgresFailed
from failover_agent.runtime.status import state_of


@pytest.fixture(params=["async", "quorum"])
def world(request: pytest.FixtureRequest) -> World:
    """db1 serves, db3 replays late, and ten seconds of commits follow the moment to go back to."""
    mode: Mode = request.param
    made = World("db1", "db2", "db3", mode=mode)
    made.late = {"db3": 30}
    made.stop_agent("db3")
    made.start_agent("db3")
    assert made.bring_up() == "db1"
    made.run(3)
    made.moments[EARLIER] = replace(made.postgres("db1").disk)
    made.run(10)
    return made


def order(world: World) -> dict[str, Any]:
    pause(world)
    words = {"stanza": "c", "config": "/c", "by": "db3", "until": EARLIER, "timeline": 1}
    return give(world.nodes["db1"].agent, "restore", **words)


def back_of(world: World, node: str) -> Any:
    return world.nodes[node].agent.context.ports.in_place_restore


def serves_all(world: World, end: int) -> bool:
    """As before the order: the primary with every commit, and the late standby behind it."""
    return world.is_healthy() and world.primary() == "db1" and world.postgres("db1").disk.end >= end


def test_the_delayed_standby_becomes_the_primary_and_the_others_follow_it_back(world: World) -> None:
    before = world.lease()

    assert order(world)["ok"]
    world.run_until(lambda: is_back(world), 120)

    after = world.lease()
    assert world.primary() == "db3"
    assert after.epoch == before.epoch + 1
    assert after.timeline > before.timeline
    assert "db3" not in after.sync.members
    assert (noted(world).step, noted(world, "db3").step) == ("handed", "done")
    assert (noted(world).left, noted(world, "db3").left) == ("left", "left")
    assert "restore" not in world.postgres("db1").starts
    assert "clone db3" not in world.postgres("db1").starts
    assert overlapping_gates(world) == []
    assert world.served_unnamed == []


@pytest.mark.parametrize("with_host", [False, True], ids=["agent", "host"])
@pytest.mark.parametrize("point", [*BY_A_BACKUP, *BY_A_DELAYED_STANDBY, *WHEN_IT_SERVES])
def test_whatever_dies_all_nodes_are_back_or_all_serve_on_with_every_commit(
    world: World, point: str, with_host: bool
) -> None:
    end = world.postgres("db1").disk.end
    world.die_at(point, with_host=with_host)
    order(world)

    world.run_until(lambda: bool(world.died) and (is_back(world) or serves_all(world, end)), 200)
    world.run(60)

    assert is_back(world) != serves_all(world, end), "it stays so"
    assert has_the_roles_of_db1(world, "db3") == is_back(world)
    assert world.primary() == ("db3" if is_back(world) else "db1")
    assert overlapping_gates(world) == []
    assert world.served_unnamed == []


@pytest.mark.parametrize("why", ["its WAL is gone", "it has passed the moment", "it is cut off"])
def test_where_it_cannot_the_primary_serves_on_and_it_follows_again(world: World, why: str) -> None:
    end, late = world.postgres("db1").disk.end, back_of(world, "db3")
    if why == "its WAL is gone":
        late.lacks = PostgresFailed("nothing was replayed", hint="It is a test.")
    elif why == "it has passed the moment":
        late.replayed_until = datetime.fromisoformat(EARLIER).timestamp() + 1
    else:
        world.cut_links.add(frozenset(("db1", "db3")))
    order(world)

    world.run_until(lambda: noted(world).step == "refused", 60)
    world.cut_links.clear()
    world.run_until(lambda: serves_all(world, end), 60)

    assert "promote" not in world.postgres("db3").starts
    assert noted(world).why


def test_the_delayed_standby_reports_how_far_it_has_replayed_and_changes_nothing(world: World) -> None:
    back_of(world, "db3").replayed_until = 1_000.0

    told = give(world.nodes["db1"].agent, "go-back", by="db3", look=True)

    assert (told["ok"], told["replayed_until"], told["left_bytes"]) == (True, 1_000.0, 0)
    assert world.nodes["db3"].agent.context.restores.request is None


def test_an_answer_that_is_none_is_no_refusal(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    """Of a server that stumbled over the question: it is asked again."""
    late = world.nodes["db3"].agent
    answer, lost = late.handle_request, [{"ok": False, "why": "BrokenPipeError: [Errno 32] Broken pipe"}] * 3
    monkeypatch.setattr(late, "handle_request", lambda *a, **k: lost.pop() if lost else answer(*a, **k))

    order(world)
    world.run_until(lambda: is_back(world), 120)

    assert (lost, world.primary()) == ([], "db3")


def test_resuming_failover_keeps_the_primary_serving(world: World) -> None:
    end = world.postgres("db1").disk.end
    world.power_off("db3")
    order(world)
    world.run(5)
    assert not any(world.acknowledges(name) for name in world.nodes)

    pause(world, on=False)
    world.run_until(lambda: world.acknowledges("db1"), 10)

    assert noted(world).step == "refused"
    assert world.postgres("db1").disk.end >= end


@pytest.mark.parametrize("refused", [True, False])
def test_the_pause_ends_with_the_order_that_began_it_and_a_later_one_stays(
    world: World, refused: bool
) -> None:
    if refused:
        back_of(world, "db3").lacks = PostgresFailed("nothing was replayed", hint="It is a test.")
    order(world)
    restores = world.nodes["db1"].agent.context.restores
    restores.save(noted(world).but(pauses=True))
    world.run_until(lambda: noted(world).is_over and world.is_healthy() and not world.lease().paused, 120)

    if not refused:
        give_back(world)
    pause(world)
    world.run(30)

    assert world.primary() == "db1"
    assert world.lease().paused


def give_back(world: World) -> None:
    from tests.support.requests import place

    ticket = place(world.nodes["db3"].agent, "switchover", to="db1")
    world.run_until(ticket.done.is_set)
    world.run_until(world.is_healthy)


def test_a_delayed_standby_never_takes_over_and_no_commit_waits_for_it(world: World) -> None:
    members: Any = world.nodes["db1"].agent.cluster()["members"]
    assert [member["replay_delay_min"] for member in members] == [0, 0, 30]

    world.power_off("db1")
    world.run_until(lambda: world.acknowledges("db2"), 60)
    world.run(20)
    assert "db3" not in world.lease().sync.members

    world.power_off("db2")
    world.run(60)

    assert not world.acknowledges("db3")


@pytest.mark.parametrize(("received", "state"), [(500, "delayed"), (501, "not streaming")])
def test_a_delayed_standby_is_not_shown_as_healthy_while_it_has_discarded_wal(
    received: int, state: str
) -> None:
    primary = Server(ServerState.PRIMARY, timeline=2, received_lsn=900, history=(Fork(1, 500),))
    late = Server(ServerState.STANDBY, timeline=1, received_lsn=received, replayed_lsn=100)
    report = NodeReport("db3", "c", "i-3", late, 2, holds_lease=False, replay_delay_min=30)

    assert state_of(report, late, primary) == state
