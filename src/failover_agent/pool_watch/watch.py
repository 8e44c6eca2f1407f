"""When an address has moved, and which connections are ended then.

A connection is ended only if its server was gone: it was there before an attempt of the watch that failed, or
before the watch's own connection broke, and then another server answered. So none is ended that already leads
to the new one.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from contextlib import closing
from dataclasses import dataclass
from enum import Enum
from typing import Protocol, TypeVar

AGAIN_AFTER_S = 0.05
# A lost packet or a busy server ends nothing. After a longer silence the same server may have restarted.
BLIP_S = 1.0

Connection = TypeVar("Connection")


class LoginRefused(Exception):
    """The server accepts connections, but not the watch's login."""


@dataclass(frozen=True, slots=True)
class Server:
    """Who answered."""

    address: str
    certificate: str  # its fingerprint; empty for a server without TLS


class End(Enum):
    """Of a connection."""

    IN_ORDER = "the server closed it"
    RESET = "a host that has the address does not know it"
    SILENT = "no host acknowledges anything any more"


class Held(Protocol):
    """An idle connection of the watch's own."""

    @property
    def server(self) -> Server: ...

    def wait(self) -> End: ...

    def close(self) -> None: ...


class PoolerHost(Protocol[Connection]):
    """What the watch sees and does on this host, for one address."""

    @property
    def is_reader(self) -> bool:
        """Sessions that read there write elsewhere. They live on where the old server does, too."""

    def connect(self) -> Held:
        """Raises OSError where nobody answers."""

    def connections(self, server: Server) -> Collection[Connection]:
        """Of the whole host to its address, as of now."""

    def end(self, connections: Collection[Connection]) -> int:
        """Returns how many were still there."""

    def forget_idle(self) -> int:
        """Have the pooler close what no client uses."""


@dataclass(frozen=True, slots=True)
class Moved:
    """What was done about it."""

    server: Server
    ended: int
    told: int  # processes of the pooler


def follow(
    host: PoolerHost[Connection],
    now: Callable[[], float],
    sleep: Callable[[float], None],
    say: Callable[[Moved], None],
) -> None:
    """For ever. Raises OSError where connections cannot be listed or ended."""
    seen: Server | None = None
    how, refused, since = End.SILENT, False, now()
    dead: Collection[Connection] = ()
    while True:
        there = host.connections(seen) if seen else ()
        try:
            held = host.connect()
        except OSError:
            dead, refused = there, True
            sleep(AGAIN_AFTER_S)
            continue
        with closing(held):
            moved = seen not in (None, held.server)
            restarted = how is not End.IN_ORDER and refused and now() - since > BLIP_S
            if restarted or (moved and (how is End.SILENT or not host.is_reader)):
                say(Moved(held.server, host.end(dead), host.forget_idle()))
            elif moved or refused:
                host.forget_idle()
            seen, refused = held.server, False
            how = held.wait()
            dead, since = host.connections(seen), now()
