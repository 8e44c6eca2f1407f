"""Looks for an extraction's names before the restore, which may take hours.

Only the restored data can tell that a name is wrong: the object may have been renamed, or dropped later than
the search reaches. So the findings are warnings.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import cache
from typing import Any

from failover_agent.errors import AgentError
from primacy.node.backup.extract import archive, drops, names, selection
from primacy.node.backup.repository import Repository
from primacy.node.backup.settings import Settings

SEARCH_S = 30.0  # for drops; it delays the restore
KINDS = {"database": {"database"}, "schema": {"schema"}, "table": set(drops.KINDS.values())}
Drops = Callable[[], Sequence[drops.Drop]]


def doubts(
    settings: Settings, plan: Mapping[str, Any], database: str, tables: Sequence[str], schemas: Sequence[str]
) -> list[str]:
    """Return a warning for each name that will probably fail. `plan` is that of `archive.plan`."""
    if plan.get("stanza", settings.stanza) != settings.stanza:  # another generation's objects have other OIDs
        return []

    typed = {"table": tables, "schema": schemas}
    try:
        return list(_doubts(settings, plan, database, typed))
    except AgentError as error:
        return [f"the names could not be checked: {error.args[0]}"]


def existing(settings: Settings, database: str, tables: Sequence[str]) -> list[str]:
    """Return those of the tables that the cluster has now."""
    databases = {(name,) for _, name in archive.query_rows(settings, "postgres", archive.DATABASES)}
    matches, is_meant = names.search(database, databases)
    if not (is_meant and tables):
        return []
    present = {tuple(row[:-1]) for row in archive.query_rows(settings, matches[0][0], selection.RELATIONS)}
    return sorted({names.shown(name) for one in tables for name in names.search(one, present)[0]})


def _doubts(
    settings: Settings, plan: Mapping[str, Any], database: str, typed: Mapping[str, Sequence[str]]
) -> Iterator[str]:
    @cache
    def later_drops() -> list[drops.Drop]:
        return archive.drops_after(settings, plan, SEARCH_S)

    existing = {(name,) for _, name in archive.query_rows(settings, "postgres", archive.DATABASES)}
    backed_up = {(name,) for name in Repository(settings).databases(plan["backup"])}
    databases = _candidates("database", [database], {*existing, *backed_up}, later_drops)
    if doubt := _doubt("database", database, databases):
        yield doubt
        return

    database_name = names.matching("database", database, databases)[0]
    (name,) = database_name
    if database_name not in existing:
        if any(typed.values()):
            yield f"--table and --schema cannot be checked, because the cluster has no database {name!r} now."
        return

    def drops_in_database() -> list[drops.Drop]:
        return [drop for drop in later_drops() if drop.database == name]

    for kind, query in (("table", selection.RELATIONS), ("schema", selection.SCHEMAS)):
        if typed[kind]:
            present = {tuple(row[:-1]) for row in archive.query_rows(settings, name, query)}
            candidates = _candidates(kind, typed[kind], present, drops_in_database)
            yield from filter(None, (_doubt(kind, one, candidates) for one in typed[kind]))


def _candidates(kind: str, typed: Sequence[str], present: set[names.Name], later: Drops) -> set[names.Name]:
    """Add the dropped names if a typed one matches nothing. Only then is the WAL read."""
    if all(names.search(one, present)[0] for one in typed):
        return present
    losses = (loss for drop in later() for loss in drop.losses)
    return present | {names.parsed(loss.name) for loss in losses if loss.kind in KINDS[kind]}


def _doubt(kind: str, typed: str, candidates: Collection[names.Name]) -> str:
    matches, is_meant = names.search(typed, candidates)
    if is_meant:
        return ""
    what = "ambiguous" if matches else "neither in the cluster nor among the first drops after the target"
    return f"the {kind} {typed!r} is {what}. {names.advice(typed, candidates)}".strip()
