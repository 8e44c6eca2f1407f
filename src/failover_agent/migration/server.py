"""A PostgreSQL server on one side of a migration, and the sessions that stay open on it."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Any, Literal

import psycopg
from psycopg import sql
from psycopg.conninfo import conninfo_to_dict, make_conninfo

from failover_agent import session_options
from failover_agent.adapters.linux.systemd import looks
from failover_agent.adapters.postgres.access import session
from failover_agent.migration.errors import MigrationFailed

Side = Literal["source", "target"]
APPLICATION = "primacy-migration"
OLDEST = 12
POLL_S = 0.002
LOCK_WAIT_MS = 100  # clients queue behind a waiting lock request, so it gives up soon and tries again
LOCK_TRIES_S = 60.0
# Values must have the same text on both sides. With row_security off, a policy raises an error instead of
# hiding rows.
_SETTINGS = {
    "row_security": "off",
    "extra_float_digits": "3",
    "lc_monetary": "C",
    "TimeZone": "UTC0",  # needs no time zone files
    "primacy.allow_ddl": "on",
}
_TCP: dict[str, Any] = {
    "connect_timeout": 5,
    "keepalives_idle": 5,
    "keepalives_interval": 2,
    "keepalives_count": 3,
}
# A view or an index is computed as its owner, and its functions may rely on the database's own path.
_PLAIN = session_options.options(
    dict.fromkeys(("search_path", "TimeZone", "DateStyle", "IntervalStyle", "bytea_output"))
)
_UNLOGGED = {
    "log_statement": "none",
    "log_min_duration_statement": "-1",
    "log_transaction_sample_rate": "0",
    "log_min_error_statement": "panic",
    "pgaudit.log": "none",
    "pg_stat_statements.track": "none",
}
_HINTS = {
    "source": "Remove the cause on the source. `primacy migrate check` tests the connection and privileges.",
    "target": "Remove the cause; `primacy logs` shows the server's log.",
}


def name(*parts: str) -> str:
    """Return a quoted, possibly qualified, identifier."""
    return sql.Identifier(*parts).as_string()


def literal(text: str) -> str:
    return sql.Literal(text).as_string()


class Session:
    """A session in autocommit mode. Parameters are written $1, $2. Raises MigrationFailed."""

    def __init__(self, server: Server, database: str, **more: Any) -> None:
        self.side, self.database = server.side, database
        with self.errors():
            self.connection = psycopg.connect(
                server.conninfo(database),
                autocommit=True,
                tcp_user_timeout=30_000,  # keepalives do not cover unacknowledged data
                prepare_threshold=None,
                cursor_factory=psycopg.RawCursor,
                **more,
            )
        self.version = self.connection.info.server_version // 10000
        if not more:
            self.run("SET synchronous_commit = local")
            for since, setting in ((14, "idle_session_timeout"), (17, "transaction_timeout")):
                if self.version >= since:
                    self.run(f"SET {setting} = 0")

    def __str__(self) -> str:
        return f'database "{self.database}" on the {self.side}'

    @contextlib.contextmanager
    def errors(self) -> Iterator[None]:
        try:
            yield
        except psycopg.Error as error:
            said = f"{error.diag.message_primary or error} {error.diag.message_detail or ''}"
            message = f"{self}: {' '.join(said.split())}"
            raise MigrationFailed(type(error).__name__, message, _HINTS[self.side]) from error

    def run(self, statement: str, *values: object) -> None:
        with self.errors():
            self.connection.execute(statement, values or None)

    def rows(self, query: str, *values: object) -> list[Any]:
        with self.errors():
            return self.connection.execute(query, values or None).fetchall()

    def column(self, query: str, *values: object) -> list[Any]:
        return [row[0] for row in self.rows(query, *values)]

    def value(self, query: str, *values: object) -> Any:
        """Return the first column of the first row, or None."""
        return next(iter(self.column(query, *values)), None)

    @contextlib.contextmanager
    def transaction(self) -> Iterator[None]:
        with self.errors(), self.connection.transaction():
            yield

    @contextlib.contextmanager
    def secret_transaction(self) -> Iterator[None]:
        """A transaction whose statements hold passwords. Only a superuser can keep them out of the log."""
        with self.transaction():
            if self.connection.info.parameter_status("is_superuser") == "on":
                self.run("; ".join(f"SET LOCAL {key} = {literal(value)}" for key, value in _UNLOGGED.items()))
            yield

    def run_gently(self, statement: str, wait_ms: int = LOCK_WAIT_MS) -> None:
        """Run a statement whose lock blocks clients, without letting them queue behind it for long."""
        for left_s in looks(LOCK_TRIES_S, 0.5):
            try:
                return self.run(f"SET LOCAL lock_timeout = {wait_ms}; {statement}")
            except MigrationFailed as error:
                if error.code != "LockNotAvailable" or left_s <= 0:
                    raise
        return None


class Server:
    """Sessions are never reopened silently, so all steps until `close` see the same server."""

    def __init__(self, side: Side, address: str) -> None:
        self.side, self._address = side, address
        self.home = str(conninfo_to_dict(address).get("dbname") or "postgres")
        self._sessions: dict[tuple[str, str], Session] = {}

    def conninfo(self, database: str, version: int = OLDEST) -> str:
        given = conninfo_to_dict(self._address)
        options = f"{given.get('options', '')} {session.unprivileged(version, _SETTINGS)}".strip()
        several = {"target_session_attrs": "read-write"} if "," in str(given.get("host")) else {}
        fixed = {"dbname": database, "application_name": APPLICATION, "options": options}
        return make_conninfo(**_TCP | several | given | fixed)

    def session(self, database: str = "", purpose: str = "") -> Session:
        key = (database or self.home, purpose)
        if key not in self._sessions:
            self._sessions[key] = Session(self, key[0])
        return self._sessions[key]

    @contextlib.contextmanager
    def plain_session(self, database: str) -> Iterator[Session]:
        """A session with the database's own time zone and styles, for values that depend on them.

        It also has the database's search_path, so its statements must qualify every name, or set the path.
        """
        options = f"{conninfo_to_dict(self._address).get('options', '')} {_PLAIN}"
        plain = Session(self, database, options=options)
        with plain.connection:
            yield plain

    def close_session(self, database: str, purpose: str) -> None:
        if found := self._sessions.pop((database, purpose), None):
            found.connection.close()

    def close(self) -> None:
        while self._sessions:
            self._sessions.popitem()[1].connection.close()

    def end_leftovers(self, databases: list[str]) -> None:
        """Close all sessions, and end the statements that a killed service has left running."""
        self.close()
        query = """SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity
                    WHERE application_name = $1 AND usename = session_user AND datname = ANY ($2)
                      AND backend_type = 'client backend' AND state <> 'idle' AND pid <> pg_backend_pid()"""
        any(not self.session().value(query, APPLICATION, databases) for _ in looks(30, 0.05))

    def replication_command(self, database: str, command: str) -> list[Any]:
        sender = Session(self, database, replication="database")
        with sender.errors(), sender.connection:
            cursor = sender.connection.execute(command)
            return cursor.fetchall() if cursor.description else []

    def identity(self, database: str) -> str:
        """Return the system identifier and timeline. Every failover and recovery changes them."""
        system, timeline, *_ = self.replication_command(database, "IDENTIFY_SYSTEM")[0]
        return f"{system}/{timeline}"


def standbys_have_all(primary: Session, timeout_s: float) -> bool:
    """Wait until every streaming standby that this role can see has flushed the WAL written so far."""
    lsn = primary.value("SELECT pg_current_wal_flush_lsn()::text")
    behind = """
        SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND flush_lsn < $1::pg_lsn
           AND pid IN (SELECT pid FROM pg_stat_activity WHERE datid IS NULL)
           AND application_name <> 'pg_basebackup'"""
    return any(not primary.value(behind, lsn) for _ in looks(timeout_s, POLL_S))
