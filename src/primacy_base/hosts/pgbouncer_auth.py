"""Create or repair the role and the function for PgBouncer's auth_query, if this server is the primary."""

from __future__ import annotations

from typing import Any

from ..common import quoting, scram, session_options

ROLE = "primacy_pgbouncer"
# A new cluster's standbys may still be cloning.
OPTIONS = session_options.options(
    {**session_options.NO_TRIGGERS, "statement_timeout": "60s", "synchronous_commit": "local"}
)
# Never a null secret: PgBouncer would take a placeholder for the password.
SECRETS = f"""
SELECT rolname::text, rolpassword FROM pg_catalog.pg_authid
 WHERE rolcanlogin AND NOT rolsuper AND coalesce(rolvaliduntil > now(), true)
   AND rolpassword LIKE 'SCRAM-SHA-256$%'
   AND rolname NOT IN ('replicator', 'rewinder', 'primacy_pool_watch', '{ROLE}')
"""  # noqa: S608  # a constant
FUNCTION = f"{ROLE}.scram_secret(text)"
DEFINITIONS = f"""
ALTER ROLE {ROLE} LOGIN CONNECTION LIMIT -1 VALID UNTIL 'infinity';
-- The lookup must not inherit the cluster's or the database's defaults. A standby refuses serializable.
ALTER ROLE {ROLE} SET default_transaction_isolation = 'read committed';
ALTER ROLE {ROLE} SET statement_timeout = 0;
GRANT CONNECT ON DATABASE postgres TO {ROLE};
CREATE SCHEMA IF NOT EXISTS {ROLE};
ALTER SCHEMA {ROLE} OWNER TO CURRENT_USER;
CREATE OR REPLACE FUNCTION {FUNCTION} RETURNS TABLE (name text, secret text)
  LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  AS $body$ {SECRETS} AND rolname = $1::name AND session_user = '{ROLE}' $body$;
ALTER FUNCTION {FUNCTION} OWNER TO CURRENT_USER;
REVOKE ALL ON FUNCTION {FUNCTION} FROM PUBLIC;
GRANT USAGE ON SCHEMA {ROLE} TO {ROLE};
GRANT EXECUTE ON FUNCTION {FUNCTION} TO {ROLE};
"""
STATE = f"""
SELECT (SELECT rolpassword FROM pg_authid WHERE rolname = '{ROLE}'),
       (SELECT (r.*, has_database_privilege(oid, 'postgres', 'CONNECT'), s.setconfig)::text
          FROM pg_authid r LEFT JOIN pg_db_role_setting s ON (setrole, setdatabase) = (oid, 0)
         WHERE rolname = '{ROLE}'),
       (SELECT array_agg((n.*, pg_get_functiondef(p.oid), proowner, proacl)::text ORDER BY p.oid)
          FROM pg_namespace n JOIN pg_proc p ON pronamespace = n.oid WHERE nspname = '{ROLE}')
"""  # noqa: S608  # a constant


def apply(connection: Any, password: str, dry: bool) -> bool:
    """Apply the definitions in one transaction, and commit it only if that changed something."""
    before = connection.execute(STATE).fetchone()
    if before[1] is None:
        connection.execute(f"CREATE ROLE {ROLE}")
    if not scram.is_of(before[0] or "", password):
        secret = connection.pgconn.encrypt_password(password.encode(), ROLE.encode(), b"scram-sha-256")
        connection.execute(session_options.unrecorded("LOCAL"))
        connection.execute(f"ALTER ROLE {ROLE} PASSWORD '{secret.decode()}'")
    connection.execute(DEFINITIONS)
    changed = bool(connection.execute(STATE).fetchone() != before)
    if changed and not dry:
        connection.commit()
    connection.rollback()
    return changed


def prepare(socket: str, port: int, password: str, dry: bool) -> dict[str, object]:
    """In the result, `userlist` has the function's secrets, for a PgBouncer that cannot call it."""
    nothing: dict[str, object] = {"is_primary": False, "changed": False, "userlist": ""}
    try:
        import psycopg  # check mode on a new host has not installed it
    except ImportError:
        return nothing
    try:
        connection = psycopg.connect(
            host=socket, port=port, user="postgres", dbname="postgres", options=OPTIONS, connect_timeout=10
        )
    except psycopg.OperationalError:
        return nothing
    with connection:
        secrets = connection.execute(SECRETS + "ORDER BY 1").fetchall()
        userlist = "".join(f'{quoting.identifier(name)} "{secret}"\n' for name, secret in secrets)
        if connection.execute("SELECT pg_is_in_recovery()").fetchone() != (False,):
            return nothing | {"userlist": userlist}
        changed = apply(connection, password, dry)
    return {"is_primary": True, "changed": changed, "userlist": userlist}
