"""The rules of a pair (X1 to X4): single promises, and the invariant over every small snapshot."""

from __future__ import annotations

import itertools
from dataclasses import replace

import pytest
from tests.unit.core.test_rules import (
    ABSENT,
    DB1,
    DB2,
    ITEM,
    MINE,
    NOW,
    PRIMARY,
    SILENT,
    STANDBY,
    STOPPED,
    following,
    fresh,
    report,
    serving,
)

from failover_agent.adapters.aws.lease_item import from_attributes, to_attributes
from failover_agent.core import snapshot as a
from failover_agent.core.lease import lease_writes
from failover_agent.core.lease.reads import reads_until
from failover_agent.core.model import Fork, Holder, LeaseSeen, Pairing, Server, ServerState, SyncSet
from failover_agent.core.network.endpoints import NOT_STREAMING
from failover_agent.core.network.readers import Verdict, judge
from failover_agent.core.regions import terms
from failover_agent.core.regions.partner import PartnerLease, PartnerView, Witness
from failover_agent.core.regions.problems import problems
from failover_agent.core.replication.slots import RetainedWal, Slot
from failover_agent.core.rules import decide
from failover_agent.core.rules.regions import CLAIMING, HOLDING
from failover_agent.core.snapshot import HeldLease, Snapshot, SwitchoverRequest
from failover_agent.json_values import decode_item, encode

FAR = replace(report(DB1, PRIMARY, holds=True).report, name="far.db1")
LEADING = replace(STANDBY, upstream="far.db1")
APART = replace(LEADING, streaming=False)
ON_THREE = Server(ServerState.STANDBY, "s1", 3, 600, 600, True, "far.db1", history=(Fork(1, 400),))
ENDED = Fork(1, 500)


def view(state: str, term: int, handed_at: Fork | None = None, **more) -> PartnerView:
    """The partner's lease is in this state and term. This cluster has the even terms."""
    lease = PartnerLease("s1", Pairing("c", term, state, handed_at=handed_at), "db1", 1, 1, 500)
    known = {"highest_term": term, "taken_term": 0 if handed_at else term, "permitted_until": NOW + 10}
    return PartnerView("far", 0, True, lease, FAR, 0.5, witness_silent_s=1, **(known | more))


def holding(state: str, term: int, partner: PartnerView | None, **more) -> Snapshot:
    item = MINE.item.but(pairing=Pairing("far", term, state, streamed=True))
    writes = state in ("writer", "detaching")
    mine = HeldLease(item, NOW + 3, was_primary=writes)
    seen = serving.but(held_lease=mine, lease=LeaseSeen(item, NOW, NOW), partner=partner)
    return seen.but(**({"serving_epoch": 7} if writes else {"server": LEADING}) | more)


def led_by(leader: Server, **more) -> Snapshot:
    heard = report(DB1, leader, holds=True)
    item = ITEM.but(pairing=Pairing("far", 1, "standby", streamed=True), timeline=leader.timeline)
    told = replace(heard, report=replace(heard.report, serving=False, leads=True, reads_open=True))
    return following.but(
        lease=LeaseSeen(item, NOW, NOW), peer_reports=(told,), partner=view("writer", 1), **more
    )


def test_the_gate_closes_the_moment_the_permission_ends() -> None:
    before, at = (holding("writer", 2, view("standby", 2, permitted_until=NOW + s)) for s in (0.001, 0))

    assert decide(before).rule == "serve"
    assert decide(at).actions == (a.ShutGate(), a.UnbindVips())
    assert [type(error).__name__ for error in problems(at)] == ["NoWritePermission"]
    assert decide(holding("writer", 2, None)).rule == "no-permission"


def test_a_writer_that_sees_a_later_term_stops_before_it_says_so() -> None:
    actions = decide(holding("writer", 2, view("taking over", 3))).actions

    assert actions == (a.ShutGate(), a.UnbindVips(), a.StopPostgres(), a.ChangePair("follow", 3))


def test_a_takeover_waits_unless_the_partner_follows_in_its_term() -> None:
    def rule(theirs: str, term: int, waited_s: float) -> str:
        return decide(holding("taking over", 2, view(theirs, term, waited_s=waited_s))).rule

    assert rule("writer", 1, terms.PERMISSION_S) == rule("standby", 0, 0) == "await-term"
    assert rule("writer", 1, terms.TAKEOVER_WAIT_S) == rule("standby", 2, 0) == "term-begins"


@pytest.mark.parametrize(("state", "step"), [("taking over", ""), ("standby", "detach")])
@pytest.mark.parametrize("held", ["", "max_connections"])
def test_no_term_begins_while_the_partners_archive_is_replayed(state: str, step: str, held: str) -> None:
    """X9. Only a restart ends a hold."""
    partner = view("writer", 1, waited_s=60.0, requested_step=step, replays_archive=True)

    decision = decide(holding(state, 2, partner, server=replace(APART, held=held)))

    assert (decision.rule, decision.actions) == ("replay-archive", (a.StopPostgres(),) if held else ())


@pytest.mark.parametrize(("state", "lsn"), [("taking over", 100), ("standby", 900)])
def test_what_a_takeover_replays_does_not_make_other_standbys_lag(state: str, lsn: int) -> None:
    """X9."""
    item = MINE.item.but(pairing=Pairing("far", 2, state), lsn=100)
    server = replace(APART, received_lsn=900)

    assert lease_writes.renewal(item, item.holder, "t", 6, server, suspect_after_s=1).lsn == lsn


def test_a_takeover_that_only_reached_the_witness_is_finished() -> None:
    partner = view("writer", 1, highest_term=2, taken_term=2, witness=Witness(2))

    assert decide(holding("standby", 1, partner)).actions == (a.ChangePair("follow", 2),)


@pytest.mark.parametrize(("end", "begins"), [(ENDED, True), (Fork(1, 501), False), (Fork(3, 500), False)])
def test_a_term_that_was_handed_over_begins_only_with_all_its_wal(end: Fork, begins: bool) -> None:
    actions = decide(holding("standby", 1, view("standby", 2, end))).actions

    assert actions == ((a.ChangePair("write", 2),) if begins else ())


@pytest.mark.parametrize(("term", "rule"), [(2, "pair-ended"), (1, "serve")])
def test_only_the_end_of_this_term_frees_a_writer(term: int, rule: str) -> None:
    assert decide(holding("writer", 2, view("standby", 2, witness=Witness(term, ended=True)))).rule == rule


@pytest.mark.parametrize(
    ("theirs", "system", "rule"),
    [("writer", "s1", "rewind"), ("detached", "s1", "await-partner"), ("writer", "s0", "await-partner")],
)
def test_a_standby_leader_is_rewound_only_to_its_writer(theirs: str, system: str, rule: str) -> None:
    """X8: a writer that goes back to an earlier version may have failed to detach."""
    partner = view(theirs, 1)
    primary = replace(FAR, server=replace(ON_THREE, state=ServerState.PRIMARY))
    lease = replace(partner.lease, timeline=3, system_identifier=system)
    partner = replace(partner, holder=primary, lease=lease)

    assert decide(holding("standby", 1, partner, server=APART, unstreamed_s=9, peer_reports=())).rule == rule


@pytest.mark.parametrize(("streams", "rule"), [(True, "rewind"), (False, "hold")])
def test_a_standby_is_rewound_only_to_a_leader_that_streams(streams: bool, rule: str) -> None:
    diverged = replace(STANDBY, streaming=False)

    assert decide(led_by(replace(ON_THREE, streaming=streams), server=diverged, unstreamed_s=9)).rule == rule


def test_a_standby_is_not_rewound_to_a_leader_that_is_merely_behind() -> None:
    ahead = replace(ON_THREE, streaming=False, upstream="db1")

    assert decide(led_by(replace(LEADING, received_lsn=300), server=ahead, unstreamed_s=9)).actions == ()


@pytest.mark.parametrize(("lsn", "actions"), [(501, (a.Release("db1"),)), (500, ())])
def test_a_leader_without_a_writer_gives_way_to_more_wal(lsn: int, actions: tuple) -> None:
    heard = (report(DB1, replace(STANDBY, received_lsn=lsn)),)
    seen = holding("standby", 1, replace(view("writer", 1), holder=None), server=APART, peer_reports=heard)

    assert decide(seen).actions == actions


@pytest.mark.parametrize("streamed", [True, False])
def test_readers_wait_until_a_former_writer_has_streamed(streamed: bool) -> None:
    seen = holding("standby", 1, view("writer", 1))
    item = seen.held_lease.item.but(pairing=Pairing("far", 1, "standby", streamed=streamed))

    assert (reads_until(seen.but(lease=LeaseSeen(item, NOW, NOW))) is not None) == streamed


@pytest.mark.parametrize(("theirs", "claims"), [("writer", True), ("taking over", False)])
def test_an_empty_former_writer_follows_once_the_partner_writes(theirs: str, claims: bool) -> None:
    expired = LeaseSeen(ITEM.but(mode="quorum", pairing=Pairing("far", 2, "writer")), NOW - 100, NOW)
    seen = following.but(server=ABSENT, lease=expired, peer_reports=(), partner=view(theirs, 3))

    assert decide(seen).actions == ((a.Claim(expired, follows=True),) if claims else ())
    assert terms.joined(expired.item, view("writer", 3)).pairing == Pairing("far", 3, "standby", "quorum")


@pytest.mark.parametrize(("hears_partner", "rule"), [(True, "leader-gives-way"), (False, "connecting")])
def test_a_stalled_leader_gives_way_to_a_node_that_reaches_the_partner(
    hears_partner: bool, rule: str
) -> None:
    heard = report(DB1, STANDBY)
    heard = replace(heard, report=replace(heard.report, hears_partner=hears_partner))

    assert (
        decide(
            holding("standby", 1, view("writer", 1), server=APART, peer_reports=(heard,), unmoved_s=120)
        ).rule
        == rule
    )


@pytest.mark.parametrize(("standbys", "why_not"), [({}, ""), ({"db1": NOW}, NOT_STREAMING)])
def test_a_leader_without_a_writer_takes_the_readers_that_no_standby_takes(
    standbys: dict, why_not: str
) -> None:
    mine = replace(report(DB2, APART, holds=True).report, serving=False, leads=True, reads_open=True)
    seen = holding("standby", 1, view("writer", 1), server=APART, peer_reports=())

    assert judge(Verdict(0, NOT_STREAMING, standbys=standbys), mine, seen, NOW).why_not == why_not


def test_a_standby_cluster_restarts_at_once_for_a_higher_limit() -> None:
    held = replace(LEADING, held="max_connections is 100, the primary's 200")

    assert decide(holding("standby", 1, view("writer", 1), server=held)).rule == "restart-held"


@pytest.mark.parametrize(("synced", "actions"), [(True, (a.RemoveSlots(("cdc",)),)), (False, ())])
def test_a_standby_cluster_removes_only_its_failover_slots(synced: bool, actions: tuple) -> None:
    kept = RetainedWal((Slot("cdc", logical=True, synced=synced),))

    assert decide(holding("standby", 1, view("writer", 1), kept=kept)).actions == actions
    assert decide(following.but(kept=kept)).actions == ()


def test_a_cluster_with_an_attached_partner_never_runs_initdb() -> None:
    assert decide(fresh.but(partner=view("writer", 1))).actions == (a.Claim(None, follows=True),)
    assert decide(fresh.but(partner=view("standby", 2))).actions == ()


def test_the_mode_is_async_while_following_and_resumes_with_an_empty_sync_set() -> None:
    writer = ITEM.but(mode="quorum", sync=SyncSet(("db2",), 1, 4), pairing=Pairing("far", 2, "writer"))

    standby = terms.handed_over(writer, 0, ENDED)
    again = terms.leading_ended(standby, "writer", 4, view("standby", 4))

    assert (standby.mode, standby.sync.k, standby.pairing.term, standby.follows) == ("async", 0, 3, True)
    assert (again.mode, again.sync, again.may_claim) == ("quorum", SyncSet(version=6), ("db1",))
    assert from_attributes(to_attributes(standby)) == decode_item(encode(standby)) == standby
    assert (standby.schema_version, "pairing" in encode(ITEM), "pairing" in to_attributes(ITEM)) == (
        7,
        False,
        False,
    )


@pytest.mark.parametrize(("state", "timeline"), [("standby", 3), ("writer", 4)])
def test_only_a_following_lease_names_a_lower_timeline(state: str, timeline: int) -> None:
    old = ITEM.but(timeline=4, pairing=Pairing("far", 1, state))

    new = lease_writes.renewal(old, Holder("db1", "i-1", "n"), "t", 6, ON_THREE, suspect_after_s=1)

    assert (new.timeline, new.highest_timeline) == (timeline, 4)


def test_the_two_clusters_never_choose_the_same_number() -> None:
    odd, even = terms.parity_of("shop", "shop-dr"), terms.parity_of("shop-dr", "shop")

    assert [terms.next_own(n, odd) for n in range(4)] == [1, 3, 3, 5]
    assert [terms.next_own(n, even) for n in range(4)] == [2, 2, 4, 4]


VIEWS = (
    None,
    view("writer", 1),
    replace(view("writer", 1), holder=None, silent_s=60),
    view("writer", 1, requested_step="detach"),
    view("standby", 2, ENDED),
    view("standby", 2, requested_step="switchover"),
    view("standby", 2, permitted_until=NOW),
    view("detached", 2),
    view("writer", 3),
)
SERVERS = (PRIMARY, LEADING, APART, replace(LEADING, slot="primacy_db2"), STOPPED, ABSENT, SILENT)
REST = (
    {},
    {"job": "clone"},
    {"half_rewound": True},
    {"switchover_request": SwitchoverRequest(1, "")},
    {"adopts": "s1"},
)
SERVES = (a.TakeOver, a.Serve, a.AwaitSyncSet, a.RecoverPrimary, a.Init)


def every_snapshot():
    states = (("writer", 2), ("standby", 1), ("taking over", 2), ("detaching", 1))
    expired = LeaseSeen(ITEM.but(pairing=Pairing("far", 1, "standby")), NOW - 100, NOW)
    for partner, server, rest in itertools.product(VIEWS, SERVERS, REST):
        yield from (holding(state, term, partner, server=server, **rest) for state, term in states)
        yield fresh.but(partner=partner, server=server, **rest)
        yield following.but(
            partner=partner, server=server, lease=expired, peer_reports=(report(DB2, ABSENT),), **rest
        )


def test_only_a_writer_with_permission_in_the_highest_term_is_promoted_or_serves() -> None:
    fired = set()
    for seen in every_snapshot():
        decision = decide(seen)
        fired.add(decision.rule)
        if any(isinstance(action, SERVES) for action in decision.actions):
            own = seen.held_lease.item.pairing
            is_permitted = (
                seen.partner and seen.partner.highest_term <= own.term and seen.partner.permitted_until > NOW
            )
            assert own.state == "detaching" or (own.state == "writer" and is_permitted), (seen, decision)

    fired.add("replay-archive")  # it has a test of its own
    assert fired >= {"cascade", *(rule.name for rule in (*HOLDING, *CLAIMING))}, "a rule never fires"


def test_an_interrupted_detach_from_a_partner_that_is_gone_is_reported() -> None:
    assert [type(p).__name__ for p in problems(holding("standby", 4, view("standby", 4)))] == [
        "DetachIncomplete"
    ]
    assert not list(problems(holding("standby", 3, view("writer", 3))))


def test_a_writer_without_data_learns_that_its_partner_has_detached() -> None:
    seen = holding("writer", 2, view("detached", 2)).but(held_lease=None, peer_reports=())

    assert [type(p).__name__ for p in problems(seen.but(server=ABSENT))] == ["PartnerDetached"]
    assert not list(problems(seen))
