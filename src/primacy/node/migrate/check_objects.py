"""The objects of one database that logical replication would lose, or that would break it."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Literal, NamedTuple

from primacy.node.migrate import catalog, keyless, replication
from primacy.node.migrate.catalog import RELATIONS
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.replication import NAME
from primacy.node.migrate.server import Session
from primacy.node.upgrade.findings import Finding, refusal, warning

_RELATION = f"SELECT n.nspname || '.' || c.relname FROM {RELATIONS}"

_CURRENT_ID = "'txid_current|pg_current_(xact_id|snapshot)'"
_OF_OIDS = catalog.holding("typtype = 'e' OR oid < 16384 AND typname ~ '^reg'")
_IDS_HINT = "If a program compares stored ones with new ones, reset its position when the clients move."
_STORED_IDS_HINT = f"The reader of an outbox would skip rows. {_IDS_HINT} Then add --ignore transaction_ids."
# Code of a table that runs for each of its rows.
_WITH_CODE = f"""
    {_RELATION} AND c.relkind = 'r' AND c.relowner NOT IN (SELECT oid FROM pg_roles WHERE rolsuper)
    AND c.oid IN (
      SELECT part.refobjid FROM pg_depend part JOIN pg_depend call USING (classid, objid)
        JOIN pg_proc p ON (call.refclassid, call.refobjid) = ('pg_proc'::regclass, p.oid) AND prolang > 13
       WHERE part.refclassid = 'pg_class'::regclass
         AND classid IN ('pg_class'::regclass, 'pg_constraint'::regclass))"""


class Trap(NamedTuple):
    severity: Literal["error", "warning"]
    check: str
    query: str  # returns the name of each object concerned
    value: str
    hint: str


TRAPS = (
    Trap(
        "error",
        "privileges",
        f"""{_RELATION} AND c.relkind IN ('r', 'p', 'S', 'm')
            AND NOT (has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT')
                     AND (x.oid IS NOT NULL OR pg_has_role(c.relowner, 'USAGE')))""",
        "belongs to a role whose rights the migration's role lacks",
        "GRANT the owner's role TO the migration's role, or change the owner.",
    ),
    Trap(
        "error",
        "privileges",
        f"""{_RELATION} AND c.relkind = 'r' AND x.oid IS NULL AND NOT (
              has_table_privilege(c.relowner, c.oid, 'INSERT')
              AND has_table_privilege(c.relowner, c.oid, 'UPDATE, DELETE, TRUNCATE'))""",
        "may not be written by its own owner, who copies it and locks it for the comparison",
        "GRANT INSERT, UPDATE on it to its owner until the migration has ended.",
    ),
    Trap(
        "warning",
        "search_path",
        f"""SELECT DISTINCT 'function ' || p.oid::regprocedure
              FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace AND {catalog.USER_SCHEMA}
              JOIN pg_language l ON l.oid = prolang AND lanname IN ('sql', 'plpgsql')
              JOIN pg_depend ON (refclassid, refobjid) = ('pg_proc'::regclass, p.oid)
             WHERE prosrc <> '' AND coalesce(proconfig::text, '') !~ 'search_path='
               AND classid IN ('pg_constraint'::regclass, 'pg_class'::regclass)""",
        "serves a constraint or an index, and runs with an empty search_path during the copy",
        "If it names anything without its schema, run ALTER FUNCTION … SET search_path = public.",
    ),
    Trap(
        "error",
        "row_security",
        f"{_RELATION} AND c.relkind = 'r' AND row_security_active(c.oid)",
        "has row-level security that would hide rows from the copy",
        "Give the migration's role BYPASSRLS.",
    ),
    Trap(
        "error",
        "large_objects",
        "SELECT 'pg_largeobject' WHERE EXISTS (SELECT FROM pg_largeobject_metadata)",
        "holds large objects, which are not replicated",
        "Move their contents to bytea columns, and remove them with lo_unlink or vacuumlo.",
    ),
    Trap(
        "error",
        "triggers",
        f"{_RELATION} AND c.oid IN (SELECT tgrelid FROM pg_trigger WHERE tgenabled IN ('A', 'R'))",
        "has a trigger enabled as ALWAYS or REPLICA, which would fire again for replicated rows",
        "ALTER TABLE … ENABLE TRIGGER … makes it an ordinary one.",
    ),
    Trap(
        "error",
        "triggers",
        "SELECT 'event trigger ' || evtname FROM pg_event_trigger WHERE evtenabled IN ('A', 'R')",
        "is enabled as ALWAYS or REPLICA, and would fire for the migration's own commands",
        "ALTER EVENT TRIGGER … ENABLE makes it an ordinary one.",
    ),
    Trap(
        "warning",
        "roles",
        """SELECT what FROM (SELECT 'event trigger ' || evtname, evtowner FROM pg_event_trigger UNION ALL
                  SELECT 'foreign-data wrapper ' || fdwname, fdwowner FROM pg_foreign_data_wrapper)
                  o (what, who) WHERE pg_get_userbyid(who) <> 'postgres'""",
        "needs a superuser as its owner, and will belong to postgres unless its owner is one on the cluster",
        "Only a superuser can then alter it.",
    ),
    Trap(
        "error",
        "partitions",
        f"""{_RELATION} AND c.oid IN (
              SELECT partrelid FROM pg_partitioned_table WHERE partstrat = 'h' AND (
                EXISTS (SELECT FROM pg_opclass WHERE oid = ANY (partclass) AND opcintype = 'anyenum'::regtype)
                OR EXISTS (SELECT FROM pg_attribute WHERE attrelid = partrelid AND attnum = ANY (partattrs)
                   AND atttypid IN {_OF_OIDS})))""",
        "is partitioned by the hash of an enum or an OID, so the target would expect its rows elsewhere",
        "Partition it by LIST, or by the hash of another column.",
    ),
    Trap(
        "error",
        "transaction_ids",
        f"""SELECT 'the default of ' || adrelid::regclass || '.' || attname
              FROM pg_attrdef JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum)
             WHERE pg_get_expr(adbin, adrelid) ~ {_CURRENT_ID}""",
        "stores transaction IDs, which are unrelated on the target, and probably lower",
        _STORED_IDS_HINT,
    ),
    Trap(
        "warning",
        "transaction_ids",
        f"""SELECT 'function ' || p.oid::regprocedure
              FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace
             WHERE {catalog.USER_SCHEMA} AND prosrc ~* {_CURRENT_ID}""",
        "uses transaction IDs, which are unrelated on the target, and probably lower",
        _IDS_HINT,
    ),
    Trap(
        "error",
        "constraints",
        """SELECT 'constraint ' || conname || ' of ' || CASE conrelid WHEN 0 THEN contypid::regtype::text
                  ELSE conrelid::regclass::text END
              FROM pg_constraint WHERE contype IN ('c', 'n') AND NOT convalidated""",
        "is NOT VALID, and a row that violates it would stop the copy",
        "VALIDATE it or drop it. If no row violates it, add --ignore constraints.",
    ),
    Trap(
        "error",
        "definers",
        f"""SELECT 'function ' || p.oid::regprocedure
              FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace
             WHERE prosecdef AND {catalog.USER_SCHEMA}
               AND proowner = (SELECT oid FROM pg_roles WHERE rolname = 'postgres' AND NOT rolsuper)""",
        "is SECURITY DEFINER and belongs to postgres, which is a superuser only on the cluster",
        "Give it another owner.",
    ),
    Trap(
        "warning",
        "truncate",
        f"""{_RELATION} AND c.oid IN (
              SELECT confrelid FROM pg_constraint JOIN pg_class r ON r.oid = conrelid
               WHERE contype = 'f' AND (r.relkind = 'p' OR r.relpersistence = 'u'))""",
        "is referenced by a partitioned or unlogged table, so a TRUNCATE of it would stop the replication",
        "Use DELETE until the migration has ended.",
    ),
    Trap(
        "error",
        "publications",
        "SELECT 'publication ' || pubname FROM pg_publication WHERE puballtables",
        f"is FOR ALL TABLES, so its subscribers would receive the table {NAME}.marker, and may stop at it",
        "Let it list its tables. If its subscribers accept new tables, add --ignore publications.",
    ),
    Trap(
        "error",
        "leftovers",
        f"SELECT 'schema ' || nspname FROM pg_namespace WHERE nspname = '{NAME}'",
        "shows that another migration uses this database",
        f"End it. If its target is gone, drop its slot, and the subscription, publication and schema {NAME}.",
    ),
    Trap(
        "error",
        "extensions",
        "SELECT 'extension ' || extname FROM pg_extension WHERE extname IN ('timescaledb', 'citus')",
        "keeps its data in a way that logical replication cannot follow",
        "Move this database with the extension's own tools.",
    ),
    Trap(
        "warning",
        "jobs",
        "SELECT 'extension ' || extname FROM pg_extension WHERE extname ~ '^(pg_cron|pg_partman|pgagent)$'",
        "runs jobs, which reach the target at the switch",
        "Suspend jobs that create tables until `finish`. After the switch, check that the source runs none.",
    ),
    Trap(
        "warning",
        "unlogged",
        f"""SELECT n.nspname || '.' || c.relname || ' (' || pg_size_pretty(pg_table_size(c.oid)) || ')'
              FROM {RELATIONS} AND c.relkind = 'r'
               AND (c.relpersistence = 'u' OR x.oid IS NOT NULL AND c.relpages > 1000)""",
        "is unlogged or belongs to an extension, so it is copied while the clients are stopped",
        "If it is large, empty it or run ALTER TABLE … SET LOGGED.",
    ),
    Trap(
        "warning",
        "materialized_views",
        f"{_RELATION} AND c.relkind = 'm'",
        "is a materialized view, and is refreshed before the switch instead of copied",
        "If its present contents matter, save them in a table.",
    ),
    Trap(
        "warning",
        "invalid_indexes",
        f"{_RELATION} AND c.oid IN (SELECT indexrelid FROM pg_index WHERE NOT indisvalid)",
        "is an invalid index, and is left behind",
        "REINDEX or drop it.",
    ),
    Trap(
        "warning",
        "tablespaces",
        f"""SELECT 'tablespace ' || spcname FROM pg_tablespace
             WHERE spcname !~ '^pg_' AND (oid IN (SELECT c.reltablespace FROM {RELATIONS})
                OR oid IN (SELECT dattablespace FROM pg_database WHERE datname = current_database())
                OR strpos(current_setting('temp_tablespaces'), spcname) > 0)""",
        "is left behind",
        "Its tables and indexes arrive on the data volume.",
    ),
    Trap(
        "warning",
        "foreign_servers",
        "SELECT DISTINCT 'server ' || srvname FROM pg_user_mappings WHERE umoptions IS NULL",
        "has user mappings whose passwords cannot be read",
        "Set them with ALTER USER MAPPING after `finish`.",
    ),
    Trap(
        "warning",
        "loopback",
        """SELECT 'server ' || srvname FROM pg_foreign_server JOIN pg_foreign_data_wrapper w ON w.oid = srvfdw
            WHERE fdwvalidator::regproc::text ~ '(postgres|dblink)_fdw_validator$'
              AND NOT EXISTS (SELECT FROM unnest(srvoptions) o
               WHERE o ~ '^(host|hostaddr|service)=(?!localhost$|127[.]|::1$|/)')""",
        "logs in to the server's own host, which will be a node",
        "It needs the cluster's port, a password, and an item for 127.0.0.1/32 in postgresql_hba_entries.",
    ),
    Trap(
        "warning",
        "subscriptions",
        """SELECT 'subscription ' || subname FROM pg_subscription
            WHERE subdbid = (SELECT oid FROM pg_database WHERE datname = current_database())""",
        "is left behind, and `switch` refuses while it is enabled",
        "Disable it before the switch, and create it on the target afterwards.",
    ),
    Trap(
        "warning",
        "origins",
        "SELECT 'replication origin ' || roname FROM pg_replication_origin WHERE roname !~ '^pg_'",
        "is left behind",
        "Create it on the target, and set its position with pg_replication_origin_advance.",
    ),
    Trap(
        "warning",
        "slots",
        "SELECT 'slot ' || slot_name FROM pg_replication_slots WHERE database = current_database()",
        "is left behind",
        "Point its consumer to a new slot on the target after the switch.",
    ),
)


def findings(source: Session, target: Session | None) -> Iterator[Finding]:
    place = f' in "{source.database}"'
    if unreadable_names := list(_unreadable_names(source)):  # the other queries could fail on them
        for name in unreadable_names:
            yield refusal("locale", name + place, "has a name that is not valid UTF-8", "Rename it.")
        return

    for trap in TRAPS:
        for name in source.column(trap.query):
            yield Finding(trap.severity, trap.check, name + place, trap.value, trap.hint)

    for table in catalog.replicated(source):
        yield from identity(source, table, (target or source).version)
    for table in keyless.ambiguous(source):
        value = "has no key, and values that are equal without being the same, such as 1.0 and 1.00"
        hint = "Add a primary key. Otherwise a switch compares it while the clients are stopped."
        yield warning("equal_values", f"{table}{place}", value, hint)

    for column in catalog.columns_holding(source, "xid", "xid8", "pg_snapshot", "txid_snapshot", "pg_lsn"):
        value = (
            "holds transaction IDs or WAL positions, which are unrelated on the target, and probably lower"
        )
        yield refusal("transaction_ids", column + place, value, _STORED_IDS_HINT)

    if target is not None:
        yield from _findings_for_target(source, target, place)


def _findings_for_target(source: Session, target: Session, place: str) -> Iterator[Finding]:
    if target.version < 16 or source.value(replication.FORCED_POLICIES):
        for table in source.column(_WITH_CODE):
            value = "has functions in constraints or indexes, which logical replication runs as a superuser"
            yield warning("owners_code", table + place, value, "Read them, unless you trust their owner.")

    available = dict(target.rows("SELECT name, default_version FROM pg_available_extensions"))
    for extension, version in source.rows("SELECT extname, extversion FROM pg_extension ORDER BY 1"):
        what = f"extension {extension}{place}"
        if extension not in available:
            hint = (
                "Add its package to postgresql_extension_packages and run `primacy apply`, or drop the"
                " extension."
            )
            yield refusal("extensions", what, "is not installed on the nodes", hint)
        elif version != available[extension]:
            value = f"has version {version}, and arrives as {available[extension]}"
            hint = "Read its release notes. Grants on removed functions are lost."
            yield warning("extensions", what, value, hint)

    query = """SELECT DISTINCT collname FROM pg_depend JOIN pg_collation c ON c.oid = refobjid
                WHERE refclassid = 'pg_collation'::regclass AND collnamespace = 'pg_catalog'::regnamespace"""
    for collation in set(source.column(query)) - set(target.column("SELECT collname FROM pg_collation")):
        hint = "Use an ICU collation, or one made with CREATE COLLATION whose locale the nodes have."
        yield refusal("locale", f"collation {collation}{place}", "does not exist on the target", hint)


def _unreadable_names(source: Session) -> Iterator[str]:
    if source.encoding != "SQL_ASCII":
        return

    query = """SELECT DISTINCT convert_to(name, 'SQL_ASCII') FROM (
                 SELECT nspname FROM pg_namespace UNION ALL SELECT relname FROM pg_class
                 UNION ALL SELECT attname FROM pg_attribute UNION ALL SELECT proname FROM pg_proc) n (name)"""
    for name in source.column(query):
        text = name.decode(errors="backslashreplace")
        if text.encode() != name:
            yield text


def jobs(home: Session, databases: list[str]) -> Iterator[Finding]:
    """Yield pg_cron's jobs for the databases that move, from its own database, which does not."""
    if not home.value("SELECT true FROM pg_extension WHERE extname = 'pg_cron'"):
        return

    query = """SELECT 'job ' || coalesce(to_jsonb(j) ->> 'jobname', jobid::text) FROM cron.job j
                WHERE database = ANY ($1) ORDER BY jobid"""
    try:
        names = home.column(query, databases)
    except MigrationFailed as error:
        if error.name != "InsufficientPrivilege":
            raise
        names = ["any job"]

    hint = "After the switch, schedule it on the cluster, and unschedule it on the source."
    for job in names:
        yield warning("jobs", f'{job} of pg_cron in "{home.database}"', "is left behind", hint)


def identity(session: Session, table: catalog.Table, newest: int) -> Iterator[Finding]:
    """Yield how the table's rows can be identified, if not by an ordinary key."""
    what = f'{table} in "{session.database}"'
    hint = "Add a primary key that is not deferrable."

    # From PostgreSQL 18 on, UPDATE fails if REPLICA IDENTITY FULL includes a generated column.
    generated = """
        SELECT attname FROM pg_attribute WHERE attrelid = $1 AND attgenerated <> '' AND ($2 OR attnum IN (
          SELECT unnest(indkey) FROM pg_index WHERE indrelid = $1 AND (indisprimary OR indisreplident)))"""
    if column := session.value(generated, table.oid, not table.has_key and newest >= 18):
        yield refusal("keys", what, f"would be identified by the generated column {column}", hint)
        return

    if not table.needs_identity and table.identity != "f":
        return
    primary_key = "SELECT true FROM pg_index WHERE indrelid = $1 AND indisprimary AND indimmediate"
    if session.value(primary_key, table.oid):
        return  # the subscriber finds rows by it

    try:
        distinct = f"SELECT DISTINCT {table.column_list or 1} FROM ONLY {table.quoted}"
        session.run(f"PREPARE trial AS {distinct}; DEALLOCATE trial")  # planning could run functions
    except MigrationFailed as error:
        if error.name == "UndefinedFunction":
            yield refusal(
                "keys", what, "has no key, and a column that cannot be compared, such as json", hint
            )
        elif error.name != "InsufficientPrivilege":  # which one of the traps reports
            raise
    else:
        value = "has no key, so it gets REPLICA IDENTITY FULL until the end, and updates replicate slowly"
        yield warning("keys", what, value, hint)
