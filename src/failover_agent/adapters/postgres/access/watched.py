"""A session whose statements run for as long as they advance."""

from __future__ import annotations

import contextlib
import os
import socket
from collections.abc import Iterator
from typing import Any

import psycopg

from primacy_base.common import progress


class WatchedSession:
    """Runs statements on a connection. Each answer is a sign of progress."""

    def __init__(self, connection: psycopg.Connection[Any]) -> None:
        self._connection = connection
        self.answers = 0

    def rows(self, statement: str, *values: object) -> list[tuple[Any, ...]]:
        """Return the rows of the first result. Raises psycopg.Error."""
        try:
            cursor = self._connection.execute(statement, values or None, prepare=False)
            return cursor.fetchall() if cursor.description else []
        finally:
            self.answers += 1

    def row(self, statement: str) -> tuple[Any, ...] | None:
        return next(iter(self.rows(statement)), None)


@contextlib.contextmanager
def watched(
    connection: psycopg.Connection[Any], *signs: progress.Sign, stalled_s: float
) -> Iterator[WatchedSession]:
    """Use the connection, and close it. Raises psycopg.OperationalError if the work stalls.

    A frozen server obeys no statement_timeout, and its kernel answers keepalives. So the socket is shut down.
    """
    session = WatchedSession(connection)

    def end() -> None:
        with contextlib.suppress(OSError):
            duplicate.shutdown(socket.SHUT_RDWR)

    with (
        contextlib.closing(connection),
        socket.socket(fileno=os.dup(connection.fileno())) as duplicate,
        progress.guarded(lambda: session.answers, *signs, stalled_s=stalled_s, then=end) as has_stalled,
    ):
        try:
            yield session
        except psycopg.Error as error:
            if has_stalled.is_set():
                raise psycopg.OperationalError(f"PostgreSQL made no progress for {stalled_s:g} s") from error
            raise
