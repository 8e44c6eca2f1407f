"""Decides whether `abort` may drop a copy: only if the source has everything that it holds.

`comparison` needs a complete copy and working replication, and a migration is often aborted for lack of them.
So this looks for rows that only the copy has. One that is merely out of date is replaced within seconds.
"""

from __future__ import annotations

import time

from primacy.common.wait import poll
from primacy.node.migrate import catalog, clients, databases, owners_code, unreplicated
from primacy.node.migrate.definitions import differences
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.server import Session
from primacy.node.migrate.state import Database
from primacy.node.migrate.work import Work

LONGEST_S = 300.0  # for all copies: the source's slots remain until then
WAIT_S = 10  # for a lock, and for replication to replace a row
MOST_ROWS = 500_000  # that may be out of date in one table


def why_kept(work: Work, database: Database, compares: bool, end: float) -> str:
    """Return why the target's database of this name must stay, or "". `end` is a monotonic time."""
    if database.name == "postgres":
        return "the cluster needs that database"
    if databases.is_foreign(work.target, database):
        return "the migration has not created it"
    try:
        return _own_content(work, database, end) if compares else ""
    except MigrationFailed as error:
        cause = "in time" if error.name == "QueryCanceled" else f"({error.message})"
        return f"it could not be compared with the source {cause}"
    finally:
        work.close()


def _own_content(work: Work, database: Database, end: float) -> str:
    source, target = (server.session(database.name) for server in (work.source, work.target))
    clients.end_sessions(work.target.session(), [database.name], False, WAIT_S)  # those of superusers
    _limit(source, target, end)
    if target.value(catalog.HAS_LARGE_OBJECTS):
        return "it has large objects"
    for one in differences.between(source, target) if database.stage != "new" else ():
        is_accepted = (database.accepted or {}).get(one.key) == one.digest
        if one.here and not is_accepted and one.aspect != differences.PRIVILEGES:
            return f"{one.object} {one}"
    for table in catalog.tables(target):
        if _has_own_rows(source, target, table, end):
            return f"table {table} has rows that the source lacks"
    return ""


def _limit(source: Session, target: Session, end: float) -> None:
    left_ms = max(round((end - time.monotonic()) * 1000), 1)
    for session in (source, target):
        session.run(f"SET lock_timeout = '{WAIT_S}s'; SET statement_timeout = {left_ms}")


def _has_own_rows(source: Session, target: Session, table: catalog.Table, end: float) -> bool:
    _limit(source, target, end)
    here = owners_code.checksum(target, table, table.condition)
    if not here[0] or here[:2] == owners_code.checksum(source, table, table.condition)[:2]:
        return False
    lasting = _unmatched(source, target, table, end)
    if len(lasting) >= MOST_ROWS:
        return True
    for _ in poll(WAIT_S, 0.5):
        if not lasting or not (lasting := lasting & _unmatched(source, target, table, end)):
            return False
    return True


def _unmatched(source: Session, target: Session, table: catalog.Table, end: float) -> set[int]:
    """Return the hashes of the copy's rows that the source, a moment later, does not have."""
    _limit(source, target, end)
    with target.transaction(rolls_back=True):
        target.run("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; CREATE TEMP TABLE hashes (one bigint)")
        unreplicated.relay(source, target, table, table.condition, table.row_hash, "pg_temp.hashes")
        with owners_code.readable(target, table, table.condition) as rows:
            query = f"SELECT {table.row_hash} FROM {rows} EXCEPT ALL TABLE pg_temp.hashes"
            return set(target.column(f"SELECT DISTINCT * FROM ({query}) own LIMIT {MOST_ROWS}"))
