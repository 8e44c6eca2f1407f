"""Clients' TCP connections to one node in memory."""

from __future__ import annotations

from dataclasses import dataclass, field

from failover_agent.core.network.connection_reset import Connection
from failover_agent.errors import ClientsNotTold


@dataclass
class TheirKernels:
    """Implements `ports.Clients`."""

    here: list[Connection] = field(default_factory=list)
    tickled: list[tuple[Connection, ...]] = field(default_factory=list)  # one entry for each time
    may_send: bool = True

    def connected(self, vips: frozenset[str]) -> list[Connection]:
        return [one for one in self.here if one.vip in vips]

    def tickle(self, connections: tuple[Connection, ...]) -> None:
        if not self.may_send:
            raise ClientsNotTold("Operation not permitted", hint="The agent needs CAP_NET_RAW.")
        self.tickled.append(connections)
