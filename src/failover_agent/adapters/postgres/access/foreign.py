"""Observes a server through SQL alone, and keeps a slot on it: the source of a migration has no agent."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Any

import psycopg
from psycopg.conninfo import conninfo_to_dict
from psycopg.rows import namedtuple_row

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.access.source import TIMELINE
from failover_agent.adapters.postgres.plan import MOVER, REWINDER, PostgresPlan
from failover_agent.adapters.postgres.server import settings
from failover_agent.core.model import Server, ServerState
from failover_agent.core.regions.partner import qualified
from failover_agent.core.regions.source import SourceServer
from failover_agent.core.replication import lsn
from failover_agent.core.replication.history import parse_history

SLOT = MOVER
CONNECT_S = 2
_DEFAULT_PORT = "5432"

# A restore leaves such a setting behind. It does nothing on a primary, and ends recovery on a standby.
RECOVERY_TARGETS = tuple(f"recovery_target{kind}" for kind in ("", "_lsn", "_name", "_time", "_xid"))
_PROMOTER = f"""
SELECT name FROM pg_settings WHERE name IN {RECOVERY_TARGETS} AND setting <> ''
UNION ALL SELECT 'a pending promotion' WHERE (pg_stat_file('promote', true)).size IS NOT NULL
UNION ALL SELECT 'the lack of standby.signal'
           WHERE pg_is_in_recovery() AND (pg_stat_file('standby.signal', true)).size IS NULL
LIMIT 1
"""  # noqa: S608  # of constants
# Without pg_monitor, the columns about the upstream are null.
_STATE = f"""
SELECT pg_is_in_recovery() AS in_recovery, t.id AS timeline,
       (SELECT system_identifier::text FROM pg_control_system()) AS system_identifier,
       CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END::text
         AS replayed,
       CASE WHEN pg_is_in_recovery() THEN pg_last_wal_receive_lsn()::text END AS received,
       (SELECT setting FROM pg_settings WHERE name = 'primary_conninfo') AS conninfo,
       current_setting('cluster_name') AS cluster_name, ({_PROMOTER}) AS promoter,
       (SELECT sender_host FROM pg_stat_wal_receiver WHERE status = 'streaming') AS sender,
       (SELECT min(right(name, 16)) FROM pg_ls_dir('pg_wal', true, false) name
         WHERE name ~ '^[0-9A-F]{{24}}$') AS oldest_segment,
       (SELECT bytes_per_wal_segment FROM pg_control_init()) AS segment_bytes,
       pg_read_binary_file('pg_wal/' || upper(lpad(to_hex(t.id), 8, '0')) || '.history', 0, 1 << 20, true)
         AS history
  FROM ({TIMELINE}) t (id)
"""  # noqa: S608  # of constants
_DROP_LOST_SLOT = f"""
SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots
 WHERE slot_name = '{SLOT}' AND (restart_lsn IS NULL OR wal_status = 'lost')
"""  # noqa: S608  # of constants
# Only on the primary: Patroni creates it on the standbys that may take over, and drops it on the others.
CREATE_SLOT = f"""
SELECT pg_create_physical_replication_slot('{SLOT}', true)
 WHERE NOT pg_is_in_recovery() AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = '{SLOT}')
"""  # noqa: S608  # of constants
_ADVANCE_SLOT = f"""
SELECT pg_replication_slot_advance(slot_name, goal) FROM pg_replication_slots,
       least(%s::pg_lsn, CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() END) goal
 WHERE slot_name = '{SLOT}' AND restart_lsn < goal
"""  # noqa: S608  # of constants

Connection = psycopg.Connection[Any]


@contextlib.contextmanager
def connected(plan: PostgresPlan, name: str) -> Iterator[Connection]:
    """Open a session on a server of the source, or on a member. Raises psycopg.Error and PostgresFailed."""
    if name == plan.node:
        connection = session.connect(plan, MOVER, connect_timeout_s=CONNECT_S, autocommit=True)
    else:
        where = session.elsewhere(plan, name, MOVER if name in plan.foreign else REWINDER, MOVER, "postgres")
        password = settings.read_secret(plan.rewind_secret)
        connection = psycopg.connect(where, password=password, connect_timeout=CONNECT_S, autocommit=True)
    with contextlib.closing(connection):
        yield connection


def observe(plan: PostgresPlan, name: str, connection: Connection) -> SourceServer:
    """Raises psycopg.Error."""
    row: Any = connection.cursor(row_factory=namedtuple_row).execute(_STATE).fetchone()
    conninfo = fields_of(row.conninfo or "") if row.in_recovery else {}
    upstreams = upstreams_of(conninfo)
    ours = {(address, plan.replication_port) for address in plan.members.values()}
    follows_us = bool(upstreams) and ours.issuperset(upstreams)

    replayed = lsn.parse(row.replayed)
    sender = plan.member_at(row.sender or "")
    server = Server(
        ServerState.STANDBY if row.in_recovery else ServerState.PRIMARY,
        system_identifier=row.system_identifier,
        timeline=row.timeline or 0,
        received_lsn=max(replayed, lsn.parse(row.received or "0/0")),
        replayed_lsn=replayed,
        streaming=row.sender is not None,
        upstream=qualified(plan.cluster, sender) if follows_us and sender else "",
        history=parse_history(bytes(row.history or b"").decode(errors="replace")),
    )
    oldest = row.oldest_segment or "0" * 16
    return SourceServer(
        name,
        server,
        oldest_wal=(int(oldest[:8], 16) << 32) + int(oldest[8:], 16) * row.segment_bytes,
        upstreams=upstreams,
        follows_us=follows_us,
        application_name=str(conninfo.get("application_name") or row.cluster_name),
        has_read_its_wal=row.received is not None,
        promoter=row.promoter or "",
    )


def fields_of(conninfo: str) -> dict[str, Any]:
    """Parse a primary_conninfo. One that libpq rejects has no fields: its error may quote the password."""
    try:
        return conninfo_to_dict(conninfo)
    except psycopg.ProgrammingError:
        return {}


def upstreams_of(conninfo: dict[str, Any]) -> tuple[tuple[str, int], ...]:
    """Pair the hosts with their ports, as libpq does."""
    listed = conninfo.get("hostaddr") or conninfo.get("host")
    hosts = str(listed).split(",") if listed else []
    ports = str(conninfo.get("port") or "").split(",")
    if len(ports) == 1:
        ports *= len(hosts)
    numbers = (port.strip() or _DEFAULT_PORT for port in ports)
    return tuple(
        (host.strip(), int(port) if port.isdecimal() else 0)
        for host, port in zip(hosts, numbers, strict=False)
    )


def keep_slot(connection: Connection, needed_from: int) -> None:
    """Make the server retain its WAL from `needed_from`; with 0, from where it does now.

    No node streams through the slot, so a server that lacks it stops no stream. A failure is left to the next
    call: Patroni may be using the slot just now.
    """
    with contextlib.suppress(psycopg.Error):
        connection.execute(_DROP_LOST_SLOT)
        connection.execute(CREATE_SLOT)
        connection.execute(_ADVANCE_SLOT, (lsn.show(needed_from),))
