"""Keeps the pooler from waiting for an unreachable reader.

pgpool connects each session to every reader. It skips one that refuses connections but waits for one that
does not respond, so connections to that reader are rejected locally until it responds again.
"""

from __future__ import annotations

import ipaddress
import socket
import time
from collections.abc import Callable

from ...common import sockets
from ...common.logfmt import line
from ..system import nft

BLOCK_AFTER_S = 5.0  # the agents have rerouted a virtual IP by then
PROBE_S = 2.0
MARK = 0x9001  # firewall mark of the watcher's own connections, which are never rejected
NFT_TIMEOUT_S = 5.0
# The priority is ahead of the agent's translation of the address to a node's (R3).
_TABLE = f"""
add table inet primacy_pool
add set inet primacy_pool silent4 {{ type ipv4_addr . inet_service; }}
add set inet primacy_pool silent6 {{ type ipv6_addr . inet_service; }}
add chain inet primacy_pool out {{ type filter hook output priority mangle; policy accept; }}
flush chain inet primacy_pool out
add rule inet primacy_pool out meta mark {MARK} accept
add rule inet primacy_pool out ip daddr . tcp dport @silent4 reject with tcp reset
add rule inet primacy_pool out ip6 daddr . tcp dport @silent6 reject with tcp reset
"""


class Silence:
    """Tracks how long one reader has been unreachable, and blocks it after BLOCK_AFTER_S."""

    def __init__(
        self,
        host: str,
        port: int,
        on_blocked: Callable[[str], None],
        now: Callable[[], float] = time.monotonic,
    ) -> None:
        """Call `on_blocked` once for each address when it becomes blocked."""
        self._host, self._port = host, port
        self._on_blocked, self._now = on_blocked, now
        self._since: float | None = None
        self._refused: list[str] = []

    def record_timeout(self) -> None:
        """Record a connection timeout. Raises OSError if the nftables table cannot be written."""
        if self._since is None:
            self._since = self._now()
        if self._refused or self._now() - self._since <= BLOCK_AFTER_S:
            return
        self._refused = _addresses(self._host, self._port)
        write(_TABLE + self._elements("add"))
        print(line("reader-silent", {"host": self._host, "for_s": f"{BLOCK_AFTER_S:g}"}))
        for address in self._refused:
            self._on_blocked(address)

    def record_success(self) -> None:
        self._since = None
        if self._refused:
            write(_TABLE + self._elements("add") + self._elements("delete"))  # also after a flush
            self._refused = []
            print(line("reader-answers", {"host": self._host}))

    def _elements(self, verb: str) -> str:
        return "".join(
            f"{verb} element inet primacy_pool silent{ipaddress.ip_address(address).version}"
            f" {{ {address} . {self._port} }}\n"
            for address in self._refused
        )


def keep_probing(host: str, port: int) -> None:
    """Make this host's connections to a reader's virtual IP send a packet every few seconds, forever.

    A session stays on its standby when the address moves, and the watcher's own connection does not. If that
    standby fails, the packet draws a reset, even in a session that only waits for a result.
    """
    try:
        ipaddress.IPv4Address(host)
    except ValueError:
        return  # not an address whose sessions the agents keep
    try:
        while True:
            sockets.tickle_own(host, port)
            time.sleep(PROBE_S)
    except PermissionError:
        print(line("cannot-probe", {"host": host, "needs": "CAP_NET_RAW"}))


def forget_all() -> None:
    """Delete the table that a previous run left behind."""
    write("add table inet primacy_pool\ndelete table inet primacy_pool\n")


def write(text: str) -> None:
    """Apply nftables commands atomically. Raises OSError."""
    if not (done := nft(text, NFT_TIMEOUT_S)).ok:
        raise OSError(f"nft: {done.err.strip()[:300]}")


def _addresses(host: str, port: int) -> list[str]:
    return sorted({str(place[0]) for *_, place in socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)})
