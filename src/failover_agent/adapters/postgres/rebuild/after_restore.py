"""Reapplies the current roles to restored data, and ends the logical replication that would skip rows.

`current` reads the server that is about to be replaced. `reapply_roles` runs on the promoted one, behind its
closed gate (B1). It can be repeated. It fails while an old password, login or membership would remain. Any
other statement that PostgreSQL refuses becomes a finding.
"""

from __future__ import annotations

import contextlib
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, TypeVar

import psycopg
from psycopg.sql import SQL, Identifier, Literal

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.access.sql import CONNECT_TIMEOUT_S, Ask
from failover_agent.adapters.postgres.access.watched import watched
from failover_agent.adapters.postgres.plan import MIGRATOR, RESERVED_FOR, PostgresPlan
from failover_agent.adapters.postgres.replication.subscriptions import disable_pglogical
from failover_agent.errors import PostgresFailed
from failover_agent.ports import Progress
from primacy_base.common import migration_remains, session_options
from primacy_base.common.progress import Activity

STALL_S = 30.0  # clients are locked out meanwhile
MEMBERS_AT_ONCE = 1000  # from PostgreSQL 16, each GRANT reads all members that the role already has
SHOWN = 5  # reasons in an error
T = TypeVar("T")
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
      'settings', coalesce(settings, '[]')))
    FROM pg_authid r LEFT JOIN (
      SELECT setrole, jsonb_agg(jsonb_build_array(datname, setconfig::text) ORDER BY datname) AS settings
        FROM pg_db_role_setting LEFT JOIN pg_database d ON d.oid = setdatabase GROUP BY 1
    ) s ON setrole = r.oid WHERE NOT starts_with(rolname, 'pg_')),
  'memberships', ARRAY(SELECT jsonb_build_array(pg_get_userbyid(roleid), rolname, concat_ws(', ',
        CASE WHEN bool_or(admin_option) THEN 'ADMIN OPTION' END,
        CASE WHEN bool_or((to_jsonb(a) ->> 'inherit_option')::bool) <> rolinherit
             THEN 'INHERIT ' || (NOT rolinherit) END,
        CASE WHEN NOT bool_or((to_jsonb(a) ->> 'set_option')::bool) THEN 'SET false' END),
      array_agg(pg_get_userbyid(grantor)))
    FROM pg_auth_members a JOIN pg_authid m ON m.oid = member WHERE NOT starts_with(rolname, 'pg_')
   GROUP BY roleid, rolname, rolinherit ORDER BY 1),
  'subscriptions', ARRAY(SELECT subname || ' in ' || datname
                           FROM pg_subscription JOIN pg_database d ON d.oid = subdbid
                          WHERE subname <> 'primacy_migration' ORDER BY 1),
  'slots', ARRAY(SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'logical' AND NOT temporary))
"""
# The statistics may date from before most roles existed, and a nested loop would then be quadratic.
_LINEAR = {"enable_nestloop": "off", "jit": "off"}
# ALTER SUBSCRIPTION works only in the subscription's database; the catalog is shared.
_DISABLE = "UPDATE pg_subscription SET subenabled = false WHERE subenabled AND subname <> 'primacy_migration'"
# A delayed standby has copies of them. Their consumers would ask for a position of the discarded history.
_DROP_SLOTS = """
SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots
 WHERE slot_type = 'logical' AND NOT temporary
"""
# A prepared transaction may hold a role's lock.
_BEGIN = (
    f"BEGIN; {session_options.unrecorded('LOCAL')};"
    " SET LOCAL pgaudit.log = none; SET LOCAL lock_timeout = '200ms'"
)
# ALTER ROLE would need each setting's own way of quoting.
_SET = """
INSERT INTO pg_db_role_setting SELECT d.oid, r.oid, {settings}::text[]
  FROM pg_authid r, (SELECT oid, datname FROM pg_database UNION SELECT 0, NULL) d
 WHERE rolname = {role} AND datname IS NOT DISTINCT FROM {database}
"""

_SITE = "run `primacy apply` on the controller for the declared roles, and use ALTER ROLE for others"
_FINDINGS = {
    "changed": "roles keep their current passwords and attributes, not those of the restored data: {}",
    "members": "roles keep their current memberships, not those of the restored data: {}",
    "created": "roles that the restored data lacked were created again, and own nothing and have no"
    " privileges of their own: {}. Run `primacy apply` on the controller, and repeat your own GRANTs",
    "closed": "roles that had been dropped exist again, with NOLOGIN: {}. Drop them, or ALTER ROLE … LOGIN",
    "reverted": f"roles are those of the restored data, and these differed before: {{}}. To change them,"
    f" {_SITE}",
    "unread": "the roles could not be read before ({}), so replaced passwords and ended logins work again."
    f" Now {_SITE}",
    "skipped": "the roles of the restored data could not be read ({}), so replaced passwords, ended logins"
    f" and revoked memberships may work again. Now {_SITE}",
    "failed": "these steps failed, and are left to you: {}",
    "disabled": "subscriptions are disabled, because their publishers do not resend the discarded changes:"
    " {}. Do not enable them. Run DROP SUBSCRIPTION, empty their tables, and subscribe again. Until then,"
    " the publishers keep WAL for them",
    "gone": "subscriptions are gone: {}. Drop their slots on the publishers, and subscribe again",
    "slots": "logical replication slots are gone: {}. Set up their consumers again, with a new copy of the"
    " data. With only a new slot, they would skip commits without an error",
}


def current(plan: PostgresPlan) -> State:
    """See `ports.InPlaceRestore.current_roles`."""
    with _session(plan, "reading the roles") as ask:
        row = ask(_STATE)
    assert row is not None, "the query returns one row"
    return dict(row[0])


def reapply_roles(
    plan: PostgresPlan,
    before: State,
    with_roles: bool,
    save: Callable[[Sequence[str]], None],
    progress: Progress,
) -> None:
    """See `ports.InPlaceRestore.reapply_roles`."""
    with _session(plan, "carrying the roles over") as ask:
        ask(_DISABLE)  # first, and committed at once: their workers are starting
        disable_pglogical(plan)
        of_migration = _end_migration(plan, before, progress)
        ask(_BEGIN)
        work = _Work(ask, progress)
        restored = work.read()
        work.attempt("dropping the logical slots", _DROP_SLOTS)
        work.end_replication(before, restored)

        if "roles" not in before:
            work.found["unread"].append(before.get("why", "no record of them was found"))
        elif restored:
            work.roles(before, restored)

        if not with_roles:
            work.revert()
        elif reasons := [*work.found["unread"], *work.found["skipped"], *work.not_withdrawn]:
            save(of_migration)
            raise PostgresFailed(
                f"the restored data keeps its old roles: {'; '.join(reasons[:SHOWN])}",
                hint="Remove the cause, or accept them with `primacy restore --in-place --restore-roles`.",
            )

        save([*of_migration, *work.findings()])
        ask("COMMIT" if with_roles else "ROLLBACK")


def _end_migration(plan: PostgresPlan, before: State, progress: Progress) -> list[str]:
    """Remove a migration's state from the restored data. One that is under way still needs its role."""

    def ask(database: str, statement: str) -> tuple[Any, ...] | None:
        progress(f"roles: looking for a migration in {database}")
        with _session(plan, "a statement failed", database) as ask_there:
            return ask_there(statement)

    keeps_role = MIGRATOR in before.get("roles", ())
    return list(migration_remains.remove(ask, PostgresFailed, keeps_role=keeps_role))


@contextlib.contextmanager
def _session(plan: PostgresPlan, what: str, database: str = "postgres") -> Iterator[Ask]:
    """Open a session that lasts for as long as its backend works. Raises PostgresFailed."""
    try:
        connection = session.connect(
            plan,
            "failover-agent",
            database=database,
            connect_timeout_s=CONNECT_TIMEOUT_S,
            more=_LINEAR,
            autocommit=True,
        )
        backend = [connection.info.backend_pid]
        with watched(connection, Activity(lambda: backend), stalled_s=STALL_S) as server:
            yield server.row
    except psycopg.Error as error:
        raise PostgresFailed(
            f"{what}: {str(error).strip()}", hint="Check `journalctl -u primacy-postgresql`."
        ) from error


class _Work:
    """The statements of one transaction, and what they found by the keys of _FINDINGS."""

    def __init__(self, ask: Ask, progress: Progress) -> None:
        self._ask = ask
        self._progress = progress
        self.found: dict[str, list[str]] = {kind: [] for kind in _FINDINGS}
        self.not_withdrawn: list[str] = []  # the failed steps that leave an old access

    def read(self) -> State:
        """Return the state that the transaction sees. Empty, and a finding, if it cannot be read."""
        self._progress("roles: reading")
        row, refusal = self._try(_STATE)
        if refusal:
            self.found["skipped"] = [refusal]
        return row[0] if row else {}

    def attempt(self, what: str, statement: str, kind: str = "") -> str:
        """Run a statement, and record `what` as a finding of this kind, or as failed. Returns any refusal."""
        _, refusal = self._try(statement)
        if refusal:
            self.found["failed"].append(f"{what}: {refusal}")
        elif kind:
            self.found[kind].append(what)
        return refusal

    def _withdraw(self, what: str, statement: str, kind: str) -> None:
        if refusal := self.attempt(what, statement, kind):
            self.not_withdrawn.append(f"{what}: {refusal}")

    def _try(self, statement: str) -> tuple[tuple[Any, ...] | None, str]:
        """Return the first row, and why it was refused. Raises psycopg.Error only if the session is lost."""
        self._ask("SAVEPOINT attempt")
        try:
            row = self._ask(statement)
        except psycopg.Error as error:
            self._ask("ROLLBACK TO attempt; RELEASE attempt")
            return None, error.diag.message_primary or str(error)
        self._ask("RELEASE attempt")
        return row, ""

    def _counted(self, step: str, items: Sequence[T]) -> Iterator[T]:
        for done, item in enumerate(items, 1):
            yield item
            self._progress(f"roles {100 * done // len(items)} %: {step}")

    def end_replication(self, before: State, restored: State) -> None:
        self.found["disabled"] = restored.get("subscriptions", [])
        self.found["gone"] = sorted({*before.get("subscriptions", ())} - {*self.found["disabled"]})
        self.found["slots"] = sorted({*before.get("slots", ()), *restored.get("slots", ())})

    def roles(self, before: State, restored: State) -> None:
        """Withdraw first: a revocation can cascade, and new roles can fill the lock table."""
        wanted = {tuple(one[:3]) for one in before["memberships"]}
        self._alter(before["roles"], restored["roles"])
        self._revoke(before["roles"], wanted)

        for name in self._counted("new roles", sorted(before["roles"].keys() - restored["roles"].keys())):
            self.attempt(name, "; ".join(_creation(name, before["roles"][name])), "created")
        if restored := self.read():
            self._grant(wanted - {tuple(one[:3]) for one in restored["memberships"]})

    def _alter(self, wanted: State, restored: State) -> None:
        for name in self._counted("attributes", sorted(restored)):
            if name not in wanted:
                self._withdraw(name, f"ALTER ROLE {_name(name)} NOLOGIN", "closed")
            elif options := [one for one in wanted[name]["options"] if one not in restored[name]["options"]]:
                shown = ", ".join("password" if one.startswith("PASSWORD") else one for one in options)
                statement = f"ALTER ROLE {_name(name)} {' '.join(options)}"
                self._withdraw(f"{name} ({shown})", statement, "changed")

    def _revoke(self, roles: State, wanted: set[tuple[str, ...]]) -> None:
        """Those of a role that was dropped return with it. Before PostgreSQL 16, a grantor may be gone."""
        restored = self.read()
        for group, member, options, grantors in self._counted("revoking", restored.get("memberships", [])):
            both_exist = all(name in roles or name.startswith("pg_") for name in (group, member))
            if both_exist and (group, member, options) not in wanted:
                revoke = f"REVOKE {_name(group)} FROM {_name(member)}"
                statements = (
                    f"{revoke} GRANTED BY {_name(grantor)} CASCADE"
                    if grantor in restored["roles"] or grantor.startswith("pg_")
                    else revoke
                    for grantor in grantors
                )
                self._withdraw(f"{member} not in {group}", "; ".join(statements), "members")

    def _grant(self, missing: set[tuple[str, ...]]) -> None:
        regranted = {f"{member} not in {group}" for group, member, _ in missing}  # with other options
        self.found["members"] = [what for what in self.found["members"] if what not in regranted]

        can_reserve = self._ask(f"SELECT to_regrole('{RESERVED_FOR}')") != (
            None,
        )  # not after going back to 15
        members: dict[tuple[str, str], list[str]] = defaultdict(list)
        for group, member, options in sorted(missing):
            if group != RESERVED_FOR or can_reserve:
                members[group, options].append(member)
        batches = [
            (group, options, names[first : first + MEMBERS_AT_ONCE])
            for (group, options), names in members.items()
            for first in range(0, len(names), MEMBERS_AT_ONCE)
        ]

        for group, options, names in self._counted("memberships", batches):
            _, refusal = self._try(_grant(group, names, options))
            for name in names:
                if refusal:  # of any of them
                    self.attempt(f"{name} in {group}", _grant(group, [name], options), "members")
                else:
                    self.found["members"].append(f"{name} in {group}")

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


def _grant(group: str, members: Sequence[str], options: str) -> str:
    return f"GRANT {_name(group)} TO {', '.join(map(_name, members))}{' WITH ' if options else ''}{options}"


def _creation(name: str, role: State) -> Iterator[str]:
    yield f"CREATE ROLE {_name(name)} {' '.join(role['options'])}"
    if role["comment"] is not None:  # it locks the role until the commit, and the lock table is small
        yield f"COMMENT ON ROLE {_name(name)} IS {Literal(role['comment']).as_string()}"
    for database, settings in role["settings"]:
        yield SQL(_SET).format(role=name, database=database, settings=settings).as_string()


def _name(name: str) -> str:
    return Identifier(name).as_string()
