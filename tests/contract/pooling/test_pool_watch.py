"""What the pool's watch learns of a server and of this host's connections, from a real kernel."""

from __future__ import annotations

import contextlib
import signal
import socket
import ssl
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from primacy_base.common import sockets
from primacy_base.hosts.pool_watch import server
from primacy_base.hosts.pool_watch.watch import End
from tests.contract.namespaces import entered, ip, node_with_neighbours
from tests.support.certificates import Authority, certify

HOST = "127.0.0.1"
VIP = "172.16.52.1"
pytestmark = [pytest.mark.lab, pytest.mark.guard]


class Postgres:
    """As much of it as the watch asks for: TLS on request, and then silence."""

    def __init__(self, cert: Path, key: Path, port: int = 0, host: str = HOST) -> None:
        self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._context.load_cert_chain(cert, key)
        self._listener = socket.create_server((host, port))
        self.port = int(self._listener.getsockname()[1])
        self.lines: list[socket.socket] = []
        self._server = threading.Thread(target=self._serve, daemon=True)
        self._server.start()

    def _serve(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                plain, _ = self._listener.accept()
                plain.recv(8)
                plain.sendall(b"S")
                self.lines.append(self._context.wrap_socket(plain, server_side=True))

    def stop(self) -> None:
        """In order: everybody hears that it is over."""
        self._listener.shutdown(socket.SHUT_RDWR)
        self._server.join()
        self._listener.close()
        for line in self.lines:
            line.close()


@pytest.fixture
def authority(tmp_path: Path) -> Authority:
    return Authority(tmp_path / "tls")


@pytest.fixture
def postgres(authority: Authority) -> Iterator[Postgres]:
    made = Postgres(*authority.certificate("db1", HOST))
    yield made
    with contextlib.suppress(OSError):
        made.stop()


def test_two_servers_at_one_address_are_distinguished_by_their_certificates(
    postgres: Postgres, authority: Authority
) -> None:
    first = server.Connection(HOST, postgres.port).server
    again = server.Connection(HOST, postgres.port).server
    postgres.stop()
    other = Postgres(*authority.certificate("db2", HOST), port=postgres.port)
    second = server.Connection(HOST, postgres.port).server
    other.stop()

    assert first == again
    assert (second.address, second.certificate != first.certificate) == (first.address, True)


def test_a_server_is_the_same_after_its_certificate_is_renewed(
    postgres: Postgres, authority: Authority
) -> None:
    """The first certificate is like those of release 0.1.1, whose subject has no organizational unit."""
    before = server.Connection(HOST, postgres.port).server
    postgres.stop()
    authority.store_key()
    folder = authority.ca.parent
    certify(folder, nodes={"db1": [HOST]}, instances={"db1": "i-1"}).check_returncode()
    renewed = Postgres(folder / "servers/db1.crt", folder / "servers/db1.key", port=postgres.port)
    after = server.Connection(HOST, postgres.port).server
    renewed.stop()

    assert after == before


def test_a_connection_that_the_server_closes_is_reported_as_an_orderly_end(postgres: Postgres) -> None:
    held = server.Connection(HOST, postgres.port)

    postgres.stop()

    assert held.wait() is End.IN_ORDER


def test_a_connection_without_a_login_is_given_up_at_its_limit_with_a_tls_farewell(
    postgres: Postgres,
) -> None:
    held = server.Connection(HOST, postgres.port)
    assert held.wait(0.1) is End.EXPIRED

    held.close()

    (line,) = postgres.lines
    line.suppress_ragged_eofs = False  # type: ignore[attr-defined]
    assert line.recv(1) == b""


def test_a_reset_connection_is_reported_as_reset(postgres: Postgres) -> None:
    held = server.Connection(HOST, postgres.port)

    sockets.end(sockets.leading_to(HOST, postgres.port))

    assert held.wait() is End.RESET


def test_listed_connections_are_terminated_at_once_and_later_ones_are_kept(postgres: Postgres) -> None:
    before = socket.create_connection((HOST, postgres.port))
    found = sockets.leading_to(HOST, postgres.port)
    after = socket.create_connection((HOST, postgres.port))

    assert sockets.end(found) == 1
    with pytest.raises(OSError, match=r"."):
        before.recv(1)
    after.sendall(b"still there")
    assert sockets.end(found) == 0


def test_without_cap_net_admin_the_process_that_holds_a_connection_is_killed(postgres: Postgres) -> None:
    """As in a container without CAP_NET_ADMIN."""
    place = f"'{HOST}', {postgres.port}"
    hold = (
        f"import socket, time; held = socket.create_connection(({place})); print(flush=True); time.sleep(600)"
    )
    end = f"from primacy_base.common import sockets as s; print(s.end(s.leading_to({place})))"
    with subprocess.Popen((sys.executable, "-c", hold), stdout=subprocess.PIPE) as pooler:
        assert pooler.stdout is not None
        pooler.stdout.readline()
        without = ("setpriv", "--bounding-set=-net_admin", sys.executable, "-c", end)

        assert subprocess.run(without, capture_output=True, text=True).stdout == "1\n"
        assert pooler.wait() == -signal.SIGKILL


def test_an_idle_server_is_not_taken_for_unreachable(postgres: Postgres) -> None:
    """Its kernel answers the watch's probes."""
    held = server.Connection(HOST, postgres.port)
    threading.Timer(2 * server.SILENT_S, postgres.stop).start()

    assert held.wait() is End.IN_ORDER


def test_removing_the_address_from_this_host_ends_its_connections_promptly(authority: Authority) -> None:
    """No packet tells of it: on a primary, the pooler's connections to the virtual address are its own."""
    with node_with_neighbours("pw") as (node, _, _), entered(node):
        ip("address", "add", f"{VIP}/32", "dev", "lo")
        postgres = Postgres(*authority.certificate("db1", VIP), host=VIP)
        held = server.Connection(VIP, postgres.port)

        ip("address", "del", f"{VIP}/32", "dev", "lo")

        left_at = time.monotonic()
        assert held.wait() is End.SILENT
        assert time.monotonic() - left_at < server.SILENT_S / 2
