"""The backup from which on commits in this cluster can be restored. A standby cluster cannot take it."""

from __future__ import annotations

import contextlib

from failover_agent.errors import BackupsOff
from primacy.node.backup import settings
from primacy.node.backup.repository import Repository
from primacy.node.backup.restore.plan import COPIED_BYTES_PER_S
from primacy.node.migrate.physical.move import Move
from primacy_base.common import programs
from primacy_base.common.units import duration, size

UNIT = "failover-backup.service"
LEAST_S = 120.0  # for its checkpoint and its last WAL
MOST_THROTTLED = 12  # docs/concepts/backups.md
_BYTES = "SELECT sum(pg_database_size(oid))::bigint FROM pg_database"


def has_backups() -> bool:
    try:
        settings.load()
    except BackupsOff:
        return False
    return True


def is_awaited(move: Move) -> bool:
    """True while there is none since the switch. One from before a `back` lacks the source's turn."""
    if not has_backups():
        return False
    handover = move.handover()
    backups = Repository(settings.load()).catalog(all_wal=False).all_backups()
    return not any(backup.ended >= (handover.at if handover else 0) for backup in backups)


def start() -> None:
    """Begin it on this node, if that is the primary. Otherwise a timer does, within five minutes."""
    if has_backups():
        with contextlib.suppress(OSError, programs.TookTooLong):
            programs.run(("systemctl", "start", "--no-block", UNIT), timeout_s=10)


def gap(move: Move) -> str:
    """Say for how long after the switch no commit can be restored."""
    if not has_backups():
        return "This cluster has no backups, so no commit after the switch can be restored from one."

    with move.session(move.config.node) as connection:
        (data_bytes,) = connection.execute(_BYTES).fetchone() or (0,)
    takes_s = LEAST_S + data_bytes / COPIED_BYTES_PER_S
    longest_s = LEAST_S + MOST_THROTTLED * data_bytes / COPIED_BYTES_PER_S
    return (
        "No time from the switch until the end of the first backup can be restored: about"
        f" {duration(takes_s)} for {size(data_bytes)}, and up to {duration(longest_s)} under full load."
        " Keep the source's backups for earlier times."
    )
