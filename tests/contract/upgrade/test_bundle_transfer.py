"""A standby fetches the primary's bundle from its agent, over mutual TLS."""

from __future__ import annotations

import filecmp
import os
import tracemalloc
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from failover_agent.adapters.http.bundles import HttpBundles
from failover_agent.adapters.http.handlers import App
from failover_agent.adapters.http.peers import HttpPeers, client_context
from failover_agent.adapters.http.server import HttpServers
from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.core.model import Member
from failover_agent.errors import UpgradeFailed
from tests.support.certificates import Authority

HERE = "127.0.0.1"
SIZE = 48 << 20


@dataclass
class Transfer:
    bundle: Path
    copy: Path
    authority: Authority
    port: int = 0

    def to(self, name: str) -> HttpBundles:
        context = client_context(self.authority.ca, *self.authority.certificate(name, HERE))
        members = (Member("db1", HERE, "a", "i-db1"),)
        peers = HttpPeers(
            name, members, port=self.port, context=context, clock=SystemClock(), ask_s=1, request_timeout_s=30
        )
        return HttpBundles(peers, self.copy)


@pytest.fixture
def transfer(tmp_path: Path) -> Iterator[Transfer]:
    made = Transfer(tmp_path / "bundle", tmp_path / "copy", Authority(tmp_path / "tls"))
    made.bundle.write_bytes(os.urandom(SIZE))
    no_agent: Any = None
    listeners = HttpServers(
        App(no_agent, ("db1", "db2"), bundle=lambda: made.bundle if made.bundle.exists() else None)
    )
    cert, key = made.authority.certificate("db1", HERE)
    listeners.open_https(HERE, 0, ca=made.authority.ca, cert=cert, key=key)
    made.port = listeners.https_port()
    yield made
    listeners.close()


def test_the_bundle_is_streamed_intact_and_removed_afterwards(transfer: Transfer) -> None:
    bundles = transfer.to("db2")
    tracemalloc.start()
    with bundles.fetched("db1", lambda _: None) as copy:
        peak = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
        assert filecmp.cmp(transfer.bundle, copy, shallow=False)

    assert peak < SIZE / 4
    assert not transfer.copy.exists()


@pytest.mark.parametrize("fault", ["no member", "no bundle", "cut short"])
def test_a_missing_or_truncated_bundle_or_a_non_member_fails_and_leaves_no_copy(
    transfer: Transfer, fault: str
) -> None:
    def progress(_: str) -> None:
        if fault == "cut short":
            os.truncate(transfer.bundle, 0)

    if fault == "no bundle":
        transfer.bundle.unlink()
    bundles = transfer.to("app1" if fault == "no member" else "db2")

    with pytest.raises(UpgradeFailed), bundles.fetched("db1", progress):
        pass

    assert not transfer.copy.exists()
