"""Sessions outlive a move of their address, and end with their node (R3), in a real kernel.

Three nodes and a client hang on one router, which delivers by destination alone, as a VPC does.
"""

from __future__ import annotations

import contextlib
import os
import socket
import subprocess
import threading
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from failover_agent.adapters.linux.addresses import DummyAddresses
from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.adapters.linux.connection_reset import TcpClients
from failover_agent.adapters.linux.gate import NftGate
from failover_agent.adapters.linux.gate_table import GatePlan
from failover_agent.core.network.connection_reset import Connection, SynCopies
from failover_agent.core.network.forwarding import Forwarding
from primacy.common import sockets
from primacy.hosts import plain_server
from tests.contract.namespaces import entered, ip

pytestmark = pytest.mark.lab

VIP, PORT, SOON_S = "172.16.52.2", 5432, 20.0
HOSTS = {"db1": "10.9.1.2", "db2": "10.9.2.2", "db3": "10.9.3.2", "app": "10.9.4.2"}
NODES = ("db1", "db2", "db3")


def space(name: str) -> str:
    return f"fw-{os.getpid()}-{name}"


@dataclass
class Vpc:
    ends: contextlib.ExitStack
    gates: dict[str, NftGate] = field(default_factory=dict)
    clients: dict[str, TcpClients] = field(default_factory=dict)

    def opened_at(self, name: str, known_to: str) -> tuple[Connection, ...]:
        with entered(space(known_to)):
            return tuple(self.clients[known_to].opened_at(HOSTS[name]))

    def move(self, to: str, alive: tuple[str, ...] = NODES) -> None:
        """Do what the agents do when the holder has chosen `to`."""
        nodes = tuple(HOSTS[name] for name in alive)
        for name in alive:
            with entered(space(name)):
                DummyAddresses().forward((Forwarding(VIP, PORT, 1, HOSTS[name], nodes, HOSTS[to]),))
        ip("-n", space("router"), "route", "replace", VIP, "via", HOSTS[to])

    def connect(self, source: str) -> socket.socket:
        with entered(space(source)):
            return self.ends.enter_context(socket.create_connection((VIP, PORT), SOON_S))


def met(session: socket.socket, size: int = 1) -> str:
    """Send a line of `size` bytes, and return the name of the node that received all of it."""
    session.sendall(b"x" * size + b"\n")
    name, received = session.recv(100).split()
    assert int(received) == size + 1
    return name.decode()


def serve(listener: socket.socket, name: str) -> None:
    def answer(session: socket.socket) -> None:
        with session, session.makefile("rb") as lines, contextlib.suppress(OSError):
            for line in lines:
                session.sendall(f"{name} {len(line)}".encode())

    with contextlib.suppress(OSError):
        while True:
            threading.Thread(target=answer, args=(listener.accept()[0],), daemon=True).start()


@pytest.fixture
def vpc() -> Iterator[Vpc]:
    with contextlib.ExitStack() as ends:
        made, router = Vpc(ends), space("router")
        for name in ("router", *HOSTS):
            ip("netns", "add", space(name))
            ends.callback(subprocess.run, ("ip", "netns", "del", space(name)), check=False)
            ip("-n", space(name), "link", "set", "lo", "up")
        with entered(router):
            Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
            for devices in ("all", "default"):
                Path(f"/proc/sys/net/ipv4/conf/{devices}/rp_filter").write_text("0")
        for name, address in HOSTS.items():
            gateway = address[:-1] + "1"
            ip("link", "add", "eth0", "netns", space(name), "type", "veth", "peer", name, "netns", router)
            for where, device, own in ((space(name), "eth0", address), (router, name, gateway)):
                ip("-n", where, "addr", "add", f"{own}/24", "dev", device)
                ip("-n", where, "link", "set", device, "up")
            ip("-n", space(name), "route", "add", "default", "via", gateway)
        for name in NODES:
            with entered(space(name)):
                DummyAddresses().bind(VIP)
                made.gates[name] = gate = NftGate(GatePlan(PORT, 5433, (), (0,), (VIP,)), SystemClock())
                gate.restore()
                gate.open_until(SystemClock().now() + 600)
                made.clients[name] = TcpClients(SystemClock())
                others = tuple(HOSTS[other] for other in NODES if other != name)
                made.clients[name].copy_syns(SynCopies(HOSTS[name], others, (VIP,)))
                listener = ends.enter_context(socket.create_server(("", PORT)))
            ends.callback(listener.shutdown, socket.SHUT_RDWR)
            threading.Thread(target=serve, args=(listener, name), daemon=True).start()
        yield made


@pytest.mark.parametrize("source", ["app", "db1"])
def test_each_session_stays_with_its_node_wherever_the_address_moves(vpc: Vpc, source: str) -> None:
    sessions = {}
    for name in (*NODES, "db2", "db1"):
        vpc.move(name)
        sessions[vpc.connect(source)] = name

        assert [met(session, 2_000_000) for session in sessions] == list(sessions.values())


@pytest.mark.parametrize("source", ["app", "db1"])
def test_a_session_that_waits_for_a_failed_node_is_reset_by_a_tickle_and_others_go_on(
    vpc: Vpc, source: str
) -> None:
    vpc.move("db2")
    lost = vpc.connect(source)
    vpc.move("db3")
    kept = vpc.connect(source)
    assert (met(lost), met(kept)) == ("db2", "db3")

    ip("-n", space("db2"), "link", "set", "eth0", "down")
    vpc.move("db1", alive=("db1", "db3"))
    with entered(space(source)):
        sockets.tickle_own(VIP, PORT)

    with pytest.raises(ConnectionResetError):
        lost.recv(1)
    assert met(kept) == "db3"


@pytest.mark.parametrize("source", ["app", "db1"])
def test_every_other_node_knows_of_a_connection_before_it_is_used(vpc: Vpc, source: str) -> None:
    """R2. A node's own client connects from the node's own address."""
    with entered(space("db1")):
        DummyAddresses().unbind(VIP)
    ip("-n", space("router"), "route", "replace", VIP, "via", HOSTS["db2"])

    session = vpc.connect(source)

    known = (Connection(VIP, PORT, *session.getsockname()),)
    assert vpc.opened_at("db2", known_to="db1") == vpc.opened_at("db2", known_to="db3") == known
    assert vpc.opened_at("db3", known_to="db1") == ()
    assert met(session) == "db2"


@pytest.mark.parametrize("unsent", [0, 100_000], ids=["waiting", "sending"])
def test_a_tickle_right_after_one_that_came_too_early_resets_the_client(vpc: Vpc, unsent: int) -> None:
    """R2. The tickling node does not have the address, and the first answer goes to the failed node."""
    vpc.move("db2")
    session = vpc.connect("app")
    ip("-n", space("db2"), "link", "set", "eth0", "down")
    session.setblocking(False)
    session.send(bytes(unsent))
    known = vpc.opened_at("db2", known_to="db1")
    with entered(space("db1")):
        DummyAddresses().unbind(VIP)
        vpc.clients["db1"].send_tickle_acks(known)
        vpc.move("db3", alive=("db3",))
        vpc.clients["db1"].send_tickle_acks(known)

    session.settimeout(SOON_S)
    with pytest.raises(ConnectionResetError):
        session.recv(1)


def test_forwarded_packets_do_not_pass_a_closed_gate(vpc: Vpc) -> None:
    """G2."""
    vpc.move("db2")
    session = vpc.connect("app")
    assert met(session) == "db2"
    vpc.move("db3")

    vpc.gates["db2"].shut()

    with pytest.raises(ConnectionResetError):
        met(session)


def test_an_address_is_in_use_while_a_session_has_it(vpc: Vpc) -> None:
    vpc.move("db2")
    met(vpc.connect("app"))

    for name in NODES:
        with entered(space(name)):
            assert DummyAddresses().is_in_use(VIP) == (name == "db2")


def test_a_connection_that_is_opened_with_a_syn_cookie_is_not_passed_on(vpc: Vpc) -> None:
    """A listener whose queue is full keeps no socket until the handshake's last packet."""
    for name in NODES:
        with entered(space(name)):
            Path("/proc/sys/net/ipv4/tcp_syncookies").write_text("2")  # always
        vpc.move(name)

        assert met(vpc.connect("app")) == name


@pytest.mark.parametrize("what", ["the last endpoint", "Primacy"])
def test_the_table_is_deleted_with(vpc: Vpc, what: str) -> None:
    vpc.move("db2")
    with entered(space("db1")):
        if what == "Primacy":
            plain_server.Steps({"role": "primary"})._delete_our_tables()
        else:
            DummyAddresses().forward(())
        tables = subprocess.run(("nft", "list", "tables"), capture_output=True, text=True, check=True).stdout

    assert "primacy_sessions" not in tables
    assert ("primacy_clients" in tables) == (what != "Primacy")
    assert met(vpc.connect("db1")) == "db1"
