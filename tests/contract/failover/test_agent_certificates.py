"""Only an agent's own certificate acts for it. db1 listens and polls; db2 is tried with each certificate."""

from __future__ import annotations

import contextlib
import json
import ssl
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import urllib3

from failover_agent.adapters.http.handlers import App
from failover_agent.adapters.http.peers import HttpPeers, client_context
from failover_agent.adapters.http.server import HttpServers
from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.core.model import PeerReport, Unknown
from tests.contract.failover.test_peers import ADDRESSES, MEMBERS, REQUEST_S, stub_agents
from tests.support.certificates import Authority, certify

PATHS = ("/vote", "/orders", "/pulse-key", "/passwords")
TOLD = {"replicator": {"text": "secret", "changed_at_ns": 1}}


class Db1:
    def __init__(self, place: Path) -> None:
        self.place = place
        self.is_current: Callable[[str, str], bool] = lambda _name, _address: True

    @contextlib.contextmanager
    def _listening(self, name: str, kind: str) -> Iterator[int]:
        listener = HttpServers(
            App(
                stub_agents()[name],
                MEMBERS,
                passwords=lambda: TOLD,
                admits=self.is_current,
            )
        )
        ca, cert, key = self._files(name, kind)
        listener.open_https(ADDRESSES[name], 0, ca=ca, cert=cert, key=key)
        try:
            yield listener.https_port()
        finally:
            listener.close()

    def _files(self, name: str, kind: str) -> tuple[Path, Path, Path]:
        return self.place / "ca.crt", self.place / kind / f"{name}.crt", self.place / kind / f"{name}.key"

    @contextlib.contextmanager
    def asking(self, kind: str) -> Iterator[HttpPeers]:
        with self._listening("db2", kind) as port:
            yield HttpPeers(
                "db1",
                (MEMBERS["db2"],),
                port=port,
                context=client_context(*self._files("db1", "nodes")),
                clock=SystemClock(),
                ask_s=1,
                request_timeout_s=REQUEST_S,
            )

    def believes(self, kind: str) -> bool:
        with self.asking(kind) as peers:
            return isinstance(peers.ask("db2"), PeerReport)

    def admits(self, kind: str, name: str = "db2") -> set[bool]:
        context = client_context(*self._files(name, kind))
        with self._listening("db1", "nodes") as port:
            return {_admitted(port, context, path) for path in PATHS}


def _admitted(port: int, context: ssl.SSLContext, path: str) -> bool:
    with urllib3.HTTPSConnectionPool(ADDRESSES["db1"], port, ssl_context=context, retries=False) as pool:
        try:
            return pool.request("POST", path, body=json.dumps({}), timeout=REQUEST_S).status != 403
        except (urllib3.exceptions.SSLError, urllib3.exceptions.ProtocolError):
            return False


@pytest.fixture
def db1(tmp_path: Path) -> Db1:
    """Beside today's certificates, `shared` holds some that name no program."""
    authority, hosts = Authority(tmp_path), {name: [address] for name, address in ADDRESSES.items()}
    authority.store_key()
    assert certify(tmp_path, nodes=hosts, poolers=hosts).returncode == 0
    (tmp_path / "shared").mkdir()
    for name, address in ADDRESSES.items():
        for path in authority.certificate(name, address, unit=""):
            path.rename(tmp_path / "shared" / path.name)
    return Db1(tmp_path)


@pytest.mark.parametrize(
    ("kind", "accepted"), [("nodes", True), ("servers", False), ("poolers", False), ("shared", False)]
)
def test_only_the_agents_certificate_may_ask_or_answer(db1: Db1, kind: str, accepted: bool) -> None:
    assert (db1.believes(kind), db1.admits(kind)) == (accepted, {accepted})


@pytest.mark.parametrize(("configured", "accepted"), [("127.0.0.1", True), ("127.0.0.9", False)])
def test_a_replaced_nodes_certificate_counts_only_from_its_new_address(
    db1: Db1, configured: str, accepted: bool
) -> None:
    """L9."""
    db1.is_current = lambda name, address: (name, address) == ("db2", configured)

    assert db1.admits("nodes") == {accepted}


def test_passwords_come_only_from_an_agent(db1: Db1) -> None:
    with db1.asking("nodes") as agent, db1.asking("servers") as other:
        assert agent.ask_passwords("db2") == TOLD
        assert isinstance(other.ask_passwords("db2"), Unknown)
