"""Whether a pooler is well, asked of this machine's kernel: of a listener with a main process that lives."""

from __future__ import annotations

import socket
import subprocess
import sys
from collections.abc import Iterator

import pytest

from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.adapters.linux.pooler import UnitPooler

LISTENS = """
import socket, sys, time
listener = socket.create_server(("127.0.0.1", 0), backlog=1)
print(listener.getsockname()[1], flush=True)
time.sleep(600)
"""


class OnePooler(UnitPooler):
    """One that systemd knows by this process id; 0: it has no main process."""

    def __init__(self, port: int, pid: int, *, there: bool = True) -> None:
        super().__init__(port, SystemClock())
        self.pid, self.there = pid, there

    def _ask(self) -> tuple[bool, int]:
        return self.there, self.pid


@pytest.fixture
def process() -> Iterator[tuple[subprocess.Popen[str], int]]:
    with subprocess.Popen((sys.executable, "-c", LISTENS), stdout=subprocess.PIPE, text=True) as running:
        assert running.stdout is not None
        yield running, int(running.stdout.readline())
        running.kill()


def test_a_pooler_is_healthy_until_its_main_process_exits(process: tuple[subprocess.Popen[str], int]) -> None:
    running, port = process
    pooler = OnePooler(port, running.pid)
    assert pooler.is_healthy() is True

    running.kill()
    running.wait()
    pooler.pid = 0

    assert pooler.is_healthy() is False


def test_a_pooler_whose_children_are_all_busy_is_not_dead(process: tuple[subprocess.Popen[str], int]) -> None:
    """Nobody takes the connections that wait; more of them are not even answered."""
    running, port = process
    waiting = [socket.socket() for _ in range(4)]
    for one in waiting:
        one.setblocking(False)
        one.connect_ex(("127.0.0.1", port))

    assert OnePooler(port, running.pid).is_healthy() is True
    for one in waiting:
        one.close()


def test_a_main_process_that_does_not_listen_is_unhealthy(process: tuple[subprocess.Popen[str], int]) -> None:
    running, _ = process
    with socket.create_server(("127.0.0.1", 0)) as gone:
        free = gone.getsockname()[1]

    assert OnePooler(free, running.pid).is_healthy() is False


def test_without_a_unit_no_pooler_health_is_reported() -> None:
    assert OnePooler(1, 0, there=False).is_healthy() is None
