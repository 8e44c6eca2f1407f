"""Two generations of a cluster in memory. They share the routes and the clock, and have a lease each."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

from failover_agent.core.model import Absent, LeaseItem, ServerState, Unknown, Version, WriteOutcome
from failover_agent.runtime import generations
from failover_agent.runtime.agent import Ports, Settings
from failover_agent.runtime.generations import OtherGeneration
from tests.support.egress import NodePeers
from tests.support.machine import HandClock
from tests.support.memory import MemoryLeaseStore
from tests.support.node import Node
from tests.support.requests import give
from tests.support.world import TICK_S, World

NODES = {1: ("db1", "db2", "db3"), 2: ("db201", "db202", "db203"), 3: ("db301", "db302", "db303")}
IN_A_TURN = {"clients-stopped-before-give", "given-before-answer", "taken-before-bind"}  # kill points
IN_A_PAIR = {
    "witness-before-lease",
    "stopped-before-term",
    "term-before-release",
    "term-released-before-claim",
}
GENERATION = {name: number for number, names in NODES.items() for name in names}


@dataclass(frozen=True)
class Partition:
    """One node's way to one generation's items."""

    world: Generations
    name: str
    store: MemoryLeaseStore

    def read(self) -> LeaseItem | Unknown | None:
        return Unknown("cut") if self.name in self.world.no_api else self.store.read()

    def write(self, item: LeaseItem, *, only_if: Absent | Version) -> WriteOutcome:
        if self.name in self.world.no_api:
            return Unknown("cut")
        if self.name in self.world.late_writes:
            self.world.writes_on_their_way.append((self.store, item, only_if))
            return Unknown("no answer")
        outcome = self.store.write(item, only_if=only_if)
        return Unknown("answer lost") if self.name in self.world.lost_answers else outcome

    def __getattr__(self, name: str) -> Any:
        return getattr(self.store, name)


class Generations(World):
    """Generation 1 serves. `add` starts another one, as the playbooks do."""

    def __init__(self, **settings: Any) -> None:
        self.stores = {number: MemoryLeaseStore() for number in NODES}
        self.other: dict[int, int] = {}  # as configured, from the next life of its agents on
        self.late_writes: set[str] = set()  # whose lease writes arrive when `land_writes` says
        self.writes_on_their_way: list[tuple[MemoryLeaseStore, LeaseItem, Absent | Version]] = []
        super().__init__(*GENERATION, **settings)
        self.clock.wait = self._wait  # type: ignore[method-assign]
        for name in (*NODES[2], *NODES[3]):
            self.power_off(name)
        self.run_until(lambda: self.is_up(1))

    def _wait(self, wake: Any, timeout_s: float) -> bool:
        """An order waits outside of all rounds, so everybody goes on meanwhile."""
        if self._runs:
            return HandClock.wait(self.clock, wake, timeout_s)
        until = self.clock.time + timeout_s
        while not wake.is_set() and self.clock.time < until:
            self.run(TICK_S)
        return bool(wake.is_set())

    def adapt(self, ports: Ports, settings: Settings) -> tuple[Ports, Settings]:
        name = settings.me.name
        number, other = GENERATION[name], None
        if theirs := self.other.get(number):
            members = tuple(self._members[n] for n in NODES[theirs])
            store: Any = Partition(self, name, self.stores[theirs])
            other = OtherGeneration(theirs, members, store, NodePeers(self, name, only=NODES[theirs]))
        own: Any = Partition(self, name, self.stores[number])
        ports = replace(
            ports, store=own, peers=NodePeers(self, name, only=NODES[number]), other_generation=other
        )
        others = tuple(m for m in settings.others if m.name in NODES[number])
        return ports, replace(settings, others=others, generation=number)

    def _run_due(self, node: Node) -> list[float]:
        if self.clock.time >= node.due.get("generations", 0.0):
            node.agent.context.generations.round()
            node.due["generations"] = self.clock.time + generations.ROUND_S
        return [node.due["generations"], *super()._run_due(node)]

    def add(self, number: int, beside: int) -> None:
        self.other |= {number: beside, beside: number}
        for name in NODES[beside]:
            self.end_agent(name)
            self.start_agent(name)
            self.run(1)
        for name in NODES[number]:
            self.power_on(name)
        self.run_until(lambda: self.is_up(number))
        self.run(12)

    def land_writes(self) -> None:
        for store, item, only_if in self.writes_on_their_way:
            store.write(item, only_if=only_if)
        self.writes_on_their_way.clear()

    def item(self, number: int) -> LeaseItem:
        item = self.stores[number].read()
        assert isinstance(item, LeaseItem)
        return item

    def holder(self, number: int) -> str:
        return self.item(number).last_holder

    def is_up(self, number: int) -> bool:
        """True if the generation has a serving primary, with or without the clients, and the rest stream."""
        nodes = [self.nodes[name] for name in NODES[number] if self.nodes[name].runs]
        primaries = [n for n in nodes if n.agent.report().serving]
        standbys = [n for n in nodes if n.postgres.state is ServerState.STANDBY and n.postgres.streaming]
        return len(primaries) == 1 and len(standbys) == len(nodes) - 1

    def writers(self) -> list[int]:
        """Return the generation of each node that accepts writes."""
        return [number for name, number in GENERATION.items() if self.acknowledges(name)]

    def turn(self, number: int, step: str, **words: object) -> Mapping[str, Any]:
        """Order a step of generation `number`, through a node that runs in the other one."""
        at = next(name for name in NODES[self.other[number]] if self.nodes[name].runs)
        return give(self.nodes[at].agent, "turn", step=step, other=True, **words)

    def switch(self, old: int, new: int) -> None:
        assert self.turn(old, "give", token=self.turn(old, "close")["token"])["ok"]
        assert self.turn(new, "take")["ok"]
