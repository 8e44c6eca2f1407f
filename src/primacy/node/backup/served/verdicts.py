"""Corrects the planner's answer by the record of who served when. Pure."""

from __future__ import annotations

from dataclasses import replace

from primacy.node.backup.catalog import Catalog
from primacy.node.backup.restore import planner
from primacy.node.backup.restore.archived_wal import Reader
from primacy.node.backup.restore.plan import Plan, Refusal
from primacy.node.backup.restore.targets import Target
from primacy.node.backup.restore.times import from_seconds, show
from primacy.node.backup.served.periods import Period, Served

INCOMPLETE = "may lack commits and the rows of unlogged tables"


def corrected(served: Served, version: Catalog, outcome: Plan | Refusal, read: Reader) -> Plan | Refusal:
    """Refuse a time at which another server had the clients. Any other target names a place in this WAL."""
    target = outcome.target
    if target.kind == "time" and (publisher := served.publisher_at(target.number)):
        return _of_publisher(served, version, outcome, publisher, read)
    if isinstance(outcome, Plan):
        if partner := _lacked_term(served, version, outcome):
            return _of_lacked_term(outcome, partner)
        return replace(outcome, doubt=_doubt(served, outcome.until_us()))
    if target.kind == "time":
        return _in_pair(served, version, outcome, read)
    return outcome


def describe(period: Period) -> str:
    if not period.stanza:
        return f"the source of the migration of {', '.join(period.databases)}"
    return f"generation {period.generation}"


def _doubt(served: Served, time_us: int) -> str:
    if publisher := served.publisher_at(time_us):
        return f"at {show(time_us)}, {describe(publisher)} had the clients, so this copy {INCOMPLETE}"
    if served.is_unknown(time_us):
        return (
            f"the backups do not record which side of a migration had the clients at {show(time_us)}. If it"
            f" was the other one, this copy {INCOMPLETE}"
        )
    return ""


def _lacked_term(served: Served, version: Catalog, plan: Plan) -> Period | None:
    """Return the partner's term that has the plan's time, if the plan's WAL does not run through it.

    A deposed writer may archive a later record, such as a checkpoint, and so seems to cover that time.
    """
    period = served.at(plan.target.number) if plan.target.kind == "time" else None
    line = version.lines.get(plan.timeline)
    if period is None or line is None or not served.is_partners(period) or not period.timeline:
        return None
    return None if line.includes(period.timeline) else period


def _of_lacked_term(plan: Plan, partner: Period) -> Plan | Refusal:
    """Only warn if this WAL continues in that term: the record may lack this cluster's next one."""
    why = _was_writer(partner)
    if plan.target.timeline or plan.time_us >= partner.since_us:
        return replace(plan, doubt=f"{why}, and this copy lacks its commits")
    anyway = Target("lsn", plan.end_lsn, timeline=plan.timeline)
    return Refusal(plan.target, why, None, is_partners=True, elsewhere=partner, anyway=anyway)


def _was_writer(partner: Period) -> str:
    return f"the partner {partner.cluster} was the writer then, since {show(partner.since_us)}"


def _of_publisher(
    served: Served, version: Catalog, outcome: Plan | Refusal, publisher: Period, read: Reader
) -> Refusal:
    target = outcome.target
    why = f"{describe(publisher)} had the clients then"
    anyway = Target("lsn", outcome.end_lsn, timeline=outcome.timeline) if isinstance(outcome, Plan) else None

    edges = []
    for period, _ in served.spans():
        if period.stanza == served.stanza:
            edges.append(period.since_us)
        elif served.publisher_at(period.since_us - 1) is None:
            edges.append(period.since_us - 1)
    edges.sort(key=lambda edge: abs(edge - target.number))
    candidates = (Target("time", edge) for edge in edges)
    nearest = next((one for one in candidates if isinstance(planner.plan(version, one, read), Plan)), None)
    return Refusal(target, why, nearest, elsewhere=publisher, anyway=anyway)


def _in_pair(served: Served, version: Catalog, refusal: Refusal, read: Reader) -> Refusal:
    """Name the partner only for a time that it may have, so that two refusals never lead to each other."""
    time_us = refusal.target.number
    if refusal.nearest and (refusal.nearest.kind, refusal.nearest.number) == ("time", time_us):
        return _on_other_timeline(served, version, refusal, refusal.nearest, read)

    period = served.at(time_us)
    following = served.after(time_us)
    is_followed_by_partner = following is not None and served.is_partners(following)
    if period and served.is_partners(period):
        return replace(refusal, why=_was_writer(period), where="", is_partners=True, elsewhere=period)
    if period is None and (
        is_followed_by_partner or not version.backups or (following and following.follows_partner)
    ):
        return _before_first_term(served, refusal, following if is_followed_by_partner else None)
    if not (refusal.is_partners or refusal.where):
        return refusal

    if period and period.follows_partner and not _is_backed_up(version, period, time_us):
        why = (
            f"this cluster became the writer at {show(period.since_us)}, and its first backup since then had"
            " not ended"
        )
        return replace(refusal, why=why)
    if refusal.where == "early":
        return refusal
    if not (is_followed_by_partner or refusal.is_partners):
        is_paired = period is None or period.term or period.follows_partner
        return replace(refusal, is_partners=True, elsewhere=served.partner) if is_paired else refusal

    last = planner.last_before(version, time_us, read) or refusal.nearest
    if following and is_followed_by_partner:
        why = (
            f"this cluster's archived WAL ends before it, and the partner {following.cluster} became the"
            f" writer only at {show(following.since_us)}"
        )
        return replace(refusal, why=why, where="", nearest=last)
    why = (
        "this cluster's archived WAL ends before it, and the record lacks when the partner became the writer"
    )
    return replace(refusal, why=why, nearest=last, elsewhere=served.partner)


def _on_other_timeline(
    served: Served, version: Catalog, refusal: Refusal, other: Target, read: Reader
) -> Refusal:
    """Offer the timeline that has the time, unless it had been abandoned for the partner's by then."""
    plan = planner.plan(version, other, read)
    partner = _lacked_term(served, version, plan) if isinstance(plan, Plan) else None
    if partner is None:
        return refusal
    return Refusal(
        refusal.target, _was_writer(partner), None, is_partners=True, elsewhere=partner, anyway=other
    )


def _before_first_term(served: Served, refusal: Refusal, partners: Period | None) -> Refusal:
    partner = partners or served.partner
    if partner is None:
        return refusal
    why = f"the partner {partner.cluster} was the writer before this cluster's first term with backups"
    return replace(refusal, why=why, is_partners=True, elsewhere=replace(partner, is_certain=True))


def _is_backed_up(version: Catalog, period: Period, time_us: int) -> bool:
    return any(period.since_us <= from_seconds(backup.ended) <= time_us for backup in version.backups)
