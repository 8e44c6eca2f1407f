"""Terms, and the lease writes that change a cluster's part in a pair (X1 to X4). Pure.

Every change of the writing cluster raises the term. One cluster writes in odd terms and the other in even
ones, so the two can never disagree on who has a term.
"""

from __future__ import annotations

from dataclasses import replace

from failover_agent.core.lease.lease_writes import may_claim_after
from failover_agent.core.model import Fork, LeaseItem, Mode, Pairing, PairState, SyncSet
from failover_agent.core.regions.partner import FRESH_S, PartnerLease, PartnerView
from failover_agent.core.timings import CLOCK_RATE_ERROR

PERMISSION_S = 20.0  # how long a read permits writing (X1)
TAKEOVER_WAIT_S = PERMISSION_S * (1 + 2 * CLOCK_RATE_ERROR)  # on the other cluster's clock (X2)


def parity_of(cluster: str, partner: str) -> int:
    """Return the parity of a cluster's terms and timelines: odd if its name sorts first."""
    return int(cluster < partner)


def next_own(after: int, parity: int) -> int:
    """Return the first term or timeline above `after` that has this parity."""
    return after + 1 if (after + 1) % 2 == parity else after + 2


def permitted_until(sent_at: float, margin_s: float) -> float:
    """Return until when a read that was sent at `sent_at`, and showed no later term, permits writing."""
    return sent_at + PERMISSION_S - margin_s


def term_to_take(own: Pairing, highest: int, parity: int) -> int:
    """Return the term of a takeover. One that an earlier attempt or a switchover began is finished."""
    highest = max(highest, own.term)
    is_begun = highest > own.term and highest % 2 == parity
    return highest if is_begun else next_own(highest, parity)


def last_term(own: Pairing, view: PartnerView) -> int:
    """Return the term in which a cluster detaches from a partner that is gone (X6).

    It skips one, because the partner may have taken over unseen.
    """
    return next_own(max(view.highest_term, own.term) + 1, view.parity)


def wrote_last(own: Pairing, view: PartnerView) -> bool:
    """True if this cluster is detached in a term of its own, and knows of no later one."""
    is_ours = own.partner == view.cluster and own.term % 2 == view.parity
    return not own.is_attached and is_ours and view.highest_term <= own.term


def is_detaching_alone(own: Pairing, view: PartnerView) -> bool:
    """True if a standby cluster has begun its last term (X6): nothing else leaves it one of its own terms."""
    return own.state == "standby" and own.term % 2 == view.parity and view.highest_term <= own.term


def partner_has_left(view: PartnerView) -> bool:
    """True if the partner has ended the pair, as far as the witness or its fresh answer says."""
    witness = view.witness
    theirs = view.pairing
    if witness is not None and witness.ended and witness.term % 2 != view.parity:
        return True
    return theirs is not None and not theirs.is_attached and view.silent_s <= FRESH_S


def term_to_record(own: Pairing, view: PartnerView) -> int:
    """Return the later term that this cluster's lease must name, or 0.

    A term that a switchover has handed to this cluster is left out: it begins only with all the WAL.
    """
    term = view.highest_term
    is_handed = term % 2 == view.parity and view.taken_term < term
    if is_handed:
        term -= 1
    return term if term > own.term else 0


def why_not_again(own: LeaseItem, theirs: PartnerLease, parity: int) -> str:
    """Return why a detached cluster may not attach its former partner again, or "" (X8)."""
    if own.pairing is None or theirs.pairing is None:
        return "was never paired with this cluster"
    if theirs.pairing.state != "standby" or theirs.pairing.term % 2 != parity:
        return "has written on its own, or is about to"
    if theirs.system_identifier != own.system_identifier:
        return f"has the system identifier {theirs.system_identifier}, not {own.system_identifier}"
    return ""


def attached(old: LeaseItem, partner: str, term: int) -> LeaseItem:
    return old.but(pairing=Pairing(partner, term, "writer"))


def joined(claim: LeaseItem, view: PartnerView) -> LeaseItem:
    """Make a claim follow the partner, in the partner's term. A first lease takes its system identifier."""
    theirs = view.lease
    assert theirs is not None
    assert theirs.pairing is not None, "only an attached partner is followed"
    if claim.pairing is None:
        claim = attached(claim, view.cluster, 0).but(
            system_identifier=theirs.system_identifier, reserved_timeline=theirs.highest_timeline
        )
    return following(claim, theirs.pairing.term, view.parity)


def following(old: LeaseItem, term: int, parity: int) -> LeaseItem:
    """Name a later term (X3). If it is this cluster's own, the takeover's wait begins (X2).

    No commit waits for a standby now, so the lease is in async mode and only remembers its own.
    """
    assert old.pairing is not None, "only a paired cluster has terms"
    state: PairState = "taking over" if term % 2 == parity else "standby"
    streamed = old.follows and old.pairing.streamed and state == "taking over"
    if old.follows:
        return old.but(pairing=Pairing(old.pairing.partner, term, state, old.pairing.mode, streamed))
    pairing = Pairing(old.pairing.partner, term, state, old.mode)
    return _in_mode(old, "async").but(pairing=pairing, unfenced=())


def resuming(old: LeaseItem, mode: Mode) -> LeaseItem:
    """Set the mode that a standby cluster resumes as the writer."""
    return old.but(pairing=replace(old.pairing, mode=mode)) if old.pairing else old


def handed_over(old: LeaseItem, parity: int, end: Fork) -> LeaseItem:
    """Give the next term to the partner, whose standby leader has all WAL up to `end`."""
    assert old.pairing is not None, "only a paired cluster has terms"
    new = following(old, old.pairing.term + 1, parity)
    assert new.pairing is not None
    return new.but(pairing=replace(new.pairing, handed_at=end, streamed=True))


def leading_ended(old: LeaseItem, state: PairState, term: int, view: PartnerView) -> LeaseItem:
    """End following: the next holder is promoted, above every known timeline of either cluster."""
    assert old.pairing is not None, "only a paired cluster follows"
    their_highest = view.lease.highest_timeline if view.lease else 0
    reserved = max(old.highest_timeline, their_highest)
    pairing = Pairing(old.pairing.partner, term, state)
    return _in_mode(old, old.pairing.mode).but(pairing=pairing, reserved_timeline=reserved)


def detached(old: LeaseItem) -> LeaseItem:
    """End the pair. The term stays: a former writer that returns must still find it (X1)."""
    assert old.pairing is not None, "only a paired cluster detaches"
    return old.but(pairing=Pairing(old.pairing.partner, old.pairing.term, "detached"))


def left_alone(old: LeaseItem, term: int) -> LeaseItem:
    """Name the last term (X6). A standby cluster stays one: no rule promotes it unrequested."""
    assert old.pairing is not None, "only a paired cluster has terms"
    if old.follows:
        return old.but(pairing=replace(old.pairing, term=term, state="standby", handed_at=None))
    return old.but(pairing=Pairing(old.pairing.partner, term, "detached"))


def _in_mode(old: LeaseItem, mode: Mode) -> LeaseItem:
    """Switch the mode, with an empty sync set (S2)."""
    if old.mode == mode:
        return old
    sync = SyncSet(version=old.sync.version + 1)
    return old.but(mode=mode, sync=sync, may_claim=may_claim_after(mode, old.last_holder))
