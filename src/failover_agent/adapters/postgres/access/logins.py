"""Verifies that the cluster's own roles can log in to other members, and classifies failures.

libpq reports a failed login only as text. The server's is untranslated, because initdb sets C.UTF-8.
"""

from __future__ import annotations

import contextlib
import re
from pathlib import Path

import psycopg
from psycopg import pq

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.plan import REPLICATOR, REWINDER, PostgresPlan
from failover_agent.adapters.postgres.server import settings
from failover_agent.errors import LoginRefused, PasswordRefused
from primacy_base.common import quoting

# The functions that pg_rewind calls on its source. The server's error names a revoked privilege.
_REWINDS = b"""
SELECT (SELECT count(*) FROM pg_ls_dir('.', true, false)), (pg_stat_file('PG_VERSION', true)).size,
       length(pg_read_binary_file('PG_VERSION')), length(pg_read_binary_file('PG_VERSION', 0, 1, true))
"""
_OTHER = {REPLICATOR: ("replication=yes", b"IDENTIFY_SYSTEM"), REWINDER: ("dbname=postgres", _REWINDS)}
_NO_CONNECTION = re.compile("Connection refused|timeout expired|timed out|No route to host|is unreachable")


def prove_login(plan: PostgresPlan, upstream: str, role: str) -> int:
    """Log in as the agent's tools do, and return the major version. Raises LoginRefused, without password."""
    secret = secret_of(plan, role)
    more, statement = _OTHER[role]
    base = session.elsewhere(plan, upstream, role, f"doctor-{plan.node}")
    password = quoting.conninfo_value(settings.read_secret(secret))
    try:
        # Not pq.PGconn.connect: it blocks all other threads, and delays a promotion by 3 s if the primary
        # dies.
        login = psycopg.connect(f"{base} {more} passfile=/dev/null password={password}", autocommit=True)
    except psycopg.Error as error:
        raise refused(role, upstream, secret, str(error)) from error
    with contextlib.closing(login) as connection:
        result = connection.pgconn.exec_(statement)
        if result.status != pq.ExecStatus.TUPLES_OK:
            raise refused(role, upstream, secret, result.get_error_message())
        return connection.info.server_version // 10000


def secret_of(plan: PostgresPlan, role: str) -> Path:
    return plan.replication_secret if role == REPLICATOR else plan.rewind_secret


def refused(role: str, upstream: str, secret: Path, error_text: str) -> LoginRefused:
    """Translate a message from the server or libpq into the matching error."""
    line = " ".join(error_text.split())
    if "password authentication failed" in line:
        return PasswordRefused.about(
            f"password of role {role} in {secret}",
            value=f"refused by {upstream}",
            expected="the password that the primary knows",
            hint="Wait 10 s for the primary's agent to reset the role's password from its own secret. If"
            " that does not help, run `primacy apply` on the controller to give every node the same secret.",
        )
    if "max_wal_senders" in line:
        return LoginRefused.about(
            f"login of role {role} at {upstream}",
            value=line,
            expected="a free WAL sender",
            hint=f"The agent on {upstream} frees one by terminating the newest replication client. To serve"
            " them all, raise `max_wal_senders` in `postgresql_settings`.",
        )
    if is_full(line):
        return LoginRefused.about(
            f"login of role {role} at {upstream}",
            value=line,
            expected="a free connection",
            hint=f"The agent retries. If this persists, end some idle sessions on {upstream}, and make the"
            " applications' pools smaller than `max_connections`.",
        )
    if _NO_CONNECTION.search(line):
        return LoginRefused.about(
            f"login of role {role} at {upstream}",
            value=f"no connection: {line}",
            expected="a server that accepts connections on the replication port",
            hint=f"`primacy status` shows whether {upstream} and its PostgreSQL are running. If they are,"
            " check that the security groups allow that port between the nodes.",
        )
    return LoginRefused.about(
        f"login of role {role} at {upstream}",
        value=line or "refused without a message",
        expected="a successful login on the replication port",
        hint=f"Check that PostgreSQL is up on {upstream}, that its pg_hba.conf admits this role from this"
        " node's address, and that the role still exists with its privileges.",
    )


def is_full(error_text: str) -> bool:
    """True if the server, the database or the role has used up its connections."""
    return bool(re.search("too many (clients|connections)|remaining connection slots", error_text))


def is_wrong_password(error_text: str) -> bool:
    return "password authentication failed" in error_text
