"""Clients that nobody accepts yet, as the kernel counts them."""

from __future__ import annotations

import contextlib
import socket
from pathlib import Path

import pytest

from primacy_base.hosts.pool_watch.waiting import Waiting

pytestmark = pytest.mark.lab


def told(file: Path) -> float:
    return float(file.read_text().split()[-1])


def test_waiting_clients_are_a_metric_at_once_and_an_event_if_they_keep_waiting(tmp_path: Path) -> None:
    events: list[str] = []
    file = tmp_path / "pool.prom"
    with socket.create_server(("127.0.0.1", 0), backlog=10) as pooler, contextlib.ExitStack() as clients:
        queue = Waiting(pooler.getsockname()[1], file, events.append)
        queue.sample()
        assert told(file) == 0

        for _ in range(3):
            clients.enter_context(socket.create_connection(pooler.getsockname()))
        queue.sample()
        assert (told(file), events) == (3, [])
        queue.sample()
        queue.sample()
        assert [event.split()[0] for event in events] == ["event=clients-wait"]

        for _ in range(3):
            clients.enter_context(pooler.accept()[0])
        queue.sample()
        assert told(file) == 0
        assert events[-1] == "event=clients-served"
