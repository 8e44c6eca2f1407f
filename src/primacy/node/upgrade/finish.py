"""The work after an upgrade, which the primary does while it serves clients.

Progress is kept as settings of the database template0. They are replicated, so a new primary continues where
this one stopped. No session ever uses them, no dump contains them, and the next upgrade starts without them.
"""

from __future__ import annotations

import contextlib
import sys
import threading
import time
from collections import deque
from collections.abc import Callable
from functools import partial
from multiprocessing.pool import ThreadPool

import psycopg
from psycopg import sql

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.facts import indexes as mark
from failover_agent.errors import AgentError, BackupElsewhere, PostgresFailed
from primacy.node import databases
from primacy.node.indexes import check, origin
from primacy.node.upgrade import each_table, extensions, suspects
from primacy.node.upgrade.findings import Finding, listed
from primacy.node.upgrade.target import KEEPS_STATISTICS, Target
from primacy.node.verify.stall import Stalled
from primacy_base.common.logfmt import log
from primacy_base.common.wait import call_with_retry

POLL_S = 0.5
PERMISSION_S = 300.0
FOREIGN_TIMEOUT = "10min"  # for each table: its server may never answer
INDEXES = "indexes"
BACKUP = "backup"
DONE = "done"
_PREFIX = "primacy.upgrade_"
_SUSPICION = "suspicion"  # stored by 0.4.0, which rebuilt the indexes without the mark
# Partitions are analyzed with their parent, which vacuumdb and autovacuum leave out.
_TABLES = """
SELECT oid::regclass::text FROM pg_class
 WHERE relkind IN ('r', 'm', 'p') AND NOT relispartition AND relpersistence <> 't' ORDER BY relpages
"""
_FOREIGN_TABLES = "SELECT oid::regclass::text FROM pg_class WHERE relkind = 'f' AND NOT relispartition"
_LOCAL_PARTITIONS = """
SELECT relid::text FROM pg_partition_tree(%s::regclass) JOIN pg_class c ON c.oid = relid
 WHERE level > 0 AND relkind = 'r'
"""


class Finish:
    def __init__(self, plan: PostgresPlan, target: Target, back_up: Callable[[], object]) -> None:
        self._plan = plan
        self._target = target
        self._back_up = back_up
        self._recording = threading.Lock()  # all settings of a database are one row

        # Coarse statistics come in seconds. They would replace the better ones that PostgreSQL 18 keeps.
        has_lost_statistics = target.to_version < KEEPS_STATISTICS
        self._steps: dict[str, Callable[[], None]] = {}
        if has_lost_statistics:
            self._steps["statistics_1"] = partial(self._analyze, 1)
            self._steps["statistics_10"] = partial(self._analyze, 10)
        self._steps["extensions"] = self._update_extensions
        self._steps["statistics"] = self._analyze
        if has_lost_statistics:
            self._steps["foreign_statistics"] = self._analyze_foreign

    def report(self) -> dict[str, object]:
        """Return which steps are done, and why others last failed. Raises PostgresFailed.

        Once all are done, "findings" names the stored values that are left to their owners.
        """
        progress = self._progress()
        steps = {step: progress.get(step, "") for step in (INDEXES, *self._steps, BACKUP)}
        pending = [step for step, state in steps.items() if state != DONE]
        return {
            "ok": not pending,
            "done": [step for step in steps if step not in pending],
            "pending": pending,
            "error": "; ".join(f"{step}: {steps[step]}" for step in pending if steps[step]),
            "findings": [] if pending else self._stored_values(),
        }

    def _stored_values(self) -> list[dict[str, str]]:
        findings: list[Finding] = []
        for database, affected in suspects.compare(self._plan, suspects.of_each_database(self._plan)):
            findings += suspects.stored_values(database, affected, self._target)
        return [finding.fields() for finding in findings]

    def run(self) -> dict[str, object]:
        """Wait until this node is the primary or all is done, then try each pending step once.

        Raises PostgresFailed if the server stops meanwhile.
        """
        while True:
            with contextlib.suppress(PostgresFailed):  # the agent has not started the server yet
                report = self.report()
                if report["ok"]:
                    return report
                if databases.is_primary(self._plan):
                    break
            time.sleep(POLL_S)

        self._run_pending_steps()
        return self.report()

    def _run_pending_steps(self) -> None:
        progress = self._progress()
        if _SUSPICION in progress and progress.get(INDEXES) != DONE:
            with databases.connect(self._plan) as connection:
                origin.write(connection, {mark.SETTING: mark.UPGRADED})

        done = set()
        for step, state in progress.items():
            if state == DONE:
                done.add(step)
            else:
                self._record(step, "")  # a failure that is being retried is no longer reported
        if INDEXES not in done:  # alone, because the clients wait for it
            self._try(INDEXES, self._check_indexes)
        pending = [(step, work) for step, work in self._steps.items() if step not in done]

        # Nothing after the upgrade can be restored until the backup ends, so it waits for no other step.
        # It runs in the main thread, the only one that can pass signals on to pgBackRest.
        with ThreadPool(1) as pool:
            others = pool.starmap_async(self._try, pending)
            if BACKUP not in done:
                self._try(BACKUP, self._back_up_when_permitted)
            others.get()

    def _try(self, step: str, work: Callable[[], object]) -> None:
        state = DONE
        try:
            work()
        except AgentError as error:
            state = f"{error.args[0]}. {error.hint}"
        log("upgrade-step", step=step, result=state, file=sys.stderr)
        self._record(step, state)

    def _back_up_when_permitted(self) -> None:
        """The agent permits a backup a moment after the promotion."""

        def is_too_early(error: Exception) -> bool:
            return isinstance(error, BackupElsewhere) and databases.is_primary(self._plan)

        call_with_retry(self._back_up, is_too_early, PERMISSION_S, POLL_S)

    def _progress(self) -> dict[str, str]:
        with databases.connect(self._plan) as connection:
            settings = origin.read(connection)
        return {name.removeprefix(_PREFIX): one for name, one in settings.items() if name.startswith(_PREFIX)}

    def _record(self, name: str, value: str) -> None:
        with self._recording, databases.connect(self._plan) as connection:
            origin.write(connection, {_PREFIX + name: value})

    def _analyze(self, size: int = 0) -> None:
        """Analyze every table, the smallest first. One that fails or hangs does not stop the others."""
        settings = {"default_statistics_target": size, "vacuum_cost_delay": 0} if size else {}
        statement = sql.SQL("ANALYZE (SKIP_LOCKED) {}" if size else "ANALYZE {}")

        failed: list[str] = []
        for database in databases.names(self._plan):
            tables = deque(table for (table,) in databases.rows(self._plan, _TABLES, database))
            connect = partial(databases.connect, self._plan, database, **settings)
            failures = each_table.work_off(tables, connect, partial(self._analyze_one, statement, tables))
            failed += (f'{table} in "{database}": {why}' for table, why in failures)

        if failed:
            raise PostgresFailed(listed(failed), hint="Remove the cause; ANALYZE is tried again.")

    def _analyze_one(
        self, statement: sql.SQL, tables: deque[str], connection: databases.Connection, table: str
    ) -> None:
        try:
            with databases.ended_if_stalled(self._plan, connection, "ANALYZE"):
                connection.execute(statement.format(sql.SQL(table)))
        except psycopg.Error as error:
            if not connection.broken and not isinstance(error, (Stalled, *each_table.DROPPED)):
                # One partition, such as a foreign table whose server is down, fails them all.
                with databases.ended_if_stalled(self._plan, connection, f"listing the partitions of {table}"):
                    tables += (name for (name,) in connection.execute(_LOCAL_PARTITIONS, (table,)))
            raise

    def _analyze_foreign(self) -> None:
        """Analyze the foreign tables, which autovacuum never does. A failure is only logged."""
        for database in databases.names(self._plan):
            with databases.connect(self._plan, database, statement_timeout=FOREIGN_TIMEOUT) as connection:
                for (table,) in connection.execute(_FOREIGN_TABLES).fetchall():
                    try:
                        connection.execute(sql.SQL("ANALYZE {}").format(sql.SQL(table)))
                    except psycopg.Error as error:
                        if connection.broken:
                            raise
                        why = f'{table} in "{database}": {databases.reason(error)}'
                        log("foreign-table-not-analyzed", why=why, file=sys.stderr)

    def _update_extensions(self) -> None:
        failed = [one for one in extensions.update(self._plan, self._target.pinned_extensions) if one.error]
        if failed:
            raise PostgresFailed(
                "; ".join(f'{one.name} in database "{one.database}": {one.error}' for one in failed),
                hint="Remove the cause; ALTER EXTENSION UPDATE is tried again.",
            )

    def _check_indexes(self) -> None:
        """The agent does this before it admits clients. Here it is awaited, and its failure reported."""
        check.run(self._plan)
