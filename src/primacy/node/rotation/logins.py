"""A role's two login roles in PostgreSQL. Their sessions act as the role, so it owns all that they create."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import psycopg
from psycopg.sql import SQL, Composable, Identifier, Literal

from failover_agent.core.replication.slots import slot_name
from primacy.node.rotation.secret import Version
from primacy.node.rotation.settings import COMMENT, Endpoint, Role, RotationFailed, Settings
from primacy_base.common import quoting, scram, session_options
from primacy_base.common.wait import poll

NAME = "failover-rotation"
CONNECT_TIMEOUT_S = 10
POLL_S = 0.1
FLAGS = ("SUPERUSER", "CREATEDB", "CREATEROLE", "REPLICATION", "BYPASSRLS")
ATTRIBUTES = """
SELECT rolsuper, rolcreatedb, rolcreaterole, rolreplication, rolbypassrls, rolconnlimit,
       coalesce(rolvaliduntil, 'infinity')::text
  FROM pg_authid WHERE rolname = %s
"""
SETTINGS = """
SELECT datname, unnest(setconfig) FROM pg_db_role_setting JOIN pg_roles r ON r.oid = setrole
  LEFT JOIN pg_database d ON d.oid = setdatabase WHERE rolname = %s
"""
IS_MEMBER = """
SELECT FROM pg_auth_members JOIN pg_roles g ON g.oid = roleid JOIN pg_roles m ON m.oid = member
 WHERE g.rolname = %s AND m.rolname = %s
"""
BEHIND = """
SELECT application_name FROM pg_stat_replication
 WHERE application_name = ANY(%s) AND (replay_lsn >= %s::pg_lsn) IS NOT TRUE ORDER BY 1
"""
# PostgreSQL stores these as lists of quoted names, and would quote a single string again.
_LISTS = ("search_path", "temp_tablespaces", "local_preload_libraries", "session_preload_libraries")


def connect(settings: Settings) -> psycopg.Connection[Any]:
    """Open a superuser's session on this node. Raises psycopg.Error."""
    more = {"synchronous_commit": "local", "statement_timeout": "30s", "session_preload_libraries": ""}
    more |= session_options.UNRECORDED
    return psycopg.connect(
        host=settings.postgres_socket,
        port=settings.postgres_port,
        user="postgres",
        dbname="postgres",
        application_name=NAME,
        options=session_options.options(more),
        connect_timeout=CONNECT_TIMEOUT_S,
        autocommit=True,
    )


def refusal(endpoint: Endpoint, login: Version, ca: str) -> str:
    """Log in as a client would, and run a query. Returns the error, or "" on success."""
    try:
        with psycopg.connect(
            host=endpoint.host,
            port=endpoint.port,
            user=login.username,
            password=login.password,
            dbname=login.rest.get("dbname") or "postgres",
            application_name=NAME,
            sslmode="verify-full",
            sslrootcert=ca,
            gssencmode="disable",
            connect_timeout=CONNECT_TIMEOUT_S,
            tcp_user_timeout=CONNECT_TIMEOUT_S * 1000,
            autocommit=True,
        ) as connection:
            connection.execute("SELECT 1")
    except psycopg.Error as error:
        return " ".join(str(error).split())
    return ""


class Logins:
    """The login roles of one role, on the primary. Methods raise psycopg.Error and RotationFailed."""

    def __init__(self, connection: psycopg.Connection[Any], role: Role) -> None:
        self._connection, self._role = connection, role

    def create(self) -> None:
        """Create the missing login roles, without passwords. Refuses to take over any other role."""
        name = self._role.name
        if not self._query(ATTRIBUTES, name):
            raise RotationFailed(f"the role {name} does not exist.", "Run `primacy apply` on the controller.")
        for login in self._role.logins:
            found = self._query(
                "SELECT shobj_description(oid, 'pg_authid') FROM pg_roles WHERE rolname = %s", login
            )
            if found and found != [(COMMENT + name,)]:
                raise RotationFailed(f"the role {login} exists, and Primacy did not create it.", "Rename it.")
            with self._connection.transaction():
                if not found:
                    self._execute("CREATE ROLE {} LOGIN", Identifier(login))
                    self._execute("COMMENT ON ROLE {} IS {}", Identifier(login), Literal(COMMENT + name))
                if not self._query(IS_MEMBER, name, login):
                    self._execute("GRANT {} TO {}", Identifier(name), Identifier(login))
                    self._execute("ALTER ROLE {} SET role = {}", Identifier(login), Literal(name))

    def mirror(self) -> None:
        """Copy the role's attributes, limits and settings, which its members do not inherit."""
        (attributes,) = self._query(ATTRIBUTES, self._role.name)
        *flags, limit, until = attributes
        options = " ".join(flag if is_set else f"NO{flag}" for flag, is_set in zip(FLAGS, flags, strict=True))
        own = {(None, "role"): "none"} | self._settings(self._role.name)  # `none` means the role itself
        wanted = own | {key: self._role.name for key in own if key[1] == "role" and own[key] == "none"}
        for login in self._role.logins:
            with self._connection.transaction():
                if self._query(ATTRIBUTES, login) != [attributes]:
                    change = f"ALTER ROLE {{}} {options} CONNECTION LIMIT {limit:d} VALID UNTIL {{}}"
                    self._execute(change, Identifier(login), Literal(until))
                actual = self._settings(login)
                for database, name in wanted.keys() | actual.keys():
                    if (value := wanted.get((database, name))) != actual.get((database, name)):
                        self._set(login, database, name, value)

    def has_password(self, login: str, password: str | None) -> bool:
        rows = self._query("SELECT rolpassword FROM pg_authid WHERE rolname = %s", login)
        return any(scram.is_of(stored or "", password) if password else stored is None for (stored,) in rows)

    def set_password(self, login: str, password: str | None) -> bool:
        """Set or remove a password, and return whether it differed. The server sees only its verifier."""
        if self.has_password(login, password):
            return False
        verifier = password and scram.scram_verifier(password)
        self._execute("ALTER ROLE {} PASSWORD {}", Identifier(login), Literal(verifier))
        return True

    def wait_for_replay(self, standbys: Sequence[str], timeout_s: float) -> None:
        """Wait until those of `standbys` that are connected have replayed all that was committed."""
        ((position,),) = self._query("SELECT pg_current_wal_flush_lsn()::text")
        nodes = {stream: name for name in standbys for stream in (slot_name(name), name)}
        for _ in poll(timeout_s, POLL_S):
            if not (behind := [nodes[name] for (name,) in self._query(BEHIND, list(nodes), position)]):
                return
        raise RotationFailed(f"the new password was not replayed on {', '.join(behind)}")

    def _settings(self, role: str) -> dict[tuple[str | None, str], str]:
        """Return the role's settings by database and name."""
        found = ((database, *setting.split("=", 1)) for database, setting in self._query(SETTINGS, role))
        return {(database, name): value for database, name, value in found}

    def _set(self, login: str, database: str | None, name: str, value: str | None) -> None:
        where = SQL("") if database is None else SQL("IN DATABASE {}").format(Identifier(database))
        target = (Identifier(login), where, Identifier(name))
        if value is None:
            self._execute("ALTER ROLE {} {} RESET {}", *target)
            return
        items = quoting.list_elements(value)
        values = (items or [""]) if name in _LISTS else [value]
        self._execute("ALTER ROLE {} {} SET {} = {}", *target, SQL(", ").join(map(Literal, values)))

    def _query(self, query: str, *values: object) -> list[tuple[Any, ...]]:
        return self._connection.execute(query, values).fetchall()

    def _execute(self, statement: str, *parts: Composable) -> None:
        self._connection.execute(SQL(statement).format(*parts))
