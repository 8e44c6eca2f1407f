"""Adds to a clone the older WAL that the source's failover slots need (C3).

pg_basebackup copies only the WAL since its own checkpoint. A standby cannot synchronize a slot without the
WAL from the slot's position, so it would lack the slot of a consumer that is behind or stopped.
"""

from __future__ import annotations

import contextlib
import re
from pathlib import Path

from failover_agent.adapters.postgres.access import source
from failover_agent.adapters.postgres.data_dir.archive_status import DONE
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.rebuild import space
from failover_agent.errors import PostgresFailed
from failover_agent.ports import Progress
from primacy_base.common import files

_SEGMENT = re.compile(r"[0-9A-F]{24}")
# Without their timeline, the names sort by position. The newest come first, so the copy has no gap.
_NEEDED = """
SELECT name, size FROM pg_ls_dir('pg_wal', true, false) name,
       pg_size_bytes(current_setting('wal_segment_size')) size
 WHERE CASE WHEN name ~ '^[0-9A-F]{24}$' THEN
         right(name, 16) < %s AND
         (('x' || substr(name, 9, 8))::bit(32)::int8 << 32)
         + (('x' || right(name, 8))::bit(32)::int8 + 1) * size
         > (SELECT min(restart_lsn - '0/0') FROM pg_replication_slots
             WHERE failover AND NOT temporary AND invalidation_reason IS NULL) END
 ORDER BY right(name, 16) DESC, name DESC
"""
_READ = "SELECT pg_read_binary_file('pg_wal/' || %s, 0, %s, true)"
_UNREAD = """
SELECT slot_name FROM pg_replication_slots
 WHERE slot_type = 'logical' AND NOT temporary AND NOT active AND wal_status <> 'lost' ORDER BY 1
"""


def unread_slots(plan: PostgresPlan, upstream: str) -> list[str]:
    """Return the slots that a clone must get, and that have no consumer now. Raises PostgresFailed."""
    if not plan.brings_logical_slots:
        return []

    with source.connected(plan, upstream, "slots") as session:
        return [name for (name,) in session.rows(_UNREAD)]


def add_to_clone(plan: PostgresPlan, upstream: str, place: Path, progress: Progress) -> None:
    """Copy the segments, if they take at most half of the free space.

    A failure leaves a good clone, of which `status` says that it lacks the slots.
    """
    if not plan.brings_logical_slots:
        return

    wal = place / "pg_wal"
    with contextlib.suppress(PostgresFailed, OSError), source.connected(plan, upstream, "wal") as session:
        oldest = min(path.name[8:] for path in wal.iterdir() if _SEGMENT.fullmatch(path.name))
        needed = session.rows(_NEEDED, oldest)
        if sum(size for _, size in needed) > space.free_bytes(wal) // 2:
            return

        for number, (name, size) in enumerate(needed, 1):
            progress(f"clone segment {number} of {len(needed)} for the logical slots")
            [(content,)] = session.rows(_READ, name, size)
            if content is None:  # its consumer has moved on
                return
            files.write_durably(wal / "archive_status" / f"{name}{DONE}", "", owner=plan.user)
            files.write_durably(wal / name, content, owner=plan.user)
