"""A PostgreSQL server without Primacy, at the application host's address: a publisher and a subscriber."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from subprocess import DEVNULL, run

import psycopg
from psycopg.conninfo import make_conninfo

from rehearsal import aws
from rehearsal.clients.program import Client
from rehearsal.errors import BuildFailed
from rehearsal.list_append.application import NAME, Application
from rehearsal.waiting import wait_for

PORT = 5440
START_S = 300.0
AS_POSTGRES = (
    "setpriv",
    "--reuid=postgres",
    "--regid=postgres",
    "--clear-groups",
    "--reset-env",
    "env",
    "--chdir=/",
)
SETTINGS = {
    "listen_addresses": "*",
    "port": PORT,
    "wal_level": "logical",
    "fsync": "off",  # it suffers no fault
    # These only shorten the wait for a peer that has vanished.
    "wal_sender_timeout": "10s",
    "wal_receiver_timeout": "10s",
    "wal_retrieve_retry_interval": "1s",
}


def program(name: str) -> str:
    """Return the path of a program of this machine's newest PostgreSQL."""
    found = Path("/usr/lib/postgresql").glob(f"*/bin/{name}")
    newest = max(found, key=lambda path: float(path.parts[-3]), default=None)
    if newest is None:
        raise BuildFailed(f"this machine has no {name}", hint="Use ./run, which installs PostgreSQL.")
    return str(newest)


@dataclass(frozen=True, slots=True)
class PlainServer:
    socket_directory: Path
    from_the_cluster: str  # a connection string

    def connect(self) -> psycopg.Connection[tuple[int]]:
        return psycopg.connect(host=str(self.socket_directory), port=PORT, user="postgres", autocommit=True)

    def execute(self, *statements: str) -> None:
        with self.connect() as connection:
            for statement in statements:
                connection.execute(statement)

    def column(self, query: str) -> set[int]:
        with self.connect() as connection:
            return {value for (value,) in connection.execute(query)}

    def is_ready(self) -> bool:
        try:
            self.execute()
        except psycopg.OperationalError:
            return False
        return True


@contextmanager
def plain_server(application: Application, log: Path) -> Iterator[PlainServer]:
    lab, host = application.cluster.lab, application.cluster.app
    data = application.directory / "plain"
    data.mkdir(mode=0o700)
    shutil.chown(data, "postgres")
    initdb = (program("initdb"), "--no-sync", "--auth-local=trust", "--locale=C.UTF-8", str(data))
    run([*AS_POSTGRES, *initdb], check=True, stdout=DEVNULL, stderr=DEVNULL)
    with (data / "pg_hba.conf").open("a") as entries:
        print("host all all all scram-sha-256", file=entries)

    address = next(one["private_ip"] for one in lab.hosts() if one["name"] == host)
    password = application.replication_password
    conninfo = make_conninfo(host=address, port=PORT, dbname="postgres", user="postgres", password=password)
    server = PlainServer(data, conninfo)

    options = (f"--{name}={value}" for name, value in SETTINGS.items())
    postgres = (*AS_POSTGRES, program("postgres"), "-D", str(data), "-k", str(data), *options)
    command = application.daemon(*postgres, log=log, stop_signal="QUIT")
    with Client("postgres", command, print, hint=f"See {log}."), aws.port_open(lab, host, PORT):
        wait_for(f"the plain server to start, which logs to {log}", server.is_ready, START_S)
        server.execute(f"alter role postgres password '{password}'", f"create schema {NAME}")
        yield server
