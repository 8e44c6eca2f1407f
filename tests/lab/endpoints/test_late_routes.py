"""Clients do not wait for a late route while the old primary's host lives (R3)."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

import pytest

from rehearsal.aws import client
from rehearsal.clients.recorder import DEFAULT_SETTINGS
from rehearsal.cluster import Cluster
from rehearsal.scenarios.faults import POSTGRES_UNIT, api_fault, kill
from rehearsal.scenarios.steps import (
    StepResult,
    TestRun,
    result,
    switchover,
    wait_for_another,
    wait_for_rejoin,
)
from rehearsal.waiting import wait_for, wait_until
from tests.lab.conftest import SPEC
from tests.lab.endpoints.sessions import SessionEnded, session
from tests.lab.failover.test_surroundings import Tables
from tests.lab.judgement import assert_safe

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]  # the late changes never land

SOON_S = 120.0
PORT = 5432
POOLERS_PORT = 9999
CUT_S = 15.0  # after the takeover: longer than the first series of tickle ACKs
SLEEPERS = "select count(*) from pg_stat_activity where wait_event = 'PgSleep'"
WRITES_AT = "select current_setting('cluster_name') from pg_current_xact_id();"
# Prints how each of many attempts to connect ends. The timeout is too short for a second SYN.
CONNECTING = """
import errno, socket, sys
for _ in range(20):
    with socket.socket() as client:
        client.settimeout(0.9)
        print(errno.errorcode.get(client.connect_ex((sys.argv[1], int(sys.argv[2]))), "connected"))
"""


@contextmanager
def routes_stay(cluster: Cluster) -> Iterator[None]:
    """EC2 accepts every change of a route, and applies none."""
    with api_fault(cluster.lab, "late-routes", "86400", undo="late-routes 0"):
        yield


def writes_at(cluster: Cluster, conninfo: str) -> str:
    with session(cluster, conninfo) as one:
        try:
            return one.ask(WRITES_AT)
        except (SessionEnded, BrokenPipeError):
            return ""


def await_writes_everywhere(cluster: Cluster, primary: str) -> None:
    """Directly, and through each node's pooler, which connects to the writer's address itself."""
    poolers = (f"service=pool host={address}" for address in cluster.nodes().values())
    for conninfo in ("service=writer", "service=pool", *poolers):
        wait_for(f"a write by {conninfo}", lambda c=conninfo: writes_at(cluster, c) == primary, SOON_S)  # type: ignore[misc]


def kill_postmaster(run: TestRun, node: str) -> StepResult:
    """Unlike the benchmark's step, this does not wait for the route."""
    lab = run.cluster.lab
    killed_at = kill(lab, node, int(lab.execute(node, "systemctl", "show", "-P", "MainPID", POSTGRES_UNIT)))
    wait_for_another(run, node, killed_at)
    rejoined_s = wait_for_rejoin(run, node, killed_at)
    return result("postmaster_killed", run, killed_at, killed_at, rejoined_s, may_lose_since=None)


def test_clients_follow_two_changes_of_primary_before_the_route_moves(run: TestRun) -> None:
    cluster = run.cluster
    tables = Tables(cluster)
    first = cluster.primary()
    with ExitStack() as sessions:
        old = sessions.enter_context(session(cluster, "service=writer"))
        assert old.ask(WRITES_AT) == first

        with routes_stay(cluster):
            assert_safe(kill_postmaster(run, first))
            second = cluster.primary()
            assert second != first
            await_writes_everywhere(cluster, second)
            with pytest.raises(SessionEnded):
                old.ask(WRITES_AT)

            (third,) = cluster.nodes().keys() - {first, second}
            assert_safe(switchover(run, to=third))
            await_writes_everywhere(cluster, third)
            kept = sessions.enter_context(session(cluster, "service=writer"))
            assert kept.ask(WRITES_AT) == third

            cluster.lab.execute(first, "systemctl", "restart", "failover-agent")
            cluster.wait_until_streaming(first, time.time())
            assert kept.ask(WRITES_AT) == writes_at(cluster, "service=writer") == third
            assert tables.targets() == {tables.interface(first)}

        wait_for("the routes to move", lambda: tables.targets() == {tables.interface(third)}, SOON_S)
        assert kept.ask(WRITES_AT) == third


def test_waiting_clients_are_reset_through_the_old_primary_while_ec2_does_not_answer(run: TestRun) -> None:
    """The old primary's own resets are lost in the cut, and no keepalive is due for two hours (R2)."""
    cluster = run.cluster
    tables = Tables(cluster)
    first = cluster.primary()
    route = tables.targets()
    ec2_is_down = api_fault(cluster.lab, "slow", "3600", "--service", "ec2", undo="slow 0 --service ec2")
    with ExitStack() as stack:
        conninfos = (f"service=writer port={port} {DEFAULT_SETTINGS}" for port in (PORT, POOLERS_PORT))
        waiting = [stack.enter_context(session(cluster, conninfo)) for conninfo in conninfos]
        for one in waiting:
            assert one.ask(WRITES_AT) == first
            one.send("BEGIN READ WRITE; SELECT pg_current_xact_id() FROM pg_sleep(3000);")
        wait_for("both to wait", lambda: cluster.query(first, SLEEPERS) == "2", SOON_S)

        stack.enter_context(ec2_is_down)
        cut_at = time.time()
        cluster.lab.fault("cut", first)
        try:
            wait_for("a successor", lambda: has_opened(cluster, first, cut_at), SOON_S)
            wait_until(time.time() + CUT_S)
        finally:
            cluster.lab.fault("heal", first)

        wait_for("both clients to be reset", lambda: all(one.has_ended() for one in waiting), SOON_S)
        assert writes_at(cluster, "service=writer") not in ("", first)
        assert "name=routed" not in cluster.journal(cluster.primary(), cut_at)

    wait_for("the routes to move", lambda: tables.targets() != route, SOON_S)
    cluster.wait_until_healthy(SPEC.nodes)


def has_opened(cluster: Cluster, old: str, since: float) -> bool:
    return any("name=opened" in cluster.journal(node, since) for node in cluster.nodes().keys() - {old})


@contextmanager
def admitted_by_group(cluster: Cluster) -> Iterator[None]:
    """Have the nodes' security group admit PostgreSQL's clients only by naming their groups."""
    ec2 = client(cluster.lab)

    def group_of(host: str) -> Any:
        (found,) = ec2.describe_instances(InstanceIds=[cluster.lab.instance_id(host)])["Reservations"]
        return found["Instances"][0]["SecurityGroups"][0]["GroupId"]

    nodes = group_of(cluster.primary())
    (group,) = ec2.describe_security_groups(GroupIds=[nodes])["SecurityGroups"]
    by_network = [rule for rule in group["IpPermissions"] if rule.get("FromPort") == PORT]
    pairs = [{"GroupId": nodes}, {"GroupId": group_of(cluster.app)}]
    by_group: Any = [{"IpProtocol": "tcp", "FromPort": PORT, "ToPort": PORT, "UserIdGroupPairs": pairs}]

    ec2.authorize_security_group_ingress(GroupId=nodes, IpPermissions=by_group)
    ec2.revoke_security_group_ingress(GroupId=nodes, IpPermissions=by_network)
    try:
        yield
    finally:
        ec2.authorize_security_group_ingress(GroupId=nodes, IpPermissions=by_network)
        ec2.revoke_security_group_ingress(GroupId=nodes, IpPermissions=by_group)


def test_where_aws_drops_the_packets_clients_are_refused_and_the_command_fails(
    cluster: Cluster,
) -> None:
    status = cluster.wait_until_healthy(SPEC.nodes)
    vip = status["endpoints"][0]["vip"]
    target = cluster.successor()
    command = ("failoverctl", "switchover", "--to", target, "--yes", "--json")

    with admitted_by_group(cluster):
        with routes_stay(cluster):
            answer = json.loads(cluster.lab.execute(target, *command, timeout_s=300, check=False))
            outcomes = cluster.lab.execute(cluster.app, "python3", "-c", CONNECTING, vip, str(PORT))

        assert (answer.get("error"), answer["target"]) == ("WriterUnreachable", target), (answer, outcomes)
        assert set(outcomes.split()) == {"ECONNREFUSED"}
        cluster.lab.execute(target, "failoverctl", "wait", "--routed", timeout_s=300)
        assert writes_at(cluster, "service=writer") == target
