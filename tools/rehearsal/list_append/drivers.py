"""The ways in which applications send a statement and give up on it, each with its driver's own means.

A method makes one attempt, and returns the JSON of `list_append.answer`. A driver connects when it has to.
"""

from __future__ import annotations

import asyncio
import contextlib
import ssl
import subprocess
import threading
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Protocol
from urllib.parse import urlencode

import asyncpg
import psycopg
from psycopg import sql
from psycopg.conninfo import make_conninfo

TIMEOUT_S = 1.0  # of a query; Append.java has the same
SOCKET_TIMEOUT_S = 20  # for the drivers without keepalives, so that they take part in the next fault too
WAIT_S = 2
READS_PER_CONNECTION = 10
JDBC_JAR = Path("/usr/share/java/postgresql.jar")
SMALL_JVM = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx128m")
NO_ANSWER = "{}"
APPEND = "select list_append.append(%s, %s, %s)"
TRANSACTION_ID = "list_append"  # one session has one prepared transaction at most
SLOW_SESSIONS = """
    select count(pg_terminate_backend(pid)) from pg_stat_activity
    where application_name = %s and state = 'active' and query_start < now() - make_interval(secs => %s)
"""

Parameters = Mapping[str, str]  # libpq's
Row = tuple[str, ...]


class Failed(Exception):
    """The driver reported an error, so the attempt's outcome is unknown."""


class Appender(Protocol):
    def append(self, key: int, request: int, element: int) -> str: ...


class Psycopg:
    """Autocommit, without a timeout."""

    def __init__(self, parameters: Parameters) -> None:
        self._conninfo = make_conninfo(**parameters)
        self._connection: psycopg.Connection[Row] | None = None

    def append(self, key: int, request: int, element: int) -> str:
        with self._connected() as connection:
            return _value(connection.execute(APPEND, (key, request, element)))

    def read(self) -> str:
        with self._connected() as connection:
            return _value(connection.execute("select list_append.read()"))

    def wait(self) -> str:
        """Wait for an answer, with nothing to retransmit."""
        with self._connected() as connection:
            connection.execute("select pg_sleep(%s)", (WAIT_S,))
        return NO_ANSWER

    def terminate_if_slow(self, application_name: str) -> None:
        with self._connected() as connection:
            connection.execute(SLOW_SESSIONS, (application_name, TIMEOUT_S))

    @contextlib.contextmanager
    def _connected(self) -> Iterator[psycopg.Connection[Row]]:
        try:
            if self._connection is None or self._connection.closed:
                self._connection = psycopg.connect(self._conninfo, autocommit=True, prepare_threshold=None)
            yield self._connection
        except psycopg.Error as error:
            if self._connection is not None:
                self._connection.close()
            raise Failed(str(error)) from error


class NewConnection(Psycopg):
    def append(self, key: int, request: int, element: int) -> str:
        with self._connected() as connection, contextlib.closing(connection):
            return super().append(key, request, element)


class RecycledConnection(Psycopg):
    """As in a pool with a maximum lifetime. Otherwise a reader would stay on the node that it met first."""

    _reads = 0

    def read(self) -> str:
        with self._connected() as connection:
            answer = super().read()
            self._reads += 1
            if self._reads % READS_PER_CONNECTION == 0:
                connection.close()
            return answer


class Transaction(Psycopg):
    def append(self, key: int, request: int, element: int) -> str:
        with self._connected() as connection, connection.transaction():
            return super().append(key, request, element)


class CancelledTransaction(Transaction):
    """A timer cancels whatever is running, which is usually the COMMIT."""

    def append(self, key: int, request: int, element: int) -> str:
        with self._connected() as connection, _cancelled_if_slow(connection):
            return super().append(key, request, element)


class CommitInDo(Psycopg):
    """statement_timeout spares the commit of an ordinary statement, but not one inside a statement."""

    def __init__(self, parameters: Parameters) -> None:
        super().__init__({**parameters, "options": f"-c statement_timeout={TIMEOUT_S:g}s"})

    def append(self, key: int, request: int, element: int) -> str:
        block = sql.SQL("do $$ begin perform list_append.append({}, {}, {}); commit; end $$")
        with self._connected() as connection:
            connection.execute(block.format(key, request, element))
        return NO_ANSWER


class TwoPhase(Psycopg):
    """A transaction manager: after a PREPARE has succeeded, it only commits. A timer cancels each phase."""

    _begun_request = _prepared_request = 0

    def append(self, key: int, request: int, element: int) -> str:
        with self._connected() as connection:
            if request == self._prepared_request:
                _finish_if_prepared(connection, "commit")  # if it is gone, an earlier attempt committed it
                return NO_ANSWER

            if request == self._begun_request:
                _finish_if_prepared(connection, "rollback")  # its PREPARE may have got no answer
            self._begun_request = request

            with _cancelled_if_slow(connection):
                connection.execute("begin")
                answer = super().append(key, request, element)
                connection.execute(f"prepare transaction '{TRANSACTION_ID}'")
            self._prepared_request = request

            with _cancelled_if_slow(connection):
                connection.execute(f"commit prepared '{TRANSACTION_ID}'")
            return answer


class Asyncpg:
    """The `timeout` argument cancels the statement, and the retry uses the same connection."""

    def __init__(self, parameters: Parameters) -> None:
        self._parameters = parameters
        self._loop = asyncio.new_event_loop()
        self._connection: asyncpg.Connection | None = None

    def append(self, key: int, request: int, element: int) -> str:
        attempt = asyncio.wait_for(self._attempt(key, request, element), SOCKET_TIMEOUT_S)
        try:
            return self._loop.run_until_complete(attempt)
        except (asyncpg.PostgresError, asyncpg.InterfaceError, asyncpg.InternalClientError, OSError) as error:
            if self._connection is not None:
                self._connection.terminate()
            raise Failed(repr(error)) from error

    async def _attempt(self, *numbers: int) -> str:
        if self._connection is None or self._connection.is_closed():
            self._connection = await self._connect()
        try:
            statement = "select list_append.append($1, $2, $3)"
            return str(await self._connection.fetchval(statement, *numbers, timeout=TIMEOUT_S))
        except TimeoutError as late:
            raise Failed("the query timed out") from late

    async def _connect(self) -> asyncpg.Connection:
        given = self._parameters
        return await asyncpg.connect(
            host=given["host"],
            port=given["port"],
            database=given["dbname"],
            user=given["user"],
            passfile=given["passfile"],
            ssl=ssl.create_default_context(cafile=given["sslrootcert"]),
            timeout=float(given["connect_timeout"]),
            server_settings={"application_name": given["application_name"]},
        )


class Jdbc:
    """Autocommit with `setQueryTimeout`, in a JVM that exits with this process."""

    def __init__(self, parameters: Parameters) -> None:
        properties = {name: parameters[name] for name in ("user", "sslmode", "sslrootcert")} | {
            "ApplicationName": parameters["application_name"],
            "connectTimeout": parameters["connect_timeout"],
            "socketTimeout": str(SOCKET_TIMEOUT_S),
        }
        url = "jdbc:postgresql://{host}:{port}/{dbname}?".format_map(parameters) + urlencode(properties)
        passfile = f"-Dorg.postgresql.pgpassfile={parameters['passfile']}"
        source = Path(__file__).with_name("Append.java")
        command = ["java", *SMALL_JVM, passfile, "-cp", str(JDBC_JAR), str(source), url]
        self._jvm = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def append(self, key: int, request: int, element: int) -> str:
        assert self._jvm.stdout is not None, "opened as a pipe"
        print(key, request, element, file=self._jvm.stdin, flush=True)
        outcome, _, answer = self._jvm.stdout.readline().partition(" ")
        if outcome == "error":
            raise Failed(answer)
        assert outcome == "ok", "the JVM has exited"
        return answer


def _value(cursor: psycopg.Cursor[Row]) -> str:
    ((value,),) = cursor.fetchall()
    return value


def _finish_if_prepared(connection: psycopg.Connection[Row], verb: str) -> None:
    with contextlib.suppress(psycopg.errors.UndefinedObject), _cancelled_if_slow(connection):
        connection.execute(f"{verb} prepared '{TRANSACTION_ID}'")


@contextlib.contextmanager
def _cancelled_if_slow(connection: psycopg.Connection[Row]) -> Iterator[None]:
    def cancel() -> None:
        with contextlib.suppress(psycopg.Error):
            connection.cancel_safe(timeout=3 * TIMEOUT_S)

    timer = threading.Timer(TIMEOUT_S, cancel)
    timer.start()
    try:
        yield
    finally:
        timer.cancel()
        timer.join()  # the connection must outlive it
