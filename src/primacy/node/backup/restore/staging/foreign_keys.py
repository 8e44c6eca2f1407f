"""Lets foreign keys act during a masking script, and checks them after it.

A check after each statement would refuse a script that changes both sides of a key.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterator

import psycopg

from primacy.node.backup.restore.private_server import Connection, PrivateServer
from primacy.node.backup.restore.staging.errors import masking_failed

_ENABLE_ACTIONS = """
UPDATE pg_trigger SET tgenabled = 'A' WHERE tgisinternal AND tgenabled = 'O'
   AND tgfoid::regproc::text ~ '^"RI_FKey_(cascade|setnull|setdefault)_' RETURNING oid
"""
_RESET_ACTIONS = "UPDATE pg_trigger SET tgenabled = 'O' WHERE tgenabled = 'A' AND oid = ANY (%s::oid[])"
_KEYS = """
SELECT quote_ident(conname), conrelid::regclass::text, pg_get_constraintdef(oid), convalidated,
       confupdtype = 'c',
       ARRAY[conrelid, confrelid] || ARRAY(SELECT relid::oid FROM unnest(ARRAY[conrelid, confrelid]) side,
                                                                  pg_partition_tree(side))
  FROM pg_constraint WHERE contype = 'f' AND conparentid = 0
   AND NOT pg_is_other_temp_schema(connamespace) ORDER BY 2, 1
"""


class ChangedTwice(Exception):
    """A key is violated although its updates cascaded, so the script changes both sides itself."""

    def __init__(self, database: str) -> None:
        super().__init__(database)
        self.database = database


@contextlib.contextmanager
def acting(server: PrivateServer, database: str) -> Iterator[None]:
    """Let CASCADE, SET NULL and SET DEFAULT fire. After an error, the data must be discarded."""
    with server.connect(database) as connection:
        triggers = [oid for (oid,) in connection.execute(_ENABLE_ACTIONS)]
    yield
    with server.connect(database) as connection:
        connection.execute(_RESET_ACTIONS, (triggers,))


def check(connection: Connection, changed: Collection[int], *, have_acted: bool) -> Iterator[str]:
    """Raise RestoreFailed for a key that the script has broken. Yields warnings of other violated keys."""
    database = connection.info.dbname
    for name, table, definition, is_validated, cascades, tables in connection.execute(_KEYS).fetchall():
        try:
            with connection.transaction(force_rollback=True):
                connection.execute(f"ALTER TABLE {table} ADD {definition.removesuffix(' NOT VALID')}")
        except psycopg.errors.ForeignKeyViolation:
            what = f"rows of {table} violate the foreign key {name}"
            if not is_validated or not any(oid in changed for oid in tables):
                yield f"{what}, as they may in the source"
            elif have_acted and cascades:
                raise ChangedTwice(database) from None
            else:
                raise masking_failed(database, what, "Let the script change or delete them too.") from None
