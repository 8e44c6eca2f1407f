"""Send one SYN per probe, each from its own source port, and listen on every interface.

Packets are captured before the host's firewall sees them, so hosts need no listening service.
"""

from __future__ import annotations

import contextlib
import select
import socket
import struct
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any, TypeVar

from ec2_lab.model import API_ADDRESS, LabPaths
from ec2_lab.probe import reading
from ec2_lab.probe.reading import INTERNET, Facts, Host
from ec2_lab.vpc import namespace

LISTEN_S = 0.8  # shorter than the first retransmission, long for packets between namespaces
FIRST_PORT, PORTS_MAX = 20000, 10000
UNNAMED_PORT = 4  # appears in no rule
FOREIGN = "172.30.99.99"  # assigned to no host
IP_TRANSPARENT, PACKET_OUTGOING, ETH_P_IP = 19, 4, 0x0800
TCP, SYN, ACK = 6, 0x02, 0x10

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Probe:
    source: Host
    address: str  # source address
    destination: str
    port: int


@dataclass(frozen=True, slots=True)
class Disagreement:
    """A flow whose path (`seen`) contradicts the API (`stated`). Paths list interfaces in order."""

    source: str
    address: str
    destination: str
    port: int
    stated: tuple[str, ...]
    seen: tuple[str, ...]

    def __str__(self) -> str:
        stated, seen = (" → ".join(p) or "nowhere" for p in (self.stated, self.seen))
        return (
            f"{self.source} as {self.address} to {self.destination} port {self.port}:"
            f" expected from the API: {stated}; observed: {seen}"
        )


def disagreements(paths: LabPaths, ec2: Any) -> list[Disagreement]:
    """Probe the running hosts and return the flows whose packets contradict the API."""
    facts = reading.read(ec2)
    asked = list(probes(facts))
    arrived = observe(paths, facts, asked)
    found = []
    for probe, seen in zip(asked, arrived, strict=True):
        stated = reading.path(facts, probe.source, probe.address, probe.destination, probe.port)
        if sorted(stated) != sorted(seen):
            q = probe
            found.append(Disagreement(q.source.name, q.address, q.destination, q.port, stated, tuple(seen)))
    return found


def probes(facts: Facts) -> Iterator[Probe]:
    """Yield probes for every pair: on each port in a rule, on one in none, and with a spoofed source."""
    addresses = {a for host in facts.hosts for a in host.addresses}
    for source in facts.hosts:
        for destination in sorted((addresses | facts.overlays() | {API_ADDRESS}) - {*source.addresses}):
            for port in sorted({*facts.ports(), UNNAMED_PORT}):
                yield Probe(source, source.addresses[0], destination, port)
            if source.eni_id not in facts.translators():
                yield Probe(source, FOREIGN, destination, min(facts.ports(), default=UNNAMED_PORT))


def observe(paths: LabPaths, facts: Facts, asked: list[Probe]) -> list[list[str]]:
    """Send the probes and return where each packet arrived."""
    if len(asked) > PORTS_MAX:
        raise ValueError(f"{len(asked)} probes, but only {PORTS_MAX} source ports")
    with contextlib.ExitStack() as stack:
        threads = {
            h.eni_id: stack.enter_context(_NamespaceThread(paths.host_netns(h.instance_id)))
            for h in facts.hosts
        }
        outside = stack.enter_context(_NamespaceThread(paths.internet_netns))
        sniffers = {
            stack.enter_context(thread.do(lambda: _sniffer("eth0"))): eni for eni, thread in threads.items()
        }
        for link in ("igw", "svc"):
            sniffers[stack.enter_context(outside.do(lambda link=link: _sniffer(link)))] = INTERNET  # type: ignore[misc]
        for number, probe in enumerate(asked):
            thread = threads[probe.source.eni_id]
            stack.enter_context(thread.do(lambda q=probe, n=number: _send(q, FIRST_PORT + n)))  # type: ignore[misc]
        arrived: list[list[str]] = [[] for _ in asked]
        for place, number in _hear(sniffers, len(asked)):
            if place not in arrived[number]:
                arrived[number].append(place)
        return arrived


class _NamespaceThread:
    """A thread inside a namespace."""

    def __init__(self, netns: str) -> None:
        self._thread = ThreadPoolExecutor(1, initializer=lambda: namespace.enter(netns))

    def do(self, work: Callable[[], T]) -> T:
        return self._thread.submit(work).result()

    def __enter__(self) -> _NamespaceThread:
        return self

    def __exit__(self, *_: object) -> None:
        self._thread.shutdown()


def _sniffer(link: str) -> socket.socket:
    made = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ETH_P_IP))
    made.bind((link, ETH_P_IP))
    made.setblocking(False)
    return made


def _send(probe: Probe, source_port: int) -> socket.socket:
    """Start a non-blocking connect. The SYN has been sent when this returns."""
    made = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
    made.setblocking(False)
    made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    made.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # leave nothing behind
    made.setsockopt(socket.SOL_IP, IP_TRANSPARENT, 1)  # allow a spoofed source address
    made.bind((probe.address, source_port))
    made.connect_ex((probe.destination, probe.port))
    return made


def _hear(sniffers: dict[socket.socket, str], count: int) -> Iterator[tuple[str, int]]:
    """Yield (place, probe number) for every SYN that arrives within LISTEN_S.

    The final read follows the deadline, to collect packets that arrived while this process was stalled.
    """
    deadline = time.monotonic() + LISTEN_S
    while True:
        left_s = max(0.0, deadline - time.monotonic())
        for sniffer in select.select(list(sniffers), [], [], left_s)[0]:
            with contextlib.suppress(BlockingIOError):
                while True:
                    data, (_, _, kind, *_) = sniffer.recvfrom(128)
                    number = _number(data)
                    if kind != PACKET_OUTGOING and 0 <= number < count:
                        yield sniffers[sniffer], number
        if not left_s:
            return


def _number(packet: bytes) -> int:
    """Return the number of the probe that this IPv4 packet belongs to, or -1."""
    header = (packet[0] & 0x0F) * 4
    if packet[9] != TCP or packet[header + 13] & (SYN | ACK) != SYN:
        return -1
    port: int = struct.unpack_from("!H", packet, header)[0]
    return port - FIRST_PORT
