"""The monitors notice a dead IAM verifier and a dead mon1, but not their start, nor our own lock-out."""

from __future__ import annotations

import asyncio
import os
import socket
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from primacy.node.iam_login.keys import KeyStore
from primacy.node.iam_login.server import Verifier
from primacy.node.monitor.alerts import logins
from primacy.node.monitor.alerts.conditions import Findings, Seen
from primacy.node.monitor.alerts.prometheus import Scrapes
from primacy.node.monitor.alerts.table import ALERTS
from primacy.node.monitor.api import Api

MON1 = "10.0.3.9"


def test_a_running_verifier_answers_without_logging_a_login(tmp_path: Path, caplog: Any) -> None:
    async def ask() -> str:
        verifier = Verifier(tmp_path, KeyStore(tmp_path))
        async with await asyncio.start_server(verifier._answer, "127.0.0.1", 0) as server:
            return await asyncio.to_thread(logins.verifier_problem, tmp_path, server.sockets[0].getsockname())

    caplog.set_level("INFO", "primacy")
    assert (asyncio.run(ask()), caplog.messages) == ("", [])


@pytest.mark.parametrize("listens", [False, True], ids=["dead", "frozen"])
def test_a_silent_verifier_is_a_problem_only_if_it_is_installed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, listens: bool
) -> None:
    monkeypatch.setattr(logins, "VERIFIER_TIMEOUT_S", 0.05)
    with socket.socket() as port:
        port.bind(("127.0.0.1", 0))
        if listens:
            port.listen()

        assert logins.verifier_problem(tmp_path, port.getsockname())
        assert not logins.verifier_problem(tmp_path / "none", port.getsockname())


def test_logins_that_a_teardown_rejects_are_never_counted(tmp_path: Path) -> None:
    marker = tmp_path / "locked-out"
    assert logins.counted_since(1000, marker) == 700
    marker.touch()
    os.utime(marker, (2000, 2000))

    assert [logins.counted_since(now, marker) for now in (1000, 2010, 3000)] == [None, 2000, 2700]


def check(scrapes: Scrapes, now: float, *of_peers: float | None) -> Findings:
    return ALERTS["prometheus-down"].check(Seen(0, "db1", scrapes=scrapes.read(of_peers, now)), {})


def test_mon1_is_missed_only_once_it_is_expected_and_no_node_hears_it(tmp_path: Path) -> None:
    scraped_at = {"10.9.9.9": 9999.0}  # by a Prometheus of the user's own
    scrapes = Scrapes(scraped_at, file := tmp_path / "address")
    assert check(scrapes, 0) == check(scrapes, 5000) == []

    file.write_text(f"{MON1}\n")
    assert check(scrapes, 5000) is None  # so a restart of the monitor neither raises nor clears it
    assert check(scrapes, 5601, None, 15) == []
    assert [found.node for found in check(scrapes, 5601, None, 700) or ()] == ["mon1"]
    scraped_at[MON1] = 5600
    assert check(scrapes, 5601) == []
    assert check(scrapes, 6201)
    file.unlink()
    assert check(scrapes, 6202) == []


@pytest.mark.parametrize(("unit", "noted"), [("scraper", [MON1]), ("monitor", []), ("client", [])])
def test_only_a_scrapers_request_counts_as_a_scrape(unit: str, noted: list[str]) -> None:
    monitor: Any = SimpleNamespace(routes={"/metrics": lambda _: b""}, scraped_at={})
    request = {"PATH_INFO": "/metrics", "REQUEST_METHOD": "GET", "wsgi.url_scheme": "https"}

    Api(monitor)(request | {"SSL_CLIENT_S_DN_OU": unit, "REMOTE_ADDR": MON1}, lambda *_: None)

    assert list(monitor.scraped_at) == noted
