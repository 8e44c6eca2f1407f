"""Verifies an application host's client programs and connection services, and that a client can log in."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping, Sequence
from pathlib import Path

from ..common import programs
from ..common.errors import Failure
from ..common.wait import poll
from .system import must

SERVICES = Path("/etc/postgresql-common/pg_service.conf")
PASSWORDS = Path("/etc/primacy/app.pgpass")
ATTEMPT_S = 30.0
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


def log_in(
    connection: str | Mapping[str, object],
    timeout_s: float,
    password: str = "",
    in_recovery: Sequence[str] = ("t", "f"),
    may_be_refused: bool = False,
) -> dict[str, str]:
    """Try until pg_is_in_recovery() is one of `in_recovery`; with a timeout of 0, once. Changes nothing.

    `connection` is a libpq string, or its parameters. With `may_be_refused`, a refusal by pg_hba.conf counts.
    The answer's `problem` is empty on success. It is not raised, since a task with a password hides errors.
    """
    if not isinstance(connection, str):
        connection = " ".join(f"{name}={_quoted(value)}" for name, value in connection.items())
    given = {"PGPASSWORD": password, "PGSERVICEFILE": os.environ.get("PGSERVICEFILE", "")}
    env = {name: value for name, value in given.items() if value}
    argv = ("psql", "-XAtw", "--dbname", connection, "--command", "select pg_is_in_recovery()")

    for _ in poll(float(timeout_s), 1):
        try:
            done = programs.run(argv, env=env, timeout_s=ATTEMPT_S)
        except programs.TookTooLong as error:
            problem = str(error)
            continue
        answer = done.out.strip()
        if answer in in_recovery or (may_be_refused and "pg_hba.conf" in done.err):
            return {"problem": ""}
        if done.ok:
            problem = f"pg_is_in_recovery() is '{answer}'; expected {' or '.join(in_recovery)}"
        else:
            problem = " ".join(done.err.split()) or f"psql exited with {done.status}"
    return {"problem": problem}


def _quoted(value: object) -> str:
    return "'" + re.sub(r"['\\]", r"\\\g<0>", str(value)) + "'"
