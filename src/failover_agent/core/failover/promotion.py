"""Decide whether a node's own promotion is part of the cluster's history (N2).

Two stalled promotions can create timelines with the same number and identical history files, which PostgreSQL
and pg_rewind cannot tell apart. So DynamoDB records every promotion under its epoch, with a digest of its
first WAL record. A node whose promotion is not in that history is cloned.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum

from failover_agent.core.model import Unknown

HISTORY = "history#"  # key prefix in the lease store, followed by the epoch


@dataclass(frozen=True, slots=True)
class TimelineStart:
    """The start of a timeline: where its parent ended, and a digest of its first record."""

    timeline: int
    fork: int
    digest: str


@dataclass(frozen=True, slots=True)
class Promotion:
    epoch: int
    node: str
    began: TimelineStart


@dataclass(frozen=True, slots=True)
class OwnPromotion:
    """This node's record of its own promotion. `began` is None until the promotion is seen to complete."""

    epoch: int
    from_timeline: int
    began: TimelineStart | None = None


class PromotionStatus(Enum):
    IN_LINE = "in line"
    ABANDONED = "abandoned"  # the cluster continued without it
    UNJUDGED = "unjudged"  # the history that decides cannot be read, or is not written yet


def promotion_status(
    own: OwnPromotion | None,
    me: str,
    timeline: int,
    lease_epoch: int,
    last_holder: str,
    history: Mapping[int, Promotion] | Unknown,
    *,
    follows: bool = False,
) -> PromotionStatus:
    """Classify `own`. `timeline` is this node's (0: unknown); the epoch and holder are the cluster's.

    `follows`: it is a standby cluster, whose epoch will have no promotion.
    """
    if own is None or own.epoch >= lease_epoch:
        return PromotionStatus.IN_LINE  # there was no later claim
    if 0 < timeline <= own.from_timeline:
        return PromotionStatus.IN_LINE  # it was intended but never happened
    if isinstance(history, Unknown):
        return PromotionStatus.UNJUDGED

    if last_holder == me and all(epoch <= own.epoch for epoch in history):
        # The later claim is its own, made while in line, and no node was promoted since. Otherwise the only
        # candidate, if killed in two consecutive epochs before recording its promotion, would never claim.
        return PromotionStatus.IN_LINE
    if own.began is None or history.get(own.epoch) != Promotion(own.epoch, me, own.began):
        return PromotionStatus.ABANDONED
    later = [p for p in history.values() if p.epoch > own.epoch]
    if any(p.began.timeline <= own.began.timeline for p in later):
        return PromotionStatus.ABANDONED  # a successor began where ours did, without ours

    history_is_complete = follows or lease_epoch in history
    return PromotionStatus.IN_LINE if history_is_complete else PromotionStatus.UNJUDGED


def to_record(promotion: Promotion) -> dict[str, str]:
    began = promotion.began
    return {
        "node": promotion.node,
        "timeline": str(began.timeline),
        "fork": str(began.fork),
        "digest": began.digest,
    }


def from_records(records: Mapping[str, Mapping[str, str]] | Unknown) -> dict[int, Promotion] | Unknown:
    """Parse the history's entries, by epoch. It is unknown if one of them is unreadable."""
    if isinstance(records, Unknown):
        return records
    history = {}
    for key, record in records.items():
        try:
            epoch = int(key.removeprefix(HISTORY))
            began = TimelineStart(int(record["timeline"]), int(record["fork"]), record["digest"])
            history[epoch] = Promotion(epoch, record["node"], began)
        except (KeyError, ValueError) as error:
            return Unknown(f"{key} of the history cannot be read: {error!r}")
    return history
