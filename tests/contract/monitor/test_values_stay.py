"""A real server, pgaudit and both poolers log planted values. No filtered log or statistics view has one."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psycopg
import pytest

from failover_agent.adapters.postgres.access.sql import Polling
from primacy.node.monitor.cloudwatch.known_names import KnownNames
from primacy_base.common import session_options
from primacy_base.common.redaction.log_filter import Kind, LogFilter
from primacy_base.hosts import statement_statistics
from rehearsal.cluster import POSTGRES, ROOT
from tests.contract import role_files
from tests.contract.archived_server import as_postgres
from tests.contract.pooling import pgpool_server
from tests.contract.pooling.pgpool_server import PRIMARY, free_port
from tests.contract.postgres_nodes import until
from tests.support import image_programs, planted
from tests.support.postgres_versions import bin_dir

pytestmark = [pytest.mark.slow, pytest.mark.needs("root")]

PGBOUNCER = ("pgbouncer", "libevent-2.1-7t64", "libcares2")
ANSIBLE = {**os.environ, "ANSIBLE_COLLECTIONS_PATH": str(ROOT / "playbooks/collections")}
VERBOSE = """
shared_preload_libraries = 'pg_stat_statements, auto_explain, {pgaudit}'
pgaudit.log = 'all'
pgaudit.log_parameter = on
log_connections = on
log_disconnections = on
log_min_duration_statement = 0
log_parameter_max_length_on_error = -1
auto_explain.log_min_duration = 0
"""


@dataclass
class Server:
    place: Path
    port: int

    def connect(self) -> psycopg.Connection[Any]:
        return psycopg.connect(host=str(self.place), port=self.port, user="postgres", autocommit=True)

    def shown(self, view: str) -> str:
        with self.connect() as session:
            return str(session.execute(f"SELECT string_agg(query, E'\\n') FROM {view}").fetchone())  # noqa: S608


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    """With the role's settings for logs and statistics, and with much more logging."""
    version = POSTGRES  # the image has pgaudit for it
    programs = bin_dir(version)
    with tempfile.TemporaryDirectory(prefix="values-") as name:
        place, port = Path(name), free_port()
        shutil.chown(place, "postgres")
        assert role_files.render(place, [version]).returncode == 0
        lines = (place / f"{version}/postgresql.conf").read_text().splitlines()
        of_the_role = [line for line in lines if line.startswith(("log_", "pg_stat_statements."))]

        as_postgres(
            programs / "initdb", "-N", "--auth-local=trust", "--auth-host=scram-sha-256", place / "data"
        )
        image_programs.unpack([f"postgresql-{version}-pgaudit"], place / "pgaudit")
        pgaudit = place / f"pgaudit/usr/lib/postgresql/{version}/lib/pgaudit.so"
        (place / "data/postgresql.conf").write_text("\n".join(of_the_role) + VERBOSE.format(pgaudit=pgaudit))
        control = (programs / "pg_ctl", "-D", place / "data", "-l", place / "server.log")
        as_postgres(*control, "-o", f"-h {PRIMARY} -p {port} -k {place} -F", "start")
        try:
            server = Server(place, port)
            with server.connect() as session:
                session.execute(
                    "SET password_encryption = 'scram-sha-256'; CREATE USER app PASSWORD 'PLANTED'"
                )
                session.execute("GRANT ALL ON SCHEMA public TO app; CREATE EXTENSION pg_stat_statements")
            yield server
        finally:
            as_postgres(*control, "-m", "immediate", "stop")


def pgpool(server: Server, port: int) -> tuple[object, ...]:
    variables = {"pgpool_writer": PRIMARY, "pgpool_readers": [], "postgresql_port": server.port}
    variables |= {"primacy_pool_port": port, "primacy_pool_connections": 4, "pgpool__run": str(server.place)}
    local = f"listen_addresses = '{PRIMARY}'\nssl = off\nenable_pool_hba = off\npool_passwd = 'passwords'\n"
    verbose = (
        "log_min_messages = log\nlog_statement = on\nlog_per_node_statement = on\nlog_client_messages = on"
    )
    conf = server.place / "pgpool.conf"
    conf.write_text(f"{pgpool_server.configuration(**variables, primacy_audit=True)}\n{local}{verbose}\n")
    (server.place / "passwords").write_text("app:TEXTPLANTED\n")
    shutil.chown(server.place / "passwords", "postgres")
    (server.place / "pcp.conf").touch()
    package = server.place / "pgpool"
    loader = image_programs.unpack(pgpool_server.PACKAGES, package)
    return *loader, package / "usr/sbin/pgpool", "-n", "-D", "-f", conf, "-F", server.place / "pcp.conf"


def pgbouncer(server: Server, port: int) -> tuple[object, ...]:
    conf = server.place / "pgbouncer.ini"
    conf.write_text(
        f"[databases]\n* = host={PRIMARY} port={server.port}\n[pgbouncer]\nlisten_addr = {PRIMARY}\n"
        f"listen_port = {port}\nunix_socket_dir =\nauth_type = scram-sha-256\nauth_file = users\n"
    )
    (server.place / "users").write_text('"app" "PLANTED"\n')
    package = server.place / "pgbouncer"
    return *image_programs.unpack(PGBOUNCER, package), package / "usr/sbin/pgbouncer", conf


def answers(address: str) -> bool:
    with contextlib.suppress(psycopg.OperationalError), psycopg.connect(address):
        return True
    return False


def filtered(server: Server, kind: Kind, log: Path) -> str:
    """As journald stores it, a line at a time."""
    log_filter = LogFilter(kind, KnownNames(server.connect).is_name)
    entries = ({"MESSAGE": line, "_PID": "7"} for line in log.read_text(errors="replace").split("\n"))
    return "\n".join(map(log_filter.allowed, entries))


@pytest.mark.parametrize("pooler", [pgpool, pgbouncer])
def test_errors_through_a_pooler_leave_no_value_in_the_filtered_logs(server: Server, pooler: Any) -> None:
    port, log = free_port(), server.place / f"{pooler.__name__}.log"
    address = f"host={PRIMARY} port={port} user=app password=PLANTED dbname=postgres"
    command = [str(word) for word in pooler(server, port)]
    with (
        log.open("w") as file,
        subprocess.Popen(command, user="postgres", cwd=server.place, stderr=file) as it,
    ):
        try:
            until(lambda: it.poll() is not None or answers(address))
            planted.provoke(address)
        finally:
            it.send_signal(signal.SIGINT)

    of_the_server = filtered(server, "server", server.place / "server.log")
    of_the_pooler = filtered(server, "pooler", log)
    assert all(planted.leaks(file.read_text(errors="replace")) for file in (log, server.place / "server.log"))
    assert planted.leaks(of_the_server) + planted.leaks(of_the_pooler) == []
    assert planted.LAST_IN_A_FILTERED_LOG in of_the_server
    assert 'violates check constraint "paid"' in of_the_server
    assert "WRITE,UPDATE,,,UPDATE cards SET data = $1 WHERE holder <> ?" in of_the_server
    assert "user=app" in of_the_pooler


def test_the_statistics_keep_no_password(server: Server) -> None:
    with server.connect() as session:
        session.execute("CREATE ROLE clerk PASSWORD 'PLANTED'")
        session.execute("SELECT count(*) FROM pg_roles")

    assert "pg_roles" in server.shown("pg_stat_statements")
    assert "PLANTED" not in server.shown("pg_stat_statements")


def test_passwords_from_before_the_upgrade_are_forgotten_once(server: Server, tmp_path: Path) -> None:
    def reset() -> object:
        """As the playbook does it."""
        arguments = {"socket": str(server.place), "port": server.port, "done": str(tmp_path / "done")}
        task = json.dumps({"name": "reset_statements", "arguments": arguments})
        python = f"ansible_python_interpreter={sys.executable}"
        module = ("-m", "primacy.primacy.host_program", "-a", task, "-e", python)
        command = (
            Path(sys.executable).with_name("ansible"),
            "-i",
            "localhost,",
            "-c",
            "local",
            "all",
            *module,
        )
        return "| CHANGED" in subprocess.check_output(
            command, cwd=tmp_path, stdin=subprocess.DEVNULL, text=True, env=ANSIBLE
        )

    def track_a_password() -> None:
        with server.connect() as session:
            session.execute("SET pg_stat_statements.track_utility = on")
            session.execute("ALTER ROLE postgres PASSWORD 'of an earlier release'")

    track_a_password()
    assert "earlier release" in server.shown("pg_stat_statements")

    assert reset()
    assert "earlier release" not in server.shown("pg_stat_statements")
    track_a_password()
    assert not reset()


def test_the_agents_polling_is_no_reason_to_reset_the_statistics(server: Server, tmp_path: Path) -> None:
    with server.connect() as session:
        session.execute("SELECT pg_stat_statements_reset()")
        Polling(session).row("SELECT count(*) FROM pg_class")

    result = statement_statistics.reset_once(str(server.place), server.port, str(tmp_path / "done"))

    assert (result, (tmp_path / "done").exists()) == ({"changed": False}, True)


def test_a_dry_reset_writes_nothing_and_differs_until_the_real_one(server: Server, tmp_path: Path) -> None:
    def reset(dry: bool) -> object:
        return statement_statistics.reset_once(str(server.place), server.port, str(tmp_path / "done"), dry)

    due = reset(dry=True)
    assert not (tmp_path / "done").exists()

    reset(dry=False)
    assert reset(dry=True) == reset(dry=False) != due


def test_our_own_sessions_show_no_verifier_whatever_the_server_tracks(server: Server) -> None:
    with server.connect() as session:
        session.execute("SET pg_stat_statements.track_utility = on")
        session.execute(session_options.unrecorded())
        session.execute("ALTER ROLE postgres PASSWORD 'unrecorded'")

        shown = [server.shown("pg_stat_activity"), server.shown("pg_stat_statements")]

    assert "unrecorded" not in str([*shown, (server.place / "server.log").read_text(errors="replace")])
