"""A Network Load Balancer spreads real connections by its own health checks."""

from __future__ import annotations

import socket
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace

import pytest

from ec2_lab.model import RESOLVER_ADDRESS, Balancer, HealthCheck, Listener, Target
from rehearsal.waiting import wait_for

from .vpc_world import ADDRESSES, ANSWER_S, NETWORK, PORT, World, echo, interface, open_to_all

pytestmark = pytest.mark.lab

APP1, ADDRESS, NAME = ADDRESSES["app1"], "10.0.11.4", "reader.elb.test"
NODE = replace(
    interface("app1"),
    eni_id="eni-000000000000000ff",
    instance_id="",
    mac="02:00:00:00:00:ff",
    private_ips=(ADDRESS,),
    source_dest_check=False,
    groups=(),
)
CHECK = HealthCheck(8010, "", frozenset(), interval_s=0.2, timeout_s=1, healthy_after=2, unhealthy_after=2)
LISTENER = Listener(
    PORT, "group", tuple(Target(n, ADDRESSES[n], PORT) for n in ("db1", "db2")), CHECK, True, 0
)


class Balanced:
    """A balancer in app1's subnet, in front of db1 and db2."""

    def __init__(self, world: World) -> None:
        self.world, self.app = world, world["app1"]
        self.checks = {
            name: world[name].do(lambda: socket.create_server(("", CHECK.port), backlog=4096))
            for name in ("db1", "db2")
        }

    def apply(self, listener: Listener, state: str = "healthy", groups: tuple[str, ...] = ()) -> None:
        network = open_to_all(NETWORK)
        self.world.apply(
            replace(
                network,
                interfaces=(*network.interfaces, replace(NODE, groups=groups)),
                balancers=(Balancer(NODE.eni_id, NAME, (listener,)),),
            )
        )
        for target in listener.targets:
            self.wait(target.instance_id, state)

    def wait(self, name: str, state: str) -> None:
        wait_for(
            f"{name} to be {state}", lambda: self.world.vpc.target_states("group").get(name) == state, 30
        )

    def fail(self, name: str, state: str = "unhealthy") -> None:
        self.checks[name].close()
        self.wait(name, state)

    def answers(self, count: int = 40) -> Counter[str]:
        return Counter(self.app.ask(ADDRESS) for _ in range(count))

    def session_on(self, name: str) -> socket.socket:
        while not (session := self.app.dial(ADDRESS)).recv(100).startswith(name.encode()):
            session.close()
        return session


@pytest.fixture
def balanced(region: World) -> Iterator[Balanced]:
    made = Balanced(region)
    yield made
    for check in made.checks.values():
        check.close()
    region.restore()


@pytest.mark.parametrize(("preserves", "seen"), [(True, APP1), (False, ADDRESS)])
def test_connections_are_spread_and_come_from_the_client_or_the_balancer(
    balanced: Balanced, preserves: bool, seen: str
) -> None:
    balanced.apply(replace(LISTENER, preserves_client_ip=preserves))

    assert set(balanced.answers()) == {f"db1 {seen}", f"db2 {seen}"}


def test_an_unhealthy_target_gets_no_connections_and_loses_its_own(balanced: Balanced) -> None:
    balanced.apply(LISTENER)
    with balanced.session_on("db2") as session:
        balanced.fail("db2")

        assert set(balanced.answers()) == {f"db1 {APP1}"}
        with pytest.raises(ConnectionResetError):
            echo(session)


def test_a_draining_target_keeps_its_connections(balanced: Balanced) -> None:
    balanced.apply(replace(LISTENER, draining_s=600))
    with balanced.session_on("db2") as session:
        balanced.fail("db2", "unhealthy.draining")

        assert (set(balanced.answers()), echo(session)) == ({f"db1 {APP1}"}, "ping")


def test_without_a_healthy_target_all_get_connections(balanced: Balanced) -> None:
    balanced.apply(LISTENER)

    balanced.fail("db1")
    balanced.fail("db2")

    assert set(balanced.answers()) == {f"db1 {APP1}", f"db2 {APP1}"}


def test_a_target_reaches_itself_only_without_client_ip_preservation(balanced: Balanced) -> None:
    alone, db2 = replace(LISTENER, targets=LISTENER.targets[1:]), balanced.world["db2"]

    balanced.apply(alone)
    assert db2.gets_no_answer(ADDRESS)

    balanced.apply(replace(alone, preserves_client_ip=False))
    wait_for("db2 to reach itself", lambda: db2.ask(ADDRESS, within_s=1) == f"db2 {ADDRESS}", ANSWER_S)


def test_the_balancers_security_group_filters_clients_and_health_checks(balanced: Balanced) -> None:
    balanced.apply(LISTENER, "unhealthy", groups=("sg-without-rules",))

    assert balanced.app.gets_no_answer(ADDRESS)


def test_the_resolver_knows_the_balancers_name_and_no_other(balanced: Balanced) -> None:
    def ask(name: str) -> bytes:
        question = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
        with balanced.app.do(lambda: socket.socket(type=socket.SOCK_DGRAM)) as client:
            client.settimeout(ANSWER_S)
            client.sendto(b"id\1\0\0\1" + bytes(6) + question + b"\0\0\1\0\1", (RESOLVER_ADDRESS, 53))
            return client.recv(512)

    balanced.apply(LISTENER)

    assert socket.inet_ntoa(ask(NAME)[-4:]) == ADDRESS
    assert ask("other.test")[3] & 0xF == 5
