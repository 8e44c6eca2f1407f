"""The check behind a primary's closed gate: verifies the suspect indexes, and rebuilds the wrong ones (I1).

The agent's mark goes last, together with the collations' old versions. So a crash or a failover leaves the
check to the next primary.
"""

from __future__ import annotations

import json
import math
import os
import time
from collections.abc import Callable, Sequence
from concurrent import futures
from dataclasses import dataclass, field

import psycopg
from psycopg import errors, sql

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.facts import indexes as mark
from failover_agent.errors import IndexesUnchecked, PostgresFailed
from primacy.node import closed_databases, databases
from primacy.node.indexes import inspection, origin, pages, probes, suspects
from primacy.node.indexes.suspects import Index, Partition
from primacy.node.indexes.verdicts import Verdict, Verdicts, current_lsn
from primacy_base.common import wait

JOBS = min(8, os.cpu_count() or 1)
REPORT_S = 2.0
LOCK_POLL_S = 0.1
FAILURES_SHOWN = 10
OPENED = "primacy.opened_databases"  # JSON: the OIDs of those that refuse connections again after the check
_LOCK = "SELECT pg_try_advisory_lock(hashtext('primacy.indexes'))"
_OUTDATED_COLLATIONS = """
SELECT oid::regcollation::text FROM pg_collation
 WHERE CASE WHEN oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass)
            THEN collversion <> pg_collation_actual_version(oid) END
"""
_IS_OUTDATED = """
SELECT FROM pg_database
 WHERE CASE WHEN datname = current_database()
            THEN datcollversion <> pg_database_collation_actual_version(oid) END
"""
_BUILD = "SELECT pg_relation_filenode(%s::oid::regclass)"


@dataclass(frozen=True, slots=True)
class Outcome:
    verified: list[str] = field(default_factory=list)
    rebuilt: list[str] = field(default_factory=list)
    failures: list[str] = field(default_factory=list)  # without any key, because every role can read the mark


def run(plan: PostgresPlan, state_after: str = "", report: Callable[[str], None] = lambda _: None) -> Outcome:
    """Check the data if it is marked. Raises IndexesUnchecked, and PostgresFailed if the server is lost."""
    with databases.connect(plan) as connection:
        _await_lock(connection, report)
        written = origin.Origin(plan)
        if written.state in ("", state_after):
            return Outcome()

        opened = _open_databases(connection)
        try:
            outcome = _Check(plan, suspects.find(plan, written)).run(report)
            if not outcome.failures:
                _refresh_versions(plan)
        except PostgresFailed as error:
            cause = error.__cause__  # its full text may quote a row
            why = f"{error.object}: {_reason(cause)}" if isinstance(cause, psycopg.Error) else error.args[0]
            outcome = Outcome(failures=[why])
        if outcome.failures:
            why = "; ".join(sorted(outcome.failures)[:FAILURES_SHOWN])
            origin.write(connection, {mark.SETTING: f"{written.state}: {why}"})
            raise IndexesUnchecked(why, hint=IndexesUnchecked.remedy)

        done = {mark.SETTING: state_after, origin.LIBRARIES: json.dumps(origin.libraries(plan))}
        if not (state_after and written.is_moving):
            done |= {mark.SETTING: "", origin.SOURCE: ""}
        with connection.transaction():
            connection.execute(closed_databases.CLOSE, (opened,))
            origin.write(connection, done | {OPENED: ""})
    return outcome


def _open_databases(connection: databases.Connection) -> list[int]:
    """Their owners may admit clients later. Returns them, with those that an unfinished check has opened."""
    with connection.transaction():
        opened: list[int] = json.loads(origin.read(connection).get(OPENED, "[]"))
        opened += connection.execute(closed_databases.OPEN).fetchall()[0][0]
        if opened:
            origin.write(connection, {OPENED: json.dumps(opened)})
    return opened


def _await_lock(connection: databases.Connection, report: Callable[[str], None]) -> None:
    """An upgrade's last steps run the check too. The agent would end a silent wait, but not its session."""
    began = time.monotonic()
    for _ in wait.poll(math.inf, LOCK_POLL_S):
        if connection.execute(_LOCK).fetchone() == (True,):
            return
        report(f"another process has been checking for {time.monotonic() - began:.0f} s")


class _Check:
    """Works on several tables at once, the largest first. One failure does not stop the other indexes."""

    def __init__(self, plan: PostgresPlan, found: suspects.Suspects) -> None:
        self._plan = plan
        self._found = found
        self._verdicts = Verdicts(plan)
        self._outcome = Outcome()

    def run(self, report: Callable[[str], None]) -> Outcome:
        tables: dict[tuple[str, str], list[Index]] = {}
        for index in sorted(self._found.indexes, key=lambda index: -index.size_bytes):
            tables.setdefault((index.database, index.table), []).append(index)

        began = time.monotonic()
        with futures.ThreadPoolExecutor(JOBS) as pool:
            jobs = [pool.submit(self._table, indexes) for indexes in tables.values()]
            jobs += (pool.submit(self._partition, one) for one in self._found.partitions)
            while left := futures.wait(jobs, REPORT_S).not_done:
                report(f"{len(left)} of {len(jobs)} tables left after {time.monotonic() - began:.0f} s")

        self._verdicts.save()
        for job in jobs:
            job.result()
        return self._outcome

    def _partition(self, partition: Partition) -> None:
        with inspection.opened(self._plan, partition.database) as session:
            if session.has_strays(partition):
                self._outcome.failures.append(strays_in(partition))

    def _table(self, indexes: Sequence[Index]) -> None:
        with inspection.opened(self._plan, indexes[0].database) as session:
            for index in indexes:
                try:
                    self._index(session, index)
                except (errors.UniqueViolation, errors.ExclusionViolation):
                    self._outcome.failures.append(duplicates_in(index))
                except psycopg.Error as error:
                    if session.connection.broken:
                        raise
                    self._outcome.failures.append(f"{name_of(index)}: {_reason(error)}")

    def _index(self, session: inspection.Inspection, index: Index) -> None:
        lsn = current_lsn(session.connection)
        is_right = self._is_right(session, index)
        self._verdicts.add(index.build, Verdict(is_right, lsn))
        if is_right:
            self._outcome.verified.append(name_of(index))
            return

        session.rebuild(index)
        self._outcome.rebuilt.append(name_of(index))
        (file,) = session.connection.execute(_BUILD, (index.oid,)).fetchall()[0]
        build = f"{index.build.rpartition('/')[0]}/{file}"
        self._verdicts.add(build, Verdict(True, current_lsn(session.connection)))

    def _is_right(self, session: inspection.Inspection, index: Index) -> bool:
        earlier = self._verdicts.of(index)
        if earlier and not earlier.is_right:
            return False
        if earlier:
            with databases.ended_if_stalled(self._plan, session.connection, f"reading {index.name}"):
                is_right = pages.is_still_right(session.connection, index, earlier.lsn)
            if is_right is not None:
                return is_right
        return index.is_verifiable and session.is_right(index)


def name_of(suspect: Index | Partition) -> str:
    return f"{suspect.database}.{suspect.name}"


def duplicates_in(index: Index) -> str:
    return f"the index {name_of(index)} has duplicate keys"


def strays_in(partition: Partition) -> str:
    return f"the partition {name_of(partition)} has rows that belong in another"


def _reason(error: psycopg.Error) -> str:
    if isinstance(error, errors.LockNotAvailable):
        return "its table is locked, perhaps by a prepared transaction"
    return databases.reason(error)


def _refresh_versions(plan: PostgresPlan) -> None:
    for database in databases.names(plan):
        with databases.connect_for_ddl(plan, database) as connection:
            for (name,) in connection.execute(_OUTDATED_COLLATIONS).fetchall():
                connection.execute(sql.SQL("ALTER COLLATION {} REFRESH VERSION").format(sql.SQL(name)))
            has_version = connection.info.server_version >= probes.DATABASES_HAVE_VERSIONS
            if has_version and connection.execute(_IS_OUTDATED).rowcount:
                statement = sql.SQL("ALTER DATABASE {} REFRESH COLLATION VERSION")
                connection.execute(statement.format(sql.Identifier(database)))
