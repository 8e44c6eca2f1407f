"""Queries the source of a rewind or a clone, and tells a passing failure from a lasting one.

A passing failure is a `SourceUnavailable`. It says nothing about the data, so no caller may conclude anything
from it, or skip a check.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator

import psycopg
from psycopg import pq

from failover_agent.adapters.postgres.access import refusals, session
from failover_agent.adapters.postgres.access.logins import is_full, is_wrong_password, refused, secret_of
from failover_agent.adapters.postgres.access.watched import WatchedSession, watched
from failover_agent.adapters.postgres.plan import REPLICATOR, REWINDER, PostgresPlan
from failover_agent.errors import PostgresFailed, SourceUnavailable

CONNECT_S = 10
STALL_S = 60.0
# The source's timeline. A standby shows it to this role only in the names of its segments. Those that
# its own rewind left behind have no history file.
TIMELINE = """
SELECT ('x' || left(CASE WHEN pg_is_in_recovery()
         THEN (SELECT max(name) FROM pg_ls_dir('pg_wal', true, false) name
                WHERE name ~ '^[0-9A-F]{24}$' AND (name ~ '^00000001'
                   OR (pg_stat_file('pg_wal/' || left(name, 8) || '.history', true)).size IS NOT NULL))
         ELSE pg_walfile_name(pg_current_wal_insert_lsn()) END, 8))::bit(32)::int
"""
# Classes of SQLSTATE: connection exceptions, a conflict with recovery, and operator intervention.
# Of class 53, only a lack of file descriptors or memory: temp_file_limit would refuse every attempt.
_PASSING_STATES = ("08", "40", "57", "53000", "53200")
# What libpq and the server say, as a program passes it on.
_PASSING_TEXT = re.compile(
    r"could not connect|connection (to server|failed|timeout)|server closed the|SSL SYSCALL|SSL connection"
    r"|could not (send|receive) data|no connection to the server|terminating connection|canceling statement"
    r"|the database system is|ERROR: .*(out of (shared )?memory|Cannot allocate memory|Too many open files)"
)


@contextlib.contextmanager
def connected(plan: PostgresPlan, upstream: str, subject: str) -> Iterator[WatchedSession]:
    """Open a session of the rewind role, to read the source's `subject`, such as its size.

    Raises SourceUnavailable, or PostgresFailed if a statement is refused, or the login has been for long.
    """
    where = session.elsewhere(plan, upstream, REWINDER, f"{subject}-{plan.node}", "postgres")
    what = f"the {subject} of {upstream} cannot be read"
    try:
        # root can read PostgreSQL's passfile, too
        connection = psycopg.connect(where, connect_timeout=CONNECT_S, autocommit=True)
    except psycopg.Error as error:
        if _is_refused_for_good(plan, upstream, str(error)):
            raise PostgresFailed(
                f"{what}, because it keeps refusing role {REWINDER}: {' '.join(str(error).split())}",
                hint="The agent clones without that role. Run `primacy apply` on the controller to repair"
                " its login.",
            ) from error
        raise unavailable(plan, upstream, REWINDER, what, str(error)) from error

    refusals.forget(plan)
    try:
        with watched(connection, stalled_s=STALL_S) as source:
            yield source
    except psycopg.Error as error:
        is_lost = isinstance(error, psycopg.OperationalError) and error.sqlstate is None
        if is_lost or (error.sqlstate or "").startswith(_PASSING_STATES):
            raise unavailable(plan, upstream, REWINDER, what, str(error)) from error
        raise PostgresFailed(
            f"{what}: {str(error).strip()}",
            hint=f"Run `primacy doctor --node {plan.node}`: it tests the login of role {REWINDER}.",
        ) from error


def _is_refused_for_good(plan: PostgresPlan, upstream: str, error_text: str) -> bool:
    """Record a failed login of the rewind role. Only the time counts in which pg_basebackup could log in."""
    if not refusals.is_refusal(error_text):
        return False
    try:
        timeline(plan, upstream)
    except SourceUnavailable as error:
        if refusals.is_refusal(str(error.__cause__)):
            refusals.forget(plan)
        return False
    return refusals.record(plan, upstream)


def timeline(plan: PostgresPlan, upstream: str) -> int:
    """Ask a walsender, which `max_connections` does not limit. Raises SourceUnavailable."""
    where = session.elsewhere(plan, upstream, REPLICATOR, f"copy-{plan.node}")
    what = f"the timeline of {upstream} cannot be read"
    try:
        connection = psycopg.connect(where, replication="yes", connect_timeout=CONNECT_S, autocommit=True)
        with watched(connection, stalled_s=STALL_S):
            result = connection.pgconn.exec_(b"IDENTIFY_SYSTEM")
            if result.status != pq.ExecStatus.TUPLES_OK:
                raise psycopg.OperationalError(result.get_error_message())
            return int(result.get_value(0, 1) or 0)
    except psycopg.Error as error:
        raise unavailable(plan, upstream, REPLICATOR, what, str(error)) from error


def is_passing(error_text: str) -> bool:
    """True if a program's output says that it has no connection, or that the source is overloaded."""
    return bool(_PASSING_TEXT.search(error_text)) or is_full(error_text) or is_wrong_password(error_text)


def unavailable(
    plan: PostgresPlan, upstream: str, role: str, what: str, error_text: str
) -> SourceUnavailable:
    if is_wrong_password(error_text) or is_full(error_text):
        return refused(role, upstream, secret_of(plan, role), error_text)
    return SourceUnavailable(f"{what}: {' '.join(error_text.split())}", hint=SourceUnavailable.remedy)
