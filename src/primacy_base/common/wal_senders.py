"""The number of WAL senders and of replication slots that a cluster has unless its inventory sets them.

A clone needs two senders, so there are two for each other member, and at least 8 for backups and users. A
partner takes two of those. The number has only two steps, because a change needs a restart.
"""

from __future__ import annotations

SETTINGS = ("max_wal_senders", "max_replication_slots")
FEW_MEMBERS = 7
FOR_FEW_MEMBERS = 20
FOR_MANY_MEMBERS = 40


def for_members(members: int) -> int:
    """Return the value of both settings. In a pair, pass the larger cluster's size: both need one value."""
    return FOR_FEW_MEMBERS if members <= FEW_MEMBERS else FOR_MANY_MEMBERS
