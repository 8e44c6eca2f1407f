"""With the role's settings, PostgreSQL 19 sends no warning at a login, which pgpool-II would not survive."""

from __future__ import annotations

from pathlib import Path

import psycopg
import pytest
from psycopg import sql

from primacy_base.common import postgres_conf
from tests.contract.postgres_nodes import until
from tests.contract.role_files import render
from tests.support.postgres_versions import bin_dir

from . import pgpool_server
from .pgpool_server import PRIMARY, STANDBY, Servers

pytestmark = [pytest.mark.lab, pytest.mark.slow]

WARNINGS = ("password_expiration_warning_threshold", "md5_password_warnings")
IS_READY = """
SELECT pg_conf_load_time() > backend_start AND to_regrole('old') > 0
  FROM pg_stat_get_activity(pg_backend_pid())
"""
ROLES = """
CREATE ROLE expiring LOGIN PASSWORD 'secret' VALID UNTIL 'tomorrow';
SET password_encryption = md5; CREATE ROLE old LOGIN PASSWORD 'secret'
"""


def configure(servers: Servers, host: str, settings: dict[str, str]) -> None:
    hba = servers.place / host / "pg_hba.conf"
    hba.write_text(f"host all expiring,old 127.0.0.0/8 password\n{hba.read_text()}")
    with psycopg.connect(host=host, port=servers.port, user="postgres", autocommit=True) as server:
        for name, value in settings.items():
            server.execute(sql.SQL("ALTER SYSTEM SET {} = {}").format(sql.Identifier(name), value))
        server.execute("SELECT pg_reload_conf()")
        until(lambda: server.execute(IS_READY).fetchone() == (True,))


def test_an_expiring_or_md5_password_logs_in(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pgpool_server, "newest_bin_dir", lambda: bin_dir(19))
    assert render(tmp_path, [19]).returncode == 0
    written = postgres_conf.settings((tmp_path / "19/postgresql.conf").read_text())

    with pgpool_server.primary_and_standby() as servers:
        with servers.direct() as primary:
            primary.execute(ROLES)
        for host in (PRIMARY, STANDBY):
            configure(servers, host, {name: written[name] for name in written.keys() & WARNINGS})

        with servers.pgpool() as port:
            for role in ("expiring", "old"):
                login = {"user": role, "password": "secret", "dbname": "postgres"}
                with psycopg.connect(host=PRIMARY, port=port, **login) as client:
                    assert client.execute("SELECT current_user").fetchone() == (role,)
