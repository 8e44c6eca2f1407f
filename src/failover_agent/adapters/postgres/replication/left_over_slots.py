"""Tells a former primary's own logical slots from those that were created on it as a standby (C4).

PostgreSQL records no such thing. So before a primary's data starts as a standby, each slot's directory gets
an empty file. PostgreSQL ignores it, and removes it with the slot.
"""

from __future__ import annotations

import contextlib
import os
import time
from pathlib import Path

from failover_agent.adapters.postgres.data_dir import on_disk
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.replication.slots import PREFIX, Slot
from failover_agent.errors import DataDirectoryRefused
from primacy_base.common import files

_MARK = "primacy-of-primary"
_MOVED_IN = "primacy-of-source"
_MOVED_IN_S = 900.0  # outlasts the switch of a migration
_IN_RECOVERY = ("in archive recovery", "shut down in recovery")
_DECODES_ON_STANDBYS_SINCE = 16


def mark(plan: PostgresPlan) -> None:
    """Mark the slots if the stopped server was last a primary. A failure must not keep it from starting."""
    with contextlib.suppress(OSError, DataDirectoryRefused):
        slots = [
            path for path in (plan.data_dir / "pg_replslot").iterdir() if not path.name.startswith(PREFIX)
        ]
        if slots and on_disk.read_control(plan).state not in _IN_RECOVERY:
            for path in slots:
                if path.is_dir() and not path.is_symlink():
                    files.write_if_other(path / _MARK, "", owner=plan.user)


def mark_as_moved_in(plan: PostgresPlan, directory: Path) -> None:
    """Protect a slot that a migration has brought for this standby's promotion (X11). Raises OSError."""
    files.remove_durably(directory / _MARK)
    files.write_durably(directory / _MOVED_IN, "", owner=plan.user)


def is_left_over(plan: PostgresPlan, slot: Slot) -> bool:
    """True if a standby's slot is logical, and either marked or of a kind that only a primary creates."""
    if not slot.logical or slot.temporary:
        return False

    with contextlib.suppress(OSError):
        moved_at = (plan.data_dir / "pg_replslot" / slot.name / _MOVED_IN).lstat().st_mtime
        return is_marked(plan, slot) or time.time() - moved_at > _MOVED_IN_S

    if (
        slot.failover
        or slot.name.startswith(f"{PREFIX}migration_")
        or plan.version < _DECODES_ON_STANDBYS_SINCE
    ):
        return not slot.synced
    return is_marked(plan, slot)


def is_marked(plan: PostgresPlan, slot: Slot) -> bool:
    """True if a slot is logical, and this node has started as a standby since it had it as the primary."""
    return slot.logical and os.path.lexists(plan.data_dir / "pg_replslot" / slot.name / _MARK)
