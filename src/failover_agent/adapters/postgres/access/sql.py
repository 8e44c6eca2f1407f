"""Runs SQL on the local server over its Unix socket, always with a time limit."""

from __future__ import annotations

import contextlib
import select
import threading
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, TypeVar

import psycopg
from psycopg import errors as pg_errors
from psycopg.rows import namedtuple_row

from failover_agent.adapters.bounded import CallTimedOut, TimeoutPool
from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.plan import REPLICATOR, PostgresPlan
from failover_agent.adapters.postgres.server import index_check
from failover_agent.adapters.postgres.server.hot_standby_settings import held_column
from failover_agent.errors import PostgresFailed
from primacy_base.common import progress

T = TypeVar("T")
Ask = Callable[[str], "tuple[Any, ...] | None"]

CONNECT_TIMEOUT_S = 2
# A status query must not wait for a lock or a standby's acknowledgement, and must not return stale data.
_STATE_TIMEOUT_MS = 700
_TURN_S = 0.02  # to wait for the persistent connection; about what a new one costs

# For a row of pg_stat_activity. The port is -1 on the Unix socket.
IS_NOT_THE_AGENT = "(application_name, client_port) IS DISTINCT FROM ('failover-agent', -1)"
# PostgreSQL 19 has renamed BufferPin to BufferCleanup.
REPLAY_IS_BLOCKED = """EXISTS (SELECT FROM pg_stat_get_activity(NULL) WHERE backend_type = 'startup' AND (
    wait_event_type = 'Lock' OR wait_event ~ '^(BufferPin$|BufferCleanup$|RecoveryConflict)'))"""
# PostgreSQL 13 and 14 report no wait event while restore_command runs.
_WAL_IS_UNREADABLE = """(pg_last_wal_receive_lsn() > pg_last_wal_replay_lsn() AND EXISTS (
    SELECT FROM pg_stat_get_activity(NULL) WHERE backend_type = 'startup' AND (
        wait_event IN ('RecoveryRetrieveRetryInterval', 'RestoreCommand')
        OR wait_event IS NULL AND current_setting('server_version_num')::int < 150000))) IS TRUE"""
STATE_QUERY = f"""
SELECT s.system_identifier::text AS system_identifier, r.yes AS in_recovery,
       CASE WHEN r.yes THEN greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())
            ELSE pg_current_wal_flush_lsn() END - '0/0'::pg_lsn AS received,
       r.yes AND pg_last_wal_receive_lsn() IS NULL AS received_nothing,
       CASE WHEN r.yes THEN pg_last_wal_replay_lsn()
            ELSE pg_current_wal_flush_lsn() END - '0/0'::pg_lsn AS replayed,
       CASE WHEN r.yes THEN NULL ELSE pg_walfile_name(pg_current_wal_insert_lsn()) END AS walfile,
       c.timeline_id AS checkpoint_timeline, m.min_recovery_end_timeline AS recovery_timeline,
       w.status AS receiver, coalesce(w.received_tli, 0) AS received_timeline,
       CASE WHEN w.status = 'streaming' THEN w.last_msg_receipt_time::text END AS last_message,
       extract(epoch FROM current_setting('wal_receiver_timeout')::interval)::float AS receiver_timeout_s,
       current_setting('primary_conninfo') AS conninfo,
       current_setting('primary_slot_name') AS slot, pg_postmaster_start_time()::text AS since,
       ARRAY(SELECT application_name FROM pg_stat_replication
             WHERE state = 'streaming' AND usename = '{REPLICATOR}' ORDER BY application_name) AS replicas,
       {{held}} AS held,
       CASE WHEN r.yes THEN pg_is_wal_replay_paused() OR current_setting('recovery_min_apply_delay') <> '0'
            ELSE false END AS replay_waits,
       r.yes AND {REPLAY_IS_BLOCKED} AS replay_blocked,
       r.yes AND {_WAL_IS_UNREADABLE} AS wal_unreadable,
       pg_size_bytes(current_setting('wal_segment_size')) AS segment_bytes,
       coalesce({index_check.MARK}, '') AS index_mark
  FROM pg_control_system() s, pg_control_checkpoint() c, pg_control_recovery() m,
       (SELECT pg_is_in_recovery() AS yes) r
  LEFT JOIN pg_stat_wal_receiver w ON true
"""  # noqa: S608  # no external input


@dataclass(frozen=True, slots=True)
class NotYet:
    """The server is running but does not accept connections yet."""

    why: str


class Polling:
    """A persistent connection for read-only queries that repeat. Planning costs more than running them."""

    def __init__(self, connection: psycopg.Connection[Any]) -> None:
        self.connection = connection
        self._names: dict[str, str] = {}

    def row(self, query: str) -> Any:
        """Return the first row. It is rolled back, because commits show that clients are served (N4).

        psycopg forgets its own prepared statements at each rollback.
        """
        name = self._names.get(query)
        prepare = ""
        if name is None:
            name = self._names[query] = f"poll{len(self._names)}"
            prepare = f"PREPARE {name} AS {query}; "
        cursor = self.connection.execute(f"BEGIN; {prepare}EXECUTE {name}; ROLLBACK", prepare=False)
        while cursor.description is None and cursor.nextset():
            pass
        return cursor.fetchone()


class LocalSql:
    """Runs frequent queries on persistent connections, and commands on new ones."""

    def __init__(self, plan: PostgresPlan) -> None:
        self._plan = plan
        self._statement = STATE_QUERY.format(held=held_column(plan.version))
        self._bounded = TimeoutPool("postgres", most=4)
        self._kept: Polling | None = None  # for STATE_QUERY
        self._turn = threading.Lock()
        self._persistent: Polling | None = None

    def observe(self, timeout_s: float) -> Any:  # a row of STATE_QUERY, or NotYet
        """Return one row of STATE_QUERY. Raises CallTimedOut if the server hangs, or psycopg.Error."""
        has_turn = self._turn.acquire(timeout=_TURN_S)
        try:
            return self._bounded.call(self._observe, timeout_s)
        except CallTimedOut:
            self._kept = None  # the hung worker closes it when it returns
            raise
        finally:
            if has_turn:
                self._turn.release()

    def _observe(self) -> Any:
        kept = self._kept
        self._kept = None
        try:
            if kept is None or kept.connection.closed:
                kept = Polling(self._connect(_STATE_TIMEOUT_MS, autocommit=True))
            row = kept.row(self._statement)
        except psycopg.Error as error:
            if kept is not None:
                kept.connection.close()
            if not_yet := _not_yet(error):
                return not_yet
            raise
        self._kept = kept
        return row

    def forget(self) -> None:
        """Close the persistent connection after the server has stopped."""
        kept = self._kept
        self._kept = None
        if kept is not None:
            with contextlib.suppress(psycopg.Error):
                kept.connection.close()

    def do(self, statement: str, timeout_s: float) -> tuple[Any, ...] | None:
        """Run one statement on a new connection, and return its first row. Raises PostgresFailed."""
        return self.together(statement.split()[0], lambda ask: ask(statement), timeout_s)

    def do_while_advancing(self, statement: str, watch: progress.Watch) -> None:
        """Run one statement for as long as `watch` sees progress, then cancel it. Raises PostgresFailed.

        Only the connection needs a worker, so a long statement keeps none from the status queries.
        """
        connection = self._in_time(statement, lambda: self._connect(0, autocommit=True), CONNECT_TIMEOUT_S)
        try:
            with contextlib.closing(connection):
                problem = _run_while_advancing(connection, statement, watch)
        except psycopg.Error as error:
            problem = str(error).strip()

        if problem:
            raise PostgresFailed(f"{statement}: {problem}", hint="Check `journalctl -u primacy-postgresql`.")

    def together(self, what: str, steps: Callable[[Ask], T], timeout_s: float, *, commits: bool = True) -> T:
        """Run several statements on one new connection in autocommit. Raises PostgresFailed.

        With `commits=False` they are rolled back, so that polling does not count as a client's commit (N4).
        Non-transactional effects, such as those of the replication slot functions, persist.
        """

        def run() -> T:
            with contextlib.closing(self._connect(int(timeout_s * 1000), autocommit=commits)) as connection:

                def ask(statement: str) -> tuple[Any, ...] | None:
                    cursor = connection.execute(statement)  # never user input
                    return tuple(row) if cursor.description and (row := cursor.fetchone()) else None

                return steps(ask)

        return self._in_time(what, run, timeout_s)

    def again(self, what: str, statement: str, timeout_s: float) -> tuple[Any, ...] | None:
        """Return the first row of a read-only query on a persistent connection. Raises PostgresFailed."""

        def run() -> tuple[Any, ...] | None:
            kept = self._persistent
            self._persistent = None
            if kept is None or _has_news(kept.connection):
                kept = Polling(self._connect(int(timeout_s * 1000), autocommit=True))
            try:
                row = kept.row(statement)
            except psycopg.Error:
                kept.connection.close()
                raise
            self._persistent = kept
            return tuple(row) if row else None

        return self._in_time(what, run, timeout_s)

    def _in_time(self, what: str, run: Callable[[], T], timeout_s: float) -> T:
        try:
            return self._bounded.call(run, timeout_s + CONNECT_TIMEOUT_S)
        except CallTimedOut as error:
            raise PostgresFailed(
                f"{what}: PostgreSQL gave {error}", hint="Check `journalctl -u primacy-postgresql`."
            ) from error
        except psycopg.Error as error:
            raise PostgresFailed(
                f"{what}: {str(error).strip()}", hint="Check `journalctl -u primacy-postgresql`."
            ) from error

    def _connect(self, timeout_ms: int, *, autocommit: bool) -> psycopg.Connection[Any]:
        return session.connect(
            self._plan,
            "failover-agent",
            connect_timeout_s=CONNECT_TIMEOUT_S,
            more={"statement_timeout": timeout_ms},
            autocommit=autocommit,
            row_factory=namedtuple_row,
        )


def _run_while_advancing(connection: psycopg.Connection[Any], statement: str, watch: progress.Watch) -> str:
    """Return why the statement failed, or an empty string. Raises psycopg.Error."""
    libpq = connection.pgconn
    libpq.send_query(statement.encode())
    answers = select.poll()
    answers.register(libpq.socket, select.POLLIN)

    while libpq.is_busy():
        if watch.left_s() <= 0:
            with contextlib.suppress(psycopg.Error):
                connection.cancel_safe(timeout=CONNECT_TIMEOUT_S)
            return "PostgreSQL makes no progress"
        answers.poll(watch.sample_s * 1000)
        libpq.consume_input()

    result = libpq.get_result()
    return result.error_message.decode(errors="replace").strip() if result else ""


def _has_news(connection: psycopg.Connection[Any]) -> bool:
    """True if an idle connection has unread input, nearly always a termination notice. Closes it then."""
    try:
        unread = select.poll()
        unread.register(connection.fileno(), select.POLLIN)
        if not unread.poll(0):
            return False
    except psycopg.Error:  # it is closed
        return True
    connection.close()
    return True


def _not_yet(error: psycopg.Error) -> NotYet | None:
    """Recognize a server that is starting up or has no socket yet, but not one that is shutting down."""
    text = str(error)
    if isinstance(error, pg_errors.CannotConnectNow) or "starting up" in text or "not yet accepting" in text:
        return None if "shutting down" in text else NotYet(text.strip())
    if "No such file or directory" in text or "Connection refused" in text:
        return NotYet("it does not listen yet")
    return None
