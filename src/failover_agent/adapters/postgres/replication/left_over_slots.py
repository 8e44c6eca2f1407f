"""Tells a former primary's own logical slots from those that were created on it as a standby (C4).

PostgreSQL records no such thing. So before a primary's data starts as a standby, each slot's directory gets
an empty file. PostgreSQL ignores it, and removes it with the slot.
"""

from __future__ import annotations

import contextlib
import os

from failover_agent.adapters.postgres.data_dir import on_disk
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.replication.slots import PREFIX, Slot
from failover_agent.errors import DataDirectoryRefused
from primacy.common import files

_MARK = "primacy-of-primary"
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


def is_left_over(plan: PostgresPlan, slot: Slot) -> bool:
    """True if a standby's slot is logical, and either marked or of a kind that only a primary creates."""
    if not slot.logical or slot.temporary:
        return False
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
