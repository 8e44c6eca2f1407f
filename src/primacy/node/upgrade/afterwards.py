"""Finds what pg_upgrade accepts, but what would be missing or fail once the new version serves."""

from __future__ import annotations

import re
import shutil
from collections.abc import Iterator, Sequence
from pathlib import Path

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.replication.slots import PREFIX
from primacy.node import databases
from primacy.node.upgrade import extensions
from primacy.node.upgrade.catalogs import quoted
from primacy.node.upgrade.findings import Finding, listed, refusal, warning

_PHYSICAL_SLOTS = """
SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'physical' AND NOT temporary ORDER BY 1
"""
# A subscription's origins are named after its OID.
_ORIGINS = "SELECT quote_literal(roname) FROM pg_replication_origin WHERE roname !~ '^pg_[0-9_]+$' ORDER BY 1"
_DICTIONARIES = "SELECT dictinitoption FROM pg_ts_dict WHERE oid >= 16384 AND dictinitoption IS NOT NULL"
_FILE_OPTION = re.compile(r"\b(dictfile|afffile|stopwords|synonyms|rules) = '?(\w+)")
_SUFFIXES = {
    "dictfile": (".dict", ".ths"),
    "afffile": (".affix",),
    "stopwords": (".stop",),
    "synonyms": (".syn",),
    "rules": (".rules",),
}
_WAL_MB = "SELECT sum(setting::int) FROM pg_settings WHERE name IN ('max_wal_size', 'wal_keep_size')"
# The functions that indexes, extended statistics and materialized views call, with the unqualified names in
# their source that exist only outside pg_catalog.
_UNQUALIFIED = r"""
WITH called AS (
    SELECT refobjid FROM pg_depend
      LEFT JOIN pg_rewrite r ON (classid, objid) = ('pg_rewrite'::regclass, r.oid)
      LEFT JOIN pg_class c ON c.oid = CASE classid WHEN 'pg_class'::regclass THEN objid ELSE ev_class END
     WHERE refclassid = 'pg_proc'::regclass
       AND (relkind IN ('i', 'I', 'm') OR classid = 'pg_statistic_ext'::regclass)
), outside AS (
    SELECT name FROM (SELECT proname, pronamespace FROM pg_proc
                      UNION ALL SELECT typname, typnamespace FROM pg_type) AS named (name, schema)
     WHERE schema <> 'information_schema'::regnamespace
     GROUP BY name HAVING NOT bool_or(schema = 'pg_catalog'::regnamespace)
)
SELECT p.oid::regprocedure::text, array_agg(DISTINCT name::text)
  FROM pg_proc p JOIN pg_language l ON l.oid = prolang,
       regexp_matches(lower(prosrc), '(?:::|\m(?:from|join)\s+)(\w+)\M(?!\.)|(?<![.\w])(\w+)\s*\(', 'g') word
  JOIN outside ON name = coalesce(word[1], word[2])
 WHERE p.oid IN (TABLE called) AND lanname IN ('sql', 'plpgsql')
   AND NOT EXISTS (SELECT FROM unnest(proconfig) setting WHERE setting LIKE 'search_path=%')
 GROUP BY 1 ORDER BY 1
"""
_CALLED = """
SELECT refobjid::regprocedure::text FROM pg_depend
 WHERE classid = 'pg_class'::regclass AND objid = ANY (%s::oid[]) AND refclassid = 'pg_proc'::regclass
"""


def physical_slots(plan: PostgresPlan) -> Iterator[Finding]:
    for (name,) in databases.rows(plan, _PHYSICAL_SLOTS):
        if not name.startswith(PREFIX):  # the agents create their own again
            yield warning(
                "physical_slots",
                f"physical slot {name} on {plan.node}",
                "lost in the upgrade, and its consumer cannot follow the new version",
                "After the upgrade, create it again, and give its standby or backup tool a new base backup.",
            )


def origins(plan: PostgresPlan) -> Iterator[Finding]:
    for (name,) in databases.rows(plan, _ORIGINS):
        yield refusal(
            "origins",
            f"replication origin {name}",
            "lost in the upgrade, with the position up to which its changes were applied",
            f"Stop the tool that uses it, note pg_replication_origin_progress({name}, true), and run SELECT"
            f" pg_replication_origin_drop({name}). After the upgrade, create it and advance it to there.",
        )


def room_for_wal(plan: PostgresPlan) -> Iterator[Finding]:
    """The old directory keeps its WAL until it is removed, while the new one's grows from nothing."""
    needed_mb = databases.value(plan, _WAL_MB)
    free_mb = shutil.disk_usage(plan.data_dir).free >> 20
    if free_mb < needed_mb:
        yield warning(
            "wal",
            f"the volume of {plan.data_dir} on {plan.node}",
            f"{free_mb} MB free; the new version's WAL can take {needed_mb} MB, in addition to the old one's",
            "Grow the volume, or remove the old version at once with `primacy upgrade --remove-old --yes`.",
        )


def text_search_files(old: PostgresPlan, new: PostgresPlan) -> Iterator[Finding]:
    """Compare the files of the databases' dictionaries, which each version reads from its own directory."""
    before = _search_directory(old)
    after = _search_directory(new)
    names = [name for name in _dictionary_files(old) if (before / name).exists()]

    for name in sorted(names):
        object = f"text search file {name} on {old.node}"
        if not (after / name).exists():
            value = f"a dictionary uses it, and PostgreSQL {new.version} lacks it"
            yield refusal("dictionaries", object, value, f"Copy {before / name} to {after}.", subject=name)
        elif (before / name).read_bytes() != (after / name).read_bytes():
            yield warning(
                "dictionaries",
                object,
                f"differs in PostgreSQL {new.version}, so its dictionary can give other results",
                f"If you have edited {before / name}, repeat that in {after}. After the upgrade, rebuild the"
                " indexes and columns that are computed with it.",
            )


def _search_directory(plan: PostgresPlan) -> Path:
    return Path(
        databases.value(plan, "SELECT setting FROM pg_config WHERE name = 'SHAREDIR'"), "tsearch_data"
    )


def _dictionary_files(plan: PostgresPlan) -> set[str]:
    """Return the names that the files of the users' dictionaries may have."""
    names: set[str] = set()
    for database in databases.names(plan):
        for (options,) in databases.rows(plan, _DICTIONARIES, database):
            for option, stem in _FILE_OPTION.findall(options):
                names.update(stem + suffix for suffix in _SUFFIXES[option])
    return names


def unqualified_names(plan: PostgresPlan) -> Iterator[Finding]:
    """Read the source instead of calling the functions, which would run users' code as a superuser."""
    for database in databases.names(plan):
        for function, names in databases.rows(plan, _UNQUALIFIED, database):
            yield warning(
                "search_path",
                f"function {function} in database {quoted(database)}",
                f"names {listed(names)} without a schema. That fails in the ANALYZE after the upgrade and,"
                " from PostgreSQL 17 on, in REINDEX and REFRESH MATERIALIZED VIEW",
                f"Run ALTER FUNCTION {function} SET search_path = public, or the schemas that it needs.",
            )


def failing_rebuilds(plan: PostgresPlan, database: str, indexes: Sequence[int]) -> Iterator[Finding]:
    """Refuse the functions with which REINDEX would fail from PostgreSQL 17 on, and keep the clients out."""
    with databases.connect(plan, database) as connection:
        called = {function for (function,) in connection.execute(_CALLED, (list(indexes),))}
    for function, names in databases.rows(plan, _UNQUALIFIED, database) if called else ():
        if function in called:
            yield refusal(
                "search_path",
                f"function {function} in database {quoted(database)}",
                f"names {listed(names)} without a schema, so its index could not be checked or rebuilt",
                f"Run ALTER FUNCTION {function} SET search_path = public, or the schemas that it needs.",
            )


def extension_updates(scratch: PostgresPlan, pinned: extensions.Pinned) -> Iterator[Finding]:
    """Update the extensions on the scratch server, which has every database's schema."""
    for one in extensions.update(scratch, pinned):
        if one.error:
            yield warning(
                "extension_updates",
                f"extension {one.name} in database {quoted(one.database)}",
                f"cannot be updated from {one.installed} to {one.available} after the upgrade: {one.error}",
                "Drop what is in the way, and create it again afterwards. Until then, the new version serves"
                " with the old extension, and the playbook reports the upgrade as unfinished.",
            )
