"""Verifies an application host's client programs and connection services, without connecting."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

from ..common.errors import Failure
from .system import must

SERVICES = Path("/etc/postgresql-common/pg_service.conf")
PASSWORDS = Path("/etc/primacy/app.pgpass")
# libpq names a missing service only if it has found the file.
READS_SERVICES = """
import psycopg
try:
    psycopg.connect("service=no-such-service")
except psycopg.OperationalError as refused:
    assert "definition of service" in str(refused), refused
"""


def verify(host: str, services: Sequence[str]) -> None:
    hint = (
        f"expected pgbench, psql, psycopg, the services {', '.join(services)} and a password file with"
        " mode 0600."
    )
    for argv in (("pgbench", "--version"), ("psql", "--version"), ("python3", "-c", READS_SERVICES)):
        must("ClientsNotAsAsked", hint, "env", *argv)  # env reports a missing program

    found = re.findall(r"(?m)^\[(.*)\]$", SERVICES.read_text())
    mode = PASSWORDS.stat().st_mode & 0o777
    if found != list(services) or mode != 0o600:
        raise Failure("ClientsNotAsAsked", f"{host} has the services {found} and the mode {mode:04o}.", hint)
