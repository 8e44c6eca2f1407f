"""Every checker finds the anomaly it is named for, in the smallest history, and nothing in its clean twin."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

import pytest

from failover_agent.core.model import Holder, LeaseItem, Mode, SyncSet
from tests.sim import checkers as c
from tests.sim import pause_checks as pauses
from tests.sim import work_checks as slow
from tests.sim.history import (
    Ack,
    AtEnd,
    ClaimLanded,
    ClaimSent,
    Cloned,
    Death,
    DiscardedRead,
    FenceSeen,
    HandoverOrdered,
    History,
    LeaseResumed,
    LeaseWrite,
    Mistake,
    ModeOrdered,
    NodeAtEnd,
    PauseOrdered,
    Phase,
    PlannedHandover,
    Promised,
    Promotion,
    ReadersMoved,
    RewindDue,
    SickPrimary,
    Sighting,
    Window,
    Work,
    WritesDue,
)

TTL_S = 6.0
PROMOTING = Work("db2", "promotion", begin=10, advanced_at=80, seen_at=80)
BROKEN_OFF = replace(PROMOTING, stopped_by="promote", stopped_at=80, had_lease=True)


def item(epoch: int, holder: str, token: str, offered_to: str = "") -> LeaseItem:
    who = Holder(holder, f"i-{holder}", "n") if holder else None
    return LeaseItem("c", "s", who, epoch, token, TTL_S, 1, 1000, offered_to=offered_to, mode="quorum")


SYNC = SyncSet(("db2", "db3"), 1, 4)


def claim(by: str, epoch: int, sealed: tuple[str, ...], **changes: object) -> ClaimLanded:
    """Over a lease of db1 in which db2 and db3 vouch for commits."""
    before = item(epoch - 1, "db1", "t").but(sync=SYNC, may_claim=("db1", "db2", "db3"), **changes)
    return ClaimLanded(9, by, 8.9, before, item(epoch, by, "new"), sealed, (), False)


SEALABLE = item(1, "db1", "missed").but(sync=SYNC)


def write(at: float, by: str, epoch: int, holder: str, offered_to: str = "") -> LeaseWrite:
    return LeaseWrite(at, by, item(epoch, holder, f"{by}{at}", offered_to), at - 0.01)


def in_mode(mode: Mode, of: LeaseWrite) -> LeaseWrite:
    return replace(of, item=of.item.but(mode=mode))


def _pause_and(h: History, then: LeaseWrite) -> None:
    h.pauses_ordered.append(PauseOrdered(7.5, "db2", pause=True))
    h.writes += [paused(write(9, "db2", 2, "db2")), then]


def paused(of: LeaseWrite) -> LeaseWrite:
    return replace(of, item=of.item.but(paused=SINCE))


SINCE = "2026-11-29T14:52:29Z"
STANDBY = NodeAtEnd("db2", "standby", False, True, "db1", True, (), "following")
PRIMARY = NodeAtEnd("db1", "primary", True, False, "", True, (), "serve")


def clean() -> History:
    """db1 holds, serves, is lost; db2 takes over when it may."""
    h = History(1, "quorum", TTL_S, 100, ("db1", "db2"))
    h.writes = [write(0, "db1", 1, "db1"), write(1, "db1", 1, "db1"), write(7.1, "db2", 2, "db2")]
    h.windows = [Window("db1", 1, 0.1, 6.0), Window("db2", 2, 7.3, 20.0)]
    h.acks = [Ack(1.5, "db1", 1, 1, 1010, 1.4), Ack(7.5, "db2", 2, 2, 1030, 7.4)]
    h.landed = [claim("db2", 2, ("db2", "db3"))]
    h.suspect_after_s = 2.5
    h.waits_for_fences, h.fences = True, [FenceSeen(7.15, "db2", "db1", True)]
    h.claims = [ClaimSent(7.09, "db2", 2, 0, (), False)]
    h.promotions = [Promotion(7.2, "db2", 2, 2, 2, 0, False, (), False)]
    h.phases = [Phase("safety", 0, 10), Phase("liveness", 10, 15), Phase("calm", 15, 20)]
    end = AtEnd("liveness", 15, True, 5.0, (PRIMARY, STANDBY), (("rtb-a", "db1"),), 2)
    h.ends = [replace(end, phase="safety"), end]
    return h


def test_the_clean_history_is_clean() -> None:
    assert c.judge(clean()) == []


def _late_ack(h: History) -> None:
    h.acks.append(Ack(7.4, "db1", 3, 1, 1020, 1.6))


def _mixed(h: History) -> None:
    h.acks.append(Ack(7.6, "db1", 3, 1, 1020, 1.6))


SEEN_ON_DB3 = DiscardedRead(Sighting(1.7, "db3", 1, 1020, 1), 2, is_admitted_again=False)


def _readers_taken(h: History) -> None:
    h.sick_primaries.append(SickPrimary("db1", 2, 5))
    h.reader_moves.append(ReadersMoved(3, "db1", "db1"))


def _end(h: History, node: NodeAtEnd, *, whole: bool = True) -> None:
    h.ends[1] = replace(h.ends[1], whole=whole, nodes=(PRIMARY, node))


CASES: dict[str, tuple[Callable[[History], list[str]], Callable[[History], object]]] = {
    "two windows share an instant": (
        c.no_two_writers,
        lambda h: h.windows.append(Window("db1", 1, 7.29, 7.31)),
    ),
    "an old line is acknowledged late": (c.acknowledgements_of_one_line_never_mix, _mixed),
    "an answer after the lease": (c.no_acknowledgement_after_the_lease, _late_ack),
    "an epoch goes back": (c.epochs_only_grow, lambda h: h.writes.append(write(9, "db1", 1, "db1"))),
    "two holders in one epoch": (
        c.one_holder_per_epoch,
        lambda h: h.writes.append(write(9, "db1", 2, "db1")),
    ),
    "a claim before its time": (
        c.no_claim_before_its_time,
        lambda h: h.writes.append(write(9, "db1", 3, "db1")),
    ),
    "a claim by seals over another token than the one that was missed": (
        c.no_claim_before_its_time,
        lambda h: h.writes.insert(2, replace(write(6.9, "db1", 1, "db1"), item=SEALABLE)),
    ),
    "a claim against an offer": (
        c.no_claim_against_an_offer,
        lambda h: h.writes.extend([write(9, "db2", 2, "", "db2"), write(10, "db1", 3, "db1")]),
    ),
    "a claim against a promise": (
        c.promises_are_kept,
        lambda h: h.promises.append(Promised(2, 2.01, "db2", "db1", 1, TTL_S)),
    ),
    "a promotion against a promise": (
        c.promises_are_kept,
        lambda h: h.promises.append(Promised(7.15, 7.16, "db2", "db1", 1, TTL_S)),
    ),
    "a claim with a seal too few": (
        c.no_claim_without_seals,
        lambda h: h.landed.append(claim("db2", 3, ("db2",))),
    ),
    "a claim by who may not": (
        c.no_claim_without_seals,
        lambda h: h.landed.append(claim("db4", 3, ("db2", "db3"))),
    ),
    "a claim by who is not sealed": (
        c.no_claim_without_seals,
        lambda h: h.landed.append(claim("db2", 3, ("db3", "db4"))),
    ),
    "a seal that does not cut": (
        c.no_claim_without_seals,
        lambda h: h.landed.append(replace(h.landed[0], still_fed=("db3",))),
    ),
    "a claim from too far behind": (
        c.no_stale_claim,
        lambda h: h.claims.append(ClaimSent(9, "db1", 3, 101, (), False)),
    ),
    "a claim where a better node was heard": (
        c.no_stale_claim,
        lambda h: h.claims.append(ClaimSent(9, "db1", 3, 0, ("db2",), False)),
    ),
    "readers in a promotion": (
        c.readers_end_before_a_promotion,
        lambda h: h.promotions.append(Promotion(9, "db1", 3, 3, 3, 1, False, (), False)),
    ),
    "an open gate in a promotion": (
        c.readers_end_before_a_promotion,
        lambda h: h.promotions.append(Promotion(9, "db1", 3, 3, 3, 0, True, (), False)),
    ),
    "a promotion beside a machine that runs": (
        c.fenced_before_a_promotion,
        lambda h: setattr(h, "fences", [FenceSeen(7.15, "db2", "db1", False)]),
    ),
    "a fence after the promotion": (
        c.fenced_before_a_promotion,
        lambda h: setattr(h, "fences", [FenceSeen(7.25, "db2", "db1", True)]),
    ),
    "a fence before the claim": (
        c.fenced_before_a_promotion,
        lambda h: setattr(h, "fences", [FenceSeen(7.0, "db2", "db1", True)]),
    ),
    "a handover that loses": (
        c.a_handover_loses_nothing,
        lambda h: h.promotions.append(Promotion(9, "db1", 3, 3, 3, 0, False, (2,), True)),
    ),
    "a takeover that loses": (
        c.nothing_acknowledged_is_lost,
        lambda h: h.promotions.append(Promotion(9, "db2", 3, 3, 2, 0, False, (2,), False)),
    ),
    "another mode that nobody ordered": (
        c.modes_are_ordered,
        lambda h: h.writes.append(in_mode("async", write(9, "db2", 2, "db2"))),
    ),
    "a pause that nobody ordered": (
        pauses.pauses_are_ordered,
        lambda h: h.writes.append(paused(write(9, "db2", 2, "db2"))),
    ),
    "a pause that is forgotten": (
        pauses.pauses_are_ordered,
        lambda h: _pause_and(h, write(10, "db2", 2, "db2")),
    ),
    "a takeover in a pause": (
        pauses.nobody_takes_over_while_paused,
        lambda h: setattr(h, "landed", [claim("db2", 2, ("db2", "db3"), paused=SINCE)]),
    ),
    "a handover in a pause": (
        pauses.nothing_is_handed_over_while_paused,
        lambda h: h.writes.append(paused(write(9, "db2", 2, "", "db1"))),
    ),
    "a replica that holds the lease": (c.replicas_never_count, lambda h: setattr(h, "replicas", ("db2",))),
    "a copy that is none": (c.copies_are_copies, lambda h: _end(h, replace(STANDBY, same_as_primary=False))),
    "a forbidden order": (c.no_forbidden_order, lambda h: h.mistakes.append(Mistake(1, "db1", "N3", "x"))),
    "an agent that dies": (c.no_agent_dies, lambda h: h.deaths.append(Death(1, "db1", "KeyError"))),
    "a promotion that is broken off": (
        slow.advancing_work_is_not_broken_off,
        lambda h: h.works.append(BROKEN_OFF),
    ),
    "a start that is broken off": (
        slow.advancing_work_is_not_broken_off,
        lambda h: h.works.append(replace(BROKEN_OFF, kind="start", had_lease=False)),
    ),
    "a watchdog during a promotion": (
        slow.advancing_work_is_not_broken_off,
        lambda h: (h.works.append(PROMOTING), h.watchdogs.append((70, "db2"))),
    ),
    "work that hangs for good": (
        slow.hanging_work_is_ended,
        lambda h: h.works.append(replace(PROMOTING, hangs=True, seen_at=1000)),
    ),
    "a switchover to a standby that is far behind": (
        slow.no_planned_pause_for_a_replay,
        lambda h: h.planned_handovers.append(PlannedHandover(5, "db1", "db2", 120)),
    ),
    "a clone after refused connections": (
        slow.a_refused_connection_clones_nothing,
        lambda h: h.clones.append(Cloned(5, "db1", "clone-again")),
    ),
    "a node that stays starting": (
        slow.no_node_stays_starting,
        lambda h: _end(h, replace(STANDBY, state="starting")),
    ),
    "a lease that is resumed after a claim": (
        c.a_claimed_lease_is_never_resumed,
        lambda h: h.resumptions.append(LeaseResumed(at=9.5, node="db1", epoch=1)),
    ),
    "a sick primary with an empty sync set": (
        c.a_sick_primary_never_commits_alone,
        lambda h: h.sick_primaries.append(SickPrimary("db1", 0.5, 5)),
    ),
    "a sick primary routes the readers to itself": (c.a_sick_primary_takes_no_readers, _readers_taken),
    "a member shows a commit that the failover discards": (
        c.no_reader_sees_a_discarded_commit,
        lambda h: h.discarded_reads.append(SEEN_ON_DB3),
    ),
    "a diverged node admits readers again": (
        c.no_reader_sees_a_discarded_commit,
        lambda h: h.discarded_reads.append(DiscardedRead(Sighting(9, "read1", 1, 1020, 2), 2, True)),
    ),
    "a diverged node keeps running": (
        c.a_diverged_node_is_rewound_at_once,
        lambda h: h.rewinds_due.append(RewindDue(12, "db1", 2.0, has_begun=False)),
    ),
    "no commit while one is due": (
        c.clients_write_again,
        lambda h: h.writes_due.append(WritesDue("large packets lost", 2, 7)),
    ),
    "a cluster that stays broken": (c.healed_becomes_whole, lambda h: _end(h, STANDBY, whole=False)),
    "a promotion in the calm": (
        c.calm_changes_nothing,
        lambda h: h.promotions.append(Promotion(16, "db1", 3, 3, 3, 0, False, (), False)),
    ),
}


@pytest.mark.parametrize(("check", "spoil"), CASES.values(), ids=CASES.keys())
def test_each_checker_finds_its_violation(
    check: Callable[[History], list[str]], spoil: Callable[[History], object]
) -> None:
    history = clean()
    assert check(history) == []
    spoil(history)
    assert check(history)


@pytest.mark.parametrize("work", [replace(BROKEN_OFF, had_lease=False), replace(BROKEN_OFF, stopped_at=110)])
def test_a_promotion_may_be_ended_without_the_lease_or_without_progress(work: Work) -> None:
    history = clean()
    history.works.append(work)
    assert slow.advancing_work_is_not_broken_off(history) == []


def test_every_check_has_a_case() -> None:
    assert {check for check, _ in CASES.values()} == set(c.CHECKS)


@pytest.mark.parametrize(("promised", "carried"), [(("db2", "db3"), True), (("db2",), False), ((), False)])
def test_only_promises_of_all_who_may_claim_let_answers_leave_after_the_lease(
    promised: tuple[str, ...], carried: bool
) -> None:
    history = clean()
    may_claim = ("db1", "db2", "db3")
    history.writes = [replace(write(1, "db1", 1, "db1"), item=item(1, "db1", "t").but(may_claim=may_claim))]
    history.acks = [Ack(8, "db1", 1, 1, 1010, 7.9)]
    history.promises = [Promised(5, 5.01, name, "db1", 1, TTL_S) for name in promised]

    assert (c.no_acknowledgement_after_the_lease(history) == []) is carried
    history.acks = [Ack(11.1, "db1", 1, 1, 1010, 7.9)]
    assert c.no_acknowledgement_after_the_lease(history) != []


def test_async_may_lose_what_was_acknowledged_to_the_lost_primary() -> None:
    history = clean()
    history.landed = [claim("db2", 2, (), mode="async")]
    history.promotions.append(Promotion(9, "db2", 3, 3, 2, 0, False, (2,), False))
    assert c.nothing_acknowledged_is_lost(history) == []


def test_an_order_switches_the_mode() -> None:
    history = clean()
    history.modes_ordered = [ModeOrdered(8, "db1", "async")]
    history.writes.append(in_mode("async", write(9, "db2", 2, "db2")))
    assert c.modes_are_ordered(history) == []


def test_an_operator_pauses_resumes_and_hands_over_meanwhile() -> None:
    history = clean()
    history.pauses_ordered = [PauseOrdered(8, "db1", pause=True), PauseOrdered(10, "db1", pause=False)]
    history.handovers_ordered = [HandoverOrdered(8.5, "db2")]
    given, taken = paused(write(9, "db2", 2, "", "db1")), paused(write(9.5, "db1", 3, "db1"))
    history.writes += [paused(write(8.1, "db2", 2, "db2")), given, taken, write(10.1, "db1", 3, "db1")]
    history.landed.append(replace(claim("db1", 3, ()), before=given.item))

    for check in (
        pauses.pauses_are_ordered,
        pauses.nobody_takes_over_while_paused,
        pauses.nothing_is_handed_over_while_paused,
    ):
        assert check(history) == []


def test_the_last_holder_takes_its_own_lease_again_in_a_pause() -> None:
    history = clean()
    history.landed = [claim("db1", 2, (), paused=SINCE)]
    assert pauses.nobody_takes_over_while_paused(history) == []


def test_only_what_was_acknowledged_since_mode_async_must_be_there_at_the_end() -> None:
    """Number 1 was acknowledged in mode async, number 2 after the switch."""
    history = clean()
    history.writes[:2] = [in_mode("async", w) for w in history.writes[:2]]
    _end(history, replace(PRIMARY, missing=(1,)))
    assert c.nothing_acknowledged_is_lost(history) == []
    _end(history, replace(PRIMARY, missing=(1, 2)))
    assert c.nothing_acknowledged_is_lost(history)


def test_nothing_is_missed_at_the_end_in_mode_async() -> None:
    history = clean()
    history.writes.append(in_mode("async", write(9, "db2", 2, "db2")))
    _end(history, replace(PRIMARY, missing=(1, 2)))
    assert c.nothing_acknowledged_is_lost(history) == []


def test_an_operator_may_accept_the_loss() -> None:
    history = clean()
    history.landed = [replace(claim("db2", 2, ()), accepted=True)]
    history.promotions.append(Promotion(9, "db2", 3, 3, 2, 0, False, (2,), False))
    assert c.nothing_acknowledged_is_lost(history) == c.no_claim_without_seals(history) == []


def test_a_cluster_that_was_never_written_to_may_be_begun_again_by_anybody() -> None:
    history = clean()
    history.landed = [claim("db4", 2, (), system_identifier="")]
    assert c.no_claim_without_seals(history) == []


def test_only_the_named_successor_needs_no_seals_however_late_it_reads_the_offer() -> None:
    history = clean()
    history.writes.insert(2, write(7.0, "db1", 1, "", "db2"))
    offered = history.writes[2].item.but(sync=SYNC, may_claim=("db1", "db2", "db3"))
    in_time = replace(claim("db2", 2, ()), before=offered, first_sent=7.5)
    history.landed = [in_time]
    assert c.no_claim_without_seals(history) == []
    history.landed = [replace(in_time, first_sent=30.0)]
    assert c.no_claim_without_seals(history) == []
    history.landed = [replace(in_time, before=offered.but(offered_to="db3"))]
    assert c.no_claim_without_seals(history)


def test_a_discarded_commit_may_have_been_read_on_a_spare_or_where_nothing_was_promised() -> None:
    on_a_spare, accepted, in_async = clean(), clean(), clean()
    on_a_spare.discarded_reads = [replace(SEEN_ON_DB3, sighting=replace(SEEN_ON_DB3.sighting, node="db4"))]
    accepted.discarded_reads = in_async.discarded_reads = [SEEN_ON_DB3]
    accepted.landed = [replace(claim("db2", 2, ()), accepted=True)]
    in_async.writes[1] = in_mode("async", in_async.writes[1])

    assert not any(map(c.no_reader_sees_a_discarded_commit, (on_a_spare, accepted, in_async)))


def test_a_history_without_writes_proves_nothing() -> None:
    history = clean()
    history.acks = []
    with pytest.raises(c.UnusableHistory):
        c.judge(history)
