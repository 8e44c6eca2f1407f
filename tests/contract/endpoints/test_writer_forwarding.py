"""A node at the end of a stale route passes the writer's clients on to the primary (R3), in a real kernel."""

from __future__ import annotations

import socket
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from failover_agent.adapters.linux import forwarding as tables
from failover_agent.adapters.linux.unanswered_syns import UnansweredSyns
from failover_agent.core.model import Member
from failover_agent.core.network.connection_reset import Connection
from failover_agent.core.network.forwarding import Forwarding, plan_for_writer
from primacy_base.common import sockets
from primacy_base.common.wait import wait_until
from primacy_base.hosts import plain_server
from tests.contract.endpoints.vpc import HOSTS, NODES, POOL_PORT, PORT, SOON_S, WRITER, Vpc, built, met, space
from tests.contract.namespaces import entered, ip
from tests.sim.mutants import Mutant, mutated

pytestmark = pytest.mark.lab

NO_RETURN_TO_THE_SENDER = 'iifname "db1" oifname "db1" drop'
# Of a client's SYNs, the router lets only the first pass. So a refusal cannot be the answer to a repetition.
ONLY_ONE_SYN = 'iifname "app" tcp flags syn limit rate over 1/hour burst 1 packets drop'


@pytest.fixture
def vpc() -> Iterator[Vpc]:
    with built() as vpc:
        yield vpc


def plans_of(name: str, primary: str) -> tuple[Forwarding, ...]:
    me = Member(name, HOSTS[name], "", "")
    return plan_for_writer([WRITER], me, "" if name == primary else HOSTS[primary], name == "db1")


def believe(vpc: Vpc, name: str, primary: str) -> None:
    with entered(space(name)):
        vpc.addresses[name].forward_writer(plans_of(name, primary))


def promote(vpc: Vpc, primary: str, informed: tuple[str, ...] = NODES) -> None:
    """Do what the agents do in a change of primary, while the route stays on db1."""
    vpc.route(WRITER, "db1")
    for name in NODES:
        with entered(space(name)):
            if name == primary:
                vpc.addresses[name].bind(WRITER)
            else:
                vpc.addresses[name].unbind(WRITER)

    for name in informed:
        believe(vpc, name, primary)


def outcome_of_connecting(within_s: float = SOON_S) -> str:
    with entered(space("app")), socket.socket() as client:
        client.settimeout(within_s)
        try:
            client.connect((WRITER, PORT))
        except ConnectionRefusedError:
            return "refused"
        except TimeoutError:
            return "silence"
        return met(client)


def packets_from(name: str) -> int:
    with entered(space(name)):
        lines = Path("/proc/thread-self/net/dev").read_text().splitlines()
    return next(int(line.split()[10]) for line in lines if "eth0" in line)


@pytest.mark.parametrize("port", [PORT, POOL_PORT])
@pytest.mark.parametrize("source", ["app", "db3", "db1"])
def test_a_session_begins_before_the_route_moves_and_lasts_wherever_it_goes(
    vpc: Vpc, source: str, port: int
) -> None:
    promote(vpc, "db2")

    session = vpc.connect(source, WRITER, port)

    for name in ("db1", "db2", "db3", "db1", "db2"):  # a deposed holder's call may land late (R1)
        vpc.route(WRITER, name)
        assert met(session, 2_000_000) == "db2"


def test_the_primary_and_the_other_nodes_know_the_clients_own_address(vpc: Vpc) -> None:
    """pg_hba.conf needs it, and so does R2 if this primary fails."""
    promote(vpc, "db2")

    session = vpc.connect("app", WRITER)

    known = Connection(WRITER, PORT, *session.getsockname())
    assert met(session) == "db2"
    with entered(space("db2")):
        assert sockets.ends_at(frozenset({WRITER})) == [known]
    assert vpc.opened_at("db2", known_to="db3") == (known,)


def test_the_old_hosts_own_clients_need_no_route_back_to_that_host(vpc: Vpc) -> None:
    vpc.filter(NO_RETURN_TO_THE_SENDER)
    promote(vpc, "db2")

    session = vpc.connect("db1", WRITER)

    assert met(session, 2_000_000) == "db2"
    vpc.route(WRITER, "db2")
    assert met(session, 2_000_000) == "db2"


def test_clients_follow_further_changes_of_primary_and_lose_their_sessions_each_time(vpc: Vpc) -> None:
    promote(vpc, "db1")
    for primary in ("db2", "db3", "db1"):
        session = vpc.connect("app", WRITER)
        met(session)

        promote(vpc, primary)

        with pytest.raises(ConnectionResetError):
            met(session)
        assert outcome_of_connecting() == primary


def test_a_tickle_resets_a_waiting_session_that_no_node_has(vpc: Vpc) -> None:
    """R2. db3 lost its power while it was the primary."""
    promote(vpc, "db3")
    session = vpc.connect("app", WRITER)
    met(session)
    ip("-n", space("db3"), "link", "set", "eth0", "down")
    promote(vpc, "db2")

    with entered(space("db2")):
        vpc.clients["db2"].send_tickle_acks(vpc.opened_at("db3", known_to="db2"))

    with pytest.raises(ConnectionResetError):
        session.recv(1)


def test_the_old_primary_resets_its_own_sessions_even_if_nothing_can_be_passed_on(vpc: Vpc) -> None:
    promote(vpc, "db1")
    session = vpc.connect("app", WRITER)
    met(session)
    session.settimeout(3)
    vpc.filter('iifname "db1" oifname "db2" drop')

    promote(vpc, "db2")

    with pytest.raises(ConnectionResetError):
        met(session)


def test_only_the_primarys_gate_decides(vpc: Vpc) -> None:
    """G2."""
    promote(vpc, "db2")
    vpc.gates["db1"].shut()
    session = vpc.connect("app", WRITER)
    assert met(session) == "db2"

    vpc.gates["db2"].shut()

    assert outcome_of_connecting() == "refused"
    with pytest.raises(ConnectionResetError):
        met(session)


def test_a_standby_that_is_taken_for_the_primary_refuses_although_it_admits_readers(vpc: Vpc) -> None:
    promote(vpc, "db2")
    believe(vpc, "db1", primary="db3")

    assert outcome_of_connecting() == "refused"


def test_nodes_that_take_each_other_for_the_primary_end_a_session_and_start_no_loop(vpc: Vpc) -> None:
    promote(vpc, "db3")
    session = vpc.connect("app", WRITER)
    met(session)
    believe(vpc, "db1", primary="db2")
    believe(vpc, "db2", primary="db1")
    session.settimeout(3)
    before = packets_from("db2")

    assert outcome_of_connecting() == "refused"
    with pytest.raises(ConnectionResetError):
        met(session)
    assert packets_from("db2") - before < 20


DEAD_ENDS = {
    "a rule names the client's security group": f'iifname "db1" ip saddr {HOSTS["app"]} drop',
    "the primary's outbound rules drop the answer": f'iifname "db2" ip saddr {WRITER} drop',
    "the primary is dead": 'oifname "db2" drop',
}


@pytest.mark.parametrize("rule", DEAD_ENDS.values(), ids=DEAD_ENDS)
def test_a_syn_that_leads_nowhere_is_refused_before_the_client_repeats_it(vpc: Vpc, rule: str) -> None:
    promote(vpc, "db2")
    vpc.filter(ONLY_ONE_SYN, rule)

    assert outcome_of_connecting(within_s=3) == "refused"


def test_so_is_one_for_a_primary_with_an_older_agent(vpc: Vpc) -> None:
    promote(vpc, "db2", informed=("db1", "db3"))
    vpc.filter(ONLY_ONE_SYN)

    assert outcome_of_connecting(within_s=3) == "refused"


def load_without_an_agent(name: str, primary: str) -> None:
    with entered(space(name)):
        text = tables.writer_table_text(plans_of(name, primary))
        subprocess.run(("nft", "-f", "-"), input=text, text=True, check=True)


def test_without_its_agent_a_node_still_passes_clients_on_or_refuses_their_second_syn(vpc: Vpc) -> None:
    promote(vpc, "db2", informed=("db2",))
    load_without_an_agent("db1", primary="db2")
    session = vpc.connect("app", WRITER)

    load_without_an_agent("db1", primary="db2")  # as its next run does
    assert met(session) == "db2"

    vpc.filter(DEAD_ENDS["the primary is dead"])
    assert outcome_of_connecting() == "refused"


def test_a_distant_client_ignores_the_refusal_that_follows_the_primarys_answer(vpc: Vpc) -> None:
    """The old primary does not see the end of the handshake in time: here, never."""
    promote(vpc, "db2")
    vpc.filter('iifname "app" tcp flags & syn == 0 drop', 'oifname "app" tcp flags & rst == rst counter')

    session = vpc.connect("app", WRITER)

    def was_refused() -> bool:
        with entered(space("router")):
            return "packets 1 " in subprocess.check_output(("nft", "list", "ruleset"), text=True)

    assert wait_until(was_refused, SOON_S, 0.02)
    with entered(space("router")):
        subprocess.run(("nft", "flush", "ruleset"), check=True)
    assert met(session) == "db2"


@pytest.mark.parametrize("what", ["the writer's endpoint", "Primacy"])
def test_the_table_is_deleted_with(vpc: Vpc, what: str) -> None:
    promote(vpc, "db2")
    with entered(space("db1")):
        if what == "Primacy":
            plain_server.Steps({"role": "primary"})._delete_our_tables()
        else:
            vpc.addresses["db1"].forward_writer(())

        assert "primacy_writer" not in subprocess.check_output(("nft", "list", "tables"), text=True)


PLANTED: list[tuple[Mutant, Callable[[Vpc], None]]] = [
    (
        Mutant("R3", "an unanswered SYN is not refused", UnansweredSyns._record, "flags & _SYN", "False"),
        test_so_is_one_for_a_primary_with_an_older_agent,
    ),
    (
        Mutant("R3", "a packet may travel in a circle", Forwarding.next, "node > self.here", "True"),
        test_nodes_that_take_each_other_for_the_primary_end_a_session_and_start_no_loop,
    ),
    (
        Mutant("R3", "old sessions are passed on", tables.writer_table_text, "socket wildcard 0 accept", ""),
        test_the_old_primary_resets_its_own_sessions_even_if_nothing_can_be_passed_on,
    ),
]


@pytest.mark.parametrize(("bug", "promise"), PLANTED, ids=[bug.wrong for bug, _ in PLANTED])
def test_a_planted_bug_is_caught(vpc: Vpc, bug: Mutant, promise: Callable[[Vpc], None]) -> None:
    with mutated(bug), pytest.raises((AssertionError, TimeoutError)):
        promise(vpc)
