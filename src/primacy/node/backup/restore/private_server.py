"""Sessions on a restore's own server, which only its socket reaches."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psycopg
from psycopg.conninfo import make_conninfo

from failover_agent.errors import PostgresFailed
from primacy_base.common import session_options

PORT = 5432
SESSION = {
    "session_preload_libraries": "",
    "temp_file_limit": -1,
    "session_replication_role": "replica",  # no event triggers: pgaudit's fail without their library
    "client_encoding": None,  # pg_dump must also read rows that have no equivalent in UTF-8
}
Connection = psycopg.Connection[Any]


@dataclass(frozen=True, slots=True)
class PrivateServer:
    bin_dir: Path
    data_dir: Path
    work_dir: Path  # has the socket, and is closed to every other user
    user: str

    @property
    def log(self) -> Path:
        return self.work_dir / "server.log"

    def conninfo(self, database: str, settings: Mapping[str, object] = {}) -> str:
        version = int((self.data_dir / "PG_VERSION").read_text())
        options = session_options.options({**SESSION, **settings}, version)
        return make_conninfo(
            host=str(self.work_dir), port=PORT, user="postgres", dbname=database, options=options
        )

    @contextlib.contextmanager
    def connect(self, database: str, settings: Mapping[str, object] = {}) -> Iterator[Connection]:
        """Yield a superuser's session in autocommit mode. Raises PostgresFailed."""
        address = self.conninfo(database, settings)
        try:
            with psycopg.connect(address, autocommit=True, client_encoding="utf8") as connection:
                yield connection
        except psycopg.Error as error:
            raise PostgresFailed(f"database {database!r}: {error}".strip(), hint="") from error

    def row(self, statement: str) -> tuple[Any, ...]:
        """Return the only row of a statement in the database `postgres`."""
        with self.connect("postgres") as connection:
            (row,) = connection.execute(statement).fetchall()
        return tuple(row)

    def ask(self, database: str, statement: str) -> tuple[Any, ...] | None:
        """Run a statement, and return its first row if it has one."""
        with self.connect(database) as connection:
            cursor = connection.execute(statement)
            return cursor.fetchone() if cursor.description else None
