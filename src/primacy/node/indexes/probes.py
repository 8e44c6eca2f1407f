"""Tries a behaviour on a server, to learn whether two versions or two hosts differ in it.

A behaviour counts as changed unless both gave the same answer. Before a major upgrade, the old version's
answers are kept on every node, because any of them may be the first primary of the new one.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import psycopg
from psycopg import errors, sql

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.errors import UpgradeFailed
from primacy.node import databases
from primacy.node.indexes import dependents as on
from primacy_base.common import files

Answers = Mapping[str, str]  # by behaviour
Connect = Callable[[str], AbstractContextManager[databases.Connection]]  # to a database, as a superuser
_UNSUPPORTED = "unsupported"  # so nothing that this version stored depends on it
_CLASSES = ("alpha", "digit", "upper", "lower", "punct", "space", "graph", "print", "cntrl")
# Each is evaluated on all characters at once.
_PROBES = {
    on.CASE: ("'a '", "lower(s) || upper(s) || initcap(s)"),
    on.CASEFOLD: ("''", "casefold(s)"),
    on.CLASSES: ("''", " || ".join(f"regexp_replace(s, '[[:{name}:]]+', '', 'g')" for name in _CLASSES)),
    on.NORMALIZE: ("chr(820)", "normalize(s, NFD) || normalize(s, NFKD)"),  # other marks move behind U+0334
    on.ASSIGNED: ("''", "unicode_version()"),
    on.UNACCENT: (
        "''",
        "ARRAY(SELECT ts_lexize(d.oid, s)::text FROM pg_ts_dict d JOIN pg_ts_template t"
        " ON t.oid = dicttemplate WHERE tmplname = 'unaccent' ORDER BY dictinitoption)",
    ),
    # pg_trgm splits and folds words with text search's routines. A database's owner could replace its own.
    on.WORDS: ("''", "ts_lexize('simple', s) || ARRAY(SELECT token FROM ts_parse('default', s))"),
}
# Unicode has letters only in its first four planes.
_CHARACTERS = """
generate_series(1, CASE pg_encoding_max_length(pg_char_to_encoding(getdatabaseencoding()))
WHEN 1 THEN 255 ELSE CASE getdatabaseencoding() WHEN 'UTF8' THEN 262143 ELSE 127 END END) n
"""
_ON_ALL_CHARACTERS = f"""
WITH sample AS MATERIALIZED (
    SELECT string_agg(chr(n), {{separator}}) COLLATE {{collation}} AS s
      FROM {_CHARACTERS} WHERE n NOT BETWEEN 55296 AND 57343
)
SELECT encode(sha256(convert_to(({{probe}})::text, getdatabaseencoding())), 'hex') FROM sample
"""  # noqa: S608
# The characters that do not sort after their predecessor. The suffixes expose two of equal weight.
_OUT_OF_ORDER = f"""
SELECT coalesce(encode(sha256(string_agg(int4send(n), '')), 'hex'), '') FROM {_CHARACTERS}
 WHERE CASE WHEN n > 1 AND n NOT BETWEEN 55296 AND 57344
            THEN chr(n - 1) || 'z' >= (chr(n) || 'a') COLLATE {{collation}} END
"""  # noqa: S608
# All that an answer depends on. Most databases of a cluster agree in it.
_CIRCUMSTANCES = """
SELECT concat_ws(' ', encoding, datcollate, datctype, j -> 'datlocprovider', j -> 'datlocale',
                 j -> 'daticulocale',
                 (SELECT to_jsonb(c) FROM pg_collation c WHERE oid = to_regcollation(%s)),
                 ARRAY(SELECT dictinitoption FROM pg_ts_dict WHERE oid >= 16384 ORDER BY 1))
  FROM pg_database d, to_jsonb(d) j WHERE datname = current_database()
"""
# The root collator's version follows Unicode's, a tailored one's also that of the locale data.
_ICU = """
SELECT string_agg(pg_collation_actual_version(oid), '/' ORDER BY collname) FROM pg_collation
 WHERE collname IN ('und-x-icu', 'sv-x-icu') AND collnamespace = 'pg_catalog'::regnamespace
"""
DEFAULT = 'pg_catalog."default"'
_COLLATION = f"SELECT * FROM ({on.COLLATIONS}) c WHERE oid = %s::regcollation"  # noqa: S608
_ACTUAL = "SELECT pg_collation_actual_version(%s::regcollation)"
_ACTUAL_DEFAULT = """
SELECT pg_database_collation_actual_version(oid) FROM pg_database WHERE datname = current_database()
"""
# Before PostgreSQL 15, only a named collation shows the version of the C library.
LIBC = """
SELECT max(pg_collation_actual_version(oid)) FROM (SELECT oid FROM pg_collation
 WHERE collprovider = 'c' AND collcollate !~ '^(C|POSIX)([.]|$)' LIMIT 1) one
"""
DATABASES_HAVE_VERSIONS = 150000


@dataclass(frozen=True, slots=True)
class Collation:
    provider: str
    collate: str | None
    ctype: str | None
    recorded: str | None  # the version with which its indexes were built, according to the catalog
    actual: str | None


def collation(connection: databases.Connection, name: str) -> Collation:
    """Raises psycopg.Error."""
    _, _, provider, collate, ctype, recorded = connection.execute(_COLLATION, (name,)).fetchall()[0]
    if name != DEFAULT:
        actual = connection.execute(_ACTUAL, (name,))
    elif connection.info.server_version >= DATABASES_HAVE_VERSIONS:
        actual = connection.execute(_ACTUAL_DEFAULT)
    else:
        actual = connection.execute(LIBC)
    return Collation(provider, collate, ctype, recorded, actual.fetchall()[0][0])


def icu_version(plan: PostgresPlan) -> str:
    """Raises PostgresFailed."""
    return str(databases.value(plan, _ICU))


class Prober:
    def __init__(self, connect: Connect, *, is_old: bool = False) -> None:
        self._connect = connect
        self._is_old = is_old
        self._cache: dict[tuple[str, str], str] = {}

    @staticmethod
    def of(plan: PostgresPlan, *, is_old: bool = False) -> Prober:
        """Return the prober of the local server, which raises PostgresFailed."""
        return Prober(partial(databases.connect, plan), is_old=is_old)

    def answers(self, database: str, behaviours: Iterable[str]) -> dict[str, str]:
        """Return the answers, without those that are unknown."""
        answers = {}
        with self._connect(database) as connection:
            connection.execute("SET jit = off")
            for behaviour in behaviours:
                try:
                    answers[behaviour] = self._answer(connection, behaviour)
                except (errors.UndefinedFunction, errors.FeatureNotSupported):
                    answers[behaviour] = _UNSUPPORTED
                except psycopg.Error:
                    if connection.broken:
                        raise
        return {behaviour: answer for behaviour, answer in answers.items() if answer}

    def _answer(self, connection: databases.Connection, behaviour: str) -> str:
        kind, _, name = behaviour.partition(":")
        if kind in on.ORDERS:
            return self._order(connection, kind, name)
        if kind in (on.TEXT_SEARCH, on.LTREE):
            # No sample of words shows that two stemmers agree on all others, and SQL cannot read the hashes
            # in an index on ltree. Within a major version, only the C library changes them.
            return f"{connection.info.server_version // 10000} {self._answer(connection, on.WORDS)}"

        separator, probe = map(sql.SQL, _PROBES[kind])
        return self._ask(connection, _ON_ALL_CHARACTERS, name or DEFAULT, separator=separator, probe=probe)

    def _order(self, connection: databases.Connection, kind: str, name: str) -> str:
        """Return "" if the version is unknown, unless the order is plainly that of the code points."""
        found = collation(connection, name)
        version = found.recorded if self._is_old and found.recorded else found.actual
        if kind == on.ICU_ORDER:
            return f"{version} {connection.execute(_ICU).fetchall()[0][0]}" if version else ""

        exceptions = self._ask(connection, _OUT_OF_ORDER, name)
        if str(found.collate).upper().startswith("C."):
            return "" if exceptions else "code points"
        return f"{version} {exceptions}" if version else ""

    def _ask(self, connection: databases.Connection, query: str, name: str, **parts: sql.SQL) -> str:
        statement = sql.SQL(query).format(collation=sql.SQL(name), **parts)
        circumstances = connection.execute(_CIRCUMSTANCES, (name,)).fetchall()[0][0]
        key = statement.as_string(connection), circumstances
        if key not in self._cache:
            self._cache[key] = connection.execute(statement).fetchall()[0][0]
        return self._cache[key]


def changed(behaviours: Iterable[str], before: Answers, after: Answers) -> frozenset[str]:
    return frozenset(
        one for one in behaviours if not before.get(one) or before[one] not in (_UNSUPPORTED, after.get(one))
    )


def _path(plan: PostgresPlan) -> Path:
    return plan.state_dir / "upgrade/answers.json"


def save(plan: PostgresPlan, answers: Mapping[str, Answers]) -> None:
    """Keep the old version's answers, by database. Raises UpgradeFailed."""
    try:
        files.write_durably(_path(plan), json.dumps({str(plan.version): answers}))
    except OSError as error:
        raise UpgradeFailed(f"{_path(plan)} cannot be written: {error}", hint="Check the disk.") from error


def load(plan: PostgresPlan) -> dict[str, Answers]:
    """Return the old version's answers by database; none if this node has not kept them."""
    try:
        (answers,) = json.loads(_path(plan).read_text()).values()
        return dict(answers)
    except (OSError, ValueError):
        return {}
