"""Opens a new connection to PostgreSQL or a pooler as a client does, up to the point where it would log in.

That takes the route, the gate, and a server process. Without a login it needs no credentials, is neither a
failed login nor a client's progress (N4), and is logged only with `log_connections`.
"""

from __future__ import annotations

import contextlib
import functools
import socket
import ssl
import struct
import time
from collections.abc import Callable
from dataclasses import dataclass

from .certificates import common_name

TIMEOUT_S = 2.0  # the connect_timeout that the manual recommends
_SSL_REQUEST = struct.pack(">II", 8, 80877103)
_GSSENC_REQUEST = struct.pack(">II", 8, 80877104)
# Servers skip the protocols that they do not know. These make the first TLS message exceed EC2's MTU of 9001.
_PADDING = ["x" * 250] * 38

Dialogue = Callable[[socket.socket, float], str]  # takes a deadline, and returns the server's name


@dataclass(frozen=True, slots=True)
class Attempt:
    took_s: float
    error: str = ""  # empty: it succeeded
    server: str = ""  # the node that PostgreSQL's certificate names, which is not verified


def to_postgres(
    address: str, port: int, timeout_s: float = TIMEOUT_S, connect_s: float | None = None
) -> Attempt:
    """Complete a TLS handshake, with packets of full size. `connect_s` is a shorter limit for TCP's own."""
    _context()  # slow the first time, which is not the server's fault
    return _attempt(_shake_hands, (address, port), timeout_s, connect_s or timeout_s)


def to_pooler(address: str, port: int, timeout_s: float = TIMEOUT_S) -> Attempt:
    """Get an answer from a pooler. Not with TLS: pgpool-II logs each such client that does not log in."""
    return _attempt(_ask_for_gss, (address, port), timeout_s, timeout_s)


def _attempt(dialogue: Dialogue, place: tuple[str, int], timeout_s: float, connect_s: float) -> Attempt:
    began = time.monotonic()
    try:
        with socket.create_connection(place, connect_s) as connection:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            server = dialogue(connection, began + timeout_s)
    except TimeoutError:
        return Attempt(time.monotonic() - began, "timed out")
    except OSError as error:
        return Attempt(time.monotonic() - began, error.strerror or str(error))
    return Attempt(time.monotonic() - began, server=server)


def _shake_hands(connection: socket.socket, deadline: float) -> str:
    _exchange(connection, _SSL_REQUEST, b"S", deadline)

    _limit(connection, deadline)
    with _context().wrap_socket(connection) as secured:
        certificate = secured.getpeercert(binary_form=True) or b""
        _limit(secured, deadline)
        with contextlib.suppress(OSError):
            secured.unwrap()  # or the server would log a broken connection
    return common_name(certificate)


def _ask_for_gss(connection: socket.socket, deadline: float) -> str:
    _exchange(connection, _GSSENC_REQUEST, b"N", deadline)
    return ""


def _exchange(connection: socket.socket, request: bytes, expected: bytes, deadline: float) -> None:
    _limit(connection, deadline)
    connection.sendall(request)

    answer = connection.recv(1)
    if not answer:
        raise ConnectionError("the server closed the connection")
    if answer != expected:  # such as the error of a postmaster that cannot fork
        raise ConnectionError("the server refused to begin a session")


def _limit(connection: socket.socket, deadline: float) -> None:
    connection.settimeout(max(deadline - time.monotonic(), 0.001))


@functools.cache
def _context() -> ssl.SSLContext:
    """Return a context that verifies neither name nor CA, because no data is sent to the server."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_alpn_protocols(["postgresql", *_PADDING])
    return context
