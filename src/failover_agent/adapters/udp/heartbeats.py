"""Sends the lease holder's heartbeats and answers those of other nodes, on one thread and one socket.

Nothing waits for a peer: the next heartbeat makes up for a lost one.
"""

from __future__ import annotations

import contextlib
import os
import socket
import threading
from collections import deque
from collections.abc import Callable, Mapping
from typing import Any

from failover_agent.adapters.udp import packets
from failover_agent.adapters.udp.packets import SentHeartbeat
from failover_agent.core.lease.heartbeats import Heartbeat, HeartbeatAnswer
from failover_agent.ports import Clock

IDLE_S = 2.0  # between checks whether this node has acquired the lease; `send` signals a renewal
SILENT_S = 1.0  # a member that is silent for this long may have restarted, with a new secret
MISSED = 3  # replies in a row: UDP may be blocked, and the gate depends on replies (F6)
ASK_AGAIN_S = 2.0  # between two requests for a member's key
RECENT_S = 10.0  # the time between the monitor's checks
REMEMBERED = 200  # heartbeats, and each member's answers: more than any profile sends in that time


class UdpHeartbeats:
    """Implements `ports.Heartbeats`."""

    def __init__(
        self,
        me: str,
        others: Mapping[str, str],
        *,
        address: str,
        port: int,
        pulse_s: float,
        clock: Clock,
        ask_key: Callable[[str], bytes | None],
        ask_otherwise: Callable[[str], None] = lambda _name: None,
    ) -> None:
        """`others` maps names to addresses. `ask_key` fetches a member's heartbeat key over mTLS.

        `ask_otherwise` immediately polls, over HTTP, a member that has stopped replying.
        """
        self._me = me
        self._others = dict(others)
        self._address = (address, port)
        self._pulse_s = pulse_s
        self._clock = clock
        self._ask_key = ask_key
        self._ask_otherwise = ask_otherwise
        self._secret = os.urandom(32)  # new for each run, so that recorded packets cannot be replayed
        self._keys: dict[str, bytes] = {}
        self._last_contact_at: dict[str, float] = {}  # or the time of the first heartbeat
        self._answered_at: dict[str, float] = {}
        self._key_requested_at: dict[str, float] = {}
        self._newest: dict[str, tuple[int, float]] = {}  # epoch and time of each sender's last heartbeat
        self._sent: deque[float] = deque(maxlen=REMEMBERED)  # the times of this node's heartbeats
        self._replies = {name: deque[float](maxlen=REMEMBERED) for name in others}  # the same, if answered
        self._stopped = threading.Event()
        self._here: socket.socket | None = None
        self._idle = False  # there was nothing to send
        self._heartbeat: Callable[[], Heartbeat | None] = lambda: None
        self._answer: Callable[[str, Heartbeat], HeartbeatAnswer]
        self._answered: Callable[[HeartbeatAnswer, int, float], None]

    def key_for(self, asker: str) -> str:
        """Return the key with which `asker`, authenticated by its certificate, must sign its heartbeats."""
        return packets.key_of(self._secret, asker).hex()

    def begin(
        self,
        heartbeat: Callable[[], Heartbeat | None],
        answer: Callable[[str, Heartbeat], HeartbeatAnswer],
        answered: Callable[[HeartbeatAnswer, int, float], None],
    ) -> None:
        self._heartbeat = heartbeat
        self._answer = answer
        self._answered = answered
        if self._pulse_s and self._others:
            threading.Thread(target=self._run, name="pulses", daemon=True).start()

    def stop(self) -> None:
        self._stopped.set()

    def _run(self) -> None:
        _raise_priority()
        while not self._stopped.is_set():
            try:
                with self._open() as self._here:
                    self._exchange(self._here)
            except OSError:  # the address is not up yet, or the port is taken: members hear from us over HTTP
                self._stopped.wait(ASK_AGAIN_S)

    def _open(self) -> socket.socket:
        family = socket.AF_INET6 if ":" in self._address[0] else socket.AF_INET
        created = socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_CLOEXEC)
        try:
            created.bind(self._address)
        except OSError:
            created.close()
            raise
        return created

    def _exchange(self, here: socket.socket) -> None:
        due = self._clock.now()
        while not self._stopped.is_set():
            now = self._clock.now()
            if now >= due:
                self._idle = self._heartbeat() is None
                due = now + (IDLE_S if self._idle else self._pulse_s)
                self._send()
            left_s = max(0.001, due - now)
            if not self._idle and self._all_answer(now):
                # The gate depends on when heartbeats were sent, so replies can wait until the next one.
                self._stopped.wait(left_s)
                left_s = 0.0
            if self._take_all(here, left_s):
                due = now

    def _all_answer(self, now: float) -> bool:
        newest = MISSED * self._pulse_s
        return all(now - self._answered_at.get(name, -newest) < newest for name in self._others)

    def _take_all(self, here: socket.socket, wait_s: float) -> bool:
        """Wait for a packet, then drain the socket. True if one was the wake-up packet from `send`."""
        here.settimeout(wait_s)
        woken = False
        while True:
            try:
                packet, sender = here.recvfrom(packets.MOST_BYTES)
            except (TimeoutError, BlockingIOError, ConnectionError):  # the last: a peer's port was closed
                return woken
            woken = woken or not packet
            self._take(here, packet, sender)
            here.settimeout(0)

    def _take(self, here: socket.socket, packet: bytes, sender: Any) -> None:
        if (sent := packets.read_heartbeat(self._secret, packet)) is not None:
            self._reply(here, sender, sent)
        elif (came := packets.read_answer(self._keys, packet)) is not None:
            answer, epoch, sent_at = came
            self._last_contact_at[answer.name] = self._answered_at[answer.name] = self._clock.now()
            self._answered(answer, epoch, sent_at)
            self._replies[answer.name].append(sent_at)

    def lost(self) -> Mapping[str, float]:
        due_at = self._clock.now() - SILENT_S
        due = {at for at in self._sent.copy() if due_at - RECENT_S <= at <= due_at}
        if not due:
            return {}
        return {name: len(due - set(replies.copy())) / len(due) for name, replies in self._replies.items()}

    def send(self) -> None:
        self._send()
        if self._idle and self._here is not None:
            self._idle = False
            with contextlib.suppress(OSError):  # wake the receiving thread, which sends the next ones
                self._here.sendto(b"", self._here.getsockname())

    def _send(self) -> None:
        heartbeat = self._heartbeat()
        now = self._clock.now()
        here = self._here
        if heartbeat is None or here is None:
            return
        sent = SentHeartbeat(self._me, now, heartbeat)
        self._sent.append(round(now, 6))  # as a reply echoes it
        for name, address in self._others.items():
            key = self._keys.get(name)
            silent_s = now - self._last_contact_at.get(name, now)
            if key is None or silent_s > SILENT_S:
                self._renew_key(name, now)
            if MISSED * self._pulse_s < silent_s <= 2 * SILENT_S:  # later, the decision rounds poll faster
                self._ask_otherwise(name)
            if key is not None:
                self._last_contact_at.setdefault(name, now)
                with contextlib.suppress(OSError):  # no route or a full queue: same as a lost packet
                    here.sendto(packets.heartbeat_packet(key, sent), (address, self._address[1]))

    def _renew_key(self, name: str, now: float) -> None:
        """Fetch a member's key in the background: it may be dead."""
        if now - self._key_requested_at.get(name, -ASK_AGAIN_S) < ASK_AGAIN_S:
            return
        self._key_requested_at[name] = now

        def ask() -> None:
            if (key := self._ask_key(name)) is not None:
                self._keys[name] = key

        threading.Thread(target=ask, name=f"pulse-key-{name}", daemon=True).start()

    def _reply(self, here: socket.socket, sender: Any, sent: SentHeartbeat) -> None:
        """Answer a heartbeat, unless it is no newer than the last one, which means that it is a replay."""
        newest = (sent.heartbeat.epoch, sent.sent_at)
        if sent.by not in self._others or newest <= self._newest.get(sent.by, (0, 0.0)):
            return
        self._newest[sent.by] = newest
        answer = self._answer(sent.by, sent.heartbeat)
        packet = packets.answer_packet(packets.key_of(self._secret, sent.by), sent, answer)
        with contextlib.suppress(OSError):
            here.sendto(packet, sender)


def _raise_priority() -> None:
    """Give this thread, but nothing that it starts, the lowest real-time priority.

    If the kernel refuses, it keeps the agent's nice value: no safety rule depends on a timely heartbeat.
    """
    with contextlib.suppress(PermissionError):
        os.sched_setscheduler(0, os.SCHED_RR | os.SCHED_RESET_ON_FORK, os.sched_param(1))
