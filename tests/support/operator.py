"""An operator whose commands wait, as `failoverctl`'s do, while the world in memory runs."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any

import pytest

from primacy.node.control_client import ControlClient, _refused
from primacy.node.primary_change import PrimaryChange
from primacy_base.common.cluster_status import ClusterStatus
from tests.support.requests import give
from tests.support.world import World


class Operator(ControlClient):
    """Gives commands to one node while the world runs."""

    def __init__(self, world: World, on: str = "db1") -> None:
        self.world = world
        self.on = on
        self.shown: list[str] = []
        self.between_requests: Callable[[], object] = lambda: None

    def cluster(self, timeout_s: float = 0.0) -> ClusterStatus:  # noqa: ARG002  # inherited
        return self.world.nodes[self.on].agent.cluster()

    def order(self, kind: str, **arguments: object) -> dict[str, Any]:
        answer = give(self.world.nodes[self.on].agent, kind, **arguments)
        if answer["ok"]:
            return answer
        self.between_requests()
        raise _refused(409, answer, kind)

    def switch_over(self, to: str = "", max_wait_s: float = 1000, **words: object) -> dict[str, Any]:
        change = PrimaryChange(self, self.shown.append, max_wait_s, self.world.clock.now)
        return change.run("switchover", to=to, **words)


def run_while_commands_wait(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    jump = world.clock.wait

    def wait(event: threading.Event, timeout_s: float) -> bool:
        until = world.clock.now() + timeout_s
        while not event.is_set() and world.clock.now() < until:
            jump(event, min(0.25, until - world.clock.now() + 1e-9))
        return event.is_set()

    monkeypatch.setattr(world.clock, "wait", wait)
