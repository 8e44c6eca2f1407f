"""What must be true of every history of a pair, besides what must be true of each of its clusters."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from dataclasses import replace
from itertools import pairwise
from typing import Any

from failover_agent.core.model import Fork
from failover_agent.core.replication import lsn
from tests.sim import checkers
from tests.sim.checkers import Anomaly, UnusableHistory
from tests.sim.history import History
from tests.sim.regions.history import Crossing, Order, PairHistory

FORWARDED_S = 2.0  # an order reaches the lease holder within this time
LASTS_S = 21.0  # a write permission, on the slowest clock
READS_TO_TELL = 6  # of the witness by a detached cluster: it has written the witness by then


def _unkept(h: PairHistory, cluster: str) -> tuple[float, float]:
    """Return the span in which `cluster` may write, although its partner was told that it is gone (X6).

    It was the operator's part to keep it from the witness, until the partner had the chance to write that.
    """
    partner = next(name for name in h.clusters if name != cluster)
    if partner not in h.alone:
        return (math.inf, math.inf)
    at, as_writer = h.alone[partner]
    ordered = min(o.begin for o in h.orders if o.cluster == partner and o.says_gone)
    chances = [r.at for r in h.reads if r.cluster == partner and r.at > at and r.is_reliable]
    told = min(chances[READS_TO_TELL:], default=math.inf)
    reads = (r for r in h.reads if r.cluster == cluster and r.is_attached and not r.has_ended)
    times = [r.at for r in reads if ordered <= r.at < told] + ([at] if as_writer else [])
    return (min(times), max(times) + LASTS_S) if times else (math.inf, math.inf)


def _as_one(h: PairHistory) -> History:
    """Merge the windows and acknowledgements of both clusters, for as long as only one may write."""
    until, spans = h.parted_at, {name: _unkept(h, name) for name in h.clusters}
    for o in h.orders:
        first, last = spans[o.cluster]
        takes_over = o.step == "takeover" and o.words["accept_loss"]
        if not h.has_witness and (takes_over or o.says_gone):
            until = min(until, o.begin)  # it is the operator who makes sure that the writer has stopped
        elif takes_over and first <= o.end and o.begin <= last - LASTS_S:
            until = min(until, max(o.begin, first))  # the witness, which knew nothing, gave it a later term
    both = History(0, "", 0.0, 0, ())
    for name, own in h.clusters.items():
        first, last = spans[name]
        windows = (x for x in own.windows if x.begin < until and not first <= min(x.end, until) <= last)
        acks = (x for x in own.acks if x.at < until and not first <= x.at <= last)
        both.windows += [replace(x, node=f"{name}.{x.node}") for x in windows]
        both.acks += [replace(x, node=f"{name}.{x.node}") for x in acks]
    return both


def no_two_regions_write(h: PairHistory) -> list[str]:
    """No two nodes of the pair can acknowledge at once, nor an older line after a newer one (X1, X2).

    A writer that detaches alone goes on with its line: the operator gave up that of an unseen takeover (X6).
    """
    both = _as_one(h)
    ends = [-math.inf, *sorted(at for at, as_writer in h.alone.values() if as_writer), math.inf]
    parts = (replace(both, acks=[x for x in both.acks if a <= x.at < b]) for a, b in pairwise(ends))
    mixed = [found for part in parts for found in checkers.acknowledgements_of_one_line_never_mix(part)]
    return checkers.no_two_writers(both) + mixed[:1]


def a_region_switchover_loses_nothing(h: PairHistory) -> list[str]:
    """Unless the new writer, in async mode, failed over locally before its first promotion (X2, S9)."""
    return [
        f"{c}" for c in h.crossings if c.how == "switchover" and c.missing and (c.is_leader or not c.is_async)
    ]


def a_region_switchover_rewinds_nothing(h: PairHistory) -> list[str]:
    spans = [q for q in h.quiet if q.what == "switchover"]
    return [f"{r} in {q}" for q in spans for r in h.replaced if q.begin <= r.at <= q.end]


def only_an_operator_accepts_a_loss(h: PairHistory) -> list[str]:
    """Each takeover and each detach follows an order to that very cluster."""
    return [
        f"{c}"
        for c in h.crossings
        if c.how != "switchover"
        and not any((o.cluster, o.step) == (c.cluster, c.how) and o.begin < c.at for o in h.orders)
    ]


def the_reported_loss_is_right(h: PairHistory) -> list[str]:
    """A takeover names the position at which its term began, and no more lost bytes than there were."""
    found = []
    for o in h.orders:
        told = o.answer or {}
        loss = told.get("loss")
        if o.step != "takeover" or not told.get("changed") or not isinstance(loss, Mapping):
            continue
        began = (c for c in h.crossings if (c.cluster, c.term) == (o.cluster, told["term"]))
        found += [f"{o} and {c}" for c in began if not _is_right(h, o, loss, c)]
    return found


def _is_right(h: PairHistory, order: Order, loss: Mapping[str, Any], crossing: Crossing) -> bool:
    if not loss:  # the term had begun already
        return crossing.begun_at < order.begin + FORWARDED_S
    new = {p.timeline for p in h.clusters[order.cluster].promotions if p.at >= crossing.at}
    theirs = (w for name, own in h.clusters.items() if name != order.cluster for w in own.writes)
    ends = [w.item.lsn for w in theirs if w.at <= order.end and w.item.timeline not in new]
    most = (
        max(crossing.fork.lsn, crossing.partner_lsn, *ends) - crossing.fork.lsn if h.has_witness else math.inf
    )
    return Fork(loss["timeline"], lsn.parse(loss["lsn"])) == crossing.fork and (loss["bytes"] or 0) <= most


def a_takeover_keeps_what_was_archived(h: PairHistory) -> list[str]:
    """Unless S3 failed, or a local failover came between the replay and the promotion (X9)."""
    return [f"{r}" for r in h.replays if r.left and r.is_due and r.crossing.is_leader]


def no_abandoned_timeline_is_replayed(h: PairHistory) -> list[str]:
    return [f"{r}" for r in h.replays if r.abandoned]


def timelines_are_not_shared(h: PairHistory) -> list[str]:
    """No timeline ID is used in both clusters (X4)."""
    first, second = ({p.timeline: p for p in own.promotions} for own in h.clusters.values())
    return [f"{first[number]} and {second[number]}" for number in sorted(first.keys() & second.keys())]


def timelines_are_reserved(h: PairHistory) -> list[str]:
    """The lease names a timeline before a node begins it, because the partner may follow at once (N2, X4)."""
    found = []
    for name, own in h.clusters.items():
        for promotion in own.promotions:
            items = [write.item for write in own.writes if write.at <= promotion.at]
            was_paired = all(item.is_paired for item in items if item.epoch >= promotion.epoch - 1)
            if was_paired and all(item.highest_timeline < promotion.timeline for item in items):
                found.append(f"{name}: {promotion}")
    return found


def one_loss_makes_no_gap(h: PairHistory) -> list[str]:
    """The writer's gate stays open while only the witness, the peering or the standby cluster is lost."""
    return [
        f"{q}"
        for q in h.quiet
        if q.what == "one is lost"
        and not any(x.begin <= q.begin and q.end <= x.end for x in h.clusters[q.cluster].windows)
    ]


def a_region_switchover_leaves_a_writer(h: PairHistory) -> list[str]:
    """After a switchover to a weakened standby cluster, one of the two accepts writes."""
    windows = [x for own in h.clusters.values() for x in own.windows]
    spans = (q for q in h.quiet if q.what == "weakened")
    return [f"{q}" for q in spans if not any(x.begin <= q.end <= x.end for x in windows)]


def orders_succeed_without_faults(h: PairHistory) -> list[str]:
    found = []
    for q in (q for q in h.quiet if q.what not in ("one is lost", "weakened")):
        given: Order = next(o for o in h.orders if o.begin >= q.begin)
        if not (given.answer or {}).get("changed") or given.end > q.end:
            found.append(f"{given}")
    return found


CHECKS: tuple[Callable[[PairHistory], list[str]], ...] = (
    no_two_regions_write,
    a_region_switchover_loses_nothing,
    a_region_switchover_rewinds_nothing,
    a_region_switchover_leaves_a_writer,
    only_an_operator_accepts_a_loss,
    the_reported_loss_is_right,
    a_takeover_keeps_what_was_archived,
    no_abandoned_timeline_is_replayed,
    timelines_are_not_shared,
    timelines_are_reserved,
    one_loss_makes_no_gap,
    orders_succeed_without_faults,
)


def judge_pair(h: PairHistory) -> list[Anomaly]:
    """Return every anomaly of the pair and of each cluster. Raises UnusableHistory."""
    found = [Anomaly(check.__name__, what) for check in CHECKS for what in check(h)]
    for name, own in h.clusters.items():
        found += [
            Anomaly(check.__name__, f"{name}: {what}") for check in checkers.CHECKS for what in check(own)
        ]
    if not found and not any(own.acks for own in h.clusters.values()):
        raise UnusableHistory("no write was acknowledged in either cluster")
    return found
