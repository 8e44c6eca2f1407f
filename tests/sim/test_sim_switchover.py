"""After a switchover in quorum mode, the new primary can soon be replaced, and the command says when (S2)."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count

import pytest

from tests.sim.health import is_healthy, primary_of
from tests.sim.host import Host
from tests.sim.run import threaded_modules
from tests.sim.sched import threading_of
from tests.sim.world import World
from tests.support.requests import give


@pytest.fixture
def world() -> Iterator[World]:
    """Three healthy nodes in quorum mode, without faults."""

    def suits(w: World) -> bool:
        plain = w.pacemaker is None and not w.history.waits_for_fences
        return plain and (w.mode, w.profile, len(w.in_service())) == ("quorum", "balanced", 3)

    made = next(filter(suits, map(World, count(1))))
    with threading_of(made.scheduler, threaded_modules()):
        made.run(20)
        assert is_healthy(made)
        yield made
        made.close()


def serving(world: World) -> Host:
    primary = primary_of(world)
    assert primary is not None
    return primary


def switch_over(world: World) -> dict[str, object]:
    life, answer = serving(world).life, dict[str, object]()
    assert life is not None
    agent = life.agent
    assert agent is not None
    life.spawn("request", lambda: answer.update(give(agent, "switchover", to="")))
    assert world.run(60, lambda: bool(answer))
    return answer


def test_a_primary_that_loses_power_as_the_command_returns_is_replaced(world: World) -> None:
    answer = switch_over(world)

    serving(world).power_off()

    assert world.run(60, lambda: primary_of(world) is not None)
    assert answer["replaceable"] is True


def test_the_command_says_so_if_no_standby_joins_the_new_primary(world: World) -> None:
    def lose_the_others(successor: Host, what: str) -> bool:
        for host in world.in_service():
            if what == "promote" and host is not successor:
                world.receivers[host.name].lags = True
        return what == "promote"

    world.triggered_faults.append(lose_the_others)

    answer, item = switch_over(world), world.item()

    assert item is not None
    assert (answer["ok"], answer["replaceable"], item.may_claim) == (True, False, (answer["target"],))
