"""Checks that a clone of the primary fits beside this node's data, on each volume that it would use."""

from __future__ import annotations

import contextlib
import shutil
from collections import defaultdict
from collections.abc import Mapping
from pathlib import Path

import psycopg

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.plan import REWINDER, PostgresPlan
from failover_agent.errors import PostgresFailed, ReinitRefused

MIB = 1 << 20
SPARE = 0.1  # of the copy's size, for what is written meanwhile
WAL_BYTES = 64 * MIB  # the least that pg_basebackup and the first start need in pg_wal

# Bytes by tablespace location, "" being the data directory. It needs only the rewind role's functions.
_SIZES = """
WITH RECURSIVE files(location, path, size, isdir) AS (
  SELECT pg_tablespace_location(oid),
   CASE spcname WHEN 'pg_default' THEN 'base' WHEN 'pg_global' THEN 'global'
   ELSE 'pg_tblspc/' || oid || '/' || (SELECT 'PG_' || %s::text || '_' || catalog_version_no
                                       FROM pg_control_system()) END, 0::bigint, true
  FROM pg_tablespace
  UNION ALL
  SELECT location, path || '/' || name, stat.size, stat.isdir
  FROM files, pg_ls_dir(CASE WHEN files.isdir THEN path END, true, false) name,
   pg_stat_file(path || '/' || name, true) stat
  WHERE name <> 'pgsql_tmp')
SELECT location, coalesce(sum(size), 0)::bigint FROM files GROUP BY 1
"""


def sizes_on(plan: PostgresPlan, upstream: str) -> dict[Path, int]:
    """Return the bytes that a clone of `upstream` would put into each directory. Raises PostgresFailed."""
    source = session.elsewhere(plan, upstream, REWINDER, f"size-{plan.node}", "postgres")
    try:
        with contextlib.closing(psycopg.connect(source, autocommit=True)) as connection:
            connection.execute("SET statement_timeout = '40s'")
            rows = connection.execute(_SIZES, (plan.version,)).fetchall()
    except psycopg.Error as error:
        raise PostgresFailed(
            f"the size of {upstream} cannot be read: {str(error).strip()}",
            hint=f"Run `failoverctl doctor` on {plan.node}: it tests the login of role {REWINDER}.",
        ) from error
    sizes = defaultdict(int, {plan.data_dir.parent: WAL_BYTES})
    for location, size in rows:
        sizes[Path(location) if location.startswith("/") else plan.data_dir.parent] += size
    return sizes


def refuse_too_little(node: str, sizes: Mapping[Path, int]) -> None:
    """Raise ReinitRefused for the first volume that cannot hold its share of `sizes`."""
    volumes: dict[int, list[Path]] = defaultdict(list)
    try:
        for directory in sizes:
            volumes[directory.stat().st_dev].append(directory)
        free = {device: shutil.disk_usage(directories[0]).free for device, directories in volumes.items()}
    except OSError as error:
        raise ReinitRefused.about(
            f"{error.filename} on {node}",
            value=error.strerror or str(error),
            expected="a directory",
            hint="Mount the volume, then run the command again. Nothing was changed.",
        ) from error
    for device, directories in volumes.items():
        needed = int(sum(sizes[directory] for directory in directories) * (1 + SPARE))
        if free[device] < needed:
            raise ReinitRefused.about(
                f"free space in {directories[0]} on {node}",
                value=f"{free[device] // MIB} MiB",
                expected=f"{needed // MIB + 1} MiB, because the old data is kept beside the new copy",
                hint="Enlarge the volume, or remove `*.kept-*`, `*.clone-*` and `diverged/*` next to the data"
                " directory if you no longer need them. Nothing was changed.",
            )
