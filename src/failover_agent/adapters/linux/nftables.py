"""nftables transactions through netlink, because starting `nft` takes 20 ms and a responsive disk.

The constants are from linux/netfilter/nf_tables.h, a stable kernel interface. All tables are `inet`.
"""

from __future__ import annotations

import os
import struct
from collections.abc import Sequence

from primacy_base.common import netlink

NETLINK_NETFILTER = 12
SUBSYSTEM = 10
NEWTABLE = 0
DELTABLE = 2
NEWCHAIN = 3
NEWRULE = 6
GETRULE = 7
DELRULE = 8
NEWSETELEM = 12
DELSETELEM = 14
NEWGEN = 15
APPEND = 0x800
REGISTER = 1  # holds 16 bytes, from one expression of a rule to the next
EQUAL = 0
LESS = 2
DROP = 0
ACCEPT = 1

_FAMILY_INET = 1
_BATCH_BEGIN = 0x10
_BATCH_END = 0x11
_NESTED = 0x8000
_VERDICT_REGISTER = 0

Operation = tuple[int, int, bytes]  # kind, flags, attributes


def nest(kind: int, *inside: bytes) -> bytes:
    return netlink.attribute(kind | _NESTED, b"".join(inside))


def name(kind: int, text: str) -> bytes:
    return netlink.attribute(kind, text.encode() + b"\0")


def u32(kind: int, value: int) -> bytes:
    return netlink.attribute(kind, struct.pack(">I", value & 0xFFFF_FFFF))


def expression(kind: str, *data: bytes) -> bytes:
    return nest(1, name(1, kind), nest(2, *data))


def meta(key: int) -> bytes:
    """Build an expression that loads packet metadata into REGISTER."""
    return expression("meta", u32(2, key), u32(1, REGISTER))


def payload(header: int, offset: int, length: int) -> bytes:
    """Build an expression that loads bytes of a packet's header into REGISTER."""
    return expression("payload", u32(1, REGISTER), u32(2, header), u32(3, offset), u32(4, length))


def compare(how: int, value: bytes) -> bytes:
    """Build an expression that compares REGISTER with `value`; the rule continues only on a match."""
    return expression("cmp", u32(1, REGISTER), u32(2, how), nest(3, netlink.attribute(1, value)))


def verdict(code: int) -> bytes:
    return expression("immediate", u32(1, _VERDICT_REGISTER), nest(2, nest(2, u32(1, code))))


def new_rule(table: str, chain: str, *expressions: bytes) -> Operation:
    return (NEWRULE, netlink.CREATE | APPEND, name(1, table) + name(2, chain) + nest(4, *expressions))


def batch(operations: Sequence[Operation]) -> bytes:
    """Build one transaction. The kernel acknowledges the last operation, and reports any that fails."""
    parts = [_message(_BATCH_BEGIN, 0, 0, b"", family=0, resource=SUBSYSTEM)]
    for number, (kind, flags, attributes) in enumerate(operations, 1):
        asks = netlink.ACK if number == len(operations) else 0
        parts.append(_message((SUBSYSTEM << 8) | kind, flags | asks, number, attributes))
    parts.append(_message(_BATCH_END, 0, len(operations) + 1, b"", family=0, resource=SUBSYSTEM))
    return b"".join(parts)


def _message(
    kind: int, flags: int, sequence: int, attributes: bytes, *, family: int = _FAMILY_INET, resource: int = 0
) -> bytes:
    return netlink.message(kind, flags, struct.pack(">BBH", family, 0, resource) + attributes, sequence)


class Nftables:
    """A persistent socket, for one thread at a time. Closing one waits until the kernel frees old rules."""

    def __init__(self, timeout_s: float = 1.0) -> None:
        self._socket = netlink.kernel(NETLINK_NETFILTER, timeout_s)
        self._answers_left = False  # from a request that failed or timed out

    @property
    def port_id(self) -> int:
        """The ID that identifies our own transactions in the kernel's events."""
        return int(self._socket.getsockname()[0])

    def commit(self, transaction: bytes) -> None:
        """Run a transaction. Raises OSError if the kernel rejects it; it then has no effect."""
        self._send(transaction)
        while self._answers_left:
            for kind, _by, answer in netlink.messages(self._socket.recv(netlink.RECEIVE_BYTES)):
                if kind == netlink.MSG_ERROR:
                    _raise_refusal(answer)
                    self._answers_left = False

    def rules(self, table: str) -> list[bytes]:
        """Return the attributes of each rule; empty if the table does not exist. Raises OSError."""
        self._send(_message((SUBSYSTEM << 8) | GETRULE, netlink.DUMP, 0, name(1, table)))
        found = []
        for kind, answer in netlink.answers(self._socket):
            if kind == netlink.MSG_DONE:
                break
            if kind == netlink.MSG_ERROR:
                _raise_refusal(answer)
            found.append(answer[4:])
        self._answers_left = False
        return found

    def close(self) -> None:
        self._socket.close()

    def _send(self, request: bytes) -> None:
        if self._answers_left:
            self._drop_old_answers()
        self._answers_left = True
        self._socket.sendto(request, (0, 0))

    def _drop_old_answers(self) -> None:
        """Discard late replies to an earlier transaction, which must not be mistaken for the next one's."""
        timeout = self._socket.gettimeout()
        self._socket.setblocking(False)
        try:
            while self._socket.recv(netlink.RECEIVE_BYTES):
                pass
        except BlockingIOError:
            pass
        finally:
            self._socket.settimeout(timeout)


def _raise_refusal(answer: bytes) -> None:
    if number := netlink.error_number(answer):
        raise OSError(number, os.strerror(number))
