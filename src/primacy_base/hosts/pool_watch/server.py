"""A monitoring connection to the server at an address. It logs in only to listen for switchovers."""

from __future__ import annotations

import contextlib
import hashlib
import math
import select
import socket
import ssl
import struct
import time
from collections.abc import Callable
from pathlib import Path

from ...common.certificates import common_name
from .silence import MARK
from .watch import End, LoginRefused, Server

CONNECT_TIMEOUT_S = 0.1  # enough within a region; a timeout is retried immediately
HANDSHAKE_TIMEOUT_S = 2.0
KEEPALIVE_S = 1
POLL_S = 0.1
SILENT_S = 1.2  # the keepalive probe sent after one second got no reply
LOOK_UP_AFTER_S = 1.0  # for host names only
LEAVES_WITHIN_S = 5.0  # after announcing a switchover
_TLS_WANTED = struct.pack(">II", 8, 80877103)  # PostgreSQL's SSLRequest
_LAST_ACK_AT = 56  # in struct tcp_info (linux/tcp.h): milliseconds


class Connection:
    """An idle connection. Without a login, PostgreSQL closes it cleanly after `authentication_timeout`."""

    def __init__(self, host: str, port: int, secret: Path | None = None) -> None:
        """Connect, and log in if `secret` is given. Raises OSError if no server answers, or LoginRefused."""
        self._host, self._port = host, port
        self._session = None
        self._socket = _marked(host, port)
        try:
            address = str(self._socket.getpeername()[0])
            if secret:
                from . import login  # pgpool's hosts have no psycopg

                self._session = login.Session(address, port, secret)
            # libpq does not show the certificate. This connection spans the login, so both reach one server.
            self.server = Server(address, self._identify())
        except (OSError, LoginRefused):
            self.close()
            raise
        if self._session:
            self._socket.close()
            self._socket = socket.socket(fileno=socket.dup(self._session.connection.fileno()))
        self._socket.setblocking(False)
        self._was_here = _is_here(address)

    def wait(self, limit_s: float = math.inf, announced: Callable[[], None] = lambda: None) -> End:
        """Wait until the connection ends, and without a login for at most `limit_s`.

        Calls `announced` when the server announces a switchover.
        """
        looked_up, ask_until = time.monotonic(), 0.0
        expires_at = math.inf if self._session else time.monotonic() + limit_s
        while time.monotonic() < expires_at:
            try:
                if select.select([self._socket], [], [], POLL_S)[0]:
                    # Below TLS, which does not tell a reset from an orderly close.
                    if not socket.socket.recv(self._socket, 1024, socket.MSG_PEEK if self._session else 0):
                        return End.IN_ORDER
                    if self._session and self._session.is_announced():
                        ask_until = time.monotonic() + LEAVES_WITHIN_S
                        announced()
                elif self._session and time.monotonic() < ask_until:
                    self._session.ask()  # a gate that closes does not reset idle connections of other nodes
            except BlockingIOError:
                continue
            except EOFError:
                return End.IN_ORDER
            except OSError:
                return End.RESET
            if (end := self._unsignalled_end()) is not None:
                return end
            if self._host != self.server.address and time.monotonic() - looked_up > LOOK_UP_AFTER_S:
                looked_up = time.monotonic()
                if not self._is_still_named():
                    return End.RESET
        return End.EXPIRED

    def _unsignalled_end(self) -> End | None:
        """Return how the connection has ended without a packet that says so; None if it has not."""
        # Unbinding the address here breaks its connections without a reset. Binding it may not (R3).
        is_here = _is_here(self.server.address)
        if self._silent_s() > SILENT_S or (self._was_here and not is_here):
            return End.SILENT
        if is_here and not self._was_here:
            return End.RESET
        return None

    @property
    def hold_s(self) -> float:
        """The time for which the last announcement asked to hold the clients; 0 if it did not say."""
        return self._session.hold_s if self._session else 0.0

    def close(self) -> None:
        if isinstance(self._socket, ssl.SSLSocket):
            self._socket.setblocking(False)
            with contextlib.suppress(OSError, ValueError):
                self._socket.unwrap()  # without TLS's close_notify, PostgreSQL would log a lost connection
        self._socket.close()
        if self._session:
            self._session.connection.close()

    def _identify(self) -> str:
        """Negotiate TLS, and return the certificate's name, which a renewal keeps; empty without TLS."""
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for option in (socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL):
            self._socket.setsockopt(socket.IPPROTO_TCP, option, KEEPALIVE_S)
        self._socket.settimeout(HANDSHAKE_TIMEOUT_S)
        self._socket.sendall(_TLS_WANTED)
        if not (answer := self._socket.recv(1)):
            raise ConnectionResetError("the server closed the connection")
        if answer != b"S":
            return ""
        self._socket = secured = _context().wrap_socket(self._socket)
        der = secured.getpeercert(binary_form=True) or b""
        return common_name(der) or hashlib.sha256(der).hexdigest()

    def _silent_s(self) -> float:
        """Return the seconds since the peer's last TCP ACK, which its kernel sends without PostgreSQL."""
        info = self._socket.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _LAST_ACK_AT + 4)
        return int(struct.unpack_from("=I", info, _LAST_ACK_AT)[0]) / 1000

    def _is_still_named(self) -> bool:
        """True if the host name still resolves to the connected address, or the lookup fails."""
        try:
            found = socket.getaddrinfo(self._host, self._port, type=socket.SOCK_STREAM)
        except OSError:
            return True
        return self.server.address in {str(place[0]) for *_, place in found}


def _marked(host: str, port: int) -> socket.socket:
    """Connect with the mark that bypasses the block on unreachable readers. Raises OSError."""
    error = OSError(f"{host} has no address")
    for family, kind, number, _, place in socket.getaddrinfo(host, port, type=socket.SOCK_STREAM):
        found = socket.socket(family, kind, number)
        try:
            with contextlib.suppress(PermissionError):  # without CAP_NET_ADMIN nothing is blocked either
                found.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, MARK)
            found.settimeout(CONNECT_TIMEOUT_S)
            found.connect(place)
        except OSError as refused:
            found.close()
            error = refused
        else:
            return found
    raise error


def _is_here(address: str) -> bool:
    """True if the address is local to this host."""
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with socket.socket(family, socket.SOCK_DGRAM) as probe:
        try:
            probe.bind((address, 0))
        except OSError:
            return False
    return True


def _context() -> ssl.SSLContext:
    """Return a TLS context that verifies neither name nor CA, because no data is sent to the server."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context
