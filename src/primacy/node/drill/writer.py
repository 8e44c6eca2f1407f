"""A drill's client: inserts numbered rows through the writer endpoint, and records each acknowledgement."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import socket
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any

import psycopg
from psycopg.conninfo import make_conninfo

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.config import Config
from primacy.node.drill.attempts import first_of
from primacy.node.drill.plan import refused

LOGIN = "primacy_drill"  # also the schema
TABLE = f"{LOGIN}.writes"
_INSERT = f"INSERT INTO {TABLE} VALUES (%s)"  # noqa: S608  # a constant
_SELECT = f"SELECT id FROM {TABLE}"  # noqa: S608  # a constant
_PUBLICATIONS = "SELECT pubname FROM pg_publication WHERE puballtables"
INTERVAL_S = 0.05
STOP_S = 10.0
# As docs/how-to/connect.md advises. Keepalives do not cover a statement that was never acknowledged.
_TCP = "keepalives_idle=1 keepalives_interval=1 keepalives_count=1 tcp_user_timeout=1000"

Connection = psycopg.AsyncConnection[tuple[int]]


def superuser_session(postgres: PostgresPlan) -> psycopg.Connection[Any]:
    return session.connect(postgres, LOGIN, connect_timeout_s=5, more={"statement_timeout": "10s"})


def check_unpublished(postgres: PostgresPlan, kind: str) -> None:
    """Raise DrillRefused if the rows would be published, which stops a subscriber without the table."""
    try:
        with superuser_session(postgres) as connection:
            names = [name for (name,) in connection.execute(_PUBLICATIONS)]
    except psycopg.Error as error:
        value = f"PostgreSQL does not answer: {' '.join(str(error).split())}"
        raise refused(kind, value, "a healthy cluster", "See `primacy status`.") from error
    if names:
        value = f"the database postgres has a publication FOR ALL TABLES: {', '.join(sorted(names))}"
        hint = "Publish a list of tables, or use `primacy switchover`, which writes no rows."
        raise refused(kind, value, f"none, because subscribers would stop at the rows of {TABLE}", hint)


class Writer:
    """Writes on a thread. A row without a response is neither acknowledged nor lost."""

    def __init__(self, config: Config, password: str, is_routed_here: Callable[[], bool]) -> None:
        self._config, self._password, self._is_routed_here = config, password, is_routed_here
        self._vip = next(endpoint.vip for endpoint in config.endpoints if endpoint.name == "writer")
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=lambda: asyncio.run(self._until_stopped()), daemon=True)
        self.acknowledged: list[tuple[int, float]] = []  # row, monotonic time
        self.last_error = "no answer"
        self.addresses: Sequence[str] = ()  # if set, these nodes are tried in turn instead of the endpoint
        self.moves: list[float] = []  # the first acknowledgement after each change of address
        self._turns, self._address = itertools.count(), ""

    def start(self) -> None:
        self._thread.start()

    def stop(self) -> None:
        self._stopped.set()
        if self._thread.is_alive():
            self._thread.join(STOP_S)

    def wrote_since(self, moment: float) -> bool:
        return bool(self.acknowledged) and self.acknowledged[-1][1] > moment

    def missing(self) -> int:
        """Count the acknowledged rows that the primary lacks. Raises psycopg.Error or OSError."""
        rows = {row for row, _ in self.acknowledged.copy()}
        conninfo = self._to(self.addresses[0]) if self.addresses else self._conninfo()
        with psycopg.connect(conninfo) as connection:
            return len(rows - {row for (row,) in connection.execute(_SELECT)})

    def why_no_login(self, address: str) -> str:
        """Return why a node, which may be a standby, refuses the writer's login; empty if it does not."""
        try:
            psycopg.connect(self._to(address)).close()
        except psycopg.Error as error:
            return " ".join(str(error).split())
        return ""

    async def _until_stopped(self) -> None:
        writing = asyncio.create_task(self._write())
        await asyncio.to_thread(self._stopped.wait)
        writing.cancel()

    async def _write(self) -> None:
        rows = itertools.count(1)
        while True:
            connection = await first_of(self._connect, _close, (psycopg.Error, OSError), INTERVAL_S)
            try:
                for row in rows:
                    await connection.execute(_INSERT, (row,))
                    self.acknowledged.append((row, now := time.monotonic()))
                    before, self._address = self._address, connection.info.host
                    if before not in ("", self._address):
                        self.moves.append(now)
                    await asyncio.sleep(INTERVAL_S)
            except psycopg.Error as error:
                self.last_error = str(error)
            finally:
                _close(connection)
            await asyncio.sleep(INTERVAL_S)

    async def _connect(self) -> Connection:
        try:
            return await psycopg.AsyncConnection.connect(self._conninfo(), autocommit=True)
        except (psycopg.Error, OSError) as error:
            self.last_error = str(error)
            raise

    def _conninfo(self) -> str:
        """Return the way to the writer endpoint. Raises OSError while other clients would have none.

        Once this node holds the virtual IP, a connection to it would skip the routes, and come from an
        address that pg_hba.conf does not know. So it waits for the routes, then uses the node's own address.
        """
        if addresses := self.addresses:
            address = addresses[next(self._turns) % len(addresses)]
            return make_conninfo(self._to(address), target_session_attrs="read-write")
        address = self._vip
        if _is_local(address):
            if not self._is_routed_here():
                raise ConnectionError("the writer endpoint is not routed to its new primary yet")
            address = self._config.me.address
        return self._to(address)

    def _to(self, address: str) -> str:
        config = self._config
        return make_conninfo(
            _TCP,
            host=address,
            port=config.postgres.port,
            dbname="postgres",
            user=LOGIN,
            password=self._password,
            application_name=LOGIN,
            options=session.unprivileged(config.postgres.version),
            sslmode="verify-ca",
            sslrootcert=str(config.tls.ca),
            connect_timeout=5,
        )


def _is_local(address: str) -> bool:
    """True if packets to `address` would also come from it. Sends nothing."""
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with socket.socket(family, socket.SOCK_DGRAM) as probe, contextlib.suppress(OSError):
        probe.connect((address, 1))
        return bool(probe.getsockname()[0] == address)
    return False


def _close(connection: Connection) -> None:
    """Close the connection without waiting for the server, which may be gone."""
    connection.pgconn.finish()
