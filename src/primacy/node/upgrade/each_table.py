"""Runs a statement such as ANALYZE on each table of a database. One that fails or hangs stops no other."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import TypeVar

import psycopg

from primacy.node import databases
from primacy.node.verify.stall import Stalled
from primacy_base.common import wait

Table = TypeVar("Table")

MOST_STALLS = 3  # the other tables are then left to the next attempt
# Then the next table gets a new session. So the work ends on a server that starts none, where its commits
# would pass for clients' and delay the failover (N4). A backend also keeps memory for each table.
SESSION_S = 1.0
DROPPED = (psycopg.errors.UndefinedTable, psycopg.errors.InvalidSchemaName)


class GaveWay(psycopg.OperationalError):
    """The session was ended because a client waited for it."""


def work_off(
    tables: deque[Table],
    connect: Callable[[], AbstractContextManager[databases.Connection]],
    work: Callable[[databases.Connection, Table], None],
) -> list[tuple[Table, str]]:
    """Return the tables that failed, with the reasons. Raises PostgresFailed if a session is lost.

    `work` may add tables.
    """
    failures: list[tuple[Table, psycopg.Error]] = []
    while tables and sum(isinstance(error, Stalled) for _, error in failures) < MOST_STALLS:
        with connect() as connection:
            failures += _in_one_session(connection, tables, work)
    return [(table, databases.reason(error)) for table, error in failures]


def _in_one_session(
    connection: databases.Connection,
    tables: deque[Table],
    work: Callable[[databases.Connection, Table], None],
) -> list[tuple[Table, psycopg.Error]]:
    failures: list[tuple[Table, psycopg.Error]] = []
    ends_at = wait.now() + SESSION_S
    while tables and wait.now() < ends_at:
        table = tables.popleft()
        try:
            work(connection, table)
        except DROPPED:
            continue
        except (Stalled, GaveWay) as error:
            connection.close()
            return [*failures, (table, error)]
        except psycopg.Error as error:
            if connection.broken:
                raise
            failures.append((table, error))
    return failures
