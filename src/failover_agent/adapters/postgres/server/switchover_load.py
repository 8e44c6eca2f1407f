"""Estimates what a switchover has to do. It takes seconds at most, and is never part of a round."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from failover_agent.adapters.postgres.access.sql import LocalSql
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.failover.foresight import SwitchoverLoad
from failover_agent.errors import PostgresFailed
from primacy_base.common import unlogged_files, wait

ASK_S = 3.0
LIST_S = 4.0
# PostgreSQL counts dirty buffers only with an extension, so the WAL since the last checkpoint stands in.
_DIRTY_BYTES = """
SELECT least(pg_current_wal_insert_lsn() - redo_lsn, pg_size_bytes(current_setting('shared_buffers')))
  FROM pg_control_checkpoint()
"""


def estimate(plan: PostgresPlan, sql: LocalSql) -> SwitchoverLoad:
    return replace(_unlogged(plan), dirty_bytes=_dirty_bytes(sql))


def _dirty_bytes(sql: LocalSql) -> int:
    with contextlib.suppress(PostgresFailed):
        if row := sql.together(
            "WAL since the checkpoint", lambda ask: ask(_DIRTY_BYTES), ASK_S, commits=False
        ):
            return int(row[0])
    return 0


def _unlogged(plan: PostgresPlan) -> SwitchoverLoad:
    """Count by file names, as a promotion does. The catalogs would need a login to every database."""
    until = wait.now() + LIST_S
    relations = 0
    size_bytes = 0
    for database in _databases(plan):
        if wait.now() >= until:
            return SwitchoverLoad(relations, size_bytes, has_counted_all=False)
        with contextlib.suppress(OSError):  # a table may just have been dropped
            for names in unlogged_files.relations(database).values():
                relations += 1
                size_bytes += sum((database / name).stat().st_size for name in names if "_" not in name)
    return SwitchoverLoad(relations, size_bytes)


def _databases(plan: PostgresPlan) -> Iterator[Path]:
    for tablespace in unlogged_files.tablespaces(plan.data_dir, plan.version):
        with contextlib.suppress(OSError):
            yield from unlogged_files.databases(tablespace)
