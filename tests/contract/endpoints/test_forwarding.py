"""Sessions outlive a move of their address, and end with their node (R3), in a real kernel."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from failover_agent.adapters.linux.addresses import DummyAddresses
from failover_agent.core.network.connection_reset import Connection
from primacy_base.common import sockets
from primacy_base.hosts import plain_server
from tests.contract.endpoints.vpc import NODES, PORT, SOON_S, VIP, Vpc, built, met, space
from tests.contract.namespaces import entered, ip

pytestmark = pytest.mark.lab


@pytest.fixture
def vpc() -> Iterator[Vpc]:
    with built() as vpc:
        yield vpc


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
    vpc.route(VIP, "db2")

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


def test_a_node_that_has_given_the_address_up_passes_new_connections_on_until_the_route_moves(
    vpc: Vpc,
) -> None:
    vpc.move("db2")
    vpc.route(VIP, "db1")
    with entered(space("db1")):
        DummyAddresses().unbind(VIP)

    session = vpc.connect("app")

    assert met(session) == "db2"
    vpc.route(VIP, "db2")
    assert met(session) == "db2"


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
