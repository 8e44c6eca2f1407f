"""Reapplies the current roles to restored data, and ends the logical replication that would skip rows.

`current` reads the server that is about to be replaced. `reapply_roles` runs on the promoted one, behind its
closed gate (B1). It can be repeated. A statement that PostgreSQL refuses becomes a finding, not an outage.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

import psycopg
from psycopg.sql import SQL, Identifier, Literal

from failover_agent.adapters.postgres.access.sql import Ask, LocalSql

TIMEOUT_S = 15.0  # with a promotion, less than the agent's watchdog allows
State = Mapping[str, Any]  # the result of _STATE. It contains password verifiers.

# Options are clauses of ALTER ROLE and GRANT, which every major version reads alike.
_STATE = """
SELECT jsonb_build_object(
  'roles', (SELECT jsonb_object_agg(rolname, jsonb_build_object(
      'options', ARRAY['PASSWORD ' || quote_nullable(rolpassword), 'CONNECTION LIMIT ' || rolconnlimit,
                       'VALID UNTIL ' || quote_literal(coalesce(rolvaliduntil, 'infinity'))]
                 || ARRAY(SELECT CASE WHEN is_set THEN flag ELSE 'NO' || flag END FROM (VALUES
                      ('LOGIN', rolcanlogin), ('SUPERUSER', rolsuper), ('CREATEDB', rolcreatedb),
                      ('CREATEROLE', rolcreaterole), ('INHERIT', rolinherit), ('REPLICATION', rolreplication),
                      ('BYPASSRLS', rolbypassrls)) AS flags (flag, is_set)),
      'comment', shobj_description(r.oid, 'pg_authid'),
      'settings', ARRAY(SELECT jsonb_build_array(datname, setconfig::text) FROM pg_db_role_setting
                          LEFT JOIN pg_database d ON d.oid = setdatabase WHERE setrole = r.oid)))
    FROM pg_authid r WHERE NOT starts_with(rolname, 'pg_')),
  'memberships', ARRAY(SELECT jsonb_build_array(pg_get_userbyid(roleid), rolname, concat_ws(', ',
        CASE WHEN bool_or(admin_option) THEN 'ADMIN OPTION' END,
        CASE WHEN bool_or((to_jsonb(a) ->> 'inherit_option')::bool) <> rolinherit
             THEN 'INHERIT ' || (NOT rolinherit) END,
        CASE WHEN NOT bool_or((to_jsonb(a) ->> 'set_option')::bool) THEN 'SET false' END),
      array_agg(pg_get_userbyid(grantor)))
    FROM pg_auth_members a JOIN pg_authid m ON m.oid = member WHERE NOT starts_with(rolname, 'pg_')
   GROUP BY roleid, rolname, rolinherit ORDER BY 1),
  'subscriptions', ARRAY(SELECT subname || ' in ' || datname
                           FROM pg_subscription JOIN pg_database d ON d.oid = subdbid ORDER BY 1),
  'slots', ARRAY(SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'logical' AND NOT temporary))
"""
# ALTER SUBSCRIPTION works only in the subscription's database; the catalog is shared.
_DISABLE = "UPDATE pg_subscription SET subenabled = false WHERE subenabled"
# A delayed standby has copies of them. Their consumers would ask for a position of the discarded history.
_DROP_SLOTS = """
SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots
 WHERE slot_type = 'logical' AND NOT temporary
"""
# Verifiers must not be logged, and a prepared transaction may hold a role's lock.
_BEGIN = """
BEGIN; SET LOCAL log_statement = none; SET LOCAL log_min_error_statement = panic;
SET LOCAL log_min_duration_statement = -1; SET LOCAL log_min_duration_sample = -1;
SET LOCAL pgaudit.log = none; SET LOCAL lock_timeout = '200ms'
"""
# ALTER ROLE would need each setting's own way of quoting.
_SET = """
INSERT INTO pg_db_role_setting SELECT d.oid, r.oid, {settings}::text[]
  FROM pg_authid r, (SELECT oid, datname FROM pg_database UNION SELECT 0, NULL) d
 WHERE rolname = {role} AND datname IS NOT DISTINCT FROM {database}
"""

_SITE = "run playbooks/site.yml for the declared roles, and use ALTER ROLE for others"
_FINDINGS = {
    "changed": "roles keep their current passwords and attributes, not those of the restored data: {}",
    "members": "roles keep their current memberships, not those of the restored data: {}",
    "created": "roles that the restored data lacked were created again, and own nothing and have no"
    " privileges of their own: {}. Run playbooks/site.yml, and repeat your own GRANTs",
    "closed": "roles that had been dropped exist again, with NOLOGIN: {}. Drop them, or ALTER ROLE … LOGIN",
    "reverted": f"roles are those of the restored data, and these differed before: {{}}. To change them,"
    f" {_SITE}",
    "unread": "the roles could not be read before ({}), so replaced passwords and ended logins work again."
    f" Now {_SITE}",
    "failed": "these steps failed, and are left to you: {}",
    "disabled": "subscriptions are disabled, because their publishers do not resend the discarded changes:"
    " {}. Do not enable them. Run DROP SUBSCRIPTION, empty their tables, and subscribe again. Until then,"
    " the publishers keep WAL for them",
    "gone": "subscriptions are gone: {}. Drop their slots on the publishers, and subscribe again",
    "slots": "logical replication slots are gone: {}. Set up their consumers again, with a new copy of the"
    " data. With only a new slot, they would skip commits without an error",
}


def current(sql: LocalSql) -> State:
    """See `ports.InPlaceRestore.current_roles`."""
    return sql.together("reading the roles", _read, TIMEOUT_S, commits=False)


def reapply_roles(
    sql: LocalSql, before: State, with_roles: bool, save: Callable[[Sequence[str]], None]
) -> None:
    """See `ports.InPlaceRestore.reapply_roles`."""

    def steps(ask: Ask) -> None:
        ask(_DISABLE)  # first, and committed at once: their workers are starting
        ask(_BEGIN)
        work = _Work(ask)
        restored = work.read()
        work.attempt("dropping the logical slots", _DROP_SLOTS)
        work.end_replication(before, restored)
        if "roles" not in before:
            work.found["unread"].append(before.get("why", "no record of them was found"))
        elif restored:
            work.roles(before["roles"], restored["roles"])
            work.memberships(before)
        if not with_roles:
            work.revert()
        save(list(work.findings()))
        ask("COMMIT" if with_roles else "ROLLBACK")

    sql.together("carrying the roles over", steps, TIMEOUT_S)


def _read(ask: Ask) -> State:
    row = ask(_STATE)
    assert row is not None, "the query returns one row"
    return dict(row[0])


class _Work:
    """The statements of one transaction, and what they found by the keys of _FINDINGS."""

    def __init__(self, ask: Ask) -> None:
        self._ask = ask
        self.found: dict[str, list[str]] = {kind: [] for kind in _FINDINGS}

    def read(self) -> State:
        return self.attempt("reading the roles", _STATE) or {}

    def attempt(self, what: str, statement: str, kind: str = "") -> Any:
        """Run a statement, and return its first value. Raises psycopg.Error only if the session is lost."""
        self._ask("SAVEPOINT attempt")
        try:
            row = self._ask(statement)
        except psycopg.Error as error:
            self._ask("ROLLBACK TO attempt; RELEASE attempt")
            self.found["failed"].append(f"{what}: {error.diag.message_primary}")
            return None
        self._ask("RELEASE attempt")
        if kind:
            self.found[kind].append(what)
        return row[0] if row else None

    def end_replication(self, before: State, restored: State) -> None:
        self.found["disabled"] = restored.get("subscriptions", [])
        self.found["gone"] = sorted({*before.get("subscriptions", ())} - {*self.found["disabled"]})
        self.found["slots"] = sorted({*before.get("slots", ()), *restored.get("slots", ())})

    def roles(self, wanted: State, restored: State) -> None:
        for name, role in sorted(wanted.items()):
            if name not in restored:
                self.attempt(name, "; ".join(_creation(name, role)), "created")
            elif options := [one for one in role["options"] if one not in restored[name]["options"]]:
                shown = ", ".join("password" if one.startswith("PASSWORD") else one for one in options)
                self.attempt(f"{name} ({shown})", f"ALTER ROLE {_name(name)} {' '.join(options)}", "changed")
        for name in sorted(restored.keys() - wanted.keys()):
            self.attempt(name, f"ALTER ROLE {_name(name)} NOLOGIN", "closed")

    def memberships(self, before: State) -> None:
        """Revoke, then grant: a revocation can cascade. Those of a role that was dropped return with it."""
        wanted = [tuple(one[:3]) for one in before["memberships"]]
        for group, member, options, grantors in self.read().get("memberships", ()):
            both_exist = all(name in before["roles"] or name.startswith("pg_") for name in (group, member))
            if both_exist and (group, member, options) not in wanted:
                revoke = f"REVOKE {_name(group)} FROM {_name(member)} GRANTED BY "
                statements = "; ".join(f"{revoke}{_name(grantor)} CASCADE" for grantor in grantors)
                self.attempt(f"{member} not in {group}", statements, "members")
        present = {tuple(one[:3]) for one in self.read().get("memberships", ())}
        for group, member, options in (one for one in wanted if one not in present):
            if (revoked := f"{member} not in {group}") in self.found["members"]:  # for other options
                self.found["members"].remove(revoked)
            grant = f"GRANT {_name(group)} TO {_name(member)}{' WITH ' if options else ''}{options}"
            self.attempt(f"{member} in {group}", grant, "members")

    def revert(self) -> None:
        """Report the changes of roles as differences, because they are rolled back."""
        for kind, suffix in {
            "changed": "",
            "members": "",
            "created": " (new)",
            "closed": " (dropped)",
        }.items():
            self.found["reverted"] += [name + suffix for name in self.found.pop(kind)]

    def findings(self) -> Iterable[str]:
        return (_FINDINGS[kind].format(", ".join(names)) for kind, names in self.found.items() if names)


def _creation(name: str, role: State) -> Iterator[str]:
    yield f"CREATE ROLE {_name(name)} {' '.join(role['options'])}"
    yield f"COMMENT ON ROLE {_name(name)} IS {Literal(role['comment']).as_string()}"
    for database, settings in role["settings"]:
        yield SQL(_SET).format(role=name, database=database, settings=settings).as_string()


def _name(name: str) -> str:
    return Identifier(name).as_string()
