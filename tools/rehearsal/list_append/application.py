"""The clients' place and their objects in the cluster.

The clients are this machine's programs, in the application host's network and with its connection services.
"""

from __future__ import annotations

import configparser
import json
import secrets
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from rehearsal.cluster import Cluster
from rehearsal.list_append.history import WRITER

NAME = "list_append"  # of the schema, the publications and the role, and the start of application names
SERVICES = "/etc/postgresql-common/pg_service.conf"
CONNECT_S = "5"  # the services' 2 s are too short for a busy machine
STATEMENT_S = 300.0
SCHEMA = Path(__file__).with_name("schema.sql")
REPLICATION_ROLE = f"""
    create role {NAME} login replication password '{{password}}';
    grant usage on schema {NAME} to {NAME};
    grant select on {NAME}.requests to {NAME}
"""
END_SESSIONS = f"""
    select pg_terminate_backend(pid, 60000) from pg_stat_activity where application_name ^@ '{NAME} '
"""


@dataclass(frozen=True, slots=True)
class Application:
    cluster: Cluster
    services: dict[str, dict[str, str]]  # libpq's parameters for each endpoint
    directory: Path  # temporary, and readable by other users
    replication_password: str = field(default_factory=secrets.token_hex)

    def command(self, *argv: str) -> list[str]:
        return ["nsenter", f"--net={self.cluster.lab.network_of(self.cluster.app)}", *argv]

    def daemon(self, *argv: str, log: Path, stop_signal: str = "TERM") -> list[str]:
        """Return a command that ends `argv` once its standard input is closed, as it is when we die."""
        script = f'exec 2>>"$0"; "$@" & read -r _; kill -{stop_signal} $!; wait'
        return self.command("sh", "-c", script, str(log), *argv)

    def parameters(self, via: str, session: str) -> dict[str, str]:
        """Return libpq's parameters for an endpoint, or for a node's own address."""
        service = self.services.get(via) or self.services[WRITER] | {"host": self.cluster.nodes()[via]}
        return service | {"application_name": f"{NAME} {session}"}

    def replication_parameters(self) -> dict[str, str]:
        """Return those of a replication client at the writer endpoint."""
        return self.services[WRITER] | {"user": NAME, "password": self.replication_password}

    def sql(self, *statements: str) -> str:
        """Run statements as superuser in the application's database, through the primary's Unix socket."""
        words = ("psql", "-h", "/run/postgresql", "-d", self.services[WRITER]["dbname"], "-XAtq")
        commands = (f"--command={statement}" for statement in statements)
        argv = (*words, "--set=ON_ERROR_STOP=1", *commands)
        return self.cluster.as_superuser(self.cluster.primary(), *argv, timeout_s=STATEMENT_S).strip()

    def json(self, aggregate: str, table: str) -> Any:
        """Return a JSON aggregate of one of our tables on the primary; None if that is empty."""
        return json.loads(self.sql(f"select {aggregate} from {NAME}.{table}") or "null")

    def column(self, column: str, table: str) -> set[int]:
        return set(self.json(f"json_agg({column})", table) or ())

    def create_objects(self) -> None:
        owner = self.services[WRITER]["user"]
        self.sql(
            f'create schema {NAME} authorization "{owner}"',
            f'set role "{owner}"',
            SCHEMA.read_text(),
            "reset role",
            REPLICATION_ROLE.format(password=self.replication_password),
        )

    def end_transactions(self) -> None:
        """End what the clients have left behind on the primary, so that nothing commits later."""
        self.sql(END_SESSIONS)
        if self.sql(f"select 1 from pg_prepared_xacts where gid = '{NAME}'"):
            self.sql(f"rollback prepared '{NAME}'")

    def drop_objects(self) -> None:
        self.end_transactions()
        self.sql(f"drop schema {NAME} cascade", f"drop role {NAME}")


@contextmanager
def application_of(cluster: Cluster) -> Iterator[Application]:
    """Yield the application, with copies of the files that its services name."""

    def read(path: str) -> str:
        return cluster.lab.execute(cluster.app, "cat", path)

    file = configparser.ConfigParser(interpolation=None)
    file.read_string(read(SERVICES))
    directory = Path(tempfile.mkdtemp(prefix="list-append-"))
    try:
        directory.chmod(0o755)
        authority, passfile = directory / "ca.crt", directory / "pgpass"
        authority.write_text(read(file[WRITER]["sslrootcert"]))
        authority.chmod(0o644)
        passfile.touch(mode=0o600)
        passfile.write_text(read(file[WRITER]["passfile"]))

        local = {"sslrootcert": str(authority), "passfile": str(passfile), "connect_timeout": CONNECT_S}
        yield Application(cluster, {name: {**file[name], **local} for name in file.sections()}, directory)
    finally:
        shutil.rmtree(directory)
