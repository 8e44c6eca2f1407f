"""Reads and changes the local server's replication slots.

It has its own sessions, so that a hung server does not use up those for status queries.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from failover_agent.adapters.postgres.access.sql import Ask, LocalSql
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.rebuild import space
from failover_agent.adapters.postgres.server import settings
from failover_agent.core.backup.archiving import Archiving
from failover_agent.core.model import Unknown
from failover_agent.core.replication import lsn
from failover_agent.core.replication.quorum import CommitQuorum
from failover_agent.core.replication.slots import (
    AdvanceSlot,
    Change,
    CreateSlot,
    DropSlot,
    HoldConsumers,
    RaiseReceiverTimeout,
    RetainedWal,
    Slot,
    SlotsSeen,
    SynchronizeSlots,
)
from failover_agent.errors import PostgresFailed
from primacy.common import quoting

QUERY_TIMEOUT_S = 2.0
CHANGE_TIMEOUT_S = 10.0

# Select entire rows, because the columns differ between versions. Without their timeline, segment names sort
# by position, with the preallocated ones last.
_QUERY = """
SELECT pg_is_in_recovery() AS in_recovery,
       (SELECT coalesce(jsonb_agg(to_jsonb(s)), '[]') FROM pg_replication_slots s) AS slots,
       (SELECT coalesce(jsonb_agg(jsonb_build_array(application_name, flush_lsn)), '[]')
          FROM pg_stat_replication WHERE state IN ('streaming', 'catchup')) AS senders,
       (SELECT min(substr(name, 9)) FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$') AS oldest,
       pg_size_bytes(current_setting('wal_segment_size')) AS segment_bytes,
       (SELECT redo_lsn::text FROM pg_control_checkpoint()) AS redo,
       current_setting('synchronized_standby_slots', true) AS held,
       EXISTS (SELECT FROM pg_subscription)
         AND current_setting('wal_receiver_timeout')::interval BETWEEN '1 ms' AND '59 s' AS impatient,
       CASE WHEN NOT pg_is_in_recovery() AND current_setting('archive_mode') <> 'off' THEN (
         SELECT jsonb_build_object(
                  'last_wal', coalesce(last_archived_wal, ''),
                  'last_wal_age_s', extract(epoch FROM clock_timestamp() - last_archived_time),
                  'refused', coalesce(last_failed_time > coalesce(last_archived_time, '-infinity'), false),
                  'waits_s', (SELECT coalesce(extract(epoch FROM clock_timestamp() - min(modification)), 0)
                                FROM pg_ls_archive_statusdir() WHERE name ~ '^[0-9A-F]{24}[.]ready$'))
           FROM pg_stat_archiver) END AS archiving,
       CASE WHEN pg_is_in_recovery() AND current_setting('primary_slot_name') <> ''
             AND current_setting('wal_level') <> 'logical'
            THEN current_setting('effective_wal_level', true) = 'logical' END AS decodes,
       current_setting('sync_replication_slots', true) = 'on' AS synchronizes
"""
# The slot sync worker sleeps for up to 30 s, and a slot advances only from one snapshot record to the next.
_HASTEN_SYNC = """
SELECT CASE WHEN pg_is_in_recovery() THEN pg_reload_conf() ELSE pg_log_standby_snapshot() IS NOT NULL END
"""
# A slot keeps `synced` after the promotion. Advancing it works from any database.
_CONFIRM = """
SELECT count(pg_replication_slot_advance(slot_name, confirmed))
  FROM pg_replication_slots JOIN (VALUES {}) handed (name, confirmed) ON name = slot_name
 WHERE synced AND NOT active AND invalidation_reason IS NULL AND confirmed_flush_lsn < confirmed
"""


class Slots:
    def __init__(self, plan: PostgresPlan) -> None:
        self._plan = plan
        self._sql = LocalSql(plan)

    def observe(self) -> SlotsSeen | Unknown:
        try:
            row = self._sql.again("slots", _QUERY, QUERY_TIMEOUT_S)
        except PostgresFailed as error:
            return Unknown(str(error.args[0]), cause=error)
        if row is None:
            return Unknown("PostgreSQL shows no slots")
        in_recovery, slots, senders, oldest, segment_bytes, redo, held, impatient, archiving, *logical = row
        decodes, synchronizes = logical
        awaited = settings.written_waits(self._plan)
        return SlotsSeen(
            primary=not in_recovery,
            kept=RetainedWal(tuple(_slot(shown) for shown in slots), _oldest(oldest, int(segment_bytes))),
            flushed=_flushed(senders),
            restart_point=lsn.parse(redo),
            awaited=awaited.members if isinstance(awaited, CommitQuorum) else (),
            consumers_wait_for=_names(held) if self._plan.brings_logical_slots else None,
            archiving=Archiving(**archiving) if archiving else None,
            subscribes_impatiently=impatient,
            free_bytes=space.free_bytes(self._plan.wal_dir),
            volume_bytes=space.volume_bytes(self._plan.wal_dir),
            decodes=decodes,
            synchronizes=bool(synchronizes),
        )

    def change(self, changes: Sequence[Change]) -> None:
        """See `ports.Postgres.change_slots`."""

        def execute(ask: Ask) -> None:
            for change in changes:
                ask(self._statement(change))

        if changes:
            self._sql.together("slots", execute, CHANGE_TIMEOUT_S, commits=False)

    def hasten_sync(self) -> None:
        self._sql.together("slots", lambda ask: ask(_HASTEN_SYNC), QUERY_TIMEOUT_S, commits=False)

    def confirm(self, positions: Mapping[str, int], timeout_s: float) -> None:
        rows = (f"({quoting.literal(name)}, '{lsn.show(at)}'::pg_lsn)" for name, at in positions.items())
        statement = _CONFIRM.format(", ".join(rows))
        self._sql.together("advancing logical slots", lambda ask: ask(statement), timeout_s, commits=False)

    def remove(self, names: Sequence[str]) -> None:
        """Rename the slots as PostgreSQL does when it drops one; it deletes them at its next start."""
        try:
            for path in (self._plan.data_dir / "pg_replslot" / name for name in names):
                if path.exists():
                    path.rename(path.with_suffix(".tmp"))
        except OSError as error:
            raise PostgresFailed(f"a slot cannot be removed: {error}", hint="Check the disk.") from error

    def _statement(self, change: Change) -> str:
        match change:
            case CreateSlot(name):
                return f"SELECT pg_create_physical_replication_slot({quoting.literal(name)}, true)"
            case DropSlot(name):
                return f"SELECT pg_drop_replication_slot({quoting.literal(name)})"
            case AdvanceSlot(name, position):
                return f"SELECT pg_replication_slot_advance({quoting.literal(name)}, '{lsn.show(position)}')"
            case HoldConsumers(slots):
                settings.write_slots_config(self._plan, settings.slots_config(self._plan, held=slots))
                return "SELECT pg_reload_conf()"
            case RaiseReceiverTimeout(slots):
                text = settings.slots_config(self._plan, held=slots) + "wal_receiver_timeout = 60s\n"
                settings.write_slots_config(self._plan, text)
                return "SELECT pg_reload_conf()"
            case SynchronizeSlots(on):
                settings.synchronize_slots(self._plan, on)
                return "SELECT pg_reload_conf()"


def _slot(shown: Mapping[str, Any]) -> Slot:
    return Slot(
        name=str(shown["slot_name"]),
        lsn=lsn.parse(shown["restart_lsn"]) if shown["restart_lsn"] else 0,
        logical=shown["slot_type"] == "logical",
        active=bool(shown["active"]),
        lost=shown["wal_status"] == "lost" or bool(shown.get("invalidation_reason")),
        pins_rows=shown["xmin"] is not None or shown["catalog_xmin"] is not None,
        temporary=bool(shown["temporary"]),
        failover=bool(shown.get("failover")),
        synced=bool(shown.get("synced")),
        confirmed=lsn.parse(shown["confirmed_flush_lsn"]) if shown["confirmed_flush_lsn"] else 0,
    )


def _oldest(name: str | None, segment_bytes: int) -> int:
    """Return the start position of a segment, given its name without the timeline."""
    return (int(name[:8], 16) << 32) + int(name[8:], 16) * segment_bytes if name else 0


def _flushed(senders: Sequence[tuple[str, str | None]]) -> dict[str, int]:
    """Return each standby's flush position; the lower one if two connections share a name."""
    found: dict[str, int] = {}
    for name, position in senders:
        if position:
            found[name] = min(lsn.parse(position), found.get(name, 1 << 64))
    return found


def _names(held: str | None) -> tuple[str, ...]:
    return tuple(name.strip().strip('"') for name in (held or "").split(",") if name.strip())
