"""When a node's own promotion counts (N2); each pair differs in the field that decides."""

from __future__ import annotations

from failover_agent.core.failover.promotion import (
    OwnPromotion,
    Promotion,
    PromotionStatus,
    TimelineStart,
    from_records,
    promotion_status,
    to_record,
)
from failover_agent.core.model import Unknown

BEGAN = TimelineStart(2, 500, "a")
OWN = OwnPromotion(7, 1, BEGAN)
RECORDED = {7: Promotion(7, "db1", BEGAN), 8: Promotion(8, "db2", TimelineStart(3, 900, "b"))}


def judged(
    own: OwnPromotion | None = OWN,
    timeline: int = 2,
    epoch: int = 8,
    history: object = RECORDED,
    last_holder: str = "db2",
) -> PromotionStatus:
    return promotion_status(own, "db1", timeline, epoch, last_holder, history)  # type: ignore[arg-type]


def test_a_recorded_promotion_that_others_built_on_counts() -> None:
    assert judged() is PromotionStatus.IN_LINE
    assert judged(own=None, history={}) is PromotionStatus.IN_LINE


def test_a_promotion_that_the_history_does_not_name_is_abandoned() -> None:
    assert judged(history={8: RECORDED[8]}) is PromotionStatus.ABANDONED
    assert judged(own=OwnPromotion(7, 1, None)) is PromotionStatus.ABANDONED
    assert (
        judged(own=OwnPromotion(7, 1, TimelineStart(2, 500, "another record"))) is PromotionStatus.ABANDONED
    )
    assert judged(history={**RECORDED, 7: Promotion(7, "db2", BEGAN)}) is PromotionStatus.ABANDONED


def test_two_promotions_to_one_timeline_number_leave_only_the_later() -> None:
    """The counter-example: both are timeline 2 from the same fork, and look alike to pg_rewind."""
    twin = {**RECORDED, 8: Promotion(8, "db2", TimelineStart(2, 500, "b"))}

    assert judged(history=twin) is PromotionStatus.ABANDONED


def test_no_promotion_is_judged_by_an_unreadable_or_unwritten_history() -> None:
    assert judged(history=Unknown("cut")) is PromotionStatus.UNJUDGED
    assert judged(epoch=9) is PromotionStatus.UNJUDGED


def test_the_last_promotion_of_the_cluster_needs_no_record() -> None:
    assert judged(epoch=7, history={}) is PromotionStatus.IN_LINE
    assert judged(epoch=8, history={}) is PromotionStatus.ABANDONED


def test_a_node_that_claimed_again_and_died_before_it_was_promoted_is_in_line() -> None:
    meant = OwnPromotion(7, 1, None)

    assert judged(own=meant, history={}, last_holder="db1") is PromotionStatus.IN_LINE
    assert judged(own=meant, history={}, last_holder="db2") is PromotionStatus.ABANDONED
    assert judged(own=meant, history={8: RECORDED[8]}, last_holder="db1") is PromotionStatus.ABANDONED
    assert judged(own=meant, history=Unknown("cut"), last_holder="db1") is PromotionStatus.UNJUDGED


def test_a_promotion_that_never_came_to_pass_is_none() -> None:
    meant = OwnPromotion(7, 1, None)

    assert judged(own=meant, timeline=1, history={}) is PromotionStatus.IN_LINE
    assert judged(own=meant, timeline=2, history={}) is PromotionStatus.ABANDONED
    assert judged(own=meant, timeline=0, history={}) is PromotionStatus.ABANDONED


def test_a_history_entry_is_read_back_as_written() -> None:
    assert from_records({"history#7": to_record(RECORDED[7])}) == {7: RECORDED[7]}


def test_one_unreadable_entry_makes_the_history_unknown() -> None:
    assert isinstance(
        from_records({"history#7": to_record(RECORDED[7]), "history#8": {"node": "db1"}}), Unknown
    )
