"""Stops and admits clients by the CONNECT privilege, where no lease decides: in a move from a foreign server.

default_transaction_read_only would stop neither open sessions nor BEGIN READ WRITE. CONNECTION LIMIT 0 would
also lock out the migration's own role, which needs the source until `finish`.

Which side has the clients is one row on the source. The target cannot decide that: after its failover, the
old and the new primary could decide differently. Both count the turns, so the target can repeat a decision
that a failover of the source has lost.
"""

from __future__ import annotations

import secrets

from primacy.common.wait import poll
from primacy.node.migrate import roles
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.replication import NAME
from primacy.node.migrate.server import POLL_S, Session, Side, name
from primacy.node.migrate.work import Gate, Work, other

_TURN = f"{NAME}.turn"
CREATE_TURN = f"CREATE TABLE {_TURN} AS SELECT 'source' AS clients_on, '' AS attempt, 0 AS turns;"
CREATE_TURN += f" GRANT SELECT ON {_TURN} TO PUBLIC"
_GRANTEES = """
    SELECT coalesce(rolname, ''), bool_or(is_grantable)
      FROM pg_database, aclexplode(coalesce(datacl, acldefault('d', datdba)))
      LEFT JOIN pg_roles r ON r.oid = grantee
     WHERE datname = $1 AND privilege_type = 'CONNECT' GROUP BY 1"""
# Replication and maintenance are no clients. Without pg_read_all_stats, backend_type is null.
_SESSIONS = f"""
    FROM pg_stat_activity WHERE datname = ANY ($1) AND usename IS NOT NULL AND usename !~ '{roles.OF_RDS}'
     AND (usename = 'postgres' OR usename !~ $2) AND application_name <> 'pg_cron scheduler'
     AND NOT (application_name ~ '^(primacy|failover)-' AND usename IN ('postgres', session_user))
     AND coalesce(backend_type, '') <> 'parallel worker' AND pid NOT IN (SELECT pid FROM pg_stat_replication)
     AND pid NOT IN (SELECT pid FROM pg_stat_subscription WHERE pid IS NOT NULL)"""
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
                AND (usename = session_user OR usesysid IN (SELECT oid FROM pg_roles WHERE rolsuper))"""
    return session.column(query, databases, "^$")


def end_sessions(session: Session, databases: list[str], generation: bool, timeout_s: float) -> None:
    """Return once no client is left in the databases. New clients must be refused already."""
    query = f"SELECT array_agg(usename::text) FILTER (WHERE pg_terminate_backend(pid)) {_SESSIONS}"
    arriving = set(session.value(_LOGGING_IN, databases) or ())
    for _ in poll(timeout_s, POLL_S):
        arriving &= set((arriving and session.value(_LOGGING_IN, databases)) or ())
        if not (left := session.value(query, databases, own_roles(session, generation))) and not arriving:
            return
    message = f"sessions of {', '.join(sorted(set(left or ['clients'])))} on the {session.side} do not end"
    raise MigrationFailed("WritersNotStopped", message, "Stop these clients, and run this again.")


class ConnectGate:
    """One side's `Gate`."""

    def __init__(self, work: Work, side: Side) -> None:
        self._work, self._side = work, side
        self._attempt = secrets.token_hex(8)

    @property
    def _session(self) -> Session:
        return self._work.server(self._side).session()

    def _update_turn(self, change: str, *values: str) -> str | None:
        session = self._work.source.session(self._work.state.names[0])
        with session.transaction():
            session.run("SET LOCAL synchronous_commit = on")
            session.run(
                f"UPDATE {_TURN} SET clients_on = $1, turns = $2, attempt = '' WHERE turns < $2",
                self._work.state.clients_on,
                self._work.state.turns,
            )
            side: str | None = session.value(f"UPDATE {_TURN} SET {change} RETURNING clients_on", *values)
        return side

    def close(self) -> None:
        self._update_turn("attempt = $1 WHERE clients_on = $2", self._attempt, self._side)
        self.refuse_clients(self._work.state.names)

    def reopen(self) -> bool:
        if self._update_turn("attempt = ''") != self._side:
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
                on = f"CONNECT ON DATABASE {name(database.name)}"
                for grantee in database.grantees.keys() & existing:
                    option = "WITH GRANT OPTION" if database.grantees[grantee] else ""
                    session.run(f"GRANT {on} TO {name(grantee) if grantee else 'PUBLIC'} {option}")
                if session.user not in database.grantees:
                    session.run(f"REVOKE {on} FROM SESSION_USER")  # see `refuse_clients`

    def admitted(self, databases: list[str]) -> list[str]:
        """Return the clients' roles that may connect, superusers aside."""
        query = f"""
            SELECT DISTINCT rolname FROM pg_roles, unnest($1::text[]) d
             WHERE rolcanlogin AND NOT rolsuper AND rolname <> session_user AND rolname !~ $2
               AND rolname !~ '{roles.OF_RDS}' AND has_database_privilege(oid, d, 'CONNECT')"""
        return self._session.column(query, databases, own_roles(self._session, False))

    def refuse_clients(self, databases: list[str]) -> None:
        session = self._session
        query = "SELECT rolname FROM pg_roles WHERE rolname = session_user OR rolname ~ $1"
        own = session.column(query, own_roles(session, False))
        with session.transaction():
            for database in databases:
                on = f"CONNECT ON DATABASE {name(database)}"
                session.run(f"GRANT {on} TO {', '.join(map(name, own))}")
                for grantee in grantees(session, database).keys() - set(own):
                    session.run(f"REVOKE {on} FROM {name(grantee) if grantee else 'PUBLIC'} CASCADE")
        if left := self.admitted(databases):
            hint = "Migrate with a role that is a member of the databases' owners and has no members itself."
            message = f"{', '.join(left)} can still connect to the {self._side}"
            raise MigrationFailed("WritersNotStopped", message, hint)


def lock_out(work: Work, databases: list[str]) -> None:
    """Keep clients away from the subscriber's databases. For a generation, its agents do that."""
    if not work.state.options.generation:
        ConnectGate(work, work.subscriber.side).refuse_clients(databases)
        end_sessions(work.subscriber.session(), databases, False, 30)


def gates(work: Work) -> dict[Side, Gate]:
    if work.state.options.generation:
        source, target = work.node.generation_gates()
        return {"source": source, "target": target}
    return {"source": ConnectGate(work, "source"), "target": ConnectGate(work, "target")}
