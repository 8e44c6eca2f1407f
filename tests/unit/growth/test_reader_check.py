"""`/reader` sends new sessions to the standbys that keep up, and to the primary only without them."""

from __future__ import annotations

from dataclasses import replace

import pytest
from tests.support.requests import give, place
from tests.support.world import World
from tests.unit.adapters.http.test_listeners import REPORT, STANDBY

from failover_agent.adapters.http import checks
from failover_agent.core.network.endpoints import CALM_S
from failover_agent.core.network.readers import GRACE_S

STEP_S = 0.25


def cluster(*standbys: str) -> World:
    world = World("db1", *standbys, mode="quorum", heartbeats=True)
    assert world.bring_up() == "db1"
    world.run(CALM_S)
    assert readers(world) == set(standbys)
    return world


def why_not(world: World, name: str) -> str | None:
    return world.nodes[name].agent.report().no_reader


def readers(world: World) -> set[str]:
    running = [node for node in world.nodes.values() if node.runs]
    return {node.name for node in running if checks.reader(node.agent.report())[0] == 200}


def changes(world: World, seconds: float) -> list[set[str]]:
    """Let time pass, and return each set of nodes that took readers, in order."""
    found = [readers(world)]
    for _ in range(int(seconds / STEP_S)):
        world.run(STEP_S)
        found += [readers(world)] if readers(world) != found[-1] else []
    return found


def test_a_healthy_cluster_never_changes_its_answers() -> None:
    world = cluster("db2", "db3")

    assert changes(world, 60) == [{"db2", "db3"}]
    assert why_not(world, "db1") == "it is the primary, and standbys take the readers: db2, db3"


def test_a_primary_that_hears_no_standby_takes_no_readers_while_they_may_replace_it() -> None:
    world = cluster("db2", "db3")
    for name in ("db2", "db3"):
        world.power_off(name)

    assert world.stays(lambda: readers(world) == set(), GRACE_S + 3)
    world.run_until(lambda: readers(world) == {"db1"})


def test_the_primary_takes_readers_only_while_every_standby_is_drained() -> None:
    world = cluster("db2", "db3")

    give(world.nodes["db2"].agent, "drain")
    assert (readers(world), why_not(world, "db2")) == ({"db3"}, "it is drained")
    give(world.nodes["db3"].agent, "drain")
    assert readers(world) == {"db1"}
    give(world.nodes["db2"].agent, "drain", end=True)
    assert changes(world, 10)[-1] == {"db2"}


def test_a_standby_whose_data_differs_takes_no_readers_until_its_mark_is_cleared() -> None:
    world = cluster("db2")

    give(world.nodes["db2"].agent, "verify", name="db2", step="mark", why="stale page")
    assert (changes(world, 10)[-1], why_not(world, "db2")) == ({"db1"}, "its data differs")

    give(world.nodes["db2"].agent, "verify", name="db2", step="clear")
    assert changes(world, 10)[-1] == {"db2"}


def test_a_short_lag_changes_nothing() -> None:
    world = cluster("db2", "db3")

    world.postgres("db2").fall_behind(GRACE_S)

    assert changes(world, 30) == [{"db2", "db3"}]


def test_a_standby_that_lags_again_and_again_leaves_once_and_returns_once() -> None:
    world = cluster("db2", "db3")
    world.postgres("db2").fall_behind(20)
    assert (changes(world, 15), why_not(world, "db2")) == ([{"db2", "db3"}, {"db3"}], "it lags")

    for _ in range(5):
        assert changes(world, CALM_S - 1) == [{"db3"}]
        world.postgres("db2").fall_behind(4)

    assert changes(world, 30) == [{"db3"}, {"db2", "db3"}]


def test_a_standby_that_loses_only_its_own_stream_leaves() -> None:
    world = cluster("db2", "db3")

    world.lagging.add("db2")

    assert changes(world, 15)[-1] == {"db3"}
    assert not world.reads("db2"), "it has left the sync set (S14)"


def test_every_check_turns_readers_away_from_a_standby_beyond_the_limit_on_staleness(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(World, "max_staleness_s", 10)
    world = cluster("db2", "db3")
    agent = world.nodes["db2"].agent

    world.postgres("db2").replays = False
    assert changes(world, 9) == [{"db2", "db3"}]
    assert changes(world, 3) == [{"db2", "db3"}, {"db3"}]

    haproxy = checks.Checks(agent.report)
    assert (haproxy.agent_check("/reader"), haproxy.agent_check("/replica")) == ("drain", "drain")
    assert checks.replica(agent.report())[0] == 503
    assert [m["name"] for m in world.nodes["db1"].agent.cluster()["members"] if m["too_stale"]] == ["db2"]


def test_neither_an_idle_primary_nor_a_restarted_agent_makes_a_standby_too_stale(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(World, "max_staleness_s", 10)
    world = cluster("db2", "db3")

    world.end_agent("db2")
    world.start_agent("db2")
    world.run(1)
    assert not world.nodes["db2"].agent.report().too_stale

    world.clients_write = False
    world.run(30)
    world.clients_write = True
    assert changes(world, 5) == [{"db2", "db3"}]


def test_a_standby_that_boots_takes_no_readers_until_it_has_caught_up_and_then_at_once() -> None:
    world = cluster("db2", "db3")
    world.power_off("db2")
    world.run(30)

    world.power_on("db2")
    world.run_until(lambda: world.postgres("db2").streaming)
    world.postgres("db2").fall_behind(20)

    assert changes(world, 17) == [{"db3"}]
    assert changes(world, 3) == [{"db3"}, {"db2", "db3"}]


def test_standbys_keep_their_readers_while_there_is_no_primary() -> None:
    world = cluster("db2", "db3")
    place(world.nodes["db1"].agent, "pause", pause=True)
    world.run(5)

    world.power_off("db1")

    assert changes(world, 60) == [{"db2", "db3"}]


def test_after_a_failover_the_remaining_standby_takes_the_readers_without_delay() -> None:
    world = cluster("db2", "db3")

    world.power_off("db1")
    world.run_until(lambda: bool(readers(world)) and any(map(world.acknowledges, ("db2", "db3"))))

    assert changes(world, GRACE_S)[-1] == {"db2", "db3"} - {world.primary()}


def test_the_primary_takes_the_readers_of_its_last_standby_when_that_dies() -> None:
    world = cluster("db2")

    world.power_off("db2")

    assert changes(world, 15) == [set(), {"db1"}]


@pytest.mark.parametrize("name", ["db1", "db2"])
def test_an_agent_restart_sends_no_reader_to_the_primary(name: str) -> None:
    world = cluster("db2")

    world.stop_agent(name)
    world.start_agent(name)

    assert why_not(world, name) is None
    seen = changes(world, 20)
    assert seen[-1] == {"db2"}
    assert not any("db1" in each for each in seen)


@pytest.mark.parametrize(
    ("reason", "status", "line"), [("", 200, "ready up"), ("it lags", 503, "drain"), (None, 503, "")]
)
def test_haproxy_keeps_open_sessions_and_its_last_answer(reason: str | None, status: int, line: str) -> None:
    report = replace(REPORT, server=STANDBY, no_reader=reason)

    assert checks.reader(report)[0] == status
    assert checks.Checks(lambda: report).agent_check("/reader") == line
