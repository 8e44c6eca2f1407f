"""Destroys TCP sockets in the kernel, like `ss -K` (G7).

The socket of a killed backend lives on in the kernel, and would retransmit its last commit acknowledgement
when the gate next opens. So all sockets of the port are destroyed before it opens in another epoch or role.
The constants are from linux/sock_diag.h and linux/inet_diag.h, a stable kernel interface. Destroying needs
CONFIG_INET_DIAG_DESTROY, which Debian's and Amazon's kernels have.
"""

from __future__ import annotations

import contextlib
import errno
import ipaddress
import os
import signal
import socket
import struct
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from pathlib import Path

from . import netlink

_NETLINK_SOCK_DIAG = 4
_SOCK_DIAG_BY_FAMILY, _SOCK_DESTROY = 20, 21
_ESTABLISHED, _SYN_SENT, _TIME_WAIT, _CLOSE_WAIT, _LISTEN, _LAST_STATE = 1, 2, 6, 8, 10, 12
# All states except LISTEN and TIME_WAIT, which have nothing to send.
_STATES = ((1 << (_LAST_STATE + 1)) - 1) & ~(1 << _LISTEN) & ~(1 << _TIME_WAIT) & ~1

_ID_BYTES = 48  # struct inet_diag_sockid: ports, addresses, interface, cookie
_HERE_AT, _PEER_AT = 4, 20  # in it: the addresses, after two ports
_IPV4_MAPPED = bytes(10) + b"\xff\xff"
_ID_AT = 4  # its offset in struct inet_diag_msg
_QUEUE_AT = _ID_AT + _ID_BYTES + 4  # after the timer's expiry; for a listener, the accept queue
_INODE_AT = _QUEUE_AT + 12  # after two queues and the owner
_TCP_HEADER = struct.Struct(">HHIIBBHHH")  # RFC 9293, 3.1
_FIVE_WORDS, _ACK, _WINDOW = 5 << 4, 0x10, 1024
_RST = 0x04
# Version and length, TTL and protocol (RFC 791, 3.1). The kernel fills in the fields between them.
_IPV4_START = struct.pack(">B7xBB2x", 0x45, 64, socket.IPPROTO_TCP)


class NotDestroyable(OSError):
    """The kernel cannot destroy sockets, because CONFIG_INET_DIAG_DESTROY is off."""


@dataclass(frozen=True, slots=True)
class Connection:
    """A local TCP connection, with a kernel identity that no later connection reuses."""

    family: int
    identity: bytes


def destroy(port: int, timeout_s: float = 1.0, *, spare: frozenset[str] = frozenset()) -> int:
    """Destroy the TCP sockets on local `port`, except listeners and peers in `spare`. Returns the count.

    The peer gets a reset, and queued data is discarded. Raises NotDestroyable, or OSError (usually for lack
    of CAP_NET_ADMIN).
    """
    ended = 0
    with netlink.kernel(_NETLINK_SOCK_DIAG, timeout_s) as kernel:
        for family in (socket.AF_INET, socket.AF_INET6):
            for identity in list(_sockets(kernel, family, port)):
                if _other_end(family, identity) not in spare:
                    ended += _end(kernel, family, identity)
    return ended


def listens(port: int, timeout_s: float = 1.0) -> bool:
    """True if any socket listens on `port`, checked without connecting. Raises OSError."""
    with netlink.kernel(_NETLINK_SOCK_DIAG, timeout_s) as kernel:
        families = (socket.AF_INET, socket.AF_INET6)
        return any(list(_sockets(kernel, family, port, 1 << _LISTEN)) for family in families)


def waiting(port: int, timeout_s: float = 1.0) -> int:
    """Count the connections in the accept queue of `port`. Raises OSError."""
    with netlink.kernel(_NETLINK_SOCK_DIAG, timeout_s) as kernel:
        found = [
            message
            for family in (socket.AF_INET, socket.AF_INET6)
            for message in list(_messages(kernel, family, port, 1 << _LISTEN))
        ]
    return sum(struct.unpack_from("=I", message, _QUEUE_AT)[0] for message in found)


def inodes_at(port: int, timeout_s: float = 1.0) -> dict[Connection, int]:
    """Return the clients of local `port` with their inodes: 0 until one is accepted. Raises OSError."""
    inodes = {}
    with netlink.kernel(_NETLINK_SOCK_DIAG, timeout_s) as kernel:
        for family in (socket.AF_INET, socket.AF_INET6):
            for message in _messages(kernel, family, port, 1 << _ESTABLISHED | 1 << _CLOSE_WAIT):
                client = Connection(family, message[_ID_AT : _ID_AT + _ID_BYTES])
                inodes[client] = struct.unpack_from("=I", message, _INODE_AT)[0]
    return inodes


def leading_to(address: str, port: int, timeout_s: float = 1.0) -> frozenset[Connection]:
    """Return this host's established and pending connections to a remote port. Raises OSError."""
    wanted = ipaddress.ip_address(address)
    family = socket.AF_INET if wanted.version == 4 else socket.AF_INET6
    states = 1 << _ESTABLISHED | 1 << _SYN_SENT
    with netlink.kernel(_NETLINK_SOCK_DIAG, timeout_s) as kernel:
        found = list(_sockets(kernel, family, 0, states, peer_port=port))
    return frozenset(Connection(family, one) for one in found if _other_end(family, one) == str(wanted))


def ends_at(addresses: frozenset[str], timeout_s: float = 1.0) -> list[tuple[str, int, str, int]]:
    """Return local and remote address and port of each open connection at `addresses`. Raises OSError."""
    wanted = {ipaddress.ip_address(address).packed: address for address in addresses}
    found = []
    with netlink.kernel(_NETLINK_SOCK_DIAG, timeout_s) as kernel:
        for family in (socket.AF_INET, socket.AF_INET6):
            for identity in _sockets(kernel, family, 0, 1 << _ESTABLISHED):
                if (here := wanted.get(_address(family, identity, _HERE_AT))) is not None:
                    port, peer_port = struct.unpack_from(">HH", identity)
                    found.append((here, port, _other_end(family, identity), peer_port))
    return found


def tickle_own(address: str, port: int) -> None:
    """Send this host's connections to an IPv4 server a tickle ACK, which they answer. Raises OSError."""
    with socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_TCP) as raw:
        raw.setsockopt(socket.IPPROTO_IP, socket.IP_TRANSPARENT, 1)  # to send from the server's address
        raw.bind((address, 0))
        for one in leading_to(address, port):
            here = socket.inet_ntoa(_address(one.family, one.identity, _HERE_AT))
            ack = tickle_ack(one.family, (address, port), (here, struct.unpack_from(">H", one.identity)[0]))
            with contextlib.suppress(OSError):  # this node's gate is closed
                raw.sendto(ack, (here, 0))


def tickle_ack(family: int, source: tuple[str, int], to: tuple[str, int], data: bytes = b"") -> bytes:
    """Build an ACK that fits no connection; a live one just repeats its own ACK. Raises OSError."""
    return _segment(family, source, to, _ACK, 0, data)


def refusal(server: tuple[str, int], client: tuple[str, int], syn_number: int) -> bytes:
    """Build the IPv4 packet with which a server refuses the SYN that has this sequence number."""
    header = _IPV4_START + socket.inet_aton(server[0]) + socket.inet_aton(client[0])
    return header + _segment(socket.AF_INET, server, client, _RST | _ACK, (syn_number + 1) % 2**32, b"")


def _segment(
    family: int, source: tuple[str, int], to: tuple[str, int], flags: int, acknowledged: int, data: bytes
) -> bytes:
    def segment(checksum: int) -> bytes:
        fields = (source[1], to[1], 0, acknowledged, _FIVE_WORDS, flags, _WINDOW, checksum, 0)
        return _TCP_HEADER.pack(*fields) + data

    ends = socket.inet_pton(family, source[0]) + socket.inet_pton(family, to[0])
    summed = ends + struct.pack(">HH", socket.IPPROTO_TCP, _TCP_HEADER.size + len(data)) + segment(0)
    summed += bytes(len(data) % 2)
    return segment(-int.from_bytes(summed, "big") % 0xFFFF)  # RFC 1071: the sum of all words is 0 mod 65535


def end(connections: Collection[Connection], timeout_s: float = 1.0) -> int:
    """Destroy these connections, and return how many still existed. Raises like `destroy`.

    Without CAP_NET_ADMIN, as in most containers, it kills our own user's processes that hold them instead.
    These are pgpool's children, which pgpool replaces.
    """
    with netlink.kernel(_NETLINK_SOCK_DIAG, timeout_s) as kernel:
        try:
            return sum(_end(kernel, one.family, one.identity) for one in connections)
        except PermissionError:
            return _kill_holders(_inodes(kernel, connections))


def can_destroy(timeout_s: float = 1.0) -> bool:
    """True if this process can destroy sockets, tested on an impossible socket of port 0."""
    try:
        with netlink.kernel(_NETLINK_SOCK_DIAG, timeout_s) as kernel:
            _end(kernel, socket.AF_INET, b"\0" * _ID_BYTES)
    except OSError:
        return False
    return True


def _inodes(kernel: socket.socket, connections: Collection[Connection]) -> set[int]:
    """Return the inodes by which /proc identifies these connections."""
    wanted = {one.identity for one in connections}
    return {
        struct.unpack_from("=I", message, _INODE_AT)[0]
        for family in {one.family for one in connections}
        for message in list(_messages(kernel, family, 0, _STATES))
        if message[_ID_AT : _ID_AT + _ID_BYTES] in wanted
    }


def _kill_holders(inodes: set[int], processes: Path = Path("/proc")) -> int:
    """Kill the other processes that hold these sockets, where permitted. Returns the number of sockets."""
    names = {f"socket:[{inode}]" for inode in inodes}
    found = 0
    for folder in processes.glob("[0-9]*"):
        with contextlib.suppress(OSError):  # it belongs to another user, or has exited
            held = names & {str(file.readlink()) for file in (folder / "fd").iterdir()}
            if held and int(folder.name) != os.getpid():
                os.kill(int(folder.name), signal.SIGKILL)
                found += len(held)
    return found


def _sockets(
    kernel: socket.socket, family: int, port: int, states: int = _STATES, peer_port: int = 0
) -> Iterator[bytes]:
    """Yield the identities of the sockets with this local and remote port; 0 matches any."""
    for message in _messages(kernel, family, port, states, peer_port):
        yield message[_ID_AT : _ID_AT + _ID_BYTES]


def _messages(
    kernel: socket.socket, family: int, port: int, states: int, peer_port: int = 0
) -> Iterator[bytes]:
    """Yield one struct inet_diag_msg per matching socket."""
    wanted = struct.pack(">HH", port, peer_port).ljust(_ID_BYTES, b"\0")
    _send(kernel, _SOCK_DIAG_BY_FAMILY, netlink.DUMP, family, wanted, states)
    for kind, payload in netlink.answers(kernel):
        if kind == netlink.MSG_DONE:
            return
        if kind == netlink.MSG_ERROR:
            _raise(payload)
        yield payload


def _other_end(family: int, identity: bytes) -> str:
    plain = _address(family, identity, _PEER_AT)
    return socket.inet_ntoa(plain) if len(plain) == 4 else str(ipaddress.ip_address(plain))


def _address(family: int, identity: bytes, at: int) -> bytes:
    """Extract a packed address, unwrapping an IPv4-mapped one."""
    return identity[at : at + (4 if family == socket.AF_INET else 16)].removeprefix(_IPV4_MAPPED)


def _end(kernel: socket.socket, family: int, identity: bytes) -> bool:
    """Destroy one socket. True if it still existed."""
    _send(kernel, _SOCK_DESTROY, netlink.ACK, family, identity)
    answer = next(payload for kind, payload in netlink.answers(kernel) if kind == netlink.MSG_ERROR)
    return _raise(answer, but=errno.ENOENT) == 0


def _send(
    kernel: socket.socket, kind: int, flags: int, family: int, identity: bytes, states: int = _STATES
) -> None:
    body = struct.pack("=BBBBI", family, socket.IPPROTO_TCP, 0, 0, states) + identity
    netlink.send(kernel, kind, flags, body)


def _raise(payload: bytes, but: int = 0) -> int:
    """Return the reply's errno if it is 0 or `but`; otherwise raise OSError."""
    number = netlink.error_number(payload)
    if number in (0, but):
        return number
    if number == errno.EOPNOTSUPP:
        raise NotDestroyable(number, "the kernel cannot destroy sockets (CONFIG_INET_DIAG_DESTROY)")
    raise OSError(number, os.strerror(number))
