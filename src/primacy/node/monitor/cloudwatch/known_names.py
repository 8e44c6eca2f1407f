"""The names of the roles and databases, which the log's filter tells from a password in the wrong field."""

from __future__ import annotations

import contextlib
import time

import psycopg

from primacy.node.monitor.load.activity import Activity
from primacy.node.monitor.session import Connect

AGAIN_S = 5.0  # after the end of a reading; less than a forwarder's turn


class KnownNames:
    """For one thread. While PostgreSQL does not answer, the last names apply."""

    def __init__(self, connect: Connect) -> None:
        self._activity = Activity(connect)
        self._names: frozenset[str] = frozenset()
        self._read_at = float("-inf")

    def is_name(self, name: str) -> bool:
        if name not in self._names and time.monotonic() - self._read_at >= AGAIN_S:
            with contextlib.suppress(psycopg.Error), contextlib.closing(self._activity.session):
                roles, databases = self._activity.roles_and_databases()
                self._names = roles | databases
            self._read_at = time.monotonic()
        return name in self._names
