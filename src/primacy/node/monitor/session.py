"""A lasting PostgreSQL session, for one thread."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import psycopg

Connect = Callable[[], psycopg.Connection[Any]]


class Session:
    """It is kept after an error if it still works, because a server in trouble may grant no new one."""

    def __init__(self, connect: Connect) -> None:
        self._connect = connect
        self.connection: psycopg.Connection[Any] | None = None

    @contextmanager
    def rolled_back(self) -> Iterator[psycopg.Connection[Any]]:
        """Yield the connection, then roll back: a commit could be taken for a client's progress (N4)."""
        connection = self.connection = self.connection or self._connect()
        try:
            yield connection
        finally:
            try:
                connection.rollback()
            except psycopg.Error:
                self.close()

    def close(self) -> None:
        if self.connection is not None:
            self.connection.close()
        self.connection = None
