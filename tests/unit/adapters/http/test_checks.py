"""What a node answers to proxies and monitors, which have no certificate."""

from __future__ import annotations

import dataclasses
import json
import os
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest
import urllib3
from tests.unit.adapters.http.test_listeners import PRIMARY, REPORT, STANDBY

from failover_agent.adapters.http.checks import Checks
from failover_agent.adapters.http.server import HttpServers
from failover_agent.core.model import NodeReport, Unknown
from primacy.node.control_client import read_socket

SERVES = dataclasses.replace(REPORT, server=PRIMARY, serving=True)
TAKES_READERS = dataclasses.replace(REPORT, server=STANDBY, reads_open=True)


class Node:
    """A node's door, and how often PostgreSQL was looked at for it."""

    def __init__(self) -> None:
        self.now: NodeReport | None = SERVES
        self.looks = 0
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        self.listeners = HttpServers(lambda *_: [])
        self.listeners.open_checks("127.0.0.1", port, Checks(self.report))
        self.client = urllib3.HTTPConnectionPool("127.0.0.1", port, retries=False)

    def report(self) -> NodeReport:
        self.looks += 1
        assert self.now is not None, "what cannot be"
        return self.now

    def ask(self, path: str, method: str = "GET") -> int:
        return self.client.request(method, path).status


@pytest.fixture
def node() -> Iterator[Node]:
    made = Node()
    yield made
    made.client.close()
    made.listeners.close()


@pytest.mark.parametrize("method", ["GET", "HEAD", "OPTIONS"])
@pytest.mark.parametrize(("report", "told"), [(SERVES, [200, 503]), (TAKES_READERS, [503, 200])])
def test_a_proxy_learns_by_the_status_alone_whom_to_send_where(
    node: Node, method: str, report: NodeReport, told: list[int]
) -> None:
    node.now = report

    assert [node.ask(path, method) for path in ("/primary", "/replica")] == told
    assert node.ask("/health", method) == 200


@pytest.mark.parametrize("path", ["/status", "/cluster", "/orders", "/wake", "/archive"])
def test_paths_for_members_and_root_do_not_exist_on_the_check_port(node: Node, path: str) -> None:
    assert {node.ask(path, method) for method in ("GET", "POST")} == {404}


@pytest.mark.parametrize("method", ["POST", "PUT", "DELETE"])
def test_nothing_can_be_changed_there(node: Node, method: str) -> None:
    assert node.ask("/primary", method) == 405


def test_metrics_are_read_without_a_members_key(node: Node) -> None:
    assert "primacy_epoch 3.0" in node.client.request("GET", "/metrics").data.decode()


def test_a_crowd_of_askers_costs_postgresql_one_look(node: Node) -> None:
    assert {node.ask("/primary") for _ in range(20)} == {200}
    assert node.looks < 10


def test_a_mistake_of_ours_is_no_silence(node: Node) -> None:
    node.now = None

    assert node.ask("/primary") == 500


@pytest.mark.parametrize(
    ("report", "told"),
    [
        (SERVES, ["ready up", "down"]),
        (dataclasses.replace(SERVES, serving=False), ["ready up", "down"]),
        (TAKES_READERS, ["down", "ready up"]),
        (dataclasses.replace(TAKES_READERS, replay_delay_min=5), ["down", "down"]),
        (dataclasses.replace(TAKES_READERS, drained=True), ["down", "drain"]),
        (dataclasses.replace(SERVES, server=Unknown("silent")), ["", ""]),
    ],
    ids=[
        "primary",
        "primary whose agent has just started",
        "standby",
        "delayed standby",
        "drained",
        "unknown",
    ],
)
def test_the_agent_check_of_haproxy_learns_the_role(node: Node, report: NodeReport, told: list[str]) -> None:
    node.now = report

    def ask(line: bytes) -> str:
        with socket.create_connection(("127.0.0.1", node.client.port or 0)) as client:
            client.sendall(line)
            return client.recv(100).decode().partition("#")[0].strip()

    assert [ask(b"/primary\n"), ask(b"/replica\n")] == told
    assert ask(b"/misspelt\n") == "down"


def test_only_the_monitors_socket_tells_the_clusters_status_and_any_user_can_open_it(
    node: Node, tmp_path: Path
) -> None:
    path, umask = tmp_path / "s", os.umask(0o077)  # as in the agent's unit
    try:
        node.listeners.open_status(path, Checks(node.report, lambda: {"epoch": 7}))
    finally:
        os.umask(umask)

    status, body = read_socket(path, "/cluster", 20)

    assert (status, json.loads(body), path.stat().st_mode & 0o777) == (200, {"epoch": 7}, 0o666)
    assert node.ask("/cluster") == 404
