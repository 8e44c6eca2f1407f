"""A client whose server is lost finds out when the next one tickles it (R2), by the real kernel."""

from __future__ import annotations

import select
import socket

import pytest

from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.adapters.linux.connection_reset import TcpClients
from failover_agent.core.network.connection_reset import Connection
from tests.contract.failover.test_gate_leaving import bind, route_vips_to
from tests.contract.gate_net import NODE, PORT, VIP, VIP_IPV6, Net, echo, now, until

pytestmark = pytest.mark.lab

TCP_REPAIR = 19
OTHER_PORT = 9999
either_family = pytest.mark.parametrize("vip", [VIP, VIP_IPV6])


@pytest.fixture
def serving(net: Net) -> Net:
    route_vips_to(net)
    for vip in (VIP, VIP_IPV6):
        bind(vip)
    net.gate.open_until(now() + 600)
    return net


def connected(vip: str) -> tuple[Connection, ...]:
    return tuple(TcpClients(SystemClock()).connected(frozenset([vip])))


def has_news(client: socket.socket) -> bool:
    return bool(select.select([client], [], [], 0)[0])


@either_family
def test_only_connections_of_other_hosts_to_the_virtual_address_are_listed(serving: Net, vip: str) -> None:
    with (
        serving.call(vip) as client,
        serving.call(NODE) as direct,
        serving.call(vip, source=serving.node) as own,
    ):
        assert echo(client) == echo(direct) == echo(own) == b"ping"

        assert connected(vip) == (Connection(vip, PORT, *client.getsockname()[:2]),)


@either_family
def test_a_client_that_waits_for_a_lost_server_is_reset(serving: Net, vip: str) -> None:
    family = socket.AF_INET6 if ":" in vip else socket.AF_INET
    with (
        socket.create_server((vip, OTHER_PORT), family=family) as listener,
        serving.call(vip, OTHER_PORT) as client,
    ):
        with listener.accept()[0] as lost:
            known = connected(vip)
            lost.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)  # it ends without a word, as by a power loss
        assert not has_news(client)

        TcpClients(SystemClock()).send_tickle_acks(known)

        until(lambda: has_news(client))
        with pytest.raises(ConnectionResetError):
            client.recv(1)


@either_family
def test_a_connection_that_lives_outlives_a_tickle(serving: Net, vip: str) -> None:
    with serving.call(vip) as client:
        assert echo(client) == b"ping"
        known = connected(vip)

        TcpClients(SystemClock()).send_tickle_acks(known)

        assert len(known) == 1
        assert echo(client) == b"ping"
