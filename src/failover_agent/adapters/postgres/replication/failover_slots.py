"""Does for failover slots what only the replication protocol can do (C3)."""

from __future__ import annotations

import contextlib
import struct
from collections.abc import Iterator

import psycopg
from psycopg.pq import ExecStatus
from psycopg.pq.abc import PGconn

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.access.sql import CONNECT_TIMEOUT_S, Ask
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.replication import lsn
from failover_agent.core.replication.slots import ANCHOR, AnchorCopies, EnableFailover
from primacy_base.common import quoting
from primacy_base.common.wait import poll

WAIT_S = 1.0  # for a slot that is in use
POLL_S = 0.005

_END_SENDER = """
SELECT count(pg_terminate_backend(active_pid)) FROM pg_replication_slots
 WHERE slot_name = {} AND active_pid = {} AND NOT failover
"""
_CREATE_ANCHOR = f"""
SELECT pg_create_physical_replication_slot('{ANCHOR}')
 WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = '{ANCHOR}')
"""  # noqa: S608  # no external input
# A copy that is not ready keeps its starting point until its worker exits. A reload wakes a sleeping worker.
_END_WORKER = """
SELECT count(pg_terminate_backend(pid, 1000)), pg_reload_conf() FROM pg_stat_activity
 WHERE backend_type = 'slotsync worker'
   AND EXISTS (SELECT FROM pg_replication_slots WHERE synced AND temporary)
"""
# The postmaster starts a worker at most every 10 s. A promotion terminates a session that runs this.
COPY_NOW = "SELECT pg_sync_replication_slots()"
_NO_WORKER = "NOT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'slotsync worker')"


def enable_failover(plan: PostgresPlan, ask: Ask, change: EnableFailover) -> None:
    """Mark the slot. The command is sent first, so that it gets the slot before the consumer is back.

    A slot that stays in use is left as it is. Raises psycopg.Error.
    """
    with _replication(plan) as sender:
        libpq = sender.pgconn
        libpq.send_query(f"ALTER_REPLICATION_SLOT {quoting.identifier(change.name)} (FAILOVER true)".encode())
        if change.end_pid:
            ask(_END_SENDER.format(quoting.literal(change.name), change.end_pid))

        if _answers(libpq):
            _require(libpq, ExecStatus.COMMAND_OK)
        else:
            sender.cancel_safe(timeout=CONNECT_TIMEOUT_S)


def anchor_copies(plan: PostgresPlan, ask: Ask, change: AnchorCopies) -> None:
    """Give the anchor its position and catalog_xmin, by a standby's two messages. Raises psycopg.Error."""
    ask(_CREATE_ANCHOR)
    replayed = ask("SELECT pg_last_wal_replay_lsn() - '0/0'")
    start = lsn.show(int(replayed[0]) if replayed else change.lsn)
    epoch, xid = divmod(change.catalog_xmin, 1 << 32)
    status_update = struct.pack("!cQQQq?", b"r", change.lsn, change.lsn, change.lsn, 0, False)
    feedback = struct.pack("!cqIIII", b"h", 0, 0, 0, xid, epoch)

    with _replication(plan) as sender:
        libpq = sender.pgconn
        libpq.send_query(f"START_REPLICATION SLOT {ANCHOR} PHYSICAL {start}".encode())
        _require(libpq, ExecStatus.COPY_BOTH)
        libpq.put_copy_data(status_update)
        libpq.put_copy_data(feedback)
        libpq.put_copy_end()
        while libpq.get_copy_data(0)[0] > 0:  # the sender ends the stream once it has read both
            pass
    ask(_END_WORKER)


def copy_slots(ask: Ask) -> None:
    """Do a cycle of the slot sync worker, unless one runs. The next pass repeats one that has failed."""
    ask("SELECT pg_stat_clear_snapshot()")
    ask(f"SET LOCAL statement_timeout = {int(WAIT_S * 1000)}")
    with contextlib.suppress(psycopg.DatabaseError):
        ask(f"{COPY_NOW} WHERE {_NO_WORKER}")
    ask("ROLLBACK")


@contextlib.contextmanager
def _replication(plan: PostgresPlan) -> Iterator[psycopg.Connection[object]]:
    """Connect as a logical replication client: pg_hba.conf admits no physical one on the Unix socket."""
    connection = session.connect(
        plan, "failover-agent", connect_timeout_s=CONNECT_TIMEOUT_S, autocommit=True, replication="database"
    )
    with contextlib.closing(connection):
        connection.pgconn.nonblocking = 0
        yield connection


def _answers(libpq: PGconn) -> bool:
    for _ in poll(WAIT_S, POLL_S):
        libpq.consume_input()
        if not libpq.is_busy():
            return True
    return False


def _require(libpq: PGconn, status: ExecStatus) -> None:
    result = libpq.get_result()
    if result is None or result.status != status:
        raise psycopg.OperationalError(libpq.error_message.decode(errors="replace"))
