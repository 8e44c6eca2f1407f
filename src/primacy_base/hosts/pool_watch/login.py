"""A session on the primary that listens for the announcement of a switchover."""

from __future__ import annotations

import select
from pathlib import Path

import psycopg
from psycopg import pq

from .watch import LoginRefused

ROLE = "primacy_pool_watch"
CHANNEL = "primacy_handover"
TIMEOUT_S = 2
# With channel binding only SCRAM is accepted, so an impostor never gets the password.
_OPTIONS = (
    f"user={ROLE} dbname=postgres application_name=primacy-pool-watch connect_timeout={TIMEOUT_S}"
    " sslmode=require channel_binding=require gssencmode=disable"
    " keepalives_idle=1 keepalives_interval=1 keepalives_count=2"
)
# Any role may NOTIFY. The agent's session waits until it sees this query.
_IS_SUPERUSER = (
    "SELECT 1 FROM pg_stat_activity WHERE pid = {} AND usesysid IN (SELECT oid FROM pg_roles WHERE rolsuper)"
)


class Session:
    """A session that never blocks once open. Raises LoginRefused, or OSError unless a primary answers."""

    def __init__(self, address: str, port: int, secret: Path) -> None:
        try:
            password = secret.read_text(errors="replace").strip()
        except OSError as error:
            raise LoginRefused(f"{secret}: {error.strerror}") from error
        self._senders: dict[int, float] = {}  # by PID: for how long each asks to hold the clients
        self._requested_hold_s = 0.0  # of the sender that is being checked
        self.hold_s = 0.0  # of the last announcement; 0: as for a switchover
        self.connection = _connect(f"hostaddr={address} port={port} {_OPTIONS}", password)
        try:
            self.listen()
        except (OSError, psycopg.Error) as error:
            self.connection.close()
            raise OSError(str(error)) from error

    def listen(self) -> None:
        """Run LISTEN, which a standby refuses. `execute` would wait for a silent server forever."""
        server = self.connection.pgconn
        server.send_query(f"LISTEN {CHANNEL}".encode())
        while True:
            while server.is_busy():
                if not select.select([server.socket], [], [], TIMEOUT_S)[0]:
                    raise TimeoutError("the server does not answer LISTEN")
                server.consume_input()
            if (result := server.get_result()) is None:
                return
            if result.status != pq.ExecStatus.COMMAND_OK:
                raise OSError(result.error_message.decode(errors="replace"))

    def is_announced(self) -> bool:
        """Read pending input; True if a superuser has notified. Raises EOFError when the server closes."""
        server, announced = self.connection.pgconn, False
        try:
            server.consume_input()
        except psycopg.OperationalError as error:
            raise EOFError from error
        while not server.is_busy() and (result := server.get_result()):
            if result.ntuples > 0:
                announced, self.hold_s = True, self._requested_hold_s
        while notification := server.notifies():
            self._senders[notification.be_pid] = (
                float(notification.extra) if notification.extra.isdigit() else 0.0
            )
        self.ask(always=False)
        return announced

    def ask(self, *, always: bool = True) -> None:
        """Check the next sender, or else send an empty query to provoke a reset. Raises OSError."""
        server = self.connection.pgconn
        if server.transaction_status == pq.TransactionStatus.IDLE and (always or self._senders):
            sender, self._requested_hold_s = self._senders.popitem() if self._senders else (0, 0.0)
            try:
                server.send_query(_IS_SUPERUSER.format(sender).encode() if sender else b"")
            except psycopg.OperationalError as error:
                raise OSError(str(error)) from error


def _connect(conninfo: str, password: str, *, again: bool = True) -> psycopg.Connection[object]:
    """Connect. libpq gives no SQLSTATE for a failure, so a ping tells a refusal from a server that starts."""
    try:
        return psycopg.connect(conninfo, password=password, autocommit=True)
    except psycopg.OperationalError as error:
        if (
            isinstance(error, psycopg.errors.ConnectionTimeout)
            or pq.PGconn.ping(conninfo.encode()) != pq.Ping.OK
        ):
            raise OSError(str(error)) from error
        if again:  # it may have finished starting since
            return _connect(conninfo, password, again=False)
        raise LoginRefused(str(error)) from error
