"""Sets the triggers and rules for which `session_replication_role = replica` does the wrong thing.

Those that are enabled as ALWAYS or REPLICA would fire, and an audit trigger would keep the old values. A
view's INSTEAD OF trigger would not, so an UPDATE of that view would succeed without changing a row.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from typing import NamedTuple

from primacy.node.backup.restore.private_server import PrivateServer


class Change(NamedTuple):
    catalog: str
    column: str
    old: str
    new: str
    condition: str = "true"


_DO = "UPDATE {catalog} SET {column} = '{new}' WHERE {column} = '{old}' AND {condition} RETURNING oid"
_UNDO = "UPDATE {catalog} SET {column} = '{old}' WHERE {column} = '{new}' AND oid = ANY (%s::oid[])"
# In tgtype, 64 is INSTEAD OF.
_CHANGES = (
    Change("pg_trigger", "tgenabled", "A", "O"),
    Change("pg_trigger", "tgenabled", "R", "D"),
    Change("pg_trigger", "tgenabled", "O", "A", "tgtype & 64 = 64"),
    Change("pg_rewrite", "ev_enabled", "A", "O"),
    Change("pg_rewrite", "ev_enabled", "R", "D"),
    Change("pg_event_trigger", "evtenabled", "A", "O"),
    Change("pg_event_trigger", "evtenabled", "R", "D"),
)


def suspended(server: PrivateServer, databases: Collection[str]) -> AbstractContextManager[None]:
    """Let only INSTEAD OF triggers fire. After an error, the data must be discarded."""
    return _changed(server, dict.fromkeys(databases, _CHANGES))


def firing(server: PrivateServer, triggers: Mapping[str, Collection[int]]) -> AbstractContextManager[None]:
    """Let these triggers of each database fire too. After an error, the data must be discarded."""
    changes = {
        database: [Change("pg_trigger", "tgenabled", "O", "A", f"oid IN ({', '.join(map(str, oids))})")]
        for database, oids in triggers.items()
        if oids
    }
    return _changed(server, changes)


@contextlib.contextmanager
def _changed(server: PrivateServer, changes: Mapping[str, Sequence[Change]]) -> Iterator[None]:
    applied = []
    for database, database_oid in _databases(server):
        if database not in changes:
            continue
        with server.connect(database) as connection:
            for change in changes[database]:
                oids = [oid for (oid,) in connection.execute(_DO.format_map(change._asdict()))]
                if oids:
                    applied.append((database_oid, change, oids))

    yield

    names = {oid: name for name, oid in _databases(server)}  # a script may have renamed or dropped one
    for database_oid, change, oids in reversed(applied):
        if database_oid in names:
            with server.connect(names[database_oid]) as connection:
                connection.execute(_UNDO.format_map(change._asdict()), (oids,))


def _databases(server: PrivateServer) -> list[tuple[str, int]]:
    with server.connect("postgres") as connection:
        return connection.execute("SELECT datname, oid FROM pg_database").fetchall()
