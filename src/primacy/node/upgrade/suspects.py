"""Names the indexes and stored values that the new version may compute differently.

pg_upgrade keeps all files as they are. `primacy.node.indexes` checks the indexes and partitions before the
new version admits clients. Other stored values are only named: an UPDATE fires triggers and reaches
subscribers, so it is their owner's decision.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from failover_agent.adapters.postgres.plan import PostgresPlan
from primacy.node import databases
from primacy.node.indexes import dependents as on
from primacy.node.indexes import probes
from primacy.node.indexes.objects import (
    INDEXES,
    PARTITION_KEYS,
    SEARCH_COLUMNS,
    Dependent,
    affected,
    behaviours,
    dependents,
)
from primacy.node.upgrade import afterwards
from primacy.node.upgrade.catalogs import quoted
from primacy.node.upgrade.findings import Finding, listed, refusal, warning
from primacy.node.upgrade.target import Target

FIXED_SEARCH_PATH = 17  # the first version whose REINDEX searches only pg_catalog
_REMEDIES = {
    "generated columns": "run UPDATE table SET column = DEFAULT for each, which computes it again",
    SEARCH_COLUMNS: "compute them again from their text. Until then, searches can miss rows",
    "materialized views": "run REFRESH MATERIALIZED VIEW for each",
    "check constraints": "look for rows that violate them now: such a row fails an UPDATE, and a restore of a"
    " dump",
    PARTITION_KEYS: "move the rows that belong in another partition. If one is found, no client is admitted"
    " until then",
}
_REBUILT = (
    "They are verified or rebuilt before clients are admitted, which adds to the downtime. To avoid that,"
    " drop one before the upgrade, and create it concurrently afterwards."
)
_CAUSES = {
    on.ICU_ORDER: "sort order",
    on.LIBC_ORDER: "sort order",
    on.CASE: "case conversion",
    on.CASEFOLD: "case conversion",
    on.CLASSES: "character classes",
    on.NORMALIZE: "Unicode normalization",
    on.ASSIGNED: "Unicode version",
    on.UNACCENT: "unaccent rules",
    on.WORDS: "trigrams",
    on.TEXT_SEARCH: "text search",
    on.LTREE: "ltree labels",
}


def of_each_database(plan: PostgresPlan) -> dict[str, list[Dependent]]:
    """Raises PostgresFailed."""
    found = {}
    for database in databases.names(plan):
        with databases.connect(plan, database) as connection:
            found[database] = dependents(connection)
    return found


def remember(old: PostgresPlan) -> dict[str, list[Dependent]]:
    """Keep the old version's answers on this node, and return each database's objects. Raises AgentError."""
    objects = of_each_database(old)
    prober = probes.Prober.of(old, is_old=True)
    answers = {database: prober.answers(database, behaviours(own)) for database, own in objects.items()}
    probes.save(old, answers)
    return objects


def compare(
    new: PostgresPlan, objects: Mapping[str, Sequence[Dependent]]
) -> Iterator[tuple[str, list[Dependent]]]:
    """Yield each database with its affected objects. `new` is the scratch server, or the upgraded one."""
    old_answers = probes.load(new)
    prober = probes.Prober.of(new)
    for database in databases.names(new):
        if database in objects:
            used = behaviours(objects[database])
            changed = probes.changed(used, old_answers.get(database, {}), prober.answers(database, used))
            yield database, affected(objects[database], changed)


def check(
    old: PostgresPlan, scratch: PostgresPlan, target: Target, objects: Mapping[str, Sequence[Dependent]]
) -> Iterator[Finding]:
    """Compare the running server with a scratch server that has its schemas."""
    old_icu = probes.icu_version(old)
    new_icu = probes.icu_version(scratch)

    for database, suspects in compare(scratch, objects):
        object = f"indexes in database {quoted(database)}"
        by_icu = []
        by_search = []
        by_characters = []
        for index in suspects:
            if index.kind != INDEXES:
                continue
            if old_icu != new_icu and index.uses(on.ICU_ORDER):
                by_icu.append(index)
            elif index.uses(on.TEXT_SEARCH, on.WORDS, on.LTREE):
                by_search.append(index)
            else:
                by_characters.append(index)

        if by_icu:
            value = f"sorted by ICU collation version {old_icu}, the new version has {new_icu}"
            yield _of_another_icu(object, f"{value}: {_names(by_icu)}", target)
        for check, indexes in (("text_search", by_search), ("characters", by_characters)):
            if indexes:
                yield warning(check, object, f"{_why(indexes, target)}: {_names(indexes)}", _REBUILT)
        if target.to_version >= FIXED_SEARCH_PATH:
            yield from afterwards.failing_rebuilds(old, database, [one.oid for one in suspects if one.oid])
        yield from stored_values(database, suspects, target)


def _of_another_icu(object: str, value: str, target: Target) -> Finding:
    if target.allow_reindex:
        return warning("collations", object, value, _REBUILT)
    hint = (
        "Install builds of both versions that use the same ICU, or set upgrade_allow_reindex=true to accept"
        " the downtime in which they are verified and rebuilt."
    )
    return refusal("collations", object, value, hint)


def _names(objects: Sequence[Dependent]) -> str:
    return listed([one.name for one in objects])


def stored_values(database: str, suspects: Sequence[Dependent], target: Target) -> Iterator[Finding]:
    """Name every one, however many there are, because nothing else will deal with them."""
    for kind, remedy in _REMEDIES.items():
        if some := [one for one in suspects if one.kind == kind]:
            yield warning(
                "stored_values",
                f"{kind} in database {quoted(database)}",
                f"{_why(some, target)}: {', '.join(one.name for one in some)}",
                f"The upgrade leaves their rows as they are. After it, {remedy}.",
            )


def _why(suspects: Sequence[Dependent], target: Target) -> str:
    causes = sorted({_CAUSES[on.kind_of(one)] for one in behaviours(suspects)})
    return f"PostgreSQL {target.to_version} can compute them differently ({', '.join(causes)})"
