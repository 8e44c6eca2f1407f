"""Predicates about a pair of clusters in two regions (X1 to X3)."""

from __future__ import annotations

from failover_agent.core.facts import node as node_facts
from failover_agent.core.facts import peers as peer_facts
from failover_agent.core.failover import claiming
from failover_agent.core.failover.election import elect
from failover_agent.core.lease.suspicion import free_since
from failover_agent.core.model import LeaseSeen, NodeReport, Pairing, Server, ServerState
from failover_agent.core.regions import terms
from failover_agent.core.regions.partner import FRESH_S
from failover_agent.core.replication.rejoin import is_behind
from failover_agent.core.snapshot import Snapshot

STALLED_S = 120.0  # longer than a standby waits before it clones for lack of WAL


def held_pairing(s: Snapshot) -> Pairing | None:
    """Return the pairing in the lease, while this node holds that."""
    if s.held_lease is not None and s.now < s.held_lease.valid_until:
        return s.held_lease.item.pairing
    return None


def _state(s: Snapshot) -> str:
    own = held_pairing(s)
    return own.state if own else ""


def i_hold_the_writers_lease(s: Snapshot) -> bool:
    return _state(s) == "writer"


def we_are_taking_over(s: Snapshot) -> bool:
    return _state(s) == "taking over"


def we_are_detaching(s: Snapshot) -> bool:
    return _state(s) == "detaching"


def later_term(s: Snapshot) -> int:
    own = held_pairing(s)
    return terms.term_to_record(own, s.partner) if own and s.partner else 0


def a_later_term_has_begun(s: Snapshot) -> bool:
    return later_term(s) > 0


def i_lack_write_permission(s: Snapshot) -> bool:
    return s.partner is None or s.now >= s.partner.permits_until(held_pairing(s))


def the_pair_has_ended(s: Snapshot) -> bool:
    """True if a cluster has detached in this term or earlier, so that no takeover can follow."""
    item = s.item()
    view = s.partner
    if item is None or item.pairing is None or view is None:
        return False
    term = item.pairing.term

    theirs = view.pairing
    if theirs is not None and not theirs.is_attached:
        is_fresh = view.silent_s <= FRESH_S  # an old answer may be a former partner's
        if theirs.term == term or (theirs.term < term and is_fresh):
            return True

    witness = view.witness
    return witness is not None and witness.ended and witness.term == term


def a_region_switchover_was_requested(s: Snapshot) -> bool:
    return s.partner is not None and s.partner.requested_step == "switchover" and s.serving_epoch != 0


def a_detach_was_requested(s: Snapshot) -> bool:
    return s.partner is not None and s.partner.requested_step == "detach"


def i_could_be_promoted(s: Snapshot) -> bool:
    is_whole = not node_facts.a_rewind_was_interrupted(s) and not node_facts.my_promotion_was_abandoned(s)
    return node_facts.i_am_a_standby(s) and not s.job and is_whole and not node_facts.my_data_is_foreign(s)


def term_to_begin(s: Snapshot) -> int:
    """Return the term in which this standby leader may now be promoted, or 0 (X2)."""
    own = held_pairing(s)
    view = s.partner
    if own is None or view is None or not isinstance(s.server, Server):
        return 0
    theirs = view.pairing

    # A takeover: the partner must have stopped writing in this term, or its permission must have run out.
    if own.state == "taking over":
        has_stopped = theirs is not None and theirs.state == "standby" and theirs.term == own.term
        waited_long_enough = view.waited_s >= terms.TAKEOVER_WAIT_S
        return own.term if has_stopped or waited_long_enough else 0

    # A switchover: the partner has handed over the next term, and all of its WAL must be here.
    if theirs is None or theirs.handed_at is None or theirs.term != own.term + 1:
        return 0
    has_all = s.server.timeline == theirs.handed_at.timeline and s.server.received_lsn >= theirs.handed_at.lsn
    return theirs.term if has_all else 0


def our_term_may_begin(s: Snapshot) -> bool:
    return term_to_begin(s) > 0


def i_replay_the_partners_archive(s: Snapshot) -> bool:
    return s.partner is not None and s.partner.replays_archive


def better_leader(s: Snapshot) -> str:
    """Return the standby that should lead instead of this node, or "".

    That is any healthy one if this node's data is unusable. If it gets no WAL, it is one that has more or,
    after a while, one that reaches the partner: the fault may be on this node's path alone.
    """
    assert s.held_lease is not None, "called only of the standby leader"
    is_gone = (
        node_facts.i_have_no_data(s)
        or node_facts.a_rewind_was_interrupted(s)
        or node_facts.my_promotion_was_abandoned(s)
    )
    fails = (
        node_facts.my_control_file_is_damaged(s)
        or node_facts.starts_keep_failing(s)
        or node_facts.my_data_is_foreign(s)
    )
    is_unusable = node_facts.my_storage_hangs(s) or (not s.job and (is_gone or fails))

    if is_unusable:
        standbys = list(peer_facts.successors(s))
    elif s.job:
        standbys = []
    else:
        standbys = _better_supplied_standbys(s)
    return elect(map(peer_facts.candidate_of, standbys), s.held_lease.item, s.lag_limit_bytes).winner


def _better_supplied_standbys(s: Snapshot) -> list[NodeReport]:
    """Return the standbys that have or can get the WAL that does not reach this leader."""
    gets_none = (
        node_facts.i_am_a_standby(s)
        and node_facts.i_do_not_stream(s)
        and not peer_facts.another_node_serves(s)
    )
    is_stalled = s.unmoved_s >= STALLED_S and _state(s) == "standby" and the_partner_writes(s)
    return [
        r
        for r in peer_facts.successors(s)
        if (gets_none and _has_more(s, r)) or (is_stalled and r.hears_partner)
    ]


def _has_more(s: Snapshot, r: NodeReport) -> bool:
    return isinstance(s.server, Server) and isinstance(r.server, Server) and is_behind(s.server, r.server)


def another_standby_should_lead(s: Snapshot) -> bool:
    return bool(better_leader(s))


def the_partner_is_attached(s: Snapshot) -> bool:
    view = s.partner
    if view is None or view.pairing is None:
        return False
    return view.silent_s <= FRESH_S and view.pairing.is_attached


def the_partner_writes(s: Snapshot) -> bool:
    return s.partner is not None and s.partner.pairing is not None and s.partner.pairing.state == "writer"


def the_partner_is_unreachable(s: Snapshot) -> bool:
    return s.partner is not None and s.partner.silent_s > FRESH_S


def the_partner_writes_in_a_later_term(s: Snapshot) -> bool:
    """True if this cluster's lease is outdated, and no longer protects any commit."""
    item = s.item()
    theirs = s.partner.pairing if s.partner else None
    if item is None or item.pairing is None or not item.is_paired or theirs is None:
        return False
    return theirs.state == "writer" and theirs.term > item.pairing.term


def no_standby_can_lead(s: Snapshot) -> bool:
    """True if no node has won the election for a while, and this one is as good as any to rebuild."""
    if not isinstance(s.lease, LeaseSeen) or s.lease.item.pairing is None:
        return False
    if s.me.replica or s.nofailover:
        return False

    others_may_yet_start = s.now < free_since(s.lease, s.me.name) + peer_facts.READY_WAIT_S
    if others_may_yet_start or s.state() is ServerState.STARTING:
        return False
    if not i_could_be_promoted(s) and peer_facts.a_successor_answers(s):
        return False

    if the_partner_writes_in_a_later_term(s):
        return True
    return s.lease.item.pairing.state == "standby" and not claiming.verdict(s).winner
