"""Who repairs the way out of a zone whose NAT instance is dead, and who puts it back (W1 to W4). Pure.

A private route table leads to a NAT instance by its default route. The agents behind a dead one reach neither
EC2 nor anything else outside, but still their lease and each other: so others repair their table.

Invariant: nobody changes the table that it gets out by itself, and every table is led only to the NAT
instance by which whoever changes it gets out at that moment, or back to the one that agents had led it away
from. So a repair that turns out wrong can be undone by whoever made it.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Literal

from failover_agent.core.model import Unknown

# What the private subnets get out by. AWS itself keeps the latter two alive; empty: nobody watches.
EgressKind = Literal["nat-instances", "nat-gateway", "endpoints", ""]

SURE_S = 5.0  # this node has to get out for this long before it believes others that say they do not
TURN_S = 10.0  # whoever noted a change has this long to make it before another may
WELL_S = 60.0  # a NAT instance has to be well for this long before a table is led back to it
WELL_MOST_S = 3600.0  # it doubles with every time that the instance died again, up to this
FORGET_S = 1800.0  # a table that leads home for this long is no repair any more


@dataclass(frozen=True, slots=True)
class Nat:
    """A NAT instance of this cluster, as EC2 shows it."""

    name: str
    interface_id: str
    az: str = ""
    running: bool = True
    checks_fail: bool = False  # EC2's status checks say so; one that has just booted has none yet


@dataclass(frozen=True, slots=True)
class Table:
    """A private route table. `nodes`: the members of the cluster whose subnets use it."""

    table_id: str
    leads_to: str  # by its default route: an interface; empty: nowhere, or to something that is none
    nodes: tuple[str, ...] = ()
    az: str = ""


@dataclass(frozen=True, slots=True)
class NatsSeen:
    """One look at EC2's objects."""

    tables: tuple[Table, ...]
    nats: tuple[Nat, ...]


@dataclass(frozen=True, slots=True)
class Repair:
    """What agents have noted in the store of a table before they changed it."""

    table_id: str
    home: str  # the interface that it led to before
    home_name: str  # of that NAT instance: one that replaces it has the same
    to: str  # the interface that the change noted last leads it to
    led_to: tuple[str, ...]  # every other one that agents led it to: a change may land late
    by: str
    at: int = 0  # seconds since 1970, of whoever noted it; for people
    times: int = 1  # that the table had to be led away from home


@dataclass(frozen=True, slots=True)
class Seen:
    """Everything one decision may look at."""

    now: float
    me: str
    open_since: float  # no try of this node's own way has failed since
    ways: Mapping[str, bool | Unknown]  # by node: whether it gets out, as it says itself
    tables: tuple[Table, ...] | Unknown
    nats: tuple[Nat, ...]
    repairs: Mapping[str, Repair] | Unknown  # by table
    noted_at: Mapping[str, float] = field(default_factory=dict)  # since when each table's note is as it is
    well_since: Mapping[str, float] = field(default_factory=dict)  # by interface, without a break


@dataclass(frozen=True, slots=True)
class ReplaceRoute:
    """Lead `table` from one interface to another, having noted `repair` over `before`."""

    table_id: str
    away_from: str
    to: str
    repair: Repair
    before: Repair | None
    because: str


@dataclass(frozen=True, slots=True)
class Forget:
    """The table is nobody's repair any more."""

    repair: Repair
    because: str


@dataclass(frozen=True, slots=True)
class Leave:
    """Change nothing."""

    because: str


Intention = ReplaceRoute | Forget | Leave


def decide(seen: Seen) -> Intention:
    """One change at most: what follows from it is looked at before the next (W2)."""
    if seen.ways.get(seen.me) is not True:
        return Leave("this node does not get out itself")
    # → EC2 was away for everybody, and the first to reach it again leads all tables to its own NAT instance.
    if seen.now < seen.open_since + SURE_S:
        return Leave("this node gets out since a moment only: others may not have tried again")
    if isinstance(seen.tables, Unknown):
        return Leave(f"the route tables are not known: {seen.tables.why}")
    if isinstance(seen.repairs, Unknown):
        return Leave(f"what others repaired is not known: {seen.repairs.why}")
    mine = my_nat(seen)
    if mine is None:
        return Leave("this node does not get out by a NAT instance of this cluster")
    others = [table for table in seen.tables if seen.me not in table.nodes]
    for table in sorted(others, key=lambda t: t.table_id):
        if not _is_somebodys_turn(seen, table) and (wish := _of_table(seen, table, seen.repairs, mine)):
            return wish
    return Leave("every table leads to a NAT instance that is not known to be dead")


def _of_table(seen: Seen, table: Table, repairs: Mapping[str, Repair], mine: Nat) -> Intention | None:
    repair = repairs.get(table.table_id)
    nat = nat_at(seen, table.leads_to)
    if nat is None:  # somebody's own way out, whatever stood there before
        return Forget(repair, "its default route is a person's now") if repair else None
    if is_dead(seen, nat) is True:
        return _lead_away(seen, table, nat, mine, repair)
    return _lead_back(seen, table, repair) if repair else None


def _lead_away(seen: Seen, table: Table, dead: Nat, mine: Nat, before: Repair | None) -> ReplaceRoute:
    to = mine.interface_id
    if before is None:
        repair = Repair(table.table_id, dead.interface_id, dead.name, to, (to,), seen.me)
    else:
        at_home = dead.name == before.home_name
        died_again = at_home and before.to == before.home
        repair = replace(
            before,
            home=dead.interface_id if at_home else before.home,
            to=to,
            led_to=(*(interface for interface in before.led_to if interface != to), to),
            by=seen.me,
            times=before.times + died_again,
        )
    why = f"{dead.name} is dead, {mine.name} is not"
    return ReplaceRoute(table.table_id, dead.interface_id, to, repair, before, why)


def _lead_back(seen: Seen, table: Table, repair: Repair) -> Intention | None:
    home = home_of(seen, repair)
    if home is None:
        return None
    well_s = seen.now - seen.well_since.get(home.interface_id, seen.now)
    if table.leads_to == home.interface_id:
        return Forget(repair, f"it leads to {home.name} again, which is well") if well_s >= FORGET_S else None
    if table.leads_to not in repair.led_to:
        return Forget(repair, "a person leads it elsewhere")
    if well_s < well_for_s(repair.times):
        return None
    back = replace(repair, home=home.interface_id, to=home.interface_id, by=seen.me)
    why = f"{home.name} has been well for {well_s:.0f} s"
    return ReplaceRoute(table.table_id, table.leads_to, home.interface_id, back, repair, why)


def _is_somebodys_turn(seen: Seen, table: Table) -> bool:
    """Whether a change of this table was noted a moment ago, and may be under way (W3)."""
    noted_at = seen.noted_at.get(table.table_id)
    return noted_at is not None and seen.now < noted_at + TURN_S


# Facts


def is_dead(seen: Seen, nat: Nat) -> bool | Unknown:
    """By those behind it; only where none of them says anything, by EC2 (W1).

    Whoever asks gets out, so EC2 answers: a silence there is the way's fault. An instance that forwards is
    alive, whatever its checks say; one that runs and does not forward is dead.
    """
    told = [way for way in map(seen.ways.get, nodes_behind(seen, nat)) if isinstance(way, bool)]
    if any(told):
        return False
    if told or not nat.running or nat.checks_fail:
        return True
    return Unknown("nobody behind it says whether it forwards")


def nodes_behind(seen: Seen, nat: Nat) -> tuple[str, ...]:
    tables = () if isinstance(seen.tables, Unknown) else seen.tables
    return tuple(node for table in tables if table.leads_to == nat.interface_id for node in table.nodes)


def nat_at(seen: Seen, interface_id: str) -> Nat | None:
    return next((nat for nat in seen.nats if nat.interface_id == interface_id), None)


def my_nat(seen: Seen) -> Nat | None:
    """The NAT instance by which this node gets out."""
    return next((nat for nat in seen.nats if seen.me in nodes_behind(seen, nat)), None)


def home_of(seen: Seen, repair: Repair) -> Nat | None:
    """Where the table belongs: the instance it led to, or the one that has taken its place since."""
    named = [nat for nat in seen.nats if nat.name == repair.home_name and nat.running]
    return named[0] if named else nat_at(seen, repair.home)


def noted_at(before: Seen, repairs: Mapping[str, Repair], now: float) -> dict[str, float]:
    """`Seen.noted_at` after these notes were read: a note that reads as before keeps its time."""
    old = {} if isinstance(before.repairs, Unknown) else before.repairs
    return {t: before.noted_at.get(t, now) if old.get(t) == repair else now for t, repair in repairs.items()}


def with_the_gone(seen: NatsSeen, known: tuple[Nat, ...]) -> NatsSeen:
    """EC2 forgets whose interface a table leads to once that instance is terminated; we do not."""
    shown = {nat.interface_id for nat in seen.nats}
    led_to = {table.leads_to for table in seen.tables} - shown
    gone = tuple(replace(nat, running=False) for nat in known if nat.interface_id in led_to)
    return replace(seen, nats=(*seen.nats, *gone))


def well_for_s(times: int) -> float:
    """How long a NAT instance must be well that has been given up `times` times (W4)."""
    return float(min(WELL_S * 2 ** (times - 1), WELL_MOST_S))


def well_since(seen: Seen) -> dict[str, float]:
    """`Seen.well_since` after this look: whoever was well before keeps its time."""
    well = [n for n in seen.nats if n.running and not n.checks_fail and is_dead(seen, n) is not True]
    return {nat.interface_id: seen.well_since.get(nat.interface_id, seen.now) for nat in well}
