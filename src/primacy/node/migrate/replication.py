"""The objects that replicate one database: publication, slot, subscription and marker.

The marker is a published table of one row. Changes are applied in commit order, so when a new token has
arrived, so has every transaction that committed before it.
"""

from __future__ import annotations

import secrets
from dataclasses import dataclass
from urllib.parse import quote, urlencode

from psycopg.conninfo import conninfo_to_dict

from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.server import POLL_S, Server, Session, literal, name
from primacy_base.common.wait import poll

NAME = "primacy_migration"  # of the schema, the publication, the subscription and the source's login here
MARKER = f"{NAME}.marker"
LAGGING = "`primacy migrate status` shows the lag and any errors. Run this again when the lag is small."
# The trigger lets `comparison` hold the subscriber at a token, by locking the token beforehand.
_INSTALL = f"""
    CREATE SCHEMA {NAME};
    CREATE TABLE {MARKER} (id int PRIMARY KEY, token bigint NOT NULL, at timestamptz NOT NULL);
    CREATE FUNCTION {NAME}.wait() RETURNS trigger LANGUAGE plpgsql AS
      'BEGIN PERFORM pg_catalog.pg_advisory_xact_lock(NEW.token); RETURN NULL; END';
    CREATE TRIGGER wait AFTER UPDATE ON {MARKER} FOR EACH ROW EXECUTE FUNCTION {NAME}.wait();
    ALTER TABLE {MARKER} ENABLE REPLICA TRIGGER wait;
    GRANT USAGE ON SCHEMA {NAME} TO PUBLIC; GRANT SELECT ON {MARKER} TO PUBLIC; -- for the users' pg_dump
    """
_KEYLESS = f"""
    SELECT c.oid::regclass::text FROM pg_publication p JOIN pg_publication_rel ON prpubid = p.oid
      JOIN pg_class c ON c.oid = prrelid
     WHERE pubname = '{NAME}' AND relreplident <> 'f' AND NOT EXISTS (
           SELECT FROM pg_index WHERE indrelid = c.oid AND indisvalid AND indimmediate
              AND CASE relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END)"""
FORCED_POLICIES = "SELECT true FROM pg_class WHERE relrowsecurity AND relforcerowsecurity"
_BATCH = 50
_VACUUM_YIELDS_MS = 3000  # autovacuum is canceled after deadlock_timeout; reads and writes do not queue
# Indexes are exempt: their concurrent commands have committed by the time that a trigger could refuse them.
_FREEZE = f"""
    CREATE FUNCTION {NAME}.refuse_ddl() RETURNS event_trigger LANGUAGE plpgsql
    SET search_path = pg_catalog AS $$
    DECLARE lasting bool;
    BEGIN
      IF TG_EVENT = 'sql_drop' THEN
        lasting := EXISTS (SELECT FROM pg_event_trigger_dropped_objects()
                            WHERE original AND NOT is_temporary);
      ELSE
        lasting := EXISTS (SELECT FROM pg_event_trigger_ddl_commands()
                            WHERE schema_name IS DISTINCT FROM 'pg_temp'
                              AND object_identity !~ ' on pg_temp');
      END IF;
      IF lasting AND TG_TAG NOT IN ('REFRESH MATERIALIZED VIEW', 'CREATE INDEX', 'DROP INDEX', 'REINDEX')
         AND current_setting('primacy.allow_ddl', true) IS DISTINCT FROM 'on' THEN
        RAISE '% is refused while this database is being migrated', TG_TAG USING ERRCODE = 'object_in_use',
          HINT = 'SET primacy.allow_ddl = on, and make the same change on both sides.';
      END IF;
    END $$;
    CREATE EVENT TRIGGER {NAME}_ddl ON ddl_command_end EXECUTE FUNCTION {NAME}.refuse_ddl();
    CREATE EVENT TRIGGER {NAME}_drop ON sql_drop EXECUTE FUNCTION {NAME}.refuse_ddl();"""
_HELPER = "primacy_subscriber.manage"
_IS_ADMINISTRATOR = """
    SELECT bool_or(rolname = current_user AND rolsuper OR rolname = ANY ($1) AND pg_has_role(oid, 'USAGE'))
      FROM pg_roles"""


def is_administrator(session: Session, *equivalent_roles: str) -> bool:
    """True for a superuser, and for a member of rds_superuser or of one of the given roles."""
    return bool(session.value(_IS_ADMINISTRATOR, ["rds_superuser", *equivalent_roles]))


def helper_sql(role: str) -> str:
    """Return what a superuser runs so that `role` can subscribe before PostgreSQL 16. `finish` drops it."""
    return (
        f"CREATE SCHEMA primacy_subscriber AUTHORIZATION {name(role)};"
        f" CREATE FUNCTION {_HELPER}(action text, address text, slot text) RETURNS void LANGUAGE plpgsql"
        " SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$ BEGIN CASE action"
        f" WHEN 'create' THEN EXECUTE format('CREATE SUBSCRIPTION {NAME} CONNECTION %L PUBLICATION {NAME}"
        " WITH (slot_name = %L, create_slot = false, copy_data = false, enabled = false)', address, slot);"
        f" WHEN 'enable' THEN ALTER SUBSCRIPTION {NAME} ENABLE;"
        f" WHEN 'disable' THEN ALTER SUBSCRIPTION {NAME} DISABLE;"
        f" WHEN 'drop' THEN ALTER SUBSCRIPTION {NAME} SET (slot_name = NONE); DROP SUBSCRIPTION {NAME};"
        f" END CASE; END $$; REVOKE ALL ON FUNCTION {_HELPER} FROM PUBLIC;"
        f" GRANT EXECUTE ON FUNCTION {_HELPER} TO {name(role)};"
    )


def has_helper(session: Session) -> bool:
    query = "SELECT true FROM pg_proc WHERE pronamespace = to_regnamespace('primacy_subscriber')"
    return bool(session.value(query))


def install(session: Session, tables: list[str], freeze_schema: bool) -> None:
    """Create the marker and the publication. The target's marker row is copied."""
    row = f"INSERT INTO {MARKER} VALUES (1, 0, now());" if session.side == "source" else ""
    freeze = _FREEZE if freeze_schema else ""
    session.run(f"{_INSTALL} {row} CREATE PUBLICATION {NAME} FOR TABLE {MARKER}; {freeze}")

    for start in range(0, len(tables), _BATCH):
        listed = ", ".join(f"ONLY {table}" for table in tables[start : start + _BATCH])
        session.run_gently(f"ALTER PUBLICATION {NAME} ADD TABLE {listed}", _VACUUM_YIELDS_MS)


def unpublish_keyless(session: Session) -> list[str]:
    """Stop publishing tables that have lost their key: their UPDATE fails. `comparison` reports them."""
    tables = session.column(_KEYLESS)
    for table in tables:
        session.run(f"SET LOCAL lock_timeout = '1s'; ALTER PUBLICATION {NAME} DROP TABLE ONLY {table}")
    return tables


def uninstall(session: Session) -> None:
    session.run(f"DROP PUBLICATION IF EXISTS {NAME}; DROP SCHEMA IF EXISTS {NAME} CASCADE")


def published(session: Session) -> set[str]:
    query = "SELECT schemaname, tablename FROM pg_publication_tables WHERE pubname = $1"
    return {name(*row) for row in session.rows(query, NAME)}


def new_token() -> int:
    return secrets.randbits(62) + 1


def mark(publisher: Session, token: int = 0) -> int:
    """Write a token to the marker, and return it."""
    token = token or new_token()
    publisher.run(f"UPDATE {MARKER} SET token = $1, at = clock_timestamp()", token)
    return token


def arrives(subscriber: Session, token: int, timeout_s: float) -> bool:
    return any(subscriber.value(f"SELECT token FROM {MARKER}") == token for _ in poll(timeout_s, POLL_S))


@dataclass(frozen=True, slots=True)
class Slot:
    is_lost: bool
    lag_bytes: int | None = None
    safe_wal_bytes: int | None = None  # how much more WAL it can fall behind; None: no limit


def slot(publisher: Session, slot_name: str) -> Slot:
    rows = publisher.rows(
        """SELECT to_jsonb(s), (pg_current_wal_lsn() - confirmed_flush_lsn)::bigint
             FROM pg_replication_slots s WHERE slot_name = $1""",
        slot_name,
    )
    if not rows:
        return Slot(is_lost=True)

    columns, lag_bytes = rows[0]
    if columns.get("wal_status") == "lost" or columns.get("invalidation_reason"):
        return Slot(is_lost=True)
    return Slot(is_lost=False, lag_bytes=lag_bytes, safe_wal_bytes=columns.get("safe_wal_size"))


def survive_failover(publisher: Server, database: str, slot_name: str) -> None:
    """Have standbys synchronize the slot, from PostgreSQL 17 on. The slot must be idle."""
    session = publisher.session(database)
    query = "SELECT NOT failover FROM pg_replication_slots WHERE slot_name = $1"
    if session.version >= 17 and session.value(query, slot_name):
        publisher.replication_command(database, f"ALTER_REPLICATION_SLOT {slot_name} (FAILOVER true)")


def hasten_synchronization(publisher: Session) -> None:
    """Let the slots advance now: a standby keeps its copy of a new one only once it has moved far enough."""
    if publisher.version >= 17:
        function = "pg_log_standby_snapshot()"
        if publisher.value("SELECT has_function_privilege($1, 'EXECUTE')", function):
            publisher.run(f"SELECT {function}")


def drop_slots(publisher: Session, slot_name: str) -> None:
    """Drop a database's slot, and those that PostgreSQL made to copy its tables to the same target."""
    system_identifier = slot_name.split("_")[2]
    ours = f"""FROM pg_replication_slots WHERE database = current_database()
                AND slot_name ~ '^({slot_name}(_new)?|pg_.*_{system_identifier})$'"""

    for _ in poll(30, 0.02):  # a worker may take a slot again between the two statements
        publisher.run(f"SELECT pg_terminate_backend(active_pid) {ours} AND active_pid <> pg_backend_pid()")
        try:
            publisher.run(f"SELECT pg_drop_replication_slot(slot_name) {ours}")
            return
        except MigrationFailed as error:
            if error.name not in ("ObjectInUse", "UndefinedObject"):
                raise

    hint = "End the session that pg_replication_slots.active_pid names, and run this again."
    raise MigrationFailed("SlotInUse", f"{publisher}: the slot {slot_name} stays in use", hint)


class Subscription:
    """One side's subscription. It never creates or drops its slot, so it also works while disconnected."""

    # Before PostgreSQL 14, only superusers may read pg_subscription.oid.
    _OID = f"(SELECT objid FROM pg_get_object_address('subscription', '{{{NAME}}}', '{{}}'))"

    def __init__(self, session: Session) -> None:
        self._session = session

    def is_enabled(self) -> bool | None:
        """Return None if it does not exist."""
        enabled: bool | None = self._session.value(f"""
            SELECT subenabled FROM pg_subscription JOIN pg_database d ON d.oid = subdbid
             WHERE subname = '{NAME}' AND datname = current_database()""")
        return enabled

    def create(self, address: str, slot_name: str, copy_data: bool) -> None:
        """Create it disabled. This connects to the publisher, to read the list of tables."""
        # As a URI, so that a password keeps its bytes in a database of any encoding.
        address = f"postgresql:///?{urlencode(conninfo_to_dict(address), quote_via=quote)}"

        options = f"slot_name = {slot_name}, create_slot = false, enabled = false, copy_data = {copy_data}"
        if self._session.version >= 14:
            options += ", streaming = off"  # parallel apply would not stop at the marker
        if self._session.version >= 16 and self._session.value(FORCED_POLICIES):
            options += ", run_as_owner = true"  # the tables' owners are subject to the policies

        statement = f"CREATE SUBSCRIPTION {NAME} CONNECTION {literal(address)} PUBLICATION {NAME}"
        with self._session.secret_transaction():
            self._do("create", f"{statement} WITH ({options})", address, slot_name)

    def enable(self) -> None:
        self._do("enable", f"ALTER SUBSCRIPTION {NAME} ENABLE")

    def disable(self) -> None:
        if self.is_enabled():
            self._do("disable", f"ALTER SUBSCRIPTION {NAME} DISABLE")

    def drop(self) -> None:
        if self.is_enabled() is not None:
            self.disable()
            self._do("drop", f"ALTER SUBSCRIPTION {NAME} SET (slot_name = NONE); DROP SUBSCRIPTION {NAME}")

    def refresh(self) -> None:
        self._session.run(f"ALTER SUBSCRIPTION {NAME} REFRESH PUBLICATION")

    def _do(self, action: str, statement: str, address: str = "", slot_name: str = "") -> None:
        if has_helper(self._session):
            self._session.run(f"SELECT {_HELPER}($1, $2, $3)", action, address, slot_name)
        else:
            self._session.run(statement)

    def tables(self) -> dict[str, str]:
        """Return pg_subscription_rel.srsubstate by quoted table name; `r` is ready."""
        query = f"""
            SELECT nspname, relname, srsubstate FROM pg_subscription_rel JOIN pg_class c ON c.oid = srrelid
              JOIN pg_namespace n ON n.oid = relnamespace WHERE srsubid = {self._OID}"""
        return {name(schema, table): state for schema, table, state in self._session.rows(query)}

    def awaited_slots(self) -> dict[str, str]:
        """Return the synchronization slot of each table that has yet to catch up, and has no worker."""
        query = f"""
            SELECT nspname, relname, concat_ws('_', 'pg', srsubid, 'sync', srrelid, system_identifier)
              FROM pg_control_system(), pg_subscription_rel JOIN pg_class c ON c.oid = srrelid
              JOIN pg_namespace n ON n.oid = relnamespace WHERE srsubid = {self._OID} AND srsubstate = 'f'
               AND NOT EXISTS (SELECT FROM pg_stat_subscription WHERE subid = srsubid AND relid = srrelid)"""
        return {name(schema, table): slot_name for schema, table, slot_name in self._session.rows(query)}

    def worker(self) -> int | None:
        """Return the process ID of the apply worker, which exits at every error."""
        query = f"SELECT pid FROM pg_stat_subscription WHERE relid IS NULL AND subid = {self._OID}"
        pid: int | None = self._session.value(query)
        return pid

    def errors(self) -> int:
        """Return how often copying or applying has failed. PostgreSQL counts from version 15 on."""
        if self._session.version < 15:
            return 0
        of_copies = "sync_table_error_count" if self._session.version >= 19 else "sync_error_count"
        query = f"""SELECT apply_error_count + {of_copies} FROM pg_stat_subscription_stats
                     WHERE subid = {self._OID}"""
        return int(self._session.value(query) or 0)
