"""Lists client connections, and resets each stale one with a tickle ACK, like CTDB and portblock (R2)."""

from __future__ import annotations

import contextlib
import socket

from failover_agent.adapters.linux import sockets
from failover_agent.core.network.connection_reset import Connection
from failover_agent.errors import ClientsNotTold
from failover_agent.ports import Clock

LISTED_FOR_S = 1.0  # every member asks, and each listing scans the kernel's entire connection table
SEND_TIMEOUT_S = 1.0


class TcpClients:
    """Implements `ports.Clients`."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._listed: tuple[frozenset[str], float, list[Connection]] = (frozenset(), 0.0, [])

    def connected(self, vips: frozenset[str]) -> list[Connection]:
        now, (of, at, found) = self._clock.now(), self._listed
        if of == vips and now - at < LISTED_FOR_S:
            return found
        try:
            # A client that connects from a virtual IP runs on this host, and is lost with it.
            found = [Connection(*ends) for ends in sockets.ends_at(vips) if ends[2] not in vips]
        except OSError as error:
            raise ClientsNotTold(
                f"cannot list connections: {error}", hint="The agent needs AF_NETLINK."
            ) from error
        self._listed = (vips, now, found)
        return found

    def tickle(self, connections: tuple[Connection, ...]) -> None:
        for vip in sorted({one.vip for one in connections}):
            family = socket.AF_INET6 if ":" in vip else socket.AF_INET
            try:
                with socket.socket(family, socket.SOCK_RAW, socket.IPPROTO_TCP) as raw:
                    raw.bind((vip, 0))
                    raw.settimeout(SEND_TIMEOUT_S)
                    for one in (one for one in connections if one.vip == vip):
                        with contextlib.suppress(OSError):  # no route, or the gate has closed again
                            ack = sockets.tickle_ack(family, (vip, one.port), (one.client, one.client_port))
                            raw.sendto(ack, (one.client, 0))
            except OSError as error:
                raise ClientsNotTold(
                    f"cannot send from {vip}: {error}",
                    hint="The agent needs CAP_NET_RAW: run playbooks/upgrade_agent.yml.",
                ) from error
