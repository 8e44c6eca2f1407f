"""A cluster in memory whose agents' journals go through the monitors' recorders into the lease store."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from tests.support.node import Node
from tests.support.requests import place
from tests.support.world import World

from failover_agent.core.requests import OperatorRequest
from failover_agent.core.rules.rule import Decision
from failover_agent.core.snapshot import Snapshot
from failover_agent.runtime.agent import Agent
from failover_agent.runtime.commands.command import log_request
from failover_agent.runtime.primary_changes import PrimaryChanges
from primacy.node.monitor.history.changes import Change, read_changes
from primacy.node.monitor.history.store import Recorder
from primacy_base.common import logfmt


class RecordedWorld(World):
    def __init__(self, directory: Path, **options: Any) -> None:
        self.directory = directory
        self.saved: list[tuple[Snapshot, Decision]] = []
        super().__init__("db1", "db2", "db3", **options)
        self.bring_up()
        self.run(5)

    def _agent(self, node: Node) -> Agent:
        agent = super()._agent(node)
        context = agent.context
        agent.loop.on_decision = PrimaryChanges(
            context.journal,
            self.clock,
            context.sealer.last_contact_at,
            lambda seen, decision, *_: self.saved.append((seen, decision)),
        ).update
        return agent

    def journal_of(self, node: str) -> list[tuple[float, str]]:
        offset = self.clock.wall() - self.clock.now()
        return [
            (at + offset, logfmt.line(event, values)) for at, n, event, values in self.events if n == node
        ]

    def recorder(self, node: str) -> Recorder:
        """A newly started monitor of that node."""
        return Recorder(node, self.directory / f"{node}.json", lambda: self.store)

    def history(self, *monitored: str) -> list[Change]:
        """Restart the monitors, which read their whole journals again."""
        for node in monitored or self.nodes:
            recorder = self.recorder(node)
            for at, message in self.journal_of(node):
                recorder.read(at, message)
            recorder.store()
        return read_changes(self.store)

    def order_switchover(self, to: str, **arguments: str) -> None:
        """Do what the command does on its own thread, and let the rounds carry it out."""
        agent = self.nodes[self.primary()].agent
        log_request(agent.context, OperatorRequest("switchover", {"to": to, **arguments}), self.lease().epoch)
        place(agent, "switchover", to=to)
        agent.wake()
        self.run(5)

    def lose_power(self, node: str) -> None:
        self.power_off(node)
        self.run_until(self.is_healthy)
        self.run(3)

    def bring_back(self, node: str) -> None:
        self.power_on(node)
        self.run_until(self.is_healthy)
        self.run(3)
