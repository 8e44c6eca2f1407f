"""The first copy, and copying again. An interruption costs only the tables that were being copied."""

from __future__ import annotations

import os
import time
from concurrent.futures import ThreadPoolExecutor

from psycopg.conninfo import make_conninfo

from failover_agent.adapters.postgres.access.session import unprivileged
from failover_agent.killpoints import crash_point
from primacy.node.migrate import (
    catalog,
    check_objects,
    clients,
    databases,
    login_triggers,
    omitted,
    owners_code,
    replication,
    role_copy,
    schema,
    settings,
    views,
)
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.replication import MARKER, NAME, Subscription
from primacy.node.migrate.server import Server, Session, literal, name
from primacy.node.migrate.state import Database, Difference, Migration
from primacy.node.migrate.work import Work
from primacy_base.common.scram import scram_verifier

_DEFERRED = f"{NAME}.deferred_index"
# Indexes that nothing depends on, and that their definition describes completely. They are faster to build
# afterwards. Dropping them and noting that is one transaction. Parsing a constant that contains a domain
# would run the domain's functions as the superuser, and the text of an amount of money depends on the locale.
_DEFER = f"""
    CREATE TABLE {_DEFERRED} AS
    SELECT indexrelid::regclass::text AS name, pg_get_indexdef(indexrelid) AS definition
      FROM pg_index JOIN pg_class i ON i.oid = indexrelid
     WHERE indrelid IN (SELECT prrelid FROM pg_publication_rel) AND indisvalid AND NOT i.relispartition
       AND i.relkind = 'i' AND NOT (indisunique OR indisexclusion OR indisclustered)
       AND NOT EXISTS (SELECT FROM regexp_matches(concat(indexprs, indpred), ':consttype (\\d+)', 'g') m
                        WHERE m[1]::oid IN {catalog.holding("typtype = 'd' OR oid = 'money'::regtype")})
       AND obj_description(indexrelid, 'pg_class') IS NULL
       AND NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = indexrelid AND attstattarget >= 0);
    DO $$ DECLARE one text; BEGIN
      FOR one IN SELECT name FROM {_DEFERRED} LOOP EXECUTE 'DROP INDEX ' || one; END LOOP;
    END $$"""

_BUILD = f"""
    DECLARE statement text; BEGIN
      DELETE FROM {_DEFERRED} WHERE name = {{index}} RETURNING definition INTO statement;
      IF FOUND THEN EXECUTE {{path}}; SET transform_null_equals = off; EXECUTE statement; END IF;
    END"""


def advance(work: Work) -> None:
    """Do what can be done now. The phase ends when PostgreSQL has copied every table."""
    state = work.state
    if any(database.stage == "new" for database in state.databases):  # their schemas name the roles
        work.save("copying roles")
        role_copy.copy(work, ())

    # All databases are copying before the first one's indexes are built, which can take hours.
    for database in state.databases:
        _keep_copying(work, database)
    for database in state.databases:
        if database.stage == "subscribed" and not database.again and _is_copied(work, database):
            _complete(work, database)

    if all(database.stage == "ready" for database in state.databases):
        role_copy.copy(work, state.names)
        if state.options.reverse:
            _prepare_reverse(work)
        state.phase = "replicating"
        work.save()
    elif state.step != "copying tables":
        work.save("copying tables")


def _keep_copying(work: Work, database: Database) -> None:
    if database.stage == "new":
        _subscribe(work, database)
    elif database.again:
        _resubscribe_tables(work, database)
    elif database.stage == "subscribed":
        database.again = _without_slot(work, database)
        if database.again:
            work.save("copying tables")


def again(work: Work) -> list[str]:
    """Schedule what a lost slot or the last comparison calls for, and return a description of it."""
    state = work.state
    if state.clients_on != "source":
        hint = "Repair the difference by hand, or stay with `primacy migrate finish --no-verify`."
        raise MigrationFailed("Refused", "the clients are on the target, so nothing is copied again", hint)

    differences = state.comparison.differences if state.comparison else ()
    notes = []
    if any(difference.repair == "roles" for difference in differences):
        notes.append("The roles are copied again.")
    for database in state.databases:
        if database.stage != "new":
            own = [difference for difference in differences if difference.database == database.name]
            notes += _schedule_repair(work, database, own)
    notes += _add_late_databases(state, differences)

    if notes:
        state.phase = "copying"
        state.copy_began_at = time.time()
        state.comparison = None
        state.problem = None
        work.save()
    return notes


def _schedule_repair(work: Work, database: Database, differences: list[Difference]) -> list[str]:
    """Schedule the whole database, or only the tables that differ."""
    has_lost_slot = replication.slot(work.source.session(), database.slot).is_lost
    differs_as_a_whole = any(difference.repair == "database" for difference in differences)
    if has_lost_slot or differs_as_a_whole or _is_failing(work, database):
        database.stage = "new"
        database.again = []
        return [f'Database "{database.name}" is copied again.']

    of_tables = [difference for difference in differences if difference.repair == "table"]
    if of_tables:
        database.stage = "subscribed"
        database.again = [difference.table for difference in of_tables]
    return [f'In database "{database.name}", {one.object} is copied again.' for one in of_tables]


def _add_late_databases(state: Migration, differences: tuple[Difference, ...]) -> list[str]:
    late_names = sorted({difference.database for difference in differences} - {"", *state.names})
    slot_prefix = state.databases[0].slot.rpartition("_")[0]
    for late_name in late_names:
        state.databases.append(Database(late_name, f"{slot_prefix}_{len(state.databases)}"))
    return [f'Database "{late_name}" is copied too.' for late_name in late_names]


def _is_failing(work: Work, database: Database) -> bool:
    """True if PostgreSQL keeps failing to copy or apply, for example on a row that a failover lost."""
    problem = work.state.problem or {}
    return problem.get("code") == "ReplicationFailing" and problem.get("database") == database.name


def _subscribe(work: Work, database: Database) -> None:
    """Begin a database's copy from nothing, whatever an earlier attempt has left."""
    work.source.end_leftovers([database.name])
    _clear_target(work, database)
    source = work.source.session(database.name)
    _clear_replication(source, database)

    # From here on, the target's database of this name is ours to replace.
    if not database.is_copy:
        database.oid = 0
    database.is_copy = True
    database.grantees = clients.grantees(source, database.name)

    # Before the dump, so that the copy has the same identities.
    tables = catalog.replicated(source)
    _give_identities(work, database, source, tables)

    work.save(f'copying the schema of "{database.name}"')
    schema.copy(work, database, lambda: clients.lock_out(work, [database.name]))
    role_copy.copy(work, [database.name])  # the settings with which the rows are read

    # The publication must be older than the slot, which reads the catalogs as they were at each change.
    target = work.target.session(database.name)
    quoted_tables = [table.quoted for table in tables]
    for session in (source, target):
        # The source's sender too: early minor releases, such as 18.1, drop the subscription's options.
        settings.shield_workers(session)
        replication.install(session, quoted_tables, work.state.options.freeze_schema)
    source.run(clients.CREATE_TURN)
    target.run(_DEFER)

    _start_replication(work, database)
    database.stage = "subscribed"
    work.save("copying tables")


def _start_replication(work: Work, database: Database) -> None:
    source = work.source.session(database.name)
    work.save(f'waiting for the source\'s open transactions, to create the slot of "{database.name}"')
    source.run("SELECT pg_create_logical_replication_slot($1, 'pgoutput')", database.slot)
    crash_point("slot-before-subscription")
    replication.survive_failover(work.source, database.name, database.slot)

    sender_settings = settings.for_sender(work.source, work.target, database.name)
    address = work.source.conninfo(database.name, source.version, sender_settings)
    subscription = Subscription(work.target.session(database.name))
    subscription.create(address, database.slot, copy_data=True)
    subscription.enable()


def _clear_replication(session: Session, database: Database) -> None:
    Subscription(session).drop()
    replication.drop_slots(session, database.slot)
    replication.uninstall(session)


def _clear_target(work: Work, database: Database) -> None:
    """Stop an earlier copy from replicating, or set the cluster's own empty database aside."""
    is_being_set_aside = database.is_set_aside and not database.is_copy  # it may refuse connections
    if not is_being_set_aside and catalog.exists(work.target, database.name):
        target = work.target.session(database.name)
        if not database.is_copy and catalog.has_objects(target):
            raise databases.not_empty(database)
        _clear_replication(target, database)

        # Recorded before the database gets another name, or `abort` would not look for it.
        if not database.is_copy and not work.state.options.generation:
            database.aws_s3_grants = omitted.aws_s3_grants(target)
            database.is_set_aside = database.name != "postgres"
            work.save(work.state.step)

    if database.is_set_aside and not database.is_copy:
        databases.set_aside(work.target, database)
        crash_point("aside-before-copy")


def _give_identities(work: Work, database: Database, session: Session, tables: list[catalog.Table]) -> None:
    """Identify the rows of tables without a key by all their columns, after noting how to undo that."""
    keyless = [table for table in tables if table.needs_identity]
    for table in keyless:  # it may be newer than the check
        for finding in check_objects.identity(session, table, work.target.session().version):
            if finding.severity == "error":
                raise MigrationFailed("CheckFailed", f"{finding.object} {finding.value}", finding.hint)
        database.identities.setdefault(table.quoted, "NOTHING" if table.identity == "n" else "DEFAULT")

    for table in keyless:
        work.save(f"setting the replica identity of {table}")
        session.run_gently(f"ALTER TABLE {table.quoted} REPLICA IDENTITY FULL")


def _without_slot(work: Work, database: Database) -> list[str]:
    """Return the tables that can never catch up. PostgreSQL retries them forever, and counts no error.

    A worker drops its slot before it commits, so a crash of the target can undo only the commit. A failover
    of the source loses these slots too.
    """
    subscription = Subscription(work.target.session(database.name))
    stuck_tables = []
    for table, slot_name in subscription.awaited_slots().items():
        has_lost_slot = replication.slot(work.source.session(), slot_name).is_lost
        if has_lost_slot and subscription.tables().get(table) == "f":  # or its worker has just finished
            stuck_tables.append(table)
    return stuck_tables


def _resubscribe_tables(work: Work, database: Database) -> None:
    """Have PostgreSQL copy the tables of `database.again`, which it does for one that is newly published."""
    source = work.source.session(database.name)
    target = work.target.session(database.name)
    labels = {table.quoted: str(table) for table in catalog.replicated(source)}
    labels[name(*MARKER.split("."))] = MARKER
    copies = {table.quoted: table for table in catalog.replicated(target)}

    # The subscription forgets a table before its copy is emptied, so that no row arrives in between.
    for session in (source, target):
        _unpublish_tables(work, database, session)
    Subscription(target).refresh()

    for table in sorted(labels.keys() & database.again):
        work.save(f"emptying the copy of {labels[table]}")
        if table in copies:
            owners_code.empty(target, copies[table])
        else:
            target.run(f"DELETE FROM ONLY {table}")
        for session in (source, target):
            session.run(f"ALTER PUBLICATION {NAME} ADD TABLE ONLY {table}")
    Subscription(target).refresh()

    database.again = []
    work.save("copying tables")


def _unpublish_tables(work: Work, database: Database, session: Session) -> None:
    tables = [table for table in catalog.replicated(session) if table.quoted in database.again]
    _give_identities(work, database, session, tables)
    for table in replication.published(session) & set(database.again):
        session.run(f"ALTER PUBLICATION {NAME} DROP TABLE ONLY {table}")


def _is_copied(work: Work, database: Database) -> bool:
    return set(Subscription(work.target.session(database.name)).tables().values()) == {"r"}


def _complete(work: Work, database: Database) -> None:
    """Build what is derived from the rows. The views come last, because their queries need the rest."""
    work.save(f'building the indexes of "{database.name}"')
    _build_indexes(work.target, database.name)

    work.save(f'analyzing "{database.name}"')
    work.target.session(database.name).run("ANALYZE")

    populated = views.populated(work.source.session(database.name))
    views.refresh(work.target, database.name, [view for view in populated if not view.is_late])

    database.stage = "ready"
    work.save()


def _build_indexes(target: Server, database: str) -> None:
    """Build the deferred indexes in parallel. PostgreSQL evaluates their expressions as the table's owner."""
    search_path = catalog.operator_path(target.session(database))
    indexes = target.session(database).column(f"SELECT name FROM {_DEFERRED}")

    def build(index: str) -> None:
        block = _BUILD.format(index=literal(index), path=literal(search_path))
        with target.plain_session(database) as session, session.transaction():
            session.run(f"DO {literal(block)}")

    with ThreadPoolExecutor(min(os.cpu_count() or 1, 8)) as pool:
        list(pool.map(build, indexes))


def _prepare_reverse(work: Work) -> None:
    """Create the source's subscriptions, disabled. That proves that the source can log in here."""
    work.save("preparing the reverse replication")
    target = work.target.session()
    _create_reverse_login(target, work.state.password)

    for database in work.state.databases:
        source = work.source.session(database.name)
        target.run(f"GRANT CONNECT ON DATABASE {name(database.name)} TO {NAME}")
        settings.shield_workers(source)
        _create_reverse_subscription(source, _reverse_address(work, database), database)


def _create_reverse_login(target: Session, password: str) -> None:
    verb = "ALTER" if target.value("SELECT to_regrole($1)", NAME) else "CREATE"
    with target.secret_transaction():
        target.run(f"{verb} ROLE {NAME} LOGIN REPLICATION PASSWORD {literal(scram_verifier(password))}")
    if target.version >= login_triggers.SINCE:
        target.run(login_triggers.exempting(NAME))


def _reverse_address(work: Work, database: Database) -> str:
    """Return the connection string with which the source reaches whichever node is the primary."""
    sender_settings = settings.for_sender(work.target, work.source, database.name)
    options = {"extra_float_digits": 3, "client_encoding": None, **sender_settings}
    address = make_conninfo(
        work.node.address(work.state.options),
        dbname=database.name,
        user=NAME,
        password=work.state.password,
        target_session_attrs="read-write",
        connect_timeout=2,
        options=unprivileged(work.target.session().version, options),
    )

    if work.source.session(database.name).version >= 13 and "sslmode=require" in address:
        address += " channel_binding=require"  # authenticates the node, without a file on the source
    return address


def _create_reverse_subscription(source: Session, address: str, database: Database) -> None:
    Subscription(source).drop()
    try:
        Subscription(source).create(address, database.slot, copy_data=False)
    except MigrationFailed as error:
        if error.name == "ConnectionFailure":
            error.hint = (
                "To replicate back, the source connects to the nodes' own addresses. Add its address to"
                " primacy_client_cidrs, and run `primacy apply`. The migration then continues."
            )
        raise
