"""Has the clients of a lost primary find out at once that it is gone (R2). No safety rule rests on it."""

from __future__ import annotations

from failover_agent.core.network import connection_reset
from failover_agent.core.network.connection_reset import Connection
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError
from failover_agent.ports import Clients
from failover_agent.runtime.journal import Journal

LISTING, TICKLING = "listing the clients' connections", "telling the last primary's clients"


class NoClients:
    """Implements `ports.Clients` where there is no TCP."""

    def connected(self, vips: frozenset[str]) -> list[Connection]:  # noqa: ARG002  # as the port has it
        return []

    def tickle(self, connections: tuple[Connection, ...]) -> None: ...


class ConnectionReset:
    def __init__(self, clients: Clients, vips: frozenset[str], journal: Journal) -> None:
        self._clients = clients
        self._vips = vips
        self._journal = journal
        self._heard: tuple[str, ...] = ()  # of who served last
        self._epoch = 0  # in which they are tickled
        self._left: tuple[Connection, ...] = ()
        self._due: list[float] = []

    def told(self) -> tuple[str, ...]:
        """For the report of a primary."""
        try:
            found = self._clients.connected(self._vips)
        except AgentError as error:
            self._journal.problem(LISTING, error)
            return ()
        self._journal.resolved(LISTING)
        return connection_reset.told(found)

    def see(self, seen: Snapshot) -> None:
        for heard in seen.heard:
            if heard.report.serving and seen.mine is None:
                self._heard = heard.report.clients

    def are_awaited(self, epoch: int) -> bool:
        return bool(self._due if epoch == self._epoch else self._heard)

    def round(self, epoch: int, now: float) -> None:
        """This node serves in `epoch`, and a route leads to it. Before, no answer would find its way."""
        if epoch != self._epoch:
            self._epoch, self._left, self._heard = (
                epoch,
                connection_reset.understood(self._heard, self._vips),
                (),
            )
            self._due = [now + after_s for after_s in connection_reset.AFTER_S] if self._left else []
            if self._left:
                self._journal.event("clients-tickled", count=len(self._left), epoch=epoch)
        if not self._due or now < self._due[0]:
            return
        self._due = [moment for moment in self._due if moment > now]
        try:
            self._clients.tickle(self._left)
            self._journal.resolved(TICKLING)
        except AgentError as error:
            self._journal.problem(TICKLING, error)

    def due_at(self, epoch: int) -> float | None:
        return self._due[0] if self._due and epoch == self._epoch else None
