"""A real pgpool-II is killed if it hangs, and never for being full."""

from __future__ import annotations

import os
import signal
import socket
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import psycopg
import pytest

from ec2_lab.hosts.cgroups import unified
from primacy_base.common import sockets
from primacy_base.hosts.pool_watch import pooler
from primacy_base.hosts.pool_watch.hang import HUNG_AFTER, HangWatch, Process, processes_of, should_accept
from tests.contract.pooling.pgpool_server import PRIMARY, Servers, primary_and_standby
from tests.contract.postgres_nodes import cgroup_name, until

pytestmark = [pytest.mark.lab, pytest.mark.guard]

UNIT = cgroup_name("pgpool")
CHILDREN = 2


@dataclass
class Pool:
    port: int
    main: int
    clients: ExitStack

    def add_session(self) -> None:
        self.clients.callback(psycopg.connect(host=PRIMARY, port=self.port, user="postgres").close)

    def add_silent_client(self) -> None:
        self.clients.enter_context(socket.create_connection((PRIMARY, self.port)))

    def suspend(self, *, main: bool, children: bool) -> None:
        pids = [one.pid for one in processes_of(UNIT) if (main if one.pid == self.main else children)]
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        until(lambda: {one.pid for one in processes_of(UNIT) if one.is_suspended} == set(pids))

    def is_killed_after(self, samples: int) -> bool:
        events: list[str] = []
        watch = HangWatch(UNIT, self.port, events.append)
        for _ in range(samples):
            watch.sample()
        return bool(events)


@pytest.fixture(scope="module")
def servers() -> Iterator[Servers]:
    with primary_and_standby() as running:
        yield running


@pytest.fixture
def cgroup() -> Iterator[Path]:
    path = unified() / UNIT
    path.mkdir()
    yield path
    (path / "cgroup.kill").write_text("1")
    until(lambda: not (path / "cgroup.procs").read_text())
    path.rmdir()


@pytest.fixture
def pool(servers: Servers, cgroup: Path) -> Iterator[Pool]:
    """pgpool with all its children idle, in a cgroup as under systemd."""
    with servers.pgpool(pgpool_num_init_children=CHILDREN) as port, ExitStack() as clients:
        main = int((servers.place / "pgpool.pid").read_text().strip("\0\n"))
        try:
            for pid in (str(main), *Path(f"/proc/{main}/task/{main}/children").read_text().split()):
                (cgroup / "cgroup.procs").write_text(pid)
            until(lambda: sum(pooler.WAITS in one.title for one in processes_of(UNIT)) == CHILDREN, 60)
            yield Pool(port, main, clients)
        finally:
            for one in processes_of(UNIT):
                os.kill(one.pid, signal.SIGCONT)


@pytest.mark.parametrize(("sessions", "main"), [(0, True), (0, False), (CHILDREN, True)])
def test_a_suspended_pool_is_killed_once_a_client_has_waited(pool: Pool, sessions: int, main: bool) -> None:
    for _ in range(sessions):
        pool.add_session()
    pool.suspend(main=main, children=True)
    assert not pool.is_killed_after(2 * HUNG_AFTER), "no client waits"

    pool.add_silent_client()
    assert not pool.is_killed_after(HUNG_AFTER)
    assert pool.is_killed_after(HUNG_AFTER + 1)

    until(lambda: not any(one.title for one in processes_of(UNIT)), 60)  # a zombie has none


@pytest.mark.parametrize("are_logged_in", [True, False])
def test_a_full_pool_is_left_alone(pool: Pool, are_logged_in: bool) -> None:
    add_client = pool.add_session if are_logged_in else pool.add_silent_client
    for _ in range(CHILDREN):
        add_client()
    until(lambda: sockets.waiting(pool.port) == 0)

    pool.add_silent_client()

    assert not pool.is_killed_after(2 * HUNG_AFTER)
    assert sockets.waiting(pool.port) == 1


def test_pgbouncer_is_never_too_full_to_accept() -> None:
    pgbouncer = Process(7, 1, b"/usr/sbin/pgbouncer\0pgbouncer.ini", False, frozenset({"socket:[5]"}))

    assert should_accept([pgbouncer], {"socket:[5]"})
    assert not should_accept([], set())
