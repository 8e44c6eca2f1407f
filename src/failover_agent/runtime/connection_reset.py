"""Reset the stale connections of a failed primary's clients (R2). No safety rule depends on this."""

from __future__ import annotations

from failover_agent.core.network import connection_reset
from failover_agent.core.network.connection_reset import Connection
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError
from failover_agent.ports import Clients
from failover_agent.runtime.journal import Journal

LISTING, TICKLING = "listing client connections", "resetting connections to the previous primary"


class NoClients:
    """Null `ports.Clients`, used where there is no TCP."""

    def connected(self, vips: frozenset[str]) -> list[Connection]:  # noqa: ARG002  # unused
        return []

    def tickle(self, connections: tuple[Connection, ...]) -> None: ...


class ConnectionReset:
    def __init__(self, clients: Clients, vips: frozenset[str], journal: Journal) -> None:
        self._clients = clients
        self._vips = vips
        self._journal = journal
        self._heard: tuple[str, ...] = ()  # connections reported by the last serving primary
        self._epoch = 0  # the epoch in which they are being reset
        self._left: tuple[Connection, ...] = ()
        self._due: list[float] = []

    def told(self) -> tuple[str, ...]:
        """Return the client connections for the primary's report."""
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
        """Send the tickle ACKs that are due. Call only once this node serves and a route points to it."""
        if epoch != self._epoch:
            self._left = connection_reset.understood(self._heard, self._vips)
            self._epoch, self._heard = epoch, ()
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
