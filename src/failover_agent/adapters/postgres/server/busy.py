"""Keeps slow checkpoints out of a change of primary. They take as long as writing the dirty buffers."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass

from failover_agent.adapters.postgres.access.sql import LocalSql
from failover_agent.adapters.postgres.plan import REPLICATOR, PostgresPlan
from failover_agent.adapters.postgres.replication.standby_names import node_of
from failover_agent.adapters.postgres.server import settings
from failover_agent.core.replication.quorum import CommitQuorum
from failover_agent.errors import PostgresFailed
from primacy_base.common.wait import poll

ASK_S = 3.0
SYNC_SET_S = 10.0  # in async mode, or without a standby, none forms
POLL_S = 0.1
# PostgreSQL counts dirty buffers only with an extension, so the WAL since the last checkpoint stands in.
BUSY_BYTES = 1 << 20
SPREAD_BYTES = 32 << 20  # from which the checkpoint after a promotion is left to PostgreSQL
MOST_RECOVERY_BYTES = 1 << 30  # that a switchover leaves to the old primary's crash recovery
# Each archive_timeout may skip the rest of a segment. A standby counts if it lags by less than a segment.
_QUERY = f"""
SELECT pg_current_wal_insert_lsn() - redo_lsn - CASE WHEN has_archive AND switch_s > 0
         THEN segment * ceil(extract(epoch FROM now() - checkpoint_time) / switch_s - 0.25) ELSE 0 END AS wal,
       has_archive,
       ARRAY(SELECT application_name FROM pg_stat_replication
              WHERE state = 'streaming' AND usename = '{REPLICATOR}'
                AND pg_current_wal_flush_lsn() - flush_lsn < segment) AS standbys,
       timeline_id < ('x' || left(pg_walfile_name(pg_current_wal_insert_lsn()), 8))::bit(32)::int AS is_new
  FROM pg_control_checkpoint(),
       (SELECT current_setting('archive_mode') <> 'off' AS has_archive,
               extract(epoch FROM current_setting('archive_timeout')::interval) AS switch_s,
               pg_size_bytes(current_setting('wal_segment_size')) AS segment) settings
"""  # noqa: S608  # no external input


@dataclass(frozen=True, slots=True)
class _Load:
    wal_bytes: int = 0
    has_archive: bool = False
    standbys: int = 0
    is_just_promoted: bool = False  # no checkpoint has finished on this timeline

    @property
    def is_busy(self) -> bool:
        return self.wal_bytes > BUSY_BYTES

    def allows_immediate_shutdown(self, archives: bool) -> bool:
        """Not if the last segment must be archived here, because only a clean shutdown does that.

        Nor just after a promotion: as a standby, the server would consider itself consistent too early.
        """
        return not (archives and self.has_archive) and not self.is_just_promoted


def may_skip_checkpoint_before_stop(plan: PostgresPlan, sql: LocalSql, archives: bool) -> bool:
    """True if it would only saturate the volume: another standby protects the successor during recovery."""
    load = _load(plan, sql)
    is_spare = load.standbys > 1 and load.wal_bytes <= MOST_RECOVERY_BYTES
    return is_spare and load.is_busy and load.allows_immediate_shutdown(archives)


def may_skip_shutdown_checkpoint(plan: PostgresPlan, sql: LocalSql, archives: bool) -> bool:
    """True if it would be slow. With an archive it always is, because it first pads the WAL segment."""
    load = _load(plan, sql)
    return (load.is_busy or load.has_archive) and load.allows_immediate_shutdown(archives)


def may_skip_checkpoint_for_rewind(plan: PostgresPlan, sql: LocalSql) -> bool:
    """True if the checkpoint after a promotion would be slow, and is not needed.

    During an immediate checkpoint, the checkpointer does not reload its settings, so no sync set can form.
    Unless the checkpoint is tiny, this therefore waits for the sync set before it returns False. Before
    PostgreSQL 16, pg_rewind takes the timeline from that checkpoint.
    """
    wal_bytes = _load(plan, sql).wal_bytes
    if wal_bytes > SPREAD_BYTES and plan.version >= 16:
        return True
    for left in poll(SYNC_SET_S if wal_bytes > BUSY_BYTES else 0, POLL_S):
        written = settings.written_waits(plan)
        if left <= 0 or (isinstance(written, CommitQuorum) and plan.members.keys() & written.members):
            break
    return False


def _load(plan: PostgresPlan, sql: LocalSql) -> _Load:
    """A server that does not answer counts as idle, so that no checkpoint is skipped."""
    with contextlib.suppress(PostgresFailed):
        if row := sql.again("WAL since the checkpoint", _QUERY, ASK_S):
            standbys = plan.members.keys() & {node_of(plan, name) for name in row[2]}
            return _Load(int(row[0]), row[1], len(standbys), row[3])
    return _Load()
