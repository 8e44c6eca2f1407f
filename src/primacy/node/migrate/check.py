"""`check`: names all that would keep the databases from arriving whole. It changes nothing."""

from __future__ import annotations

import contextlib
import shutil
from collections.abc import Iterable, Iterator
from dataclasses import replace

from primacy.node.migrate import (
    catalog,
    check_objects,
    clients,
    login_triggers,
    rehearsal,
    replication,
    role_copy,
    roles,
    settings,
)
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.server import OLDEST, Server, Session, name
from primacy.node.migrate.state import Database, Migration, Options
from primacy.node.migrate.work import Node
from primacy.node.upgrade.findings import Finding, listed, refusal, warning
from primacy_base.common.postgres_versions import same_lock_capacity

# Their errors rest on an estimate or on what other programs do, or name a difference that the operator can
# judge. The others would lose rows or break clients.
IGNORABLE = (
    *("wal_kept", "disk", "passwords", "sessions", "publications", "triggers", "constraints"),
    *("shared_roles", "superusers", "column_order", "built_in", "definitions", "databases"),
    "transaction_ids",
)
MIB = 2**20
_LOCALE = "SELECT to_jsonb(d), pg_encoding_to_char(encoding) FROM pg_database d WHERE datname = $1"


def check(node: Node, options: Options) -> tuple[list[str], list[Finding]]:
    """Return the databases to move, and the findings. Without a source, this server is checked as one."""
    _require_valid(options)

    source = node.source(options)
    target = node.target() if options.source else None
    with contextlib.closing(source), contextlib.closing(target or source):
        names = list(dict.fromkeys(options.databases)) or catalog.databases(source)
        findings = list(_findings(node, options, source, target, names))

    findings = _with_ignored(findings, options)
    if all(finding.severity == "warning" for finding in findings):  # or it would repeat those errors
        findings += _with_ignored(_rehearsed(node, options, names), options)
    return names, findings


def _require_valid(options: Options) -> None:
    if unknown := sorted(set(options.ignore) - set(IGNORABLE)):
        hint = f"Only these can be ignored: {', '.join(IGNORABLE)}."
        raise MigrationFailed("Refused", f"the check {unknown[0]} cannot be ignored", hint)
    if options.generation and options.databases:
        hint = "Leave --database out: the virtual IPs move for all of them."
        raise MigrationFailed("Refused", "a new generation takes over all databases", hint)


def _with_ignored(findings: Iterable[Finding], options: Options) -> list[Finding]:
    """Turn the errors that the operator accepts into warnings."""
    return [replace(one, severity="warning") if one.check in options.ignore else one for one in findings]


def _rehearsed(node: Node, options: Options, names: list[str]) -> Iterator[Finding]:
    state = Migration(options, [Database(one, "") for one in names], 0.0)
    with contextlib.closing(rehearsal.DryWork(node, node.target(), state)) as work:
        work.state.roles = role_copy.survey(work)
        yield from role_copy.findings(work)
        yield from rehearsal.findings(work, work.target)


def _findings(
    node: Node, options: Options, source: Server, target: Server | None, names: list[str]
) -> Iterator[Finding]:
    session = source.session()
    subscriber = target.session() if target else session
    if obstacle := _unusable_source(source, subscriber.version, names):
        yield obstacle
        return

    yield from _publishing(source, names)
    yield from _subscribing(subscriber, len(names))
    if options.reverse:
        yield from _subscribing(session, len(names), copies=False)
        if target:
            yield from _publishing(target, names)

    if not options.generation:
        yield from _privileges(source, names, options)
        yield from _logins(session, subscriber, names)
    yield from _connections(session, len(names))
    if target:
        yield from _of_target(node, options, source, target, names)

    yield from _left_behind(source, names, options)
    for database in names:
        yield from check_objects.findings(source.session(database), target.session() if target else None)
        if not options.generation:  # whose role is exempt
            yield from login_triggers.findings(source, database, reverse=options.reverse)


def _unusable_source(source: Server, newest: int, names: list[str]) -> Finding | None:
    """Return what makes all other checks pointless."""
    session = source.session()
    if not OLDEST <= session.version <= newest:
        hint = f"The source needs a version from {OLDEST} to the cluster's, {newest}."
        return refusal("version", "the source", f"runs PostgreSQL {session.version}", hint)
    if session.value("SELECT pg_is_in_recovery()"):
        return refusal("primary", "the source", "is a standby", "Name its primary.")
    if not names:
        return refusal("database", "the source", "has no database to move", "Check the host and the port.")
    if missing := [database for database in names if not catalog.exists(source, database)]:
        hint = f"The source has {listed(catalog.databases(source))}."
        return refusal("database", f'database "{missing[0]}"', "does not exist on the source", hint)
    return None


def _of_target(
    node: Node, options: Options, source: Server, target: Server, names: list[str]
) -> Iterator[Finding]:
    yield from _connections(target.session(), len(names))

    for fact in roles.unknown_settings(source.session(), target.session(), names):
        scope = name(fact.role) if fact.role else "ALL"
        if fact.database:
            scope += f" IN DATABASE {name(fact.database)}"
        hint = f"ALTER ROLE {scope} RESET {fact.name};"
        yield refusal("settings", f"{fact.name} of role {scope}", "is not supported on the target", hint)

    yield from _lock_capacity(source.session(), target.session())
    if not options.generation:  # which has the same inventory
        yield from settings.of_servers(source.session(), target.session())
    yield from _room(node, source, names)
    for database in names:
        yield from _locales(source.session(), target.session(), database)
    yield from _occupied(target, names, options)


def _lock_capacity(source: Session, target: Session) -> Iterator[Finding]:
    setting = "max_locks_per_transaction"
    had, has = _setting(source, setting), _setting(target, setting)
    needed = same_lock_capacity(had, source.version, target.version)
    if needed > max(had, has):
        value = f"is {has}; PostgreSQL {target.version} needs {needed} for as many locks as the source allows"
        hint = f"If clients lock many tables, set it to {needed} in postgresql_settings."
        yield warning("settings", f"{setting} on the target", value, hint)


def _left_behind(source: Server, names: list[str], options: Options) -> Iterator[Finding]:
    """Yield the databases and the jobs that stay. The old generation is retired with them."""
    session = source.session()
    report = refusal if options.generation else warning
    query = """SELECT datname, datallowconn AND has_database_privilege(oid, 'CONNECT') FROM pg_database
                WHERE datname <> ALL ($1) AND datname NOT IN ('template0', 'rdsadmin')
                  AND datconnlimit <> -2"""
    others = dict(session.rows(query, names))

    for database, is_open in sorted(others.items()):
        is_built_in = database in ("postgres", "template1")
        if not is_built_in or (is_open and _has_objects(source, database)):
            yield report(
                "databases", f'database "{database}"', "is left behind", _how_to_move(database, options)
            )

    for template in session.column("SELECT datname FROM pg_database WHERE datistemplate"):
        if template in names:
            value = "is a template, and CREATE DATABASE cannot copy it while it is replicated"
            yield warning("databases", f'database "{template}"', value, "Create none from it until `finish`.")

    home = session.value("SELECT setting FROM pg_settings WHERE name = 'cron.database_name'") or "postgres"
    if others.get(home):
        with contextlib.suppress(MigrationFailed):  # pg_hba.conf may admit the role only to what moves
            yield from check_objects.jobs(source.session(home), names)


def _how_to_move(database: str, options: Options) -> str:
    if database == "template1":
        return "Create its objects in the cluster's template1 yourself."
    if options.databases:
        return "To move it too, add it with --database."
    return "It does not allow connections. Allow them to move it."


def _has_objects(source: Server, database: str) -> bool:
    try:
        return catalog.has_objects(source.session(database, "probe"))
    except MigrationFailed:  # pg_hba.conf, as above
        return False
    finally:
        source.close_session(database, "probe")  # or CREATE DATABASE could not copy it


def _setting(session: Session, setting: str) -> int:
    return int(session.value("SELECT setting FROM pg_settings WHERE name = $1", setting) or -1)


def _needs(session: Session, setting: str, least: int) -> Iterator[Finding]:
    value = _setting(session, setting)
    if 0 <= value < least:
        where = (
            "postgresql_settings, and run `primacy restart --pending`"
            if session.side == "target"
            else "its settings"
        )
        hint = f"Raise it to {least} in {where}; that needs a restart."
        yield refusal("settings", f"{setting} on the {session.side}", f"is {value}", hint)


def _connections(session: Session, databases: int) -> Iterator[Finding]:
    """The service and `status` each use a session per database."""
    used = session.value("SELECT count(*) FROM pg_stat_activity WHERE datid IS NOT NULL")
    reserved = _setting(session, "superuser_reserved_connections")
    reserved += max(0, _setting(session, "reserved_connections"))
    yield from _needs(session, "max_connections", used + reserved + 2 * databases + 4)


def _publishing(server: Server, names: list[str]) -> Iterator[Finding]:
    session = server.session()
    level = session.value("SHOW wal_level")
    if level != "logical":
        hint = (
            "Set wal_level = logical and restart: on RDS rds.logical_replication = 1, on a Primacy cluster"
            " set postgresql_wal_level and run `primacy restart --pending`."
        )
        if server.side == "target":
            hint += " Only `back` needs it here; see --no-reverse."
        yield refusal("wal_level", f"wal_level on the {server.side}", f"is {level}", hint)
        return

    for setting, view in (
        ("max_replication_slots", "pg_replication_slots"),
        ("max_wal_senders", "pg_stat_replication"),
    ):
        used = session.value(f"SELECT count(*) FROM {view}")
        yield from _needs(session, setting, used + 2 * len(names) + 1)

    if server.side == "target":
        yield from _slots_of_target(session)
    else:
        yield from _slots_of_source(server, names)


def _slots_of_target(target: Session) -> Iterator[Finding]:
    kept_mib = _setting(target, "max_slot_wal_keep_size")
    if kept_mib >= 0:
        hint = (
            "After the switch, a larger transaction or backlog makes `back` impossible."
            " Unless postgresql_max_slot_wal_keep_size is set, the limit will then follow the free space."
        )
        yield warning("wal_kept", "max_slot_wal_keep_size on the target", f"is {kept_mib}MB", hint)


def _slots_of_source(source: Server, names: list[str]) -> Iterator[Finding]:
    session = source.session()
    try:
        source.identity(names[0])
    except MigrationFailed as error:
        hint = "The role needs the REPLICATION attribute; on RDS, membership in rds_replication."
        yield refusal("privileges", "a replication connection", f"fails: {error.message}", hint)

    if session.version < 17:
        hint = "After a failover of the source, `primacy migrate start` must copy everything again."
        yield warning("failover", "the replication slots", "survive no failover before PostgreSQL 17", hint)

    size_mib = _size(session, names) // MIB
    least_mib = max(size_mib // 4, 256)
    kept_mib = _setting(session, "max_slot_wal_keep_size")
    if kept_mib < 0:
        hint = "If the cluster stops reading, WAL fills the source's disk. Watch it, or set a generous limit."
        yield warning("wal_kept", "the WAL that slots retain on the source", "has no limit", hint)
    elif kept_mib < least_mib:
        hint = (
            f"It must cover all WAL written during the copy of {size_mib} MB."
            f" Raise it to {least_mib}MB or more."
        )
        yield refusal("wal_kept", "max_slot_wal_keep_size on the source", f"is {kept_mib}MB", hint)


def _subscribing(session: Session, databases: int, copies: bool = True) -> Iterator[Finding]:
    workers = databases + copies + session.value("SELECT count(pid) FROM pg_stat_subscription")
    yield from _needs(session, "max_logical_replication_workers", workers)
    yield from _needs(session, "max_worker_processes", workers + 1)
    yield from _needs(session, "max_active_replication_origins", workers + databases)


def _size(session: Session, names: list[str]) -> int:
    return int(session.value("SELECT sum(pg_database_size(d)) FROM unnest($1::name[]) d", names))


def _privileges(source: Server, names: list[str], options: Options) -> Iterator[Finding]:
    session = source.session()
    me = session.value("SELECT session_user")
    yield from _stopping_clients(session, me, names)

    if options.freeze_schema and not replication.is_administrator(session):
        hint = "Leave --freeze-schema out. `verify` and `switch` still find every change of the schema."
        yield refusal("privileges", f"role {me}", "cannot create event triggers", hint)

    if options.reverse:
        for database in names:
            yield from _settings_of_helper(source.session(database))
        yield from _creating_subscriptions(source, me, names)


def _stopping_clients(session: Session, me: str, names: list[str]) -> Iterator[Finding]:
    if not session.value("SELECT pg_has_role('pg_signal_backend', 'USAGE')"):
        hint = f"GRANT pg_signal_backend TO {name(me)};"
        yield refusal("privileges", f"role {me}", "cannot end the clients' sessions", hint)

    query = """SELECT datname, pg_get_userbyid(datdba) FROM pg_database
                WHERE datname = ANY ($1) AND NOT pg_has_role(datdba, 'USAGE')"""
    for database, owner in session.rows(query, names):
        value = f"belongs to {owner}, whose rights {me} lacks"
        hint = f"GRANT {name(owner)} TO {name(me)}; or give the database another owner."
        yield refusal("privileges", f'database "{database}"', value, hint)

    query = """SELECT rolname FROM pg_roles WHERE rolcanlogin AND NOT rolsuper AND rolname <> session_user
                  AND pg_has_role(oid, session_user, 'USAGE')"""
    if members := session.column(query):
        hint = "They could not be locked out at the switch. Create a role for the migration alone."
        yield refusal("privileges", f"role {me}", f"passes its rights on to {listed(members)}", hint)

    if users := clients.unstoppable(session, names):
        hint = (
            "Superusers and the migration's own role cannot be locked out at the switch. Give applications"
            " ordinary roles, and the migration a role of its own."
        )
        yield refusal("sessions", f"role {listed(users)}", "has sessions in the databases", hint)


def _settings_of_helper(session: Session) -> Iterator[Finding]:
    """Yield the settings that the owner of `replication.helper_sql` must override, because we cannot."""
    query = """SELECT pg_get_userbyid(proowner) FROM pg_proc
                WHERE pronamespace = to_regnamespace('primacy_subscriber')"""
    owner = session.value(query)
    if not owner:
        return

    for setting in settings.disturbing(session, owner):
        remedy = f"ALTER ROLE {name(owner)} IN DATABASE {name(session.database)} SET {setting}"
        hint = f"Add --no-reverse, or have a superuser run: {remedy} = '{settings.OF_WORKERS[setting]}'"
        yield refusal("reverse", f'the setting {setting} of "{session.database}"', "would stop `back`", hint)


def _creating_subscriptions(source: Server, me: str, names: list[str]) -> Iterator[Finding]:
    session = source.session()
    if replication.is_administrator(session, "pg_create_subscription"):
        return

    if lacking := [database for database in names if not replication.has_helper(source.session(database))]:
        remedy = f"GRANT pg_create_subscription TO {name(me)};"
        if session.version < 16:
            remedy = replication.helper_sql(me)
        hint = f"Add --no-reverse, or have a superuser run this in {listed(lacking)}: {remedy}"
        yield refusal("reverse", f"role {me}", "cannot create the subscription that `back` needs", hint)


def _logins(source: Session, target: Session, names: list[str]) -> Iterator[Finding]:
    """Yield the roles that could not log in to the cluster as they do to the source."""
    me = source.value("SELECT session_user")
    yield from _attributes_and_passwords(source, target, me, names)

    query = """SELECT pg_get_userbyid(member) FROM pg_auth_members JOIN pg_roles r ON r.oid = roleid
                WHERE rolname = 'postgres' AND pg_get_userbyid(member) <> session_user"""
    for role in source.column(query):
        hint = "That is the cluster's superuser. Give its objects to another role, and grant that one."
        yield warning("roles", f"role {role}", "loses its membership of postgres", hint)

    query = """SELECT DISTINCT usename FROM pg_stat_activity
                WHERE datname = ANY ($1) AND usename ~ $2 AND client_addr IS NOT NULL AND usename <> $3"""
    for role in source.column(query, names, roles.OWN, me):
        hint = "Let its applications log in as another role."
        yield refusal("sessions", f"role {role}", "is reserved on the cluster, and cannot log in there", hint)


def _attributes_and_passwords(
    source: Session, target: Session, me: str, names: list[str]
) -> Iterator[Finding]:
    query = """SELECT usename FROM pg_stat_activity WHERE datname = ANY ($1) AND usename <> session_user
               UNION SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = ANY ($1)"""
    roles_in_use = set(source.column(query, names))
    logins_here = target.column("SELECT rolname FROM pg_authid WHERE rolcanlogin")
    superusers_here = target.column("SELECT rolname FROM pg_roles WHERE rolsuper")
    facts = roles.read(source)

    for role in sorted(roles.names(facts) - {me}):
        is_superuser = facts.get(roles.Fact(role, "attribute", "SUPERUSER")) == "SUPERUSER"
        if is_superuser and role not in superusers_here:
            hint = "If it needs that, create it as a superuser on the cluster, or run ALTER ROLE there later."
            yield warning("roles", f"role {role}", "arrives without SUPERUSER", hint)

        can_log_in = facts.get(roles.Fact(role, "attribute", "LOGIN")) == "LOGIN"
        if can_log_in and roles.Fact(role, "password") not in facts and role not in logins_here:
            report = refusal if role in roles_in_use else warning
            value = "would arrive without a password, which is unreadable or not SCRAM"
            hint = "Declare it with its password in postgresql_roles, and run `primacy apply`."
            yield report("passwords", f"role {role}", value, hint)


def _occupied(target: Server, names: list[str], options: Options) -> Iterator[Finding]:
    for database in names:
        if not catalog.exists(target, database):
            continue

        what = f'database "{database}"'
        session = target.session(database)
        if catalog.has_objects(session):
            yield refusal("target", what, "already has objects on the target", "Drop or rename it there.")
        elif not options.generation and catalog.has_rows(session):
            value = "has rows in an extension's table on the target, such as pg_cron's jobs"
            yield refusal("target", what, value, "The copy would replace them. Save them, and delete them.")


def _room(node: Node, source: Server, names: list[str]) -> Iterator[Finding]:
    size = _size(source.session(), names)
    free = shutil.disk_usage(node.data_dir).free
    if free < size * 1.2:
        hint = f"The databases take {size // MIB} MB, and WAL comes on top. Raise primacy_data_volume_gib."
        yield refusal("disk", "the data volume", f"has {free // MIB} MB free", hint)


def _locales(source: Session, target: Session, database: str) -> Iterator[Finding]:
    what = f'database "{database}"'
    there, encoding = source.rows(_LOCALE, database)[0]
    if encoding not in ("UTF8", "SQL_ASCII") and not database.isascii():
        value = f"has the encoding {encoding}, in which pg_dump would garble its name"
        yield refusal("locale", what, value, "Rename it to ASCII characters until it has moved.")

    for locale in sorted({there["datcollate"], there["datctype"]}):
        try:
            target.run("SELECT set_config('lc_time', $1, true)", locale)
        except MigrationFailed:
            hint = "Declare the database with this locale in postgresql_databases, and run `primacy apply`."
            yield refusal("locale", what, f"has the locale {locale}, which the nodes lack", hint)

    if database == "postgres":  # which is not created again
        here, own_encoding = target.rows(_LOCALE, database)[0]
        if there["datcollate"] != here["datcollate"] or encoding != own_encoding:
            value = f"has {there['datcollate']} and {encoding}, the cluster's own {here['datcollate']}"
            hint = "Rename it on the source, or build the cluster with the same locale and encoding."
            yield refusal("locale", what, value, hint)
