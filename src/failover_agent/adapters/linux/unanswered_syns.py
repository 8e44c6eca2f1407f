"""Refuses a connection whose SYN was passed on to another node, unless its handshake ends at once (R3).

That node may be dead, or a security group may drop the SYN or its answer. The client would then wait a
second, whereas a refused one tries again. The kernel logs each such SYN, and the client's next packet, to
this thread. A distant client that has connected meanwhile ignores the reset, whose sequence number is outside
its window.

The constants are from linux/netfilter/nfnetlink_log.h, a stable kernel interface.
"""

from __future__ import annotations

import contextlib
import errno
import select
import socket
import struct
import threading
import time

from failover_agent.adapters.linux.nftables import NETLINK_NETFILTER
from primacy_base.common import netlink, sockets

HANDSHAKE_S = 0.02  # ten times the round trip between two zones
PER_SECOND = 1000  # a SYN beyond that is refused only when the client repeats it
GROUP = 20562  # any number that other programs are unlikely to use
LOG = f"limit rate {PER_SECOND}/second burst {PER_SECOND} packets log group {GROUP} queue-threshold 1"

_PACKET = 4 << 8  # the messages of the subsystem ULOG
_CONFIGURE = _PACKET | 1
_BIND = netlink.attribute(1, b"\x01")
_COPY_HEADERS = netlink.attribute(2, struct.pack(">IBx", 80, 2))  # the longest IP header, and TCP's
_PAYLOAD = 9
_NFGENMSG = struct.Struct(">BBH")  # family, version, group
_TCP_START = struct.Struct(">HHI5xB")  # ports, sequence number, flags
_SYN = 0x02

_Ends = tuple[tuple[str, int], tuple[str, int]]  # the server's and the client's address and port


class UnansweredSyns:
    """Only its own thread uses it after `start`."""

    def __init__(self) -> None:
        """Subscribe to the kernel's log. Raises OSError."""
        self._waiting: dict[_Ends, tuple[float, int]] = {}  # oldest first: when to refuse, the SYN's number
        with contextlib.ExitStack() as opened:
            self._log = opened.enter_context(netlink.kernel(NETLINK_NETFILTER, timeout_s=1.0))
            self._subscribe()
            self._raw = opened.enter_context(socket.socket(type=socket.SOCK_RAW, proto=socket.IPPROTO_RAW))
            opened.pop_all()

    def _subscribe(self) -> None:
        request = _NFGENMSG.pack(socket.AF_UNSPEC, 0, GROUP) + _BIND + _COPY_HEADERS
        netlink.send(self._log, _CONFIGURE, netlink.ACK, request)
        answer = next(payload for kind, payload in netlink.answers(self._log) if kind == netlink.MSG_ERROR)
        if number := netlink.error_number(answer):
            raise OSError(number, f"cannot subscribe to nflog group {GROUP}: {errno.errorcode[number]}")

    def start(self) -> None:
        threading.Thread(target=self._run, name="unanswered-syns", daemon=True).start()

    def _run(self) -> None:
        while True:
            if select.select([self._log], [], [], self._pause_s())[0]:
                self._read()  # first: after a stall, the answers are still in the queue
            else:
                self._refuse_due()

    def _pause_s(self) -> float | None:
        for due_at, _ in self._waiting.values():
            return max(0.0, due_at - time.monotonic())
        return None

    def _read(self) -> None:
        try:
            received = self._log.recv(netlink.RECEIVE_BYTES)
        except OSError:
            return  # the queue has overflowed

        for kind, _by, message in netlink.messages(received):
            if kind == _PACKET:
                self._record(dict(netlink.attributes(message[_NFGENMSG.size :])).get(_PAYLOAD, b""))

    def _record(self, packet: bytes) -> None:
        tcp = packet[(packet[0] & 0x0F) * 4 :] if packet else b""
        if len(tcp) < _TCP_START.size:
            return

        client_port, port, number, flags = _TCP_START.unpack_from(tcp)
        ends = ((socket.inet_ntoa(packet[16:20]), port), (socket.inet_ntoa(packet[12:16]), client_port))
        self._waiting.pop(ends, None)
        if flags & _SYN:
            self._waiting[ends] = (time.monotonic() + HANDSHAKE_S, number)

    def _refuse_due(self) -> None:
        now = time.monotonic()
        for ends, (due_at, number) in list(self._waiting.items()):
            if due_at > now:
                return

            del self._waiting[ends]
            server, client = ends
            with contextlib.suppress(OSError):  # no route: the client repeats its SYN
                self._raw.sendto(sockets.refusal(server, client, number), (client[0], 0))
