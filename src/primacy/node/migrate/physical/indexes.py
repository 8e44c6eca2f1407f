"""A physical migration's part in the check of indexes (I1), which `primacy.node.indexes` does.

`start` records how the source's libraries behave, and marks its data unless the nodes' behave alike. `verify`
and `switch` do the long part on the standby leader. The agent does the rest after the promotion.
"""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterator, Sequence
from functools import partial

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.facts import indexes as mark
from failover_agent.errors import PostgresFailed
from primacy.node import databases
from primacy.node.indexes import check, objects, origin, preview, probes, suspects
from primacy.node.indexes import dependents as on
from primacy.node.indexes.status import is_checking_indexes
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.physical.survey import Json, Source, Survey
from primacy.node.upgrade.findings import Finding, listed, warning
from primacy_base.common.cluster_status import ClusterStatus
from primacy_base.common.units import size
from primacy_base.hosts import collations

SMALL_BYTES = 64 << 20  # so much is left to the pause, if the source lacks amcheck
_DEFAULT_ORDER = f"{on.LIBC_ORDER}:{probes.DEFAULT}"


def findings(plan: PostgresPlan, source: Source, survey: Survey) -> Iterator[Finding]:
    """Announce the check, as far as that is possible before the nodes have a server to compare."""
    reasons = []
    if changed := collations.changes_here(str(plan.bin_dir), survey.collations):
        reasons.append(f"the nodes change {changed}")

    prober = probes.Prober(partial(source.as_superuser, survey.primary))
    unknown = [
        name
        for name in survey.databases
        if _DEFAULT_ORDER in _used_by_default(source, survey, name)
        and not prober.answers(name, [_DEFAULT_ORDER])
    ]
    if unknown:
        reasons.append(f"the version of the default collation is unknown in {listed(unknown)}")

    if reasons:
        lacking = [name for name, row in survey.databases.items() if "amcheck" not in row["extensions"]]
        first = f"On the source, run CREATE EXTENSION amcheck in {listed(lacking)}. " if lacking else ""
        hint = (
            f"{first}`switch` verifies them, and rebuilds the wrong ones in its pause. Until then, the nodes"
            " admit no readers. `primacy migrate verify` shows which they are."
        )
        yield warning("collation", "indexes on text", f"may be wrong here: {'; '.join(reasons)}", hint)


def _used_by_default(source: Source, survey: Survey, database: str) -> frozenset[str]:
    with source.as_superuser(survey.primary, database) as connection:
        return on.Dependence(connection).behaviours([on.DEFAULT_COLLATION])


def mark_source(plan: PostgresPlan, source: Source, survey: Survey) -> None:
    """Record the answers on which all of the source's servers agree: each may yet become its primary."""
    probers = [probes.Prober(partial(source.as_superuser, one), is_old=True) for one in survey.servers]
    answers = {}
    for database in survey.databases:
        with source.as_superuser(survey.primary, database) as connection:
            used = objects.behaviours(objects.dependents(connection))
        used |= _used_by_default(source, survey, database)  # for the indexes to come

        first, *others = (prober.answers(database, used) for prober in probers)
        agreed = {one for one in first if all(other.get(one) == first[one] for other in others)}
        answers[database] = {one: first[one] if one in agreed else "" for one in sorted(used)}

    with source.as_superuser(survey.primary) as connection:
        origin.write(
            connection, {origin.SOURCE: json.dumps(answers), mark.SETTING: mark.moving(plan.cluster)}
        )


def compare(plan: PostgresPlan, source: Source, survey: Survey) -> Json:
    """Remove the mark if this node, which has the data by now, gives all the same answers."""
    prober = probes.Prober.of(plan)
    with source.as_superuser(survey.primary) as connection:
        answers = json.loads(origin.read(connection).get(origin.SOURCE, "{}"))
        different = [
            name
            for name in survey.databases
            if name not in answers
            or probes.changed(answers[name], answers[name], prober.answers(name, answers[name]))
        ]
        if not different:
            origin.write(connection, {mark.SETTING: ""})
    return {"different": different}


def verify(plan: PostgresPlan) -> Json:
    """Verify the suspects on this standby. Raises MigrationFailed if the switch could not make them right."""
    try:
        written = origin.Origin(plan)
        found = suspects.find(plan, written)
        if not written.state and (names := _names([*found.indexes, *found.partitions])):
            hint = "Repeat `primacy migrate start --physical --from SOURCE`."
            raise MigrationFailed(
                "NotReady", f"`start` has not compared what {listed(names)} depend on", hint
            )
        seen = preview.take(plan, found)
    except PostgresFailed as error:
        hint = "Remove the cause, and repeat the command once all nodes stream."
        if isinstance(error.__cause__, preview.CONFLICTS):
            hint = "Replay cancels the check. Set max_standby_streaming_delay: -1 in postgresql_settings."
        raise MigrationFailed("NotReady", f"the indexes cannot be verified: {error.args[0]}", hint) from None

    if seen.obstacles:
        hint = (
            "Correct these rows on the source, as docs/how-to/indexes.md shows. Or move without --physical."
        )
        raise MigrationFailed("CheckFailed", f"as the nodes compare text, {listed(seen.obstacles)}", hint)
    if _bytes(seen.without_amcheck) > SMALL_BYTES:
        lacking = sorted({index.database for index in seen.without_amcheck})
        hint = "On the source's primary, run CREATE EXTENSION amcheck in each of them."
        raise MigrationFailed("NotReady", f"these databases lack amcheck: {listed(lacking)}", hint)

    return {
        "checked": len(seen.right),
        "to_rebuild": _names(seen.to_rebuild),
        "unchecked": found.unchecked,
        "notes": list(_notes(seen, found.unchecked)),
    }


def _notes(seen: preview.Preview, unchecked: list[str]) -> Iterator[str]:
    if names := listed(_names(seen.to_rebuild)):
        yield f"The pause includes rebuilding these, from about {size(_bytes(seen.to_rebuild))}: {names}."
    if names := listed(_names(seen.without_amcheck)):
        yield f"The source lacks amcheck, so the pause includes verifying {names}."
    if names := ", ".join(unchecked):
        yield f"The nodes may compute the values of these differently, and nothing checks them: {names}."


def _names(some: Sequence[suspects.Index | suspects.Partition]) -> list[str]:
    return sorted(map(check.name_of, some))


def _bytes(some: Sequence[suspects.Index]) -> int:
    return sum(index.size_bytes for index in some)


def to_rebuild_on_source(plan: PostgresPlan) -> list[str]:
    """Return the commands for the indexes that may be wrong there, now that this cluster has written them."""
    try:
        written = origin.Origin(plan)
        indexes = suspects.find(plan, written).indexes if written.state.startswith(mark.MOVING) else []
    except PostgresFailed:  # nothing may keep the clients from returning
        return ["reindexdb --all"]
    if written.state == mark.moving(plan.cluster):
        return []  # it has not written
    return [shlex.join(("psql", "-d", one.database, "-c", f"REINDEX INDEX {one.name}")) for one in indexes]


def require_checked(status: ClusterStatus) -> None:
    """Refuse to end the migration before the primary has admitted clients."""
    if is_checking_indexes(status) or status["rule"] == "await-indexes":
        raise MigrationFailed("NotReady", "the indexes are being checked", "Repeat the command afterwards.")


def forget_source(connection: databases.Connection) -> None:
    """Remove the migration's records. Raises psycopg.Error."""
    origin.write(connection, {origin.SOURCE: "", mark.SETTING: ""})
