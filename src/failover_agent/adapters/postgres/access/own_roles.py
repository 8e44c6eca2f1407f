"""Repairs the cluster's own roles, which the standbys need for replication and pg_rewind.

Users revoke privileges from PUBLIC, limit a database's connections, or load another server's roles
(`pg_dumpall --globals-only`). Standbys would notice only when they reconnect: after a failover.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from failover_agent.adapters.postgres.access import passwords
from failover_agent.adapters.postgres.access.sql import Ask, LocalSql
from failover_agent.adapters.postgres.plan import (
    REPLICATOR,
    RESERVED_FOR,
    RESERVES_SINCE,
    REWINDER,
    PostgresPlan,
)
from failover_agent.adapters.postgres.rebuild.initdb_and_clone import REWIND_FUNCTIONS
from primacy_base.common import session_options
from primacy_base.common.scram import date_of, dated_verifier, is_of

TIMEOUT_S = 5.0
# Enough connections for all members at once, plus `failoverctl doctor` on each.
_SESSIONS = 20
# The last two are created by the playbooks. Backups and rotation use the superuser.
_WITHOUT_RESERVE = f"""
SELECT ARRAY(SELECT rolname::text FROM pg_roles
              WHERE (rolname IN ('{REPLICATOR}', '{REWINDER}')
                     OR rolname IN ('primacy_monitor', 'primacy_exporter')
                        AND pg_has_role(oid, 'pg_monitor', 'USAGE'))
                AND NOT pg_has_role(oid, '{RESERVED_FOR}', 'USAGE') ORDER BY 1)
"""  # noqa: S608  # of constants

_QUERY = """
SELECT (SELECT coalesce(jsonb_object_agg(rolname, jsonb_build_object(
                 'login', rolcanlogin, 'replication', rolreplication, 'password', coalesce(rolpassword, ''),
                 'ends', coalesce(rolvaliduntil < 'infinity', false), 'limited', rolconnlimit >= 0,
                 'connects', has_database_privilege(oid, current_database(), 'CONNECT'),
                 'lacks', (SELECT coalesce(jsonb_agg(f), '[]') FROM unnest(ARRAY[FUNCTIONS]) f
                            WHERE NOT has_function_privilege(r.oid, f, 'EXECUTE')))), '{}')
          FROM pg_authid r WHERE rolname IN ('replicator', 'rewinder')),
       (SELECT datconnlimit FROM pg_database WHERE datname = current_database())
"""


class OwnRoles:
    def __init__(self, plan: PostgresPlan, ask_member: passwords.AskMember) -> None:
        self._plan = plan
        self._ask_member = ask_member
        self._sql = LocalSql(plan)

    def mend(self) -> tuple[str, ...]:
        """See `ports.Postgres.repair_roles`."""
        others = [name for name in self._plan.members if name != self._plan.node]
        compared = passwords.catch_up(self._plan, self._ask_member, others) or not others
        passwords.catch_up(self._plan, self._ask_member, self._plan.partners)
        functions = ", ".join(f"'pg_catalog.{function}'" for function in REWIND_FUNCTIONS)
        query = _QUERY.replace("FUNCTIONS", functions)
        row = self._sql.together("roles", lambda ask: ask(query), TIMEOUT_S, commits=False)
        roles, limit = row or ({}, -1)
        needed = dict(self._needed(roles, int(limit), compared))

        def execute(ask: Ask) -> None:
            ask(session_options.unrecorded())
            for statement in needed:
                ask(statement)

        if needed:
            self._sql.together("roles", execute, TIMEOUT_S)
        return (*needed.values(), *self._reserve_connections())

    def _reserve_connections(self) -> list[str]:
        """Let our roles use `reserved_connections`. Returns what was missing."""
        if self._plan.version < RESERVES_SINCE:
            return []

        row = self._sql.together("roles", lambda ask: ask(_WITHOUT_RESERVE), TIMEOUT_S, commits=False)
        roles = row[0] if row else []
        if roles:
            self._sql.do(f"GRANT {RESERVED_FOR} TO {', '.join(roles)} WITH INHERIT TRUE", TIMEOUT_S)
        return [f"{role} may use reserved connections" for role in roles]

    def _needed(self, roles: Mapping[str, Any], limit: int, compared: bool) -> Iterator[tuple[str, str]]:
        """Yield each statement that is needed, with its description.

        A password newer than this node's stays until this node has `compared` its own with a member's: only
        that tells a change that it missed from the roles of another cluster.
        """
        for role in (REPLICATOR, REWINDER):
            secret = passwords.own(self._plan, role)
            has = roles.get(role)
            may = "LOGIN REPLICATION" if role == REPLICATOR else "LOGIN"
            if has is None:
                yield f"CREATE ROLE {role} {may} {_clause(secret)}", f"created {role}"
            elif not is_of(has["password"], secret.text) and (
                compared or date_of(has["password"]) <= secret.changed_at_ns
            ):
                yield f"ALTER ROLE {role} {_clause(secret)}", f"password of {role}"
            if has and (
                not has["login"]
                or has["ends"]
                or has["limited"]
                or (role == REPLICATOR and not has["replication"])
            ):
                yield (
                    f"ALTER ROLE {role} {may} CONNECTION LIMIT -1 VALID UNTIL 'infinity'",
                    f"login of {role}",
                )
            if has is None or not has["connects"]:
                yield f"GRANT CONNECT ON DATABASE postgres TO {role}", f"{role} may connect to postgres"
        yield from self._functions(roles.get(REWINDER))
        yield from _room(limit)

    def _functions(self, rewinder: Mapping[str, Any] | None) -> Iterator[tuple[str, str]]:
        lacks = rewinder["lacks"] if rewinder else [f"pg_catalog.{function}" for function in REWIND_FUNCTIONS]
        for function in lacks:
            yield f"GRANT EXECUTE ON FUNCTION {function} TO {REWINDER}", f"{REWINDER} may call {function}"


def _clause(password: passwords.Password) -> str:
    return f"PASSWORD '{dated_verifier(password.text, password.changed_at_ns)}'"


def _room(limit: int) -> Iterator[tuple[str, str]]:
    """Raise the connection limit. A limit of 0 admits only superusers, so PUBLIC then loses CONNECT."""
    if limit == 0:
        yield "REVOKE CONNECT ON DATABASE postgres FROM PUBLIC", "no other role may connect to postgres"
        for role in (REPLICATOR, REWINDER):
            yield f"GRANT CONNECT ON DATABASE postgres TO {role}", f"{role} may connect to postgres"
    if 0 <= limit < _SESSIONS:
        yield f"ALTER DATABASE postgres CONNECTION LIMIT {_SESSIONS}", f"{_SESSIONS} sessions in postgres"
