"""Whether our roles may log in where the agent needs them to, and by which error they are refused.

libpq tells a refused login only in words; the server's are untranslated, because initdb sets its
messages to C.UTF-8.
"""

from __future__ import annotations

import contextlib
from pathlib import Path

import psycopg
from psycopg import pq

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.plan import REPLICATOR, REWINDER, PostgresPlan
from failover_agent.adapters.postgres.server import settings
from failover_agent.errors import LoginRefused, PasswordRefused

# What pg_rewind calls at its source: a right that was taken away is named by the server.
_REWINDS = b"""
SELECT (SELECT count(*) FROM pg_ls_dir('.', true, false)), (pg_stat_file('PG_VERSION', true)).size,
       length(pg_read_binary_file('PG_VERSION')), length(pg_read_binary_file('PG_VERSION', 0, 1, true))
"""
_OTHER = {REPLICATOR: ("replication=yes", b"IDENTIFY_SYSTEM"), REWINDER: ("dbname=postgres", _REWINDS)}


def prove_login(plan: PostgresPlan, upstream: str, role: str) -> None:
    """Log in at another member as the agent's programs do. Raises LoginRefused; never says a password."""
    secret = secret_of(plan, role)
    more, statement = _OTHER[role]
    base = session.elsewhere(plan, upstream, role, f"doctor-{plan.node}")
    password = settings.read_secret(secret).replace("\\", "\\\\").replace("'", "\\'")
    try:
        # Not pq.PGconn.connect, which lets no other thread run until it has ended.
        # → db1 lost its power while db2 tried this login: db2 took the lease, and was promoted 3 s later.
        login = psycopg.connect(f"{base} {more} passfile=/dev/null password='{password}'", autocommit=True)
    except psycopg.Error as error:
        raise refused(role, upstream, secret, str(error)) from error
    with contextlib.closing(login) as connection:
        result = connection.pgconn.exec_(statement)
        if result.status != pq.ExecStatus.TUPLES_OK:
            raise refused(role, upstream, secret, result.get_error_message())


def secret_of(plan: PostgresPlan, role: str) -> Path:
    return plan.replication_secret if role == REPLICATOR else plan.rewind_secret


def refused(role: str, upstream: str, secret: Path, words: str) -> LoginRefused:
    """The error that the server's or libpq's words amount to."""
    line = " ".join(words.split())
    if "password authentication failed" in line:
        return PasswordRefused.about(
            f"password of role {role} in {secret}",
            value=f"refused by {upstream}",
            expected="the password that the primary knows",
            hint="Wait 10 s: the primary's agent gives the role the password of its own secret."
            " If that does not help, run playbooks/site.yml: it brings every node the same secret.",
        )
    return LoginRefused.about(
        f"login of role {role} at {upstream}",
        value=line or "refused without a word",
        expected="let in over the replication port",
        hint=f"Is PostgreSQL up on {upstream}; does its pg_hba.conf name this role and this node's address;"
        " is the role still there, with its rights?",
    )


def is_wrong_password(words: str) -> bool:
    return "password authentication failed" in words
