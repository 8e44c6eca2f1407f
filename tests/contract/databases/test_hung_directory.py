"""Logins that wait for an authentication server which never answers. PostgreSQL has the role's `ldaprc`."""

from __future__ import annotations

import contextlib
import select
import shutil
import socket
import tempfile
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

import psycopg
import pytest

from tests.contract.databases.test_settings_rendered import as_postgres, free_port
from tests.contract.postgres_nodes import USER, newest_bin_dir
from tests.support.postgres_versions import major_version
from tests.unit.roles.programs import ROLES

pytestmark = [pytest.mark.lab, pytest.mark.slow, pytest.mark.usefixtures("built_with_ldap")]

PATIENCE_S = 40  # without timeouts, a login waits for as long as the listener is open
METHODS = {
    "ldap": 'ldap ldapserver=127.0.0.1 ldapport={} ldapprefix="cn="',
    "ldaps": 'ldap ldapscheme=ldaps ldapserver=127.0.0.1 ldapport={} ldapprefix="cn="',
    "starttls": 'ldap ldaptls=1 ldapserver=127.0.0.1 ldapport={} ldapprefix="cn="',
    "search": 'ldap ldapurl="ldap://127.0.0.1:{}/dc=example?uid"',
    "radius": "radius radiusservers=127.0.0.1 radiusports={} radiussecrets=shared",
}


class Server:
    def __init__(self, place: Path) -> None:
        self.place, self.port = place, free_port()

    def control(self, *words: object) -> None:
        control = (newest_bin_dir() / "pg_ctl", "-D", self.place / "data", "-s", "-w", "-t", PATIENCE_S)
        as_postgres("env", f"HOME={self.place}", *control, *words)

    def log_in(self, user: str) -> None:
        psycopg.connect(host="127.0.0.1", port=self.port, user=user, password="x", dbname=USER).close()


@pytest.fixture(scope="module")
def place() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="pg-directory-") as name:
        shutil.chown(name, USER, USER)
        as_postgres(newest_bin_dir() / "initdb", "-N", "-D", f"{name}/data", "--auth=reject", "-U", USER)
        yield Path(name)


@pytest.fixture(params=METHODS)
def hung(request: pytest.FixtureRequest, place: Path) -> Iterator[tuple[Server, Future[None]]]:
    """A server with one login that waits. It gets the timeouts only after its start, as from site.yml."""
    if request.param == "ldaps" and any(Path("/usr/lib").glob("*/libldap-2.5.so.0")):
        pytest.skip("Debian 12's libldap has no timeout for this handshake (docs/concepts/architecture.md)")
    if request.param == "radius" and major_version(newest_bin_dir()) >= 19:
        pytest.skip("PostgreSQL 19 has no RADIUS authentication")
    server, is_udp = Server(place), request.param == "radius"
    with contextlib.ExitStack() as stack:
        pool = stack.enter_context(ThreadPoolExecutor())
        stack.callback(lambda: (place / "data/postmaster.pid").exists() and server.control("-mi", "stop"))
        silent = stack.enter_context(socket.socket(type=socket.SOCK_DGRAM if is_udp else socket.SOCK_STREAM))
        silent.bind(("127.0.0.1", 0))
        if not is_udp:
            silent.listen()
        method = METHODS[request.param].format(silent.getsockname()[1])
        hba = f"host all postgres 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 {method}\n"
        (place / "data/pg_hba.conf").write_text(hba)
        (place / "ldaprc").unlink(missing_ok=True)
        server.control("-l", place / "log", "-o", f"-p {server.port} -h 127.0.0.1 -k {place} -F", "start")
        shutil.copy(ROLES / "postgresql/files/ldaprc", place)
        login = pool.submit(server.log_in, "somebody")
        assert select.select([silent], [], [], PATIENCE_S)[0], "the login never reached the listener"
        yield server, login


def test_the_login_is_refused_and_gives_up_its_slot(hung: tuple[Server, Future[None]]) -> None:
    server, login = hung

    server.log_in(USER)

    assert "authentication failed" in str(login.exception(PATIENCE_S))


def test_a_fast_shutdown_completes(hung: tuple[Server, Future[None]]) -> None:
    server, _login = hung

    server.control("-m", "fast", "stop")

    assert "database system is shut down" in (server.place / "log").read_text().splitlines()[-1]
