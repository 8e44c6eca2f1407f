"""Detects that an address has moved, and decides which connections to terminate.

A connection is terminated only if it existed before the watcher's own connection broke or an attempt failed,
and another server answered afterwards. Connections to the new server are therefore never terminated.

The watcher's own connection may have no login. PostgreSQL before 18 waits for such a connection if it was
opened during a crash, so after a server has closed one, the next ones are held only briefly.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from contextlib import closing
from dataclasses import dataclass
from enum import Enum
from typing import Protocol, TypeVar

RETRY_S = 0.05
# A lost packet or a busy server terminates nothing. After a longer outage the same server may have restarted.
BLIP_S = 1.0
SHORTEST_HOLD_S = 0.2
LONGEST_HOLD_S = 8.0  # below authentication_timeout, so that a server closes one only if it stops or crashes

Connection = TypeVar("Connection")


class LoginRefused(Exception):
    """The server accepts connections, but not the watch's login."""


@dataclass(frozen=True, slots=True)
class Server:
    """The identity of the server that answered."""

    address: str
    certificate: str  # its common name, or else its fingerprint; empty for a server without TLS


class End(Enum):
    """The ways in which the watcher's connection can end."""

    IN_ORDER = "the server closed it"
    RESET = "the host that has the address reset it"
    SILENT = "no host acknowledges its packets"
    EXPIRED = "the watcher has held it for long enough"


class Held(Protocol):
    """The watcher's own idle connection."""

    @property
    def server(self) -> Server: ...

    def wait(self, limit_s: float) -> End: ...

    def close(self) -> None: ...


class PoolerHost(Protocol[Connection]):
    """The watcher's operations on this host, for one address."""

    @property
    def is_reader(self) -> bool:
        """True for a reader. Its sessions write elsewhere, and are kept while the old server is alive."""

    def connect(self) -> Held:
        """Open a connection. Raises OSError if no server answers."""

    def connections(self, server: Server) -> Collection[Connection]:
        """Return all of this host's current connections to the server's address."""

    def end(self, connections: Collection[Connection]) -> int:
        """Terminate the connections, and return how many still existed."""


@dataclass(frozen=True, slots=True)
class Moved:
    """The actions taken after an address moved."""

    server: Server
    ended: int


def follow(
    host: PoolerHost[Connection],
    now: Callable[[], float],
    sleep: Callable[[float], None],
    log: Callable[[Moved], None],
) -> None:
    """Watch one address forever. Raises OSError if connections cannot be listed or terminated."""
    seen: Server | None = None
    how, refused, since = End.SILENT, False, now()
    dead: Collection[Connection] = ()
    hold_s = LONGEST_HOLD_S
    while True:
        there = host.connections(seen) if seen else ()
        try:
            held = host.connect()
        except OSError:
            dead, refused = there, True
            sleep(RETRY_S)
            continue
        with closing(held):
            moved = seen not in (None, held.server)
            restarted = how in (End.RESET, End.SILENT) and refused and now() - since > BLIP_S
            if restarted or (moved and (how is End.SILENT or not host.is_reader)):
                log(Moved(held.server, host.end(dead)))
            seen, refused = held.server, False
            hold_s = LONGEST_HOLD_S if moved else _next_hold_s(hold_s, how)
            how = held.wait(hold_s)
            dead, since = host.connections(seen), now()


def _next_hold_s(last_s: float, how: End) -> float:
    """Double the time, so that a crashed server waits at most as long as it has needed so far."""
    return min(2 * last_s, LONGEST_HOLD_S) if how in (End.EXPIRED, End.SILENT) else SHORTEST_HOLD_S
