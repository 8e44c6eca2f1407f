"""Reads and changes the local server's replication slots, WAL senders and subscriptions.

It has its own sessions, so that a hung server does not use up those for status queries.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from failover_agent.adapters.postgres.access.sql import Ask, LocalSql
from failover_agent.adapters.postgres.plan import REPLICATOR, PostgresPlan
from failover_agent.adapters.postgres.rebuild import space
from failover_agent.adapters.postgres.replication import failover_slots, left_over_slots, subscriptions
from failover_agent.adapters.postgres.replication.standby_names import node_of
from failover_agent.adapters.postgres.server import settings
from failover_agent.core.backup.archiving import Archiving
from failover_agent.core.model import Unknown
from failover_agent.core.replication import lsn
from failover_agent.core.replication import slots as changes_of
from failover_agent.core.replication.quorum import CommitQuorum
from failover_agent.core.replication.slots import (
    Change,
    ClientStream,
    RetainedWal,
    Slot,
    SlotsSeen,
    Subscription,
)
from failover_agent.errors import PostgresFailed
from primacy_base.common import quoting
from primacy_base.common.wait import poll

QUERY_TIMEOUT_S = 2.0
CHANGE_TIMEOUT_S = 10.0
LIMIT_STREAMS_S = 1.2  # a standby tries to connect every 0.5 s, and a client may do so at once
POLL_S = 0.005

# Select entire rows, because the columns differ between versions. Without their timeline, segment names sort
# by position, with the preallocated ones last.
_QUERY = f"""
SELECT pg_is_in_recovery() AS in_recovery,
       (SELECT coalesce(jsonb_agg(to_jsonb(s)), '[]') FROM pg_replication_slots s) AS slots,
       (SELECT coalesce(jsonb_agg(jsonb_build_array(application_name, flush_lsn)), '[]')
          FROM pg_stat_replication
         WHERE usename = '{REPLICATOR}' AND state IN ('streaming', 'catchup')) AS senders,
       (SELECT coalesce(jsonb_agg(jsonb_build_array(pid, slot_name, application_name, sync_priority)), '[]')
          FROM pg_stat_replication
          LEFT JOIN pg_replication_slots ON active_pid = pid AND state IN ('streaming', 'catchup')
         WHERE usename <> '{REPLICATOR}') AS clients,
       current_setting('max_wal_senders')::int AS max_wal_senders,
       CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()
            ELSE pg_current_wal_flush_lsn() END::text AS wal_end,
       pg_snapshot_xmax(pg_current_snapshot())::text AS xmax,
       pg_size_bytes(current_setting('max_wal_size')) AS max_wal_bytes,
       pg_size_bytes(current_setting('max_slot_wal_keep_size')) AS limit_bytes,
       (SELECT coalesce(jsonb_agg(jsonb_build_array(
                 s.oid::int8, subname, datname, subenabled, lower(subsynccommit)) ORDER BY s.oid), '[]')
          FROM pg_subscription s JOIN pg_database d ON d.oid = subdbid) AS subscriptions,
       {subscriptions.LOADS_PGLOGICAL} AS has_pglogical,
       (SELECT min(substr(name, 9)) FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{{24}}$') AS oldest,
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
                                FROM pg_ls_archive_statusdir() WHERE name ~ '^[0-9A-F]{{24}}[.]ready$'))
           FROM pg_stat_archiver) END AS archiving,
       CASE WHEN pg_is_in_recovery() AND current_setting('primary_slot_name') <> ''
             AND current_setting('wal_level') <> 'logical'
            THEN current_setting('effective_wal_level', true) = 'logical' END AS decodes,
       current_setting('sync_replication_slots', true) = 'on' AS synchronizes
"""  # noqa: S608  # no external input
_END_NEWEST = f"""
SELECT count(pg_terminate_backend(pid)) FROM (
  SELECT pid FROM pg_stat_replication WHERE usename <> '{REPLICATOR}'
   ORDER BY backend_start OFFSET {{}}) newest
"""  # noqa: S608  # no external input
_END_CONSUMER = """
SELECT count(pg_terminate_backend(active_pid)) FROM pg_replication_slots
 WHERE slot_name = {} AND slot_type = 'logical' AND active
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


class _Row(NamedTuple):
    """The columns of `_QUERY`."""

    in_recovery: bool
    slots: list[dict[str, Any]]
    senders: list[tuple[str, str | None]]
    clients: list[tuple[int, str | None, str, int | None]]
    max_wal_senders: int
    wal_end: str | None
    xmax: str
    max_wal_bytes: int
    limit_bytes: int
    subscriptions: list[tuple[int, str, str, bool, str]]
    has_pglogical: bool
    oldest: str | None
    segment_bytes: int
    redo: str
    held: str | None
    impatient: bool
    archiving: dict[str, Any] | None
    decodes: bool | None
    synchronizes: bool | None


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
        return self._seen(_Row(*row))

    def _seen(self, row: _Row) -> SlotsSeen:
        plan = self._plan
        slots = [_slot(shown, int(row.xmax)) for shown in row.slots]
        is_left_over = left_over_slots.is_left_over if row.in_recovery else left_over_slots.is_marked
        slots = [replace(slot, left_over=is_left_over(plan, slot)) for slot in slots]

        wait = settings.written_waits(plan)
        is_of_members = isinstance(wait, CommitQuorum) and plan.members.keys() >= set(wait.members)
        awaited = wait if isinstance(wait, CommitQuorum) and is_of_members else None
        limit_mib = settings.written_slot_limit(plan)
        return SlotsSeen(
            primary=not row.in_recovery,
            kept=RetainedWal(tuple(slots), _oldest(row.oldest, int(row.segment_bytes))),
            flushed=_flushed([(node_of(plan, name), position) for name, position in row.senders]),
            restart_point=lsn.parse(row.redo),
            awaited=awaited.members if awaited else None,
            awaited_count=awaited.k if awaited else 0,
            consumers_wait_for=_names(row.held) if plan.brings_logical_slots else None,
            archiving=Archiving(**row.archiving) if row.archiving else None,
            subscribes_impatiently=row.impatient,
            subscriptions=tuple(Subscription(*shown) for shown in row.subscriptions),
            has_pglogical=row.has_pglogical,
            clients=tuple(self._client(*shown) for shown in row.clients),
            max_wal_senders=row.max_wal_senders,
            end=lsn.parse(row.wal_end) if row.wal_end else 0,
            max_wal_bytes=row.max_wal_bytes,
            limit_mib=limit_mib,
            obeys_limit=limit_mib == row.limit_bytes >> 20,
            free_bytes=space.free_bytes(plan.wal_dir),
            volume_bytes=space.volume_bytes(plan.wal_dir),
            decodes=row.decodes,
            synchronizes=bool(row.synchronizes),
        )

    def _client(self, pid: int, slot: str | None, name: str, sync_priority: int | None) -> ClientStream:
        member = node_of(self._plan, name.lower())  # PostgreSQL ignores the case
        counts = bool(sync_priority) and member in self._plan.members
        return ClientStream(pid, slot or "", member if counts else "")

    def change(self, changes: Sequence[Change]) -> None:
        """See `ports.Postgres.change_slots`."""

        def execute(ask: Ask) -> None:
            for change in changes:
                if self._write_setting(change):
                    ask("SELECT pg_reload_conf()")
                else:
                    self._execute(ask, change)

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

    def _write_setting(self, change: Change) -> bool:
        """True if the change is one of a setting."""
        match change:
            case changes_of.HoldConsumers(slots, awaited):
                settings.hold_consumers(self._plan, slots, awaited)
            case changes_of.RaiseReceiverTimeout():
                settings.raise_receiver_timeout(self._plan)
            case changes_of.SynchronizeSlots(on):
                settings.synchronize_slots(self._plan, on)
            case changes_of.LimitRetention(mib):
                settings.write_slot_limit(self._plan, mib)
            case _:
                return False
        return True

    def _execute(self, ask: Ask, change: Change) -> None:
        match change:
            case changes_of.CreateSlot(name):
                ask(f"SELECT pg_create_physical_replication_slot({quoting.literal(name)}, true)")
            case changes_of.DropSlot(name):
                _drop(ask, name)
            case changes_of.AdvanceSlot(name, position):
                ask(f"SELECT pg_replication_slot_advance({quoting.literal(name)}, '{lsn.show(position)}')")
            case changes_of.EnableFailover():
                failover_slots.enable_failover(self._plan, ask, change)
            case changes_of.AnchorCopies():
                failover_slots.anchor_copies(self._plan, ask, change)
            case changes_of.CopySlots():
                failover_slots.copy_slots(ask)
            case changes_of.AwaitStandbys(due):
                subscriptions.await_standbys(ask, due)
            case changes_of.DisableSubscriptions(due):
                subscriptions.disable(ask, due)
            case changes_of.EndStream(stream):
                ask(f"SELECT pg_terminate_backend({stream.pid})")
            case changes_of.LimitClientStreams(most):
                _limit_client_streams(ask, most)
            case changes_of.Checkpoint():
                ask("CHECKPOINT")


def _drop(ask: Ask, name: str) -> None:
    """Drop a slot. A logical slot's consumer is terminated first."""
    for _ in poll(QUERY_TIMEOUT_S, POLL_S):
        if ask(_END_CONSUMER.format(quoting.literal(name))) == (0,):
            break
    ask(f"SELECT pg_drop_replication_slot({quoting.literal(name)})")


def _limit_client_streams(ask: Ask, most: int) -> None:
    for _ in poll(LIMIT_STREAMS_S, POLL_S):
        ask("SELECT pg_stat_clear_snapshot()")
        ask(_END_NEWEST.format(most))


def _slot(shown: Mapping[str, Any], xmax: int) -> Slot:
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
        catalog_xmin=_with_epoch(int(shown["catalog_xmin"]), xmax) if shown["catalog_xmin"] else 0,
        unreserved=shown["wal_status"] == "unreserved",
    )


def _with_epoch(xid: int, near: int) -> int:
    """Return the 64-bit transaction ID that ends in `xid`, and is closest to `near`."""
    return near + (xid - near + (1 << 31)) % (1 << 32) - (1 << 31)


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
