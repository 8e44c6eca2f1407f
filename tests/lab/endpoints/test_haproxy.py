"""HAProxy with the file of docs/how-to/connect.md, on the application host."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab.reads import wait_until_read_by
from tests.lab.sessions import busy_session, restart_agent, slow_start

pytestmark = pytest.mark.lab

PAGE = Path(__file__).parents[3] / "docs/how-to/connect.md"
WRITER, READER = 5000, 5001
SOON_S = 60.0
INSTALL = "apt-get update && apt-get install -y --no-install-recommends haproxy"


@pytest.fixture(scope="module")
def proxy(cluster: Cluster) -> Iterator[Cluster]:
    """The page's addresses replaced by the nodes' own."""
    config = PAGE.read_text().split("\n## HAProxy\n")[1].split("```")[1]
    for name, address in cluster.nodes().items():
        config = re.sub(rf"server {name} [\d.]+:", f"server {name} {address}:", config)
    cluster.lab.call("exec", cluster.app, "--", "sh", "-c", INSTALL)
    put = f"cat >/etc/haproxy/haproxy.cfg <<'END'\n{config}\nEND\nsystemctl restart haproxy"
    cluster.lab.call("exec", cluster.app, "--", "sh", "-c", put)
    yield cluster
    cluster.lab.call("exec", cluster.app, "--", "apt-get", "purge", "-y", "haproxy")


def through(port: int) -> str:
    return f"service=writer host=127.0.0.1 port={port} sslmode=verify-ca target_session_attrs=any"


def led_to(cluster: Cluster, port: int) -> str:
    """The address of the server behind this port of the proxy; empty: none answers."""
    words = ("exec", cluster.app, "--", "psql", through(port), "-XAtc", "select host(inet_server_addr())")
    return cluster.lab.call(*words, check=False).strip()


def is_led_to(cluster: Cluster, port: int, address: str) -> bool:
    return led_to(cluster, port) == address


def test_writers_come_to_the_primary_and_readers_to_the_standbys_also_after_a_switchover(
    proxy: Cluster,
) -> None:
    nodes, old, new = proxy.nodes(), proxy.primary(), proxy.successor()
    wait_for("a way to the primary", partial(is_led_to, proxy, WRITER, nodes[old]), SOON_S)

    proxy.switch_over(new)

    wait_for("a way to the new primary", partial(is_led_to, proxy, WRITER, nodes[new]), SOON_S)
    proxy.wait_until_healthy(len(nodes))
    standbys = {address for name, address in nodes.items() if name != new}
    wait_for("only standbys", lambda: {led_to(proxy, READER) for _ in range(6)} == standbys, SOON_S)


def test_no_session_ends_and_new_ones_begin_while_the_agents_restart(proxy: Cluster) -> None:
    nodes = proxy.nodes()
    primary = nodes[proxy.wait_until_healthy(len(nodes))["holder"]]
    wait_for("a way to the primary", partial(is_led_to, proxy, WRITER, primary), SOON_S)
    wait_for("a way to a standby", lambda: led_to(proxy, READER) not in ("", primary), SOON_S)

    with busy_session(proxy, through(WRITER)) as writer, busy_session(proxy, through(READER)) as reader:
        for node in nodes:
            with slow_start(proxy, node):
                restart_agent(proxy, node, "--no-block")
                meanwhile = {led_to(proxy, WRITER)}
                while proxy.lab.execute(node, "systemctl", "list-jobs", "--no-legend", "failover-agent.*"):
                    meanwhile.add(led_to(proxy, WRITER))
            assert meanwhile == {primary}, node

        assert (writer(), reader()) == ("", "")


def test_a_drained_standby_keeps_its_sessions_and_the_primary_reads_only_without_standbys(
    proxy: Cluster,
) -> None:
    primary = proxy.wait_until_healthy(len(proxy.nodes()))["holder"]
    standbys = proxy.nodes().keys() - {primary}
    wait_until_read_by(proxy, standbys, through(READER))

    with busy_session(proxy, through(READER)) as ended:
        for node in standbys:
            proxy.order(node, "drain")
        wait_until_read_by(proxy, {primary}, through(READER))
        assert ended() == ""

    for node in standbys:
        proxy.order(node, "undrain")
    wait_until_read_by(proxy, standbys, through(READER))


def test_a_reload_sends_no_writer_to_a_standby_whose_agent_has_not_answered(proxy: Cluster) -> None:
    nodes = proxy.nodes()
    primary, standby = proxy.wait_until_healthy(len(nodes))["holder"], proxy.successor()

    proxy.lab.execute(standby, "systemctl", "stop", "failover-agent", timeout_s=150)
    try:
        proxy.lab.execute(proxy.app, "systemctl", "reload", "haproxy")
        reached = {led_to(proxy, WRITER) for _ in range(6)}
    finally:
        restart_agent(proxy, standby)

    assert reached == {nodes[primary]}


def test_a_frozen_primary_loses_its_sessions_and_new_ones_reach_its_successor(proxy: Cluster) -> None:
    nodes = proxy.nodes()
    old = proxy.wait_until_healthy(len(nodes))["holder"]
    wait_for("a way to the primary", partial(is_led_to, proxy, WRITER, nodes[old]), SOON_S)

    with busy_session(proxy, through(WRITER)) as ended:
        proxy.lab.fault("pause", old)
        try:
            wait_for("HAProxy to end the session", lambda: bool(ended()), SOON_S)
            reached = wait_for("a way to its successor", lambda: led_to(proxy, WRITER), SOON_S)
        finally:
            proxy.lab.fault("resume", old)

    assert reached == nodes[proxy.wait_until_healthy(len(nodes))["holder"]] != nodes[old]
    assert {led_to(proxy, WRITER) for _ in range(6)} == {reached}
