"""Decides whether `abort` may drop a copy: only if the source has everything that it holds.

`comparison` needs a complete copy and working replication, and a migration is often aborted for lack of them.
So this looks for rows that only the copy has. One that is merely out of date is replaced within seconds.
"""

from __future__ import annotations

import time

from primacy.node.migrate import catalog, clients, databases, owners_code, unreplicated
from primacy.node.migrate.definitions import differences
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.server import Session
from primacy.node.migrate.state import Database
from primacy.node.migrate.work import Work
from primacy_base.common.wait import poll

LONGEST_S = 300.0  # for all copies: the source's slots remain until then
WAIT_S = 10  # for a lock, and for replication to replace a row
MOST_ROWS = 500_000  # that may be out of date in one table


def why_kept(work: Work, database: Database, compares: bool, deadline: float) -> str:
    """Return why the target's database of this name must stay, or "". `deadline` is a monotonic time."""
    if database.name == "postgres":
        return "the cluster needs that database"
    if databases.is_foreign(work.target, database):
        return "the migration has not created it"

    try:
        return _own_content(work, database, deadline) if compares else ""
    except MigrationFailed as error:
        cause = "in time" if error.name == "QueryCanceled" else f"({error.message})"
        return f"it could not be compared with the source {cause}"
    finally:
        work.close()


def _own_content(work: Work, database: Database, deadline: float) -> str:
    """Describe the first thing that only the copy has, or return ""."""
    source = work.source.session(database.name)
    target = work.target.session(database.name)

    # A superuser's session could otherwise write to a table that has been judged.
    clients.end_sessions(work.target.session(), [database.name], generation=False, timeout_s=WAIT_S)
    _limit(source, target, deadline)

    if target.value(catalog.HAS_LARGE_OBJECTS):
        return "it has large objects"
    if own_definition := _own_definition(source, target, database):
        return own_definition
    for table in catalog.tables(target):
        if _has_own_rows(source, target, table, deadline):
            return f"table {table} has rows that the source lacks"
    return ""


def _own_definition(source: Session, target: Session, database: Database) -> str:
    if database.stage == "new":  # its schema is incomplete
        return ""

    accepted = database.accepted or {}
    for difference in differences.between(source, target):
        is_accepted = accepted.get(difference.key) == difference.digest
        if difference.here and not is_accepted and difference.aspect != differences.PRIVILEGES:
            return f"{difference.object} {difference}"
    return ""


def _limit(source: Session, target: Session, deadline: float) -> None:
    left_ms = max(round((deadline - time.monotonic()) * 1000), 1)
    for session in (source, target):
        session.run(f"SET lock_timeout = '{WAIT_S}s'; SET statement_timeout = {left_ms}")


def _has_own_rows(source: Session, target: Session, table: catalog.Table, deadline: float) -> bool:
    _limit(source, target, deadline)
    here = owners_code.checksum(target, table, table.condition)
    if not here.rows:
        return False
    there = owners_code.checksum(source, table, table.condition)
    if here.has_rows_of(there):
        return False

    suspects = _unmatched(source, target, table, deadline)
    if not suspects:
        return False
    if len(suspects) >= MOST_ROWS:
        return True

    # A row that is only out of date disappears when replication replaces it.
    for _ in poll(WAIT_S, 0.5):
        suspects &= _unmatched(source, target, table, deadline)
        if not suspects:
            return False
    return True


def _unmatched(source: Session, target: Session, table: catalog.Table, deadline: float) -> set[int]:
    """Return the hashes of the copy's rows that the source, a moment later, does not have."""
    _limit(source, target, deadline)
    with target.transaction(rolls_back=True):
        target.run("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; CREATE TEMP TABLE hashes (one bigint)")
        unreplicated.relay(source, target, table, table.condition, table.row_hash, "pg_temp.hashes")
        with owners_code.readable(target, table, table.condition) as rows:
            query = f"SELECT {table.row_hash} FROM {rows} EXCEPT ALL TABLE pg_temp.hashes"
            return set(target.column(f"SELECT DISTINCT * FROM ({query}) own LIMIT {MOST_ROWS}"))
