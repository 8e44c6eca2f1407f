"""A pair of clusters and its witness, in few enough states to visit all (X1 to X3).

Each cluster has one lease and one holder at a time: the rules L and G provide that. Terms are chosen by the
agent's own `core.regions.terms`. Writes of the witness land arbitrarily late, and any read may be the last.
There is no clock: the end of a takeover's wait ends exactly those permissions whose reads were sent before it
began. A standby cluster that detaches is left out, because two writers are then intended.

Promises searched for: never two clusters that accept writes; a switchover loses no commit; and once all
messages arrive, one cluster writes without any help.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cache
from typing import NamedTuple

from failover_agent.core.model import Pairing, PairState
from failover_agent.core.regions import terms
from failover_agent.core.regions.partner import PartnerView
from tests.model.search import Found, shortest
from tests.model.state import put

NAMES = ("A", "B")  # A has the odd terms
NONE, OLD, NEW = range(3)  # a permission; OLD: its read was sent before the partner's wait began


class Lease(NamedTuple):
    term: int
    state: PairState
    handed: bool = False


class Witness(NamedTuple):
    term: int
    ended: bool = False


class Side(NamedTuple):
    """A cluster's lease, and what its holder has read."""

    lease: Lease
    highest: int = 0
    taken: int = 0
    theirs: Lease | None = None
    ended: int = 0  # the term in which the witness said that the pair has ended
    permission: int = NONE
    slow_read: int = NONE  # its answer, which showed no later term, is still on its way
    waited: bool = False
    behind: bool = False  # it lacks commits of the partner


class State(NamedTuple):
    sides: tuple[Side, ...]
    witness: Witness
    orders: int  # left, like the faults
    faults: int
    flying: frozenset[tuple[Witness, Witness]] = frozenset()  # condition and value
    lost: bool = False


@dataclass(frozen=True)
class Rules:
    """Which clauses hold. Each field, changed, is a planted bug."""

    needs_permission: bool = True
    later_term_ends_permission: bool = True
    counts_from_sending: bool = True
    takeover_writes_witness: bool = True
    wait_begins_with_lease: bool = True
    takeover_waits: bool = True
    shortcut_needs_the_term: bool = True
    witness_is_conditional: bool = True
    witness_alone_is_finished: bool = True
    later_term_is_followed: bool = True
    handover_needs_all_wal: bool = True
    handed_term_needs_all_wal: bool = True
    detach_writes_witness: bool = True
    detach_heeds_takeover: bool = True
    takeover_heeds_detach: bool = True
    end_is_of_own_term: bool = True


def writes(side: Side, rules: Rules) -> bool:
    if side.lease.state != "writer":
        return side.lease.state == "detached"
    is_current = side.highest <= side.lease.term or not rules.later_term_ends_permission
    return is_current and (side.permission != NONE or not rules.needs_permission)


def _with(s: State, i: int, **changes: object) -> State:
    return s._replace(sides=put(s.sides, i, s.sides[i]._replace(**changes)))  # type: ignore[arg-type]


@cache
def _term_to_note(i: int, own: Lease, highest: int, taken: int) -> int:
    view = PartnerView("", 1 - i, has_witness=True, highest_term=highest, taken_term=taken)
    return terms.term_to_record(Pairing("", own.term, own.state), view)


def _reads_witness(s: State, i: int) -> State:
    side, (term, ended) = s.sides[i], s.witness
    learnt = {"highest": max(side.highest, term), "taken": max(side.taken, term)}
    return _with(s, i, **learnt, ended=term if ended else 0, permission=NEW)


def _reads_partner(s: State, i: int) -> State:
    side, theirs = s.sides[i], s.sides[1 - i].lease
    taken = side.taken if theirs.handed else max(side.taken, theirs.term)
    return _with(s, i, highest=max(side.highest, theirs.term), taken=taken, theirs=theirs, permission=NEW)


def _wait_begins(s: State, i: int) -> State:
    other = s.sides[1 - i]
    aged = _with(s, 1 - i, permission=min(other.permission, OLD), slow_read=min(other.slow_read, OLD))
    return _with(aged, i, waited=False)


def _follows(s: State, i: int, term: int, rules: Rules) -> State:
    if term % 2 == i:
        return _with(s, i, lease=Lease(term, "standby"), waited=False)
    s = _with(s, i, lease=Lease(term, "taking over"))
    return _wait_begins(s, i) if rules.wait_begins_with_lease else s


def _as_writer(s: State, i: int, rules: Rules) -> Iterator[tuple[str, State]]:
    side, name = s.sides[i], NAMES[i]
    if side.ended == side.lease.term or (side.ended and not rules.end_is_of_own_term):
        yield f"{name} ends the pair", _with(s, i, lease=Lease(side.lease.term, "detached"))


def _as_leader(s: State, i: int, rules: Rules) -> Iterator[tuple[str, State]]:
    side, other, name = s.sides[i], s.sides[1 - i], NAMES[i]
    own, theirs = side.lease, side.theirs or Lease(0, "writer")
    if own.state == "taking over":
        is_known = theirs.state == "standby" and (
            theirs.term == own.term or not rules.shortcut_needs_the_term
        )
        if side.waited or is_known or not rules.takeover_waits:
            begun = _with(s, i, lease=Lease(own.term, "writer"), waited=False, behind=False)
            yield f"{name} begins the term that it took", begun
        else:
            slow = other.slow_read if other.slow_read == NEW or not rules.counts_from_sending else NONE
            expired = _with(s, 1 - i, permission=NEW if other.permission == NEW else NONE, slow_read=slow)
            yield f"the wait of {name} ends", _with(expired, i, waited=True)
    elif side.behind:
        yield f"{name} receives all WAL", _with(s, i, behind=False)
    is_handed = own.state == "standby" and theirs.handed and theirs.term == own.term + 1
    if is_handed and not (side.behind and rules.handed_term_needs_all_wal):
        begun = _with(s, i, lease=Lease(theirs.term, "writer"))._replace(lost=side.behind)
        yield f"{name} begins the term that it was handed", begun


def healing(s: State, rules: Rules) -> Iterator[tuple[str, State]]:
    """What the agents and DynamoDB do on their own."""
    for write in sorted(s.flying):
        lands = s.witness == write[0] or not rules.witness_is_conditional
        after = s._replace(flying=s.flying - {write}, witness=write[1] if lands else s.witness)
        yield f"the write of {write[1]} {'lands' if lands else 'is refused'}", after
    for i, (name, side) in enumerate(zip(NAMES, s.sides, strict=True)):
        if side.lease.state == "detached":
            continue
        yield f"{name} reads the witness", _reads_witness(s, i)
        yield f"{name} reads the partner", _reads_partner(s, i)
        if side.slow_read:
            yield (
                f"a slow answer reaches {name}",
                _with(s, i, permission=max(side.permission, side.slow_read), slow_read=NONE),
            )
        term = _term_to_note(i, side.lease, side.highest, side.taken)
        if term and (rules.later_term_is_followed if term % 2 == i else rules.witness_alone_is_finished):
            yield f"{name} notes term {term}", _follows(s, i, term, rules)
        elif not term:
            yield from (_as_writer if side.lease.state == "writer" else _as_leader)(s, i, rules)


def _take_over(s: State, i: int, rules: Rules) -> Iterator[tuple[str, State]]:
    s = _reads_witness(s, i)
    side, before = s.sides[i], s.witness
    if before.ended and before.term >= side.lease.term and rules.takeover_heeds_detach:
        return
    if side.lease.state == "taking over" and side.highest <= side.lease.term:
        return
    term = terms.term_to_take(Pairing("", side.lease.term, side.lease.state), side.highest, 1 - i)
    if rules.takeover_writes_witness:
        s = s._replace(flying=s.flying | {(before, Witness(term))})
    else:
        s = _with(s, i, highest=term, taken=term)
    yield f"a takeover is ordered in {NAMES[i]}", s if rules.wait_begins_with_lease else _wait_begins(s, i)


def _detach(s: State, i: int, rules: Rules) -> Iterator[tuple[str, State]]:
    s = _reads_witness(s, i)
    term = s.sides[i].lease.term
    if s.sides[i].highest <= term or not rules.detach_heeds_takeover:
        written = s._replace(flying=s.flying | {(s.witness, Witness(term, ended=True))})
        yield (
            f"a detach is ordered in {NAMES[i]}",
            written if rules.detach_writes_witness else _with(s, i, ended=term),
        )


def _orders(s: State, rules: Rules) -> Iterator[tuple[str, State]]:
    s = s._replace(orders=s.orders - 1)
    for i, side in enumerate(s.sides):
        if side.lease.state in ("standby", "taking over"):
            yield from _take_over(s, i, rules)
        elif side.lease.state == "writer":
            yield from _detach(s, i, rules)
            if writes(side, rules):  # it has stopped, and may have asked the partner long ago
                handed = _with(s, i, lease=Lease(side.lease.term + 1, "standby", handed=True))
                is_short = s.sides[1 - i].behind and not rules.handover_needs_all_wal
                if is_short or not s.sides[1 - i].behind:
                    yield f"{NAMES[i]} hands over", handed._replace(lost=is_short)


def _faults(s: State) -> Iterator[tuple[str, State]]:
    s = s._replace(faults=s.faults - 1)
    for i, (name, side) in enumerate(zip(NAMES, s.sides, strict=True)):
        lags = side.lease.state == "standby"
        replaced = s._replace(sides=put(s.sides, i, Side(side.lease, behind=lags)))
        is_taking = side.lease.state == "taking over"
        yield f"another node of {name} claims", _wait_begins(replaced, i) if is_taking else replaced
        if min(s.witness.term, s.sides[1 - i].lease.term) <= side.highest:
            yield f"{name} sends a read that is answered late", _with(s, i, slow_read=NEW)


def successors(s: State, rules: Rules) -> Iterator[tuple[str, State]]:
    yield from healing(s, rules)
    if s.orders:
        yield from _orders(s, rules)
    if s.faults:
        yield from _faults(s)


def search(rules: Rules, *, orders: int, faults: int, only: str = "") -> Found:
    """Return the shortest story that breaks a promise, or the one named by `only`; none if all hold."""

    @cache
    def ends_with_a_writer(s: State) -> bool:
        after = next((after for _, after in healing(s, rules) if after != s), None)
        return any(writes(side, rules) for side in s.sides) if after is None else ends_with_a_writer(after)

    def broken(s: State) -> str:
        found: dict[str, Callable[[], bool]] = {
            "two writers": lambda: all(writes(side, rules) for side in s.sides),
            "lost commit": lambda: s.lost,
            "no writer": lambda: not ends_with_a_writer(s._replace(orders=0, faults=0)),
        }
        return next((why for why, holds in found.items() if only in ("", why) and holds()), "")

    sides = (Side(Lease(1, "writer"), 1, 1, permission=NEW), Side(Lease(1, "standby"), 1, 1))
    return shortest(State(sides, Witness(1), orders, faults), lambda s: successors(s, rules), broken)
