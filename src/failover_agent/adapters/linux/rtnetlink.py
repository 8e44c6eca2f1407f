"""Lists and changes interface addresses through rtnetlink, ten times faster than running a program.

The constants are from linux/rtnetlink.h and linux/if_addr.h, a stable kernel interface.
"""

from __future__ import annotations

import errno
import ipaddress
import os
import socket
import struct
from collections.abc import Iterator
from dataclasses import dataclass

from primacy_base.common import netlink

_NEWADDR = 20
_DELADDR = 21
_GETADDR = 22
_IFA_ADDRESS = 1
_IFA_LOCAL = 2
_IFA_FLAGS = 8
_FLAG_NODAD = 0x02
_SCOPE_GLOBAL = 0

_MESSAGE = struct.Struct("=BBBBI")  # struct ifaddrmsg: family, prefix length, flags, scope, interface


_GROUPS = 0x1 | 0x10 | 0x100  # of links, of IPv4 and of IPv6 addresses


@dataclass(frozen=True, slots=True)
class Bound:
    address: str
    index: int  # the interface's index
    is_global: bool  # the address has global scope


class AddressEvents:
    """A subscription to link and address changes, which the kernel queues as they happen."""

    def __init__(self) -> None:
        self._socket = netlink.kernel(socket.NETLINK_ROUTE, 0, _GROUPS)

    def came(self) -> bool:
        """True if anything has changed since the last call."""
        found = False
        while True:
            try:
                self._socket.recv(netlink.RECEIVE_BYTES)
            except BlockingIOError:
                return found
            except OSError:  # ENOBUFS: more than the kernel could keep
                pass
            found = True


def addresses(timeout_s: float = 1.0) -> list[Bound]:
    """Every address of every interface in this network namespace. Raises OSError."""
    found = []
    for kind, body in _ask(_GETADDR, netlink.DUMP, _MESSAGE.pack(0, 0, 0, 0, 0), timeout_s):
        if kind == _NEWADDR:
            _family, _prefix, _flags, scope, index = _MESSAGE.unpack_from(body)
            attributes = dict(netlink.attributes(body[_MESSAGE.size :]))
            # On a point-to-point link the two differ, and the local one is ours.
            plain = attributes.get(_IFA_LOCAL) or attributes[_IFA_ADDRESS]
            found.append(Bound(str(ipaddress.ip_address(plain)), index, scope == _SCOPE_GLOBAL))
    return found


def add(address: str, index: int, timeout_s: float = 1.0) -> None:
    """Add a single address (/32, /128) to an interface, unless it has it already. Raises OSError.

    An IPv6 address skips duplicate address detection, because it must work immediately.
    """
    _change(_NEWADDR, netlink.REPLACE | netlink.CREATE, address, index, timeout_s)


def remove(address: str, index: int, timeout_s: float = 1.0) -> None:
    """Remove a single address from an interface, if it is there. Raises OSError."""
    try:
        _change(_DELADDR, 0, address, index, timeout_s)
    except OSError as error:
        if error.errno != errno.EADDRNOTAVAIL:
            raise


def _change(kind: int, flags: int, address: str, index: int, timeout_s: float) -> None:
    plain = ipaddress.ip_address(address).packed
    family = socket.AF_INET if len(plain) == 4 else socket.AF_INET6
    body = _MESSAGE.pack(family, 8 * len(plain), 0, _SCOPE_GLOBAL, index)
    body += netlink.attribute(_IFA_LOCAL, plain) + netlink.attribute(_IFA_ADDRESS, plain)
    if family == socket.AF_INET6 and kind == _NEWADDR:
        body += netlink.attribute(_IFA_FLAGS, struct.pack("=I", _FLAG_NODAD))
    for _answer in _ask(kind, flags | netlink.ACK, body, timeout_s):
        pass


def _ask(kind: int, flags: int, body: bytes, timeout_s: float) -> Iterator[tuple[int, bytes]]:
    """Send a request and yield its replies. Raises OSError if the kernel rejects it."""
    with netlink.kernel(socket.NETLINK_ROUTE, timeout_s) as kernel:
        netlink.send(kernel, kind, flags, body)
        for answer, payload in netlink.answers(kernel):
            if answer == netlink.MSG_DONE:
                return
            if answer == netlink.MSG_ERROR:
                number = netlink.error_number(payload)
                if number:
                    raise OSError(number, os.strerror(number))
                return
            yield answer, payload
