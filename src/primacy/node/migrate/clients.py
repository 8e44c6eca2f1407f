"""Stops and admits clients by the CONNECT privilege, where no lease decides: in a move from a foreign server.

default_transaction_read_only would stop neither open sessions nor BEGIN READ WRITE. CONNECTION LIMIT 0 would
also lock out the migration's own role, which needs the source until `finish`.

Which side has the clients is one row on the source. The target cannot decide that: after its failover, the
old and the new primary could decide differently. Both count the turns, so the target can repeat a decision
that a failover of the source has lost.
"""

from __future__ import annotations

import secrets

from primacy.node.migrate import roles
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.replication import NAME
from primacy.node.migrate.server import POLL_S, Session, Side, name
from primacy.node.migrate.work import Gate, Work, other
from primacy_base.common.wait import poll

LOCK_OUT_S = 30
_TURN = f"{NAME}.turn"
CREATE_TURN = f"CREATE TABLE {_TURN} AS SELECT 'source' AS clients_on, '' AS attempt, 0 AS turns;"
CREATE_TURN += f" GRANT SELECT ON {_TURN} TO PUBLIC"
_GRANTEES = """
    SELECT coalesce(rolname, ''), bool_or(is_grantable)
      FROM pg_database, aclexplode(coalesce(datacl, acldefault('d', datdba)))
      LEFT JOIN pg_roles r ON r.oid = grantee
     WHERE datname = $1 AND privilege_type = 'CONNECT' GROUP BY 1"""
_SUPERUSERS = "SELECT oid FROM pg_roles WHERE rolsuper"
# Replication and maintenance are no clients. Without pg_read_all_stats, backend_type is null.
_SESSIONS = f"""
    FROM pg_stat_activity WHERE datname = ANY ($1) AND usename IS NOT NULL AND usename !~ '{roles.OF_RDS}'
     AND (usename = 'postgres' OR usename !~ $2) AND application_name <> 'pg_cron scheduler'
     AND NOT (application_name ~ '^(primacy|failover)-' AND usename IN ('postgres', session_user))
     AND coalesce(backend_type, '') <> 'parallel worker' AND pid NOT IN (SELECT pid FROM pg_stat_replication)
     AND pid NOT IN (SELECT pid FROM pg_stat_subscription WHERE pid IS NOT NULL)"""
# Only a superuser may end a superuser's session. Another role waits for it: that of a monitor is short.
_END_SESSIONS = f"""
    SELECT array_agg(usename::text) FILTER (WHERE
           CASE WHEN current_setting('is_superuser') = 'off' AND usesysid IN ({_SUPERUSERS}) THEN true
                ELSE pg_terminate_backend(pid) END) {_SESSIONS}"""
# A backend holds this lock from before its privilege is checked until it is in pg_stat_activity.
_LOGGING_IN = """
    SELECT array_agg(virtualtransaction) FROM pg_locks
     WHERE locktype = 'object' AND classid = 'pg_database'::regclass AND mode = 'RowExclusiveLock'
       AND objid IN (SELECT oid FROM pg_database WHERE datname = ANY ($1))"""


def own_roles(session: Session, generation: bool) -> str:
    """Return the pattern of the roles that Primacy itself logs in with on this side."""
    return roles.OWN if generation or session.side == "target" else "^$"


def grantees(session: Session, database: str) -> dict[str, bool]:
    return dict(session.rows(_GRANTEES, database))


def unstoppable(session: Session, databases: list[str]) -> list[str]:
    """Return the roles with sessions that no privilege would keep from coming back."""
    query = f"""SELECT DISTINCT usename {_SESSIONS}
                AND (usename = session_user OR usesysid IN ({_SUPERUSERS}))"""
    return session.column(query, databases, "^$")


def end_sessions(session: Session, databases: list[str], generation: bool, timeout_s: float) -> None:
    """Return once no client is left in the databases. New clients must be refused already."""
    logins = _logins_under_way(session, databases)

    # Logins are read before sessions, so that a client which passes from one to the other is in either.
    for _ in poll(timeout_s, POLL_S):
        if logins:
            logins &= _logins_under_way(session, databases)
        users = session.value(_END_SESSIONS, databases, own_roles(session, generation))
        if not users and not logins:
            return

    names = ", ".join(sorted(set(users or ["clients"])))
    message = f"sessions of {names} on the {session.side} do not end"
    raise MigrationFailed("WritersNotStopped", message, "Stop these clients, and run this again.")


def _logins_under_way(session: Session, databases: list[str]) -> set[str]:
    return set(session.value(_LOGGING_IN, databases) or ())


def _grantee(role: str) -> str:
    return name(role) if role else "PUBLIC"


class ConnectGate:
    """One side's `Gate`."""

    def __init__(self, work: Work, side: Side) -> None:
        self._work = work
        self._side = side
        self._attempt = secrets.token_hex(8)

    @property
    def _session(self) -> Session:
        return self._work.server(self._side).session()

    def _update_turn(self, change: str, *values: str) -> str | None:
        """Change the source's row, and return the side with the clients. None if the row did not match."""
        state = self._work.state
        session = self._work.source.session(state.names[0])
        repeat_lost_turn = f"UPDATE {_TURN} SET clients_on = $1, turns = $2, attempt = '' WHERE turns < $2"

        with session.transaction():
            session.run("SET LOCAL synchronous_commit = on")
            session.run(repeat_lost_turn, state.clients_on, state.turns)
            side: str | None = session.value(f"UPDATE {_TURN} SET {change} RETURNING clients_on", *values)
        return side

    def close(self) -> None:
        self._update_turn("attempt = $1 WHERE clients_on = $2", self._attempt, self._side)
        self.refuse_clients(self._work.state.names)

    def reopen(self) -> bool:
        clients_on = self._update_turn("attempt = ''")  # first, so that no `give` can follow the GRANT
        if clients_on != self._side:
            return False
        self.open()
        return True

    def give(self) -> None:
        change = "clients_on = $1, turns = turns + 1, attempt = '' WHERE attempt = $2"
        if not self._update_turn(change, other(self._side), self._attempt):
            hint = "Run `primacy migrate status`, then this command again."
            raise MigrationFailed("Overtaken", "another primary has canceled this switch", hint)

    def open(self) -> None:
        session = self._session
        existing = {"", *session.column("SELECT rolname FROM pg_roles")}

        with session.transaction():
            session.run("SET LOCAL synchronous_commit = on")
            for database in self._work.state.databases:
                privilege = f"CONNECT ON DATABASE {name(database.name)}"
                for role in database.grantees.keys() & existing:
                    option = "WITH GRANT OPTION" if database.grantees[role] else ""
                    session.run(f"GRANT {privilege} TO {_grantee(role)} {option}")
                if session.user not in database.grantees:
                    session.run(f"REVOKE {privilege} FROM SESSION_USER")  # see `refuse_clients`

    def admitted(self, databases: list[str]) -> list[str]:
        """Return the clients' roles that may connect, superusers aside."""
        query = f"""
            SELECT DISTINCT rolname FROM pg_roles, unnest($1::text[]) d
             WHERE rolcanlogin AND NOT rolsuper AND rolname <> session_user AND rolname !~ $2
               AND rolname !~ '{roles.OF_RDS}' AND has_database_privilege(oid, d, 'CONNECT')"""
        return self._session.column(query, databases, own_roles(self._session, generation=False))

    def refuse_clients(self, databases: list[str]) -> None:
        """Revoke CONNECT from all but our own roles, which may have had it only through another."""
        session = self._session
        query = "SELECT rolname FROM pg_roles WHERE rolname = session_user OR rolname ~ $1"
        own = session.column(query, own_roles(session, generation=False))

        with session.transaction():
            for database in databases:
                privilege = f"CONNECT ON DATABASE {name(database)}"
                session.run(f"GRANT {privilege} TO {', '.join(map(name, own))}")
                for role in grantees(session, database).keys() - set(own):
                    session.run(f"REVOKE {privilege} FROM {_grantee(role)} CASCADE")

        if admitted := self.admitted(databases):
            hint = "Migrate with a role that is a member of the databases' owners and has no members itself."
            message = f"{', '.join(admitted)} can still connect to the {self._side}"
            raise MigrationFailed("WritersNotStopped", message, hint)


def lock_out(work: Work, databases: list[str]) -> None:
    """Keep clients away from the subscriber's databases. For a generation, its agents do that."""
    if not work.state.options.generation:
        ConnectGate(work, work.subscriber.side).refuse_clients(databases)
        end_sessions(work.subscriber.session(), databases, generation=False, timeout_s=LOCK_OUT_S)


def gates(work: Work) -> dict[Side, Gate]:
    if work.state.options.generation:
        source, target = work.node.generation_gates()
        return {"source": source, "target": target}
    return {"source": ConnectGate(work, "source"), "target": ConnectGate(work, "target")}
