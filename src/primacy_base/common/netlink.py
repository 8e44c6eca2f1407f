"""Netlink basics: sockets, messages and attributes (linux/netlink.h, a stable interface)."""

from __future__ import annotations

import socket
import struct
from collections.abc import Iterator

MSG_ERROR, MSG_DONE = 2, 3
REQUEST, ACK, DUMP, REPLACE, CREATE = 0x1, 0x4, 0x300, 0x100, 0x400

RECEIVE_BYTES = 1 << 16

_HEADER = struct.Struct("=IHHII")  # struct nlmsghdr: length, kind, flags, sequence, sender
_ATTRIBUTE = struct.Struct("=HH")  # struct nlattr: length, kind
_KIND = 0x3FFF  # without the flags "nested" and "network byte order"


def kernel(protocol: int, timeout_s: float | None, groups: int = 0) -> socket.socket:
    """Open a netlink socket for `protocol`, subscribed to `groups`. Raises OSError."""
    opened = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_CLOEXEC, protocol)
    opened.bind((0, groups))
    opened.settimeout(timeout_s)
    return opened


def message(kind: int, flags: int, body: bytes, sequence: int = 0) -> bytes:
    return _HEADER.pack(_HEADER.size + len(body), kind, flags | REQUEST, sequence, 0) + body


def send(to: socket.socket, kind: int, flags: int, body: bytes) -> None:
    """Send one request to the kernel. Raises OSError."""
    to.sendto(message(kind, flags, body), (0, 0))


def answers(of: socket.socket) -> Iterator[tuple[int, bytes]]:
    """Yield the kind and payload of every reply until the caller stops. Raises OSError."""
    while True:
        yield from ((kind, payload) for kind, _by, payload in messages(of.recv(RECEIVE_BYTES)))


def error_number(payload: bytes) -> int:
    """Return the errno of a MSG_ERROR reply; 0 is an acknowledgement."""
    return -int(struct.unpack_from("=i", payload)[0])


def messages(data: bytes) -> Iterator[tuple[int, int, bytes]]:
    """Yield the kind, sender's port ID and payload of each message in `data`."""
    offset = 0
    while offset + _HEADER.size <= len(data):
        length, kind, _flags, _sequence, by = _HEADER.unpack_from(data, offset)
        if length < _HEADER.size:
            return
        yield kind, by, data[offset + _HEADER.size : offset + length]
        offset += (length + 3) & ~3


def attributes(data: bytes) -> Iterator[tuple[int, bytes]]:
    """Yield the kind and payload of each attribute in `data`."""
    offset = 0
    while offset + _ATTRIBUTE.size <= len(data):
        length, kind = _ATTRIBUTE.unpack_from(data, offset)
        if length < _ATTRIBUTE.size:
            return
        yield kind & _KIND, data[offset + _ATTRIBUTE.size : offset + length]
        offset += (length + 3) & ~3


def attribute(kind: int, data: bytes) -> bytes:
    length = _ATTRIBUTE.size + len(data)
    return _ATTRIBUTE.pack(length, kind) + data + b"\0" * (-length % 4)
