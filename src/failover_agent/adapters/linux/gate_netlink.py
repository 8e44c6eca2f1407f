"""Opens, closes and watches the gate's table through netlink, without starting a program.

The gate is refreshed with every lease renewal, even on a starved host or with a hung disk, where `nft` could
not start. Also, nft's syntax accepts `meta time` only in whole seconds. The constants are from
linux/netfilter/nf_tables.h, a stable kernel interface.
"""

from __future__ import annotations

import socket
import struct
import sys
from array import array
from collections.abc import Iterator
from dataclasses import dataclass

from failover_agent.adapters.linux import nftables as nft
from failover_agent.adapters.linux.gate_table import OPEN_SET, PASSING_CHAIN, TABLE_NAME
from primacy_base.common import netlink

_GROUP_NFTABLES = 7
_META_TIME_NS = 30
_OP_HTON = 1

_SO_ATTACH_FILTER = 26
_BY_OFFSET = 12  # of the port id in a message's header

# Placeholders for the values that each refresh fills in; these bytes occur nowhere else in the template.
_TIMEOUT_MS = 0x7E57_0001_5AFE_0001
_UNTIL_NS = 0x7E57_0002_5AFE_0002
_NUMBER = struct.Struct(">Q")


def _element(port: int, timeout_ms: int | None) -> bytes:
    inside = [nft.nest(1, netlink.attribute(1, struct.pack(">H", port)))]  # SET_ELEM_KEY { DATA_VALUE }
    if timeout_ms is not None:
        inside.append(netlink.attribute(4, struct.pack(">Q", timeout_ms)))  # SET_ELEM_TIMEOUT
    return nft.name(1, TABLE_NAME) + nft.name(2, OPEN_SET) + nft.nest(3, nft.nest(1, *inside))


def _passing_until(wall_ns: int) -> nft.Operation:
    """The rule `meta time < wall_ns accept`."""
    in_place = (nft.u32(1, nft.REGISTER), nft.u32(2, nft.REGISTER))
    return nft.new_rule(
        TABLE_NAME,
        PASSING_CHAIN,
        nft.meta(_META_TIME_NS),
        nft.expression("byteorder", *in_place, nft.u32(3, _OP_HTON), nft.u32(4, 8), nft.u32(5, 8)),
        nft.compare(nft.LESS, _NUMBER.pack(wall_ns)),
        nft.verdict(nft.ACCEPT),
    )


_ALL_PASSING = (nft.DELRULE, 0, nft.name(1, TABLE_NAME) + nft.name(2, PASSING_CHAIN))
_ALL_OPEN = (nft.DELSETELEM, 0, nft.name(1, TABLE_NAME) + nft.name(2, OPEN_SET))


_SHUTTING = nft.batch((_ALL_OPEN, _ALL_PASSING))


class _Opening:
    """A transaction template that sets element and bound, built once: refreshes are frequent.

    The element is added, deleted and added again, because adding an existing one does not renew its timeout.
    """

    def __init__(self, port: int) -> None:
        self._batch = bytearray(
            nft.batch(
                (
                    (nft.NEWSETELEM, netlink.CREATE, _element(port, _TIMEOUT_MS)),
                    (nft.DELSETELEM, 0, _element(port, None)),
                    (nft.NEWSETELEM, netlink.CREATE, _element(port, _TIMEOUT_MS)),
                    _ALL_PASSING,
                    _passing_until(_UNTIL_NS),
                )
            )
        )
        timeout = _NUMBER.pack(_TIMEOUT_MS)
        until = _NUMBER.pack(_UNTIL_NS)
        self._timeouts = (self._batch.index(timeout), self._batch.rindex(timeout))
        self._until = self._batch.index(until)

    def lasting(self, timeout_ms: int, until_wall_ns: int) -> bytes:
        for place in self._timeouts:
            _NUMBER.pack_into(self._batch, place, timeout_ms)
        _NUMBER.pack_into(self._batch, self._until, until_wall_ns)
        return bytes(self._batch)


class GateKernel(nft.Nftables):
    """The netlink socket for all of this process's changes to the gate's table."""

    def __init__(self, timeout_s: float = 1.0) -> None:
        super().__init__(timeout_s)
        self._openings: dict[int, _Opening] = {}  # by port

    def open(self, port: int, timeout_ms: int, until_wall_ns: int) -> None:
        """Open the gate. Raises OSError if the kernel rejects the transaction, which then has no effect."""
        opening = self._openings.get(port)
        if opening is None:
            opening = self._openings[port] = _Opening(port)
        self.commit(opening.lasting(timeout_ms, until_wall_ns))

    def shut(self) -> None:
        """Close the gate in one transaction. Raises OSError."""
        self.commit(_SHUTTING)


@dataclass(frozen=True, slots=True)
class TableTouched:
    """A transaction changed the gate's table."""

    by: int  # the sender's netlink port ID, usually its process ID


class GateWatch:
    """Receives every nftables change in this network namespace (G5), except those of one port ID.

    The kernel filters those out, because our own refreshes would wake us several times a second.
    """

    def __init__(self, but_by: int) -> None:
        self._socket = netlink.kernel(nft.NETLINK_NETFILTER, None, 1 << (_GROUP_NFTABLES - 1))
        _leave_out(self._socket, but_by)

    def changes(self) -> Iterator[TableTouched]:
        """Yield each change to the gate's table, forever. `by` is 0 if events were lost."""
        while True:
            try:
                data = self._socket.recv(netlink.RECEIVE_BYTES)
            except OSError:  # ENOBUFS: the kernel dropped events because we were slow
                yield TableTouched(by=0)
                continue
            touched = {by for by, payload in _events(data) if _names_our_table(payload)}
            yield from (TableTouched(by) for by in sorted(touched))

    def close(self) -> None:
        self._socket.close()


def _leave_out(listener: socket.socket, port_id: int) -> None:
    """Filter out the events of `port_id`. A datagram has one transaction, so its first message decides."""
    as_loaded = int.from_bytes(port_id.to_bytes(4, sys.byteorder), "big")
    program = array(
        "B",
        b"".join(
            struct.pack("=HBBI", *step)  # struct sock_filter: code, jumps if true and if false, operand
            for step in (
                (0x20, 0, 0, _BY_OFFSET),  # load a word, as if it were in network byte order
                (0x15, 0, 1, as_loaded),  # is it that one?
                (0x06, 0, 0, 0),  # drop
                (0x06, 0, 0, 0xFFFF_FFFF),  # take all of it
            )
        ),
    )
    address, size = program.buffer_info()
    listener.setsockopt(socket.SOL_SOCKET, _SO_ATTACH_FILTER, struct.pack("HP", size // 8, address))


def _events(data: bytes) -> Iterator[tuple[int, bytes]]:
    for kind, by, payload in netlink.messages(data):
        if kind >> 8 == nft.SUBSYSTEM and kind & 0xFF != nft.NEWGEN:
            yield by, payload


def _names_our_table(payload: bytes) -> bool:
    """True if the event is about the gate's table, whose name is attribute 1 of every kind of object."""
    named = next((data for kind, data in netlink.attributes(payload[4:]) if kind == 1), b"")
    return named.rstrip(b"\0") == TABLE_NAME.encode()
