"""Rules for a cluster that has a partner in another region (X1 to X3).

A standby leader holds a lease that follows. To all other rules it is a standby whose primary is the
partner's, and the lease is not its own: so none of them promotes it. Each change between writing and
following releases the lease, so that the next role begins in a new epoch.
"""

from __future__ import annotations

from failover_agent.core.facts import node as node_facts
from failover_agent.core.facts import peers as peer_facts
from failover_agent.core.facts import regions as region_facts
from failover_agent.core.failover import pausing
from failover_agent.core.model import LeaseSeen
from failover_agent.core.rules import details
from failover_agent.core.rules.rule import Rule, do
from failover_agent.core.snapshot import Action, ChangePair, Claim, Release, Snapshot, StopPostgres


def _has_no_job(s: Snapshot) -> bool:
    return not s.job


def _shut_out(s: Snapshot) -> tuple[Action, ...]:
    return details.SHUT_OUT if node_facts.something_of_a_primary_is_left(s) else ()


def _leave_term(s: Snapshot) -> tuple[Action, ...]:
    return (*details.SHUT_OUT, StopPostgres(), ChangePair("follow", region_facts.later_term(s)))


def _claim_to_rebuild(s: Snapshot) -> tuple[Action, ...]:
    assert isinstance(s.lease, LeaseSeen), "called only of a free lease"
    return (Claim(s.lease, follows=region_facts.the_partner_writes_in_a_later_term(s)),)


HOLDING = (
    Rule(
        "term-lost",
        when=(region_facts.i_hold_the_writers_lease, region_facts.a_later_term_has_begun),
        then=_leave_term,
        because="a takeover has begun a later term: closing the gate, stopping PostgreSQL and following",
        do="Nothing. Commits that only this cluster had are kept: `primacy explain rewind`.",
    ),
    Rule(
        "pair-ended",
        when=(region_facts.i_hold_the_writers_lease, region_facts.the_pair_has_ended),
        then=do(ChangePair("end")),
        because="the pair was detached: this cluster no longer needs write permission",
    ),
    Rule(
        "no-permission",
        when=(region_facts.i_hold_the_writers_lease, region_facts.i_lack_write_permission),
        then=_shut_out,
        because="neither the partner nor the witness confirms that this cluster is still the writer, so the"
        " gate stays closed",
        do="See `primacy explain NoWritePermission`.",
    ),
    Rule(
        "region-switchover",
        when=(
            region_facts.i_hold_the_writers_lease,
            region_facts.a_region_switchover_was_requested,
            node_facts.i_am_primary,
            _has_no_job,
        ),
        then=do(ChangePair("hand-over")),
        because="an operator requested a switchover to the partner",
    ),
    Rule(
        "detaching",
        when=(region_facts.we_are_detaching, node_facts.i_am_primary),
        then=do(ChangePair("disable-subscriptions"), ChangePair("end")),
        because="this cluster was detached from its writer: disabling the subscriptions that it inherited",
    ),
    Rule(
        "term-noted",
        when=(node_facts.i_am_the_standby_leader, region_facts.a_later_term_has_begun),
        then=lambda s: (ChangePair("follow", region_facts.later_term(s)),),
        because="recording a later term in the lease",
        do="If this persists, the DynamoDB write is failing: `primacy explain StoreUnreachable`.",
    ),
    Rule(
        "leader-gives-way",
        when=(
            node_facts.i_am_the_standby_leader,
            pausing.failover_is_not_paused,
            region_facts.another_standby_should_lead,
        ),
        then=lambda s: (Release(region_facts.better_leader(s)),),
        because="this node's data is unusable, or it gets no WAL and another standby is better off:"
        " making it the leader",
        detail=region_facts.better_leader,
    ),
    Rule(
        "replay-archive",
        when=(
            node_facts.i_am_the_standby_leader,
            region_facts.i_could_be_promoted,
            region_facts.i_replay_the_partners_archive,
        ),
        # The next start raises a setting that is lower than the partner's, and so holds replay.
        then=lambda s: (StopPostgres(),) if node_facts.my_replay_is_held(s) else (),
        because="the partner no longer writes: replaying its WAL archive before the promotion",
        do="Nothing. To serve sooner and lose the rest, repeat the command with `--skip-archive`.",
    ),
    Rule(
        "term-begins",
        when=(
            node_facts.i_am_the_standby_leader,
            region_facts.i_could_be_promoted,
            region_facts.our_term_may_begin,
        ),
        then=lambda s: (ChangePair("write", region_facts.term_to_begin(s)),),
        because="the partner no longer writes: releasing the lease, to claim it as the writer",
    ),
    Rule(
        "detach",
        when=(
            node_facts.i_am_the_standby_leader,
            region_facts.i_could_be_promoted,
            region_facts.a_detach_was_requested,
        ),
        then=do(ChangePair("detach")),
        because="an operator detached this standby cluster: releasing the lease, to claim it as a primary",
    ),
    Rule(
        "leader-switchover",
        when=(
            node_facts.i_am_the_standby_leader,
            node_facts.i_am_a_standby,
            node_facts.a_switchover_was_requested,
            _has_no_job,
        ),
        then=details.switch_over,
        because="an operator asked for another standby leader",
    ),
    Rule(
        "await-term",
        when=(region_facts.we_are_taking_over, region_facts.i_could_be_promoted),
        because="taking over from the partner: waiting 20 s for its write permission to expire",
    ),
    Rule(
        "await-partner",
        when=(
            node_facts.i_am_the_standby_leader,
            region_facts.i_could_be_promoted,
            lambda s: not peer_facts.another_node_serves(s),
        ),
        because="this node is the standby leader, and sees no primary in the partner",
        do="If the partner's region is lost, `primacy region takeover` shows what a takeover would lose.",
    ),
)

CLAIMING = (
    Rule(
        "join-partner",
        when=(
            node_facts.there_is_no_lease_item,
            region_facts.the_partner_is_attached,
            region_facts.the_partner_writes,
            node_facts.i_have_no_data,
            peer_facts.all_members_are_empty,
            peer_facts.i_am_first_by_name,
        ),
        then=do(Claim(None, follows=True)),
        because="creating a standby cluster: the partner is attached, and there is no lease and no data here",
    ),
    Rule(
        "rejoin-partner",
        when=(
            node_facts.there_is_no_lease_item,
            node_facts.i_may_adopt,
            region_facts.the_partner_is_attached,
            peer_facts.all_members_are_empty,
        ),
        then=do(Claim(None, follows=True)),
        because="adopting this node's data as requested, in the partner's term",
    ),
    Rule(
        "join-waits",
        when=(
            node_facts.there_is_no_lease_item,
            region_facts.the_partner_is_attached,
            node_facts.i_have_no_data,
        ),
        because="the partner is attached, so no new database is created here: the first node by name"
        " follows the partner once that is the writer and every node has reported that it is empty",
        do="Start all nodes. If this cluster was the writer and has lost its data, take over in the partner.",
    ),
    Rule(
        "adopt-awaits-partner",
        when=(
            node_facts.there_is_no_lease_item,
            node_facts.i_may_adopt,
            region_facts.the_partner_is_unreachable,
        ),
        because="this node's data is adopted once the partner has said whether it is the writer",
        do="If the partner is lost for good, remove it from the inventory and run `primacy apply`.",
    ),
    Rule(
        "claim-to-rebuild",
        when=(
            node_facts.the_lease_is_free_for_me,
            region_facts.no_standby_can_lead,
            pausing.a_pause_lets_me_claim,
            lambda s: not node_facts.i_am_bound_by_a_promise(s),
        ),
        then=_claim_to_rebuild,
        because="claiming the lease of a standby cluster: no node is eligible, so this one rejoins the"
        " partner first",
    ),
)
