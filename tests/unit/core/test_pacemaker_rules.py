"""What Pacemaker's word lets a node do, what it does not, and what a node offers it (D1 to D5)."""

from __future__ import annotations

from dataclasses import replace

import pytest
from tests.unit.core.test_rules import (
    DB1,
    DB2,
    DB3,
    EXPIRED,
    ITEM,
    MINE,
    NOW,
    STANDBY,
    STOPPED,
    following,
    report,
    serving,
)

from failover_agent.core import snapshot as a
from failover_agent.core.failover.pacemaker import (
    HOLDS,
    MONITORED_WITHIN_S,
    NEVER,
    OFFERED,
    follows,
    score,
    why_not,
)
from failover_agent.core.model import (
    LeaseItem,
    LeaseSeen,
    PacemakerRequest,
    Role,
    Server,
    ServerState,
    SyncSet,
    Unknown,
)
from failover_agent.core.rules import decide
from failover_agent.core.snapshot import HeldLease, Snapshot

ORDERED: LeaseItem = ITEM.but(stack="pacemaker", schema_version=4)
ALONE = replace(STANDBY, upstream="", streaming=False)
PROMOTED = PacemakerRequest("primary", NOW)

missing = following.but(
    lease=replace(EXPIRED, item=ORDERED), peer_reports=(), server=ALONE, followed=ORDERED.epoch
)
holding = serving.but(
    held_lease=HeldLease(MINE.item.but(stack="pacemaker"), NOW + 3, was_primary=True),
    lease=LeaseSeen(MINE.item.but(stack="pacemaker"), NOW, NOW),
)


def rule(s: Snapshot) -> str:
    return decide(s).rule


def under_agents(s: Snapshot) -> Snapshot:
    assert isinstance(s.lease, LeaseSeen)
    return s.but(lease=replace(s.lease, item=s.lease.item.but(stack="agents")))


# Leave to take the lease (D1, D2)


def test_a_free_lease_is_claimed_only_by_whom_pacemaker_has_promoted() -> None:
    assert rule(under_agents(missing)) == "claim"
    for told in (None, PacemakerRequest("standby", NOW)):
        assert rule(missing.but(pacemaker_request=told)) == "not-promoted"
    assert rule(missing.but(pacemaker_request=PROMOTED)) == "claim"


def test_its_word_lapses_when_it_asks_no_more_except_for_the_last_holder() -> None:
    old = PacemakerRequest("primary", NOW - MONITORED_WITHIN_S - 1)
    assert rule(missing.but(pacemaker_request=old)) == "not-promoted"
    back = missing.but(me=DB1, others=(DB2,), peer_reports=(report(DB2, STANDBY),), pacemaker_request=old)
    assert rule(back) == "claim"


def test_no_seal_is_requested_before_pacemaker_has_promoted_this_node() -> None:
    item = ORDERED.but(mode="quorum", sync=SyncSet(("db2", "db3"), 1, 4), may_claim=("db1", "db2", "db3"))
    missed = missing.but(lease=LeaseSeen(item, NOW - missing.timings.suspect_after_s, NOW), others=(DB1, DB3))
    assert rule(missed) == "not-promoted"
    assert rule(missed.but(pacemaker_request=PROMOTED)) == "campaign"


def test_a_lease_that_another_node_holds_is_not_taken_whatever_it_orders() -> None:
    held = following.but(lease=LeaseSeen(ORDERED, NOW, NOW), pacemaker_request=PROMOTED)
    assert rule(held) == "following"


# What it takes away


@pytest.mark.parametrize("role", ["standby", "stopped"])
def test_the_holder_steps_down_at_its_word_and_not_at_its_silence(role: Role) -> None:
    assert (
        rule(holding.but(pacemaker_request=None)) == rule(holding.but(pacemaker_request=PROMOTED)) == "serve"
    )
    assert decide(holding.but(pacemaker_request=PacemakerRequest(role, NOW))).actions == (a.StepDown(),)
    assert (
        rule(serving.but(pacemaker_request=PacemakerRequest(role, NOW))) == "serve"
    )  # where the agents decide


@pytest.mark.parametrize("role", ["standby", "stopped"])
def test_its_word_does_not_wait_for_a_check_of_indexes(role: Role) -> None:
    checking = holding.but(job="indexes 3 of 9 tables left")

    assert decide(checking.but(pacemaker_request=PacemakerRequest(role, NOW))).actions == (a.StopPostgres(),)
    assert rule(checking.but(pacemaker_request=PROMOTED)) == "busy"


def test_a_stopped_node_runs_no_postgresql() -> None:
    told = PacemakerRequest("stopped", NOW)
    seen = following.but(lease=LeaseSeen(ORDERED, NOW, NOW))
    assert decide(seen.but(pacemaker_request=told)).actions == (a.StopPostgres(),)
    assert decide(seen.but(pacemaker_request=told, server=STOPPED)).actions == ()
    assert rule(seen.but(server=STOPPED)) == "return"


# Scores (D3, D4)


def test_a_score_is_the_nodes_own_and_does_not_follow_its_wal() -> None:
    seen = following.but(lease=LeaseSeen(ORDERED, NOW, NOW))
    assert isinstance(seen.server, Server)
    further = seen.but(server=replace(seen.server, received_lsn=seen.server.received_lsn + 1000))
    assert score(seen) == score(further) > 0
    assert score(seen.but(me=DB3, others=(DB1, DB2))) not in (score(seen), NEVER)
    assert score(holding) == HOLDS > score(seen)


def test_while_no_node_serves_a_node_with_less_wal_ranks_below_one_with_more() -> None:
    item = ORDERED.but(mode="quorum", sync=SyncSet(("db2", "db3"), 1, 4), may_claim=("db1", "db2", "db3"))
    lost = missing.but(lease=LeaseSeen(item, NOW - 9, NOW), others=(DB1, DB3))
    more = replace(ALONE, received_lsn=ALONE.received_lsn + 1)
    alike, behind = lost.but(peer_reports=(report(DB3, ALONE),)), lost.but(peer_reports=(report(DB3, more),))
    assert score(alike) == score(lost)
    assert 0 < score(behind) < score(alike.but(me=DB3, others=(DB1, DB2), peer_reports=(report(DB2, ALONE),)))


def test_whom_a_switchover_names_goes_before_the_old_primary() -> None:
    offered = ORDERED.but(holder=None, released_by="db1", offered_to="db2")
    assert score(missing.but(lease=LeaseSeen(offered, NOW, NOW))) == OFFERED > HOLDS


def test_in_async_a_node_that_did_not_follow_to_the_end_waits_for_who_may_have_more() -> None:
    """Two nodes: db2 died, db1 wrote on alone and died, db2 booted alone."""
    behind = missing.but(followed=0, server=replace(ALONE, received_lsn=ORDERED.lsn - 1))
    assert score(missing) > 0
    assert score(behind) == NEVER
    assert "waiting for db1" in why_not(behind)
    assert score(behind.but(peer_reports=(report(DB1, replace(ALONE, received_lsn=1)),))) > 0
    assert score(behind.but(followed=0, server=replace(ALONE, received_lsn=ORDERED.lsn))) > 0


@pytest.mark.parametrize(("followed", "is_candidate"), [(0, False), (ORDERED.epoch, True)])
def test_in_async_a_standby_that_is_connecting_is_a_candidate_only_if_it_has_streamed(
    followed: int, is_candidate: bool
) -> None:
    connecting = following.but(lease=LeaseSeen(ORDERED, NOW, NOW), server=ALONE, unstreamed_s=1)

    assert (score(connecting.but(followed=followed)) > 0) == is_candidate


def test_a_standby_has_followed_until_its_stream_was_broken_for_long() -> None:
    seen = following.but(lease=LeaseSeen(ORDERED, NOW, NOW))
    assert isinstance(seen.server, Server)
    broken = seen.but(server=replace(seen.server, streaming=False))
    assert follows(seen) == ORDERED.epoch
    assert follows(broken.but(unstreamed_s=1)) is None
    assert follows(broken.but(unstreamed_s=9)) == 0
    assert follows(missing) is None


@pytest.mark.parametrize("state", [ServerState.STOPPED, ServerState.STARTING])
def test_a_server_that_is_down_while_the_primary_serves_has_not_followed(state: ServerState) -> None:
    seen = following.but(lease=LeaseSeen(ORDERED, NOW, NOW))

    assert follows(seen.but(server=replace(STOPPED, state=state))) == 0


@pytest.mark.parametrize(
    "change",
    [
        {"server": STOPPED},
        {"server": replace(ALONE, state=ServerState.STARTING)},
        {"job": "clone"},
        {"nofailover": True},
        {"lease": Unknown("no answer")},
        {"half_rewound": True},
    ],
    ids=str,
)
def test_a_node_that_cannot_take_the_lease_is_never_promoted(change: dict[str, object]) -> None:
    assert score(missing) > 0
    assert score(missing.but(**change)) == NEVER
