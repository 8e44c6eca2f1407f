"""The settings that give values their meaning, and those that would disturb PostgreSQL's replication workers.

If the source's server has another value than the cluster, the moved database gets it as its own setting.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from primacy.node.migrate import catalog
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.roles import Fact, Facts
from primacy.node.migrate.server import MEANING, Server, Session, literal, name
from primacy.node.migrate.work import Work
from primacy.node.upgrade.findings import Finding, listed, refusal, warning
from primacy_base.common import quoting

# Workers take the database's settings. The subscription's owner overrides these in that database.
OF_WORKERS = {"role": "none", "array_nulls": "on", "xmloption": "content", "transaction_timeout": "0"}
# Locales count as equal if they have the same effect.
_EFFECTS = {
    "lc_monetary": "(-1234567.891)::money::text",
    "lc_numeric": "to_char(-1234567.891, 'S9G999G999D999')",
    "lc_time": "to_char(date '2000-03-01', 'TMMonth TMDay')",
}
_UTC = re.compile(r"(Etc/)?(UTC|UCT|GMT|Universal|Zulu)([+-]?0)?", re.IGNORECASE)
_OF_DATABASE = """
    SELECT split_part(entry, '=', 1), substr(entry, strpos(entry, '=') + 1)
      FROM pg_db_role_setting, unnest(setconfig) entry
     WHERE setrole = (SELECT coalesce(min(oid::bigint), 0) FROM pg_roles WHERE rolname = $1)
       AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
     ORDER BY setdatabase"""

# A text may hold a secret. Those that give values their meaning are compared for each database.
_OF_SERVER = """
    SELECT name, source IN ('configuration file', 'command line'), current_setting(name),
           vartype = 'string' AND name !~ '_libraries$|^pgaudit[.]'
      FROM pg_settings WHERE source NOT IN ('client', 'session') AND name !~ '^(rds|primacy)'"""


def of_servers(source: Session, target: Session) -> Iterator[Finding]:
    """Yield the settings that either server's configuration has, and that differ. They are not copied."""
    there, here = ({row[0]: row[1:] for row in session.rows(_OF_SERVER)} for session in (source, target))
    lines = []
    for setting in sorted((there.keys() & here.keys()) - set(MEANING)):
        (is_set_there, old, is_hidden), (is_set_here, new, _) = there[setting], here[setting]
        if old != new and (is_set_there or is_set_here):
            lines.append(
                f"\n  {setting}: "
                + ("another text" if is_hidden else f"{old or 'empty'} -> {new or 'empty'}")
            )
    if lines:
        hint = "To keep one, put it into postgresql_settings, unless the cluster manages it."
        yield warning("server_settings", "these settings change", "".join(lines), hint)


def effective(server: Server, database: str) -> dict[str, str]:
    """Return the values for a role without settings, unless those of the migration's role hide them."""
    with server.plain_session(database) as session:
        inherited = {key: value for key, (value, origin) in session.inherited.items() if "user" not in origin}
        of_database = {key: value for key, value in session.rows(_OF_DATABASE, "") if key in MEANING}
    return inherited | of_database


def _effect(session: Session, setting: str, value: str) -> str | None:
    """Return what to compare, or None if this server lacks the locale or the time zone."""
    try:
        with session.transaction():
            if setting in (*_EFFECTS, "TimeZone") and not _UTC.fullmatch(value):
                session.run("SELECT set_config($1, $2, true)", setting, value)
            if setting in _EFFECTS:
                return str(session.value(f"SELECT {_EFFECTS[setting]}"))
    except MigrationFailed as error:
        if error.name not in ("InvalidParameterValue", "UntranslatableCharacter", "CharacterNotInRepertoire"):
            raise
        return None

    if setting == "search_path":
        return str(quoting.list_elements(value))
    return "UTC" if _UTC.fullmatch(value) else value.removeprefix("pg_catalog.")


def _unequal(work: Work, database: str) -> Iterator[tuple[str, str, str, bool]]:
    """Yield each setting whose effect differs, with both values, and whether the source's would work here."""
    old = work.source.session(database)
    new = work.target.session(database)
    there = effective(work.source, database)
    here = effective(work.target, database)

    for setting in sorted(there.keys() & here.keys()):
        if there[setting] == here[setting]:
            continue
        effect = _effect(old, setting, there[setting])
        if effect != _effect(new, setting, here[setting]):
            works = _effect(new, setting, there[setting]) is not None and effect is not None
            yield setting, there[setting], here[setting], works


def add_inherited(work: Work, database: str, there: Facts, here: Facts) -> None:
    """Add the settings that the source's database has from its server, if they differ on the target."""
    inherited = [setting for setting in MEANING if Fact("", "setting", setting, database) not in there]
    for setting in inherited:
        here.pop(Fact("", "setting", setting, database), None)

    for setting, old, new, works in _unequal(work, database):
        if works and setting in inherited:
            fact = Fact("", "setting", setting, database)
            there[fact] = old
            here[fact] = new


def findings(work: Work, database: str) -> Iterator[Finding]:
    """Yield the server's settings that differ from those of a copy, which has not been given them yet."""
    money = catalog.columns_holding(work.source.session(database), "money")
    for setting in MEANING - effective(work.source, database).keys():
        hint = f"Reset it for the migration's role, or compare SHOW {setting} on both sides yourself."
        value = "cannot be compared, because the migration's role sets its own"
        report = refusal if setting == "lc_monetary" and money else warning
        yield report("settings", f'{setting} in "{database}"', value, hint)

    for setting, old, new, works in _unequal(work, database):
        what = f'{setting} in "{database}"'
        value = f"is {old} on the source, and {new} on the cluster"
        if works:
            yield warning("settings", what, value, "The database gets the source's value as its own setting.")
        elif setting == "lc_monetary" and money:
            hint = "Declare a database with that locale in postgresql_databases, and run `primacy apply`."
            yield refusal("settings", what, f"{value}, which would change {listed(money)}", hint)
        else:
            yield warning("settings", what, value, "The nodes lack that value, so results may differ.")


def for_sender(publisher: Server, subscriber: Server, database: str) -> dict[str, str]:
    """Return the settings with which the publisher writes values as the subscriber's workers read them."""
    with subscriber.plain_session(database) as session:
        locale = session.inherited["lc_monetary"][0]
    is_available = _effect(publisher.session(database), "lc_monetary", locale) is not None
    return {"lc_monetary": locale if is_available else "C"}


def disturbing(session: Session, owner: str) -> list[str]:
    """Return the database's settings that a subscription's owner must override."""
    of_server = "SELECT name, reset_val FROM pg_settings WHERE name = 'transaction_timeout'"
    values = dict(session.rows(of_server) + session.rows(_OF_DATABASE, ""))
    values |= dict(session.rows(_OF_DATABASE, owner))
    return [setting for setting, value in OF_WORKERS.items() if values.get(setting, value) != value]


def shield_workers(session: Session) -> None:
    for setting in disturbing(session, session.user):
        session.run(f"{_in_database(session)} SET {setting} = {literal(OF_WORKERS[setting])}")


def unshield_workers(session: Session) -> None:
    for setting, value in session.rows(_OF_DATABASE, session.user):
        if OF_WORKERS.get(setting) == value:
            session.run(f"{_in_database(session)} RESET {setting}")


def _in_database(session: Session) -> str:
    return f"ALTER ROLE SESSION_USER IN DATABASE {name(session.database)}"
