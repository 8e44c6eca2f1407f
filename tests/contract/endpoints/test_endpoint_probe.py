"""The probe of an endpoint, against the real PostgreSQL and pgpool-II on loopback."""

from __future__ import annotations

import os
import shutil
import signal
import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from primacy_base.common.endpoint_probe import to_pooler, to_postgres
from tests.contract.pooling.pgpool_server import PRIMARY, Servers, free_port, primary_and_standby
from tests.contract.postgres_nodes import until
from tests.support.certificates import Authority

pytestmark = [pytest.mark.slow, pytest.mark.needs("root")]

PATIENCE_S = 60.0
EC2_MTU = 9001


def probe(port: int) -> tuple[str, str]:
    result = to_postgres(PRIMARY, port, PATIENCE_S)
    return result.error, result.server


@pytest.fixture(scope="module")
def servers() -> Iterator[Servers]:
    with primary_and_standby() as started:
        for file in Authority(started.place).certificate("db1", PRIMARY):
            shutil.chown(file, "postgres")

        with started.direct() as session:
            session.execute(f"ALTER SYSTEM SET ssl_cert_file = '{started.place}/db1.crt'")
            session.execute(f"ALTER SYSTEM SET ssl_key_file = '{started.place}/db1.key'")
            session.execute("ALTER SYSTEM SET ssl = on")
            session.execute("SELECT pg_reload_conf()")
        until(lambda: probe(started.port) == ("", "db1"))
        yield started


def test_postgresql_answers_and_logs_nothing(servers: Servers) -> None:
    log = servers.place / f"{PRIMARY}.log"
    before = log.read_text()

    results = {probe(servers.port) for _ in range(20)}
    servers.direct().close()

    assert results == {("", "db1")}
    assert log.read_text() == before


def test_pgpool_answers_and_logs_no_probe(servers: Servers, capfd: pytest.CaptureFixture[str]) -> None:
    with servers.pgpool() as port:
        capfd.readouterr()
        errors = {to_pooler(PRIMARY, port, PATIENCE_S).error for _ in range(20)}  # more than it has children
        logged = capfd.readouterr().err

    assert errors == {""}
    assert len(logged.splitlines()) < 20, logged  # the last lines of its start may come late


def test_a_suspended_postmaster_fails_although_its_kernel_accepts(servers: Servers) -> None:
    postmaster = int((servers.place / PRIMARY / "postmaster.pid").read_text().split()[0])

    os.kill(postmaster, signal.SIGSTOP)
    try:
        result = to_postgres(PRIMARY, servers.port, timeout_s=0.2)
    finally:
        os.kill(postmaster, signal.SIGCONT)

    assert result.error == "timed out"


def test_a_closed_port_fails() -> None:
    assert probe(free_port()) == ("Connection refused", "")


def test_its_first_tls_message_fills_the_largest_packet_of_ec2() -> None:
    with socket.create_server((PRIMARY, 0)) as listener, ThreadPoolExecutor() as pool:
        result = pool.submit(probe, listener.getsockname()[1])
        with listener.accept()[0] as client:
            client.recv(8, socket.MSG_WAITALL)
            client.sendall(b"S")
            record_header = client.recv(5, socket.MSG_WAITALL)

    assert int.from_bytes(record_header[3:]) > EC2_MTU
    assert result.result()[0]
