"""The agent's listeners on loopback, among clients that are slow, idle or gone."""

from __future__ import annotations

import _pyio
import gc
import socket
import struct
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

import pytest
import urllib3

from failover_agent.adapters.http.checks import Checks
from failover_agent.adapters.http.peers import client_context
from failover_agent.adapters.http.server import HttpServers
from failover_agent.core.model import NodeReport, Server, ServerState
from rehearsal.waiting import wait_for
from tests.support.certificates import Authority

CROWD = 300
MOST = 100  # descriptors or threads of one listener
# A request that queued behind the crowd would wait for its timeouts: over a minute.
PATIENCE_S = 20.0
REPORT = NodeReport("db1", "a", "i-1", Server(ServerState.PRIMARY), epoch=1, holds_lease=True, serving=True)


class Node:
    def __init__(self, place: Path) -> None:
        self.asked, self.may_answer = threading.Event(), threading.Event()
        self.may_answer.set()
        authority = Authority(place)
        cert, key = authority.certificate("db1", "127.0.0.1")
        self.listeners = HttpServers(Checks(self._report))
        self.listeners.open_https("127.0.0.1", 0, ca=authority.ca, cert=cert, key=key)
        peer_port = self.listeners.https_port()
        self.listeners.open_checks("127.0.0.1", 0, Checks(self._report))
        self.ports = {"peers": peer_port, "checks": self.listeners.https_port()}
        self.context = client_context(authority.ca, cert, key)

    def _report(self) -> NodeReport:
        self.asked.set()
        self.may_answer.wait(PATIENCE_S)
        return REPORT

    def connect(self, listener: str) -> socket.socket:
        return socket.create_connection(("127.0.0.1", self.ports[listener]), timeout=PATIENCE_S)

    def check(self, listener: str) -> int:
        with urllib3.PoolManager(ssl_context=self.context, retries=False, timeout=PATIENCE_S) as client:
            scheme = "https" if listener == "peers" else "http"
            return client.request("GET", f"{scheme}://127.0.0.1:{self.ports[listener]}/primary").status


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    made = Node(tmp_path)
    yield made
    made.may_answer.set()
    made.listeners.close()


def descriptors() -> int:
    return len(list(Path("/proc/self/fd").iterdir()))


def gather(node: Node, listener: str, sent: bytes, stack: ExitStack) -> None:
    for _ in range(CROWD):
        client = stack.enter_context(node.connect(listener))
        with suppress(ConnectionError):
            client.sendall(sent)


@pytest.mark.parametrize(
    ("listener", "sent"),
    [
        ("checks", b""),
        ("checks", b"GET /primary HTTP/1.1\r\nHost:"),
        ("checks", b"GET /primary HTTP/1.1\r\nContent-Length: 100\r\n\r\n"),
        ("checks", b"/prim"),
        ("peers", b""),
        ("peers", b"\x16\x03\x01"),
    ],
    ids=["idle", "half a header", "no body", "half a line", "no handshake", "half a handshake"],
)
def test_a_crowd_of_slow_clients_takes_few_resources_and_holds_up_no_check(
    node: Node, listener: str, sent: bytes
) -> None:
    files, threads = descriptors(), threading.active_count()
    with ExitStack() as stack:
        gather(node, listener, sent, stack)

        assert node.check(listener) == 200
        assert descriptors() - files - CROWD < MOST
        assert threading.active_count() - threads < MOST

    wait_for("the connections to close", lambda: descriptors() <= files, PATIENCE_S)


def test_a_check_that_is_being_answered_does_not_make_way_for_the_crowd(node: Node) -> None:
    node.may_answer.clear()
    with ExitStack() as stack:
        client = stack.enter_context(node.connect("checks"))
        client.sendall(b"GET /primary HTTP/1.0\r\n\r\n")
        assert node.asked.wait(PATIENCE_S)
        gather(node, "checks", b"", stack)

        node.may_answer.set()

        assert client.recv(100).split()[1] == b"200"


@pytest.mark.parametrize(
    "rest", [b"X: " + b"x" * 20_000, b"Content-Length: 1000000000\r\n\r\n"], ids=["header", "body"]
)
def test_a_huge_request_is_refused_before_it_is_read(node: Node, rest: bytes) -> None:
    with node.connect("checks") as client:
        client.sendall(b"GET /primary HTTP/1.1\r\n" + rest)

        assert client.recv(100).split()[1] == b"413"


def test_a_client_that_leaves_before_its_answer_causes_no_traceback(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    unraisable: list[Any] = []
    hook: Callable[[Any], None] = unraisable.append
    monkeypatch.setattr(sys, "unraisablehook", hook)
    monkeypatch.setattr(_pyio, "_IOBASE_EMITS_UNRAISABLE", True, raising=False)  # as from Python 3.13
    files = descriptors()
    node.may_answer.clear()
    with node.connect("checks") as client:
        client.sendall(b"GET /primary HTTP/1.1\r\n\r\n")
        assert node.asked.wait(PATIENCE_S)
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # close with a reset

    node.may_answer.set()
    wait_for("the connection to close", lambda: descriptors() <= files, PATIENCE_S)
    node.listeners.close()  # its threads still refer to the connection
    gc.collect()

    assert [u.exc_value for u in unraisable] == []


@pytest.mark.parametrize("reset", [False, True], ids=["closed", "reset"])
@pytest.mark.parametrize("sent", [b"", b"GET /primary HTTP/1.1\r\nHo", b"GET /primary HTTP/1.1\r\n\r\n"])
def test_a_member_that_gives_up_is_not_worth_a_traceback(
    node: Node, capfd: pytest.CaptureFixture[str], sent: bytes, reset: bool
) -> None:
    files = descriptors()
    node.may_answer.clear()
    with node.context.wrap_socket(node.connect("peers"), server_hostname="127.0.0.1") as client:
        client.sendall(sent)
        assert not sent.endswith(b"\r\n\r\n") or node.asked.wait(PATIENCE_S)
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", reset, 0))

    node.may_answer.set()
    wait_for("the connection to close", lambda: descriptors() <= files, PATIENCE_S)

    assert "Traceback" not in capfd.readouterr().err
