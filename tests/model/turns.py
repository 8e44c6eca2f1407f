"""Two generations that pass the clients between them, in few enough states to visit all (T1, T2).

Each generation has a lease item and at most one holder: the rules L and G provide that. The items change
through the agent's own `core.lease.turns`. Writes, reads and requests to give may arrive arbitrarily late.

Promises searched for: never two generations that accept writes; none accepts them while it lacks a commit of
the other, unless an operator accepted that; and once the faults end, one of them serves without any help.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from typing import NamedTuple

from failover_agent.core.lease import turns
from failover_agent.core.model import LeaseItem
from tests.model.search import Found, shortest
from tests.model.state import put

NAMES = ("blue", "green")  # generations 1 and 2


class Item(NamedTuple):
    token: int
    clients: bool
    turn: int = 0
    given_to: int = 0


class Write(NamedTuple):
    side: int
    item: Item  # its condition is the token before its own


class Holder(NamedTuple):
    item: Item
    pending: Item | None = None
    stop: int = 0  # the token of `close`
    read: Item | None = None  # the other lease, however old


class State(NamedTuple):
    items: tuple[Item, ...]
    holders: tuple[Holder | None, ...]
    closes: int  # left, like the next two
    faults: int
    seizures: int
    ahead: tuple[bool, ...] = (False, False)  # it has commits that the other lacks
    closed: tuple[int, int] | None = None  # the driver's attempt: side and token
    gives: frozenset[tuple[int, int]] = frozenset()  # requests on their way
    flying: frozenset[Write] = frozenset()


@dataclass(frozen=True)
class Rules:
    """Which clauses hold. Each field, changed, is a planted bug."""

    begins_without: bool = True
    claim_inherits: bool = True
    closed_while_pending: bool = True
    restart_keeps_pending: bool = True
    write_is_conditional: bool = True
    give_needs_stop: bool = True
    give_names_stop: bool = True
    reopen_waits: bool = True
    takes_only_the_given: bool = True
    takes_a_turn_once: bool = True
    takes_unasked: bool = True
    stop_has_a_limit: bool = True
    seizure_revokes: bool = True


@cache
def _lease(item: Item) -> LeaseItem:
    return LeaseItem(
        "c", "", None, 1, "", 1, 1, 0, clients=item.clients, turn=item.turn, given_to=item.given_to
    )


def _after(old: Item, new: LeaseItem) -> Item:
    return Item(old.token + 1, new.clients, new.turn, new.given_to)


def admits(holder: Holder | None, rules: Rules) -> bool:
    if holder is None or holder.stop or not holder.item.clients:
        return False
    return holder.pending is None or not rules.closed_while_pending


def _with(s: State, side: int, holder: Holder | None) -> State:
    return s._replace(holders=put(s.holders, side, holder))


def _sent(s: State, side: int, holder: Holder, new: LeaseItem) -> State:
    item = _after(holder.item, new)
    return _with(s, side, holder._replace(pending=item))._replace(flying=s.flying | {Write(side, item)})


def _written(s: State, side: int, item: Item, rules: Rules) -> State:
    """Store the item. Other writes of that lease can then only be refused."""
    flying = frozenset(w for w in s.flying if w.side != side or not rules.write_is_conditional)
    return s._replace(items=put(s.items, side, item), flying=flying)


def _may_take(side: int, own: Item, other: Item, rules: Rules) -> bool:
    if not rules.takes_only_the_given:
        return not own.clients and not other.clients
    return turns.may_take(
        side + 1, _lease(own if rules.takes_a_turn_once else own._replace(turn=0)), _lease(other)
    )


def healing(s: State, rules: Rules) -> Iterator[tuple[str, State]]:
    """What the agents and DynamoDB do on their own."""
    for write in sorted(s.flying):
        landed = _written(s._replace(flying=s.flying - {write}), write.side, write.item, rules)
        yield f"the write of {NAMES[write.side]} lands", landed
    for side, (name, holder) in enumerate(zip(NAMES, s.holders, strict=True)):
        item, other = s.items[side], s.items[1 - side]
        if holder is None:
            item = item._replace(token=item.token + 1, clients=item.clients or not rules.claim_inherits)
            yield f"a node of {name} claims", _with(_written(s, side, item, rules), side, Holder(item))
            continue
        if holder.pending == item:
            yield f"{name} learns that it landed", _with(s, side, Holder(item, read=holder.read))
        elif holder.item != item:
            yield f"a renewal of {name} is refused", _with(s, side, None)
        if holder.stop and rules.stop_has_a_limit:
            yield f"the stop of {name} times out", _with(s, side, holder._replace(stop=0))
        if holder.item.clients or holder.pending:
            continue
        if holder.read != other and rules.takes_unasked:
            yield f"{name} reads the other lease", _with(s, side, holder._replace(read=other))
        if holder.read and _may_take(side, holder.item, holder.read, rules):
            yield f"{name} takes", _sent(s, side, holder, turns.taken(_lease(holder.item), holder.read.turn))


def _driver(s: State, rules: Rules) -> Iterator[tuple[str, State]]:
    """The migration. It may crash and begin again at any step, so its steps come in any order."""
    for side, (name, holder) in enumerate(zip(NAMES, s.holders, strict=True)):
        if holder is None or not holder.item.clients:
            continue
        if s.closes and holder.pending is None:
            stopped = _with(s, side, holder._replace(stop=s.closes))
            yield f"{name} closes", stopped._replace(closes=s.closes - 1, closed=(side, s.closes))
        reopened = _with(s, side, holder._replace(stop=0))
        if holder.pending is None or not rules.reopen_waits:  # then the driver undoes what it prepared
            undone = reopened._replace(closed=None, ahead=put(s.ahead, side, True))
            yield f"{name} answers that it has reopened", undone
        for request in sorted(r for r in s.gives if r[0] == side and holder.pending is None):
            is_stopped = holder.stop == request[1] if rules.give_names_stop else holder.stop > 0
            if is_stopped or not rules.give_needs_stop:
                new = turns.given(_lease(holder.item), 2 - side)
                yield f"{name} gives", _sent(s._replace(gives=s.gives - {request}), side, holder, new)
    if s.closed:
        caught_up = s._replace(
            closed=None, ahead=put(s.ahead, s.closed[0], False), gives=s.gives | {s.closed}
        )
        yield f"the last commit of {NAMES[s.closed[0]]} arrives, and give is requested", caught_up


def _faults(s: State, rules: Rules) -> Iterator[tuple[str, State]]:
    for side, (name, holder) in enumerate(zip(NAMES, s.holders, strict=True)):
        if holder is not None and s.faults:
            spent = s._replace(faults=s.faults - 1)
            yield f"the holder of {name} fails", _with(spent, side, None)
            pending = holder.pending if rules.restart_keeps_pending else None
            yield f"the agent of {name} restarts", _with(spent, side, Holder(holder.item, pending))
        if holder is not None and s.seizures and s.holders[1 - side] is None and not holder.item.clients:
            seized = s._replace(seizures=s.seizures - 1, ahead=(False, False))
            lost, own = s.items[1 - side], _lease(holder.item)
            if rules.seizure_revokes:
                seized = _written(
                    seized, 1 - side, _after(lost, turns.revoked(_lease(lost), own, side + 1)), rules
                )
            else:
                seized = _sent(seized, side, holder, turns.taken(own, own.turn + 1))
            yield f"an operator takes the clients for {name}", seized


def successors(s: State, rules: Rules) -> Iterator[tuple[str, State]]:
    for side, holder in enumerate(s.holders):
        if admits(holder, rules):
            yield f"{NAMES[side]} commits", s._replace(ahead=put(s.ahead, side, True))
    yield from healing(s, rules)
    yield from _driver(s, rules)
    yield from _faults(s, rules)


def broken(s: State, rules: Rules) -> str:
    """Return the promise that does not hold in this state, or ""."""
    writers = [side for side, holder in enumerate(s.holders) if admits(holder, rules)]
    if len(writers) > 1:
        return "two writers"
    if writers and s.ahead[1 - writers[0]]:
        return "lost commit"
    return "no writer" if not writers and not any(healing(s, rules)) else ""


def search(rules: Rules, *, closes: int, faults: int, seizures: int, only: str = "") -> Found:
    """Return the shortest story that breaks a promise, or the one named by `only`; none if all hold."""
    items = (Item(0, True), Item(0, not rules.begins_without))
    first = State(items, tuple(map(Holder, items)), closes, faults, seizures)

    def breaks(s: State) -> str:
        return why if (why := broken(s, rules)) and only in ("", why) else ""

    return shortest(first, lambda s: successors(s, rules), breaks)
