"""Decide how to reroute a zone whose NAT instance is dead, and when to route it back (W1 to W4). Pure.

A private route table's default route points to a NAT instance. Agents behind a dead one still reach the lease
and each other, but not EC2, so agents in other zones repair their table.

Invariant: an agent never changes the table that it uses itself. It points a table only to the NAT instance
that it is using at that time, or back to the original one. So it can always undo a wrong repair.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Literal

from failover_agent.core.model import Unknown

# The private subnets' egress. AWS keeps the latter two available; empty: not monitored.
EgressKind = Literal["nat-instances", "nat-gateway", "endpoints", ""]

SURE_S = 5.0  # this node needs egress for this long before it trusts reports of an outage
TURN_S = 10.0  # the node that recorded a change has this long to make it before another may
WELL_S = 60.0  # a NAT instance must be healthy this long before a table is pointed back to it
WELL_MOST_S = 3600.0  # that time doubles with each further failure, up to this
FORGET_S = 1800.0  # a repair's record is dropped once the original route has been healthy this long


@dataclass(frozen=True, slots=True)
class Nat:
    """A NAT instance of this cluster, as EC2 shows it."""

    name: str
    interface_id: str
    az: str = ""
    running: bool = True
    checks_fail: bool = False  # EC2's status checks; a newly booted instance has none yet
    answers: bool = True  # it answers a TCP probe of its own address; only probed while no table points to it


@dataclass(frozen=True, slots=True)
class Table:
    """A private route table. `nodes`: the members of the cluster whose subnets use it."""

    table_id: str
    leads_to: str  # the default route's interface; empty: no route, or another kind of target
    nodes: tuple[str, ...] = ()
    az: str = ""


@dataclass(frozen=True, slots=True)
class NatsSeen:
    """One observation of the route tables and NAT instances in EC2."""

    tables: tuple[Table, ...]
    nats: tuple[Nat, ...]


@dataclass(frozen=True, slots=True)
class Repair:
    """The record that agents write to DynamoDB before they change a route table."""

    table_id: str
    home: str  # the original interface
    home_name: str  # that NAT instance's name, which a replacement keeps
    to: str  # the target of the last recorded change
    earlier_targets: tuple[str, ...]  # every other interface that agents chose: a change may apply late
    by: str
    at: int = 0  # Unix time on the recording node; for operators
    times: int = 1  # how often the table had to be rerouted


@dataclass(frozen=True, slots=True)
class Seen:
    """Everything that one decision may read."""

    now: float
    me: str
    open_since: float  # no probe of this node's own egress has failed since
    ways: Mapping[str, bool | Unknown]  # whether each node reports working egress
    tables: tuple[Table, ...] | Unknown
    nats: tuple[Nat, ...]
    repairs: Mapping[str, Repair] | Unknown  # the repair record of each route table
    changed_at: Mapping[str, float] = field(default_factory=dict)  # when each table's record last changed
    # since when each interface has been continuously healthy
    well_since: Mapping[str, float] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class ReplaceRoute:
    """Repoint a table's default route, after replacing the record `before` with `repair`."""

    table_id: str
    away_from: str
    to: str
    repair: Repair
    before: Repair | None
    because: str


@dataclass(frozen=True, slots=True)
class Forget:
    """Drop the record of a repair."""

    repair: Repair
    because: str


@dataclass(frozen=True, slots=True)
class Leave:
    """Change nothing."""

    because: str


Intention = ReplaceRoute | Forget | Leave


def decide(seen: Seen) -> Intention:
    """Return at most one change: its effect is observed before the next (W2)."""
    if seen.ways.get(seen.me) is not True:
        return Leave("this node has no egress itself")
    # Otherwise, after an EC2 outage, the first node to recover would point all tables to its NAT instance.
    if seen.now < seen.open_since + SURE_S:
        return Leave("this node has only just regained egress; others may not have retried yet")
    if isinstance(seen.tables, Unknown):
        return Leave(f"the route tables are not known: {seen.tables.why}")
    if isinstance(seen.repairs, Unknown):
        return Leave(f"the other nodes' repairs are not known: {seen.repairs.why}")
    own_nat = my_nat(seen)
    if own_nat is None:
        return Leave("this node does not use one of this cluster's NAT instances")

    others = [table for table in seen.tables if seen.me not in table.nodes]
    for table in sorted(others, key=lambda t: t.table_id):
        if _is_being_changed(seen, table):
            continue
        if action := _of_table(seen, table, seen.repairs, own_nat):
            return action
    return Leave("no table points to a NAT instance that is known to be dead")


def _of_table(seen: Seen, table: Table, repairs: Mapping[str, Repair], own_nat: Nat) -> Intention | None:
    repair = repairs.get(table.table_id)
    nat = nat_at(seen, table.leads_to)
    if nat is None:  # a custom route, whatever it was before
        return Forget(repair, "an operator changed its default route") if repair else None
    if is_dead(seen, nat) is True:
        return _reroute(seen, table, nat, own_nat, repair)
    return _lead_back(seen, table, repair) if repair else None


def _reroute(seen: Seen, table: Table, dead: Nat, own_nat: Nat, before: Repair | None) -> ReplaceRoute:
    to = own_nat.interface_id
    if before is None:
        repair = Repair(table.table_id, dead.interface_id, dead.name, to, (to,), seen.me)
    else:
        at_home = dead.name == before.home_name
        died_again = at_home and before.to == before.home
        repair = replace(
            before,
            home=dead.interface_id if at_home else before.home,
            to=to,
            earlier_targets=(*(interface for interface in before.earlier_targets if interface != to), to),
            by=seen.me,
            times=before.times + int(died_again),
        )
    why = f"{dead.name} is dead, {own_nat.name} is not"
    return ReplaceRoute(table.table_id, dead.interface_id, to, repair, before, why)


def _lead_back(seen: Seen, table: Table, repair: Repair) -> Intention | None:
    home = home_of(seen, repair)
    if home is None:
        return None
    well_s = seen.now - seen.well_since.get(home.interface_id, seen.now)
    # This node may have missed the failure: another one can repair it between two observations.
    well_s = min(well_s, seen.now - seen.changed_at.get(table.table_id, seen.now))

    if table.leads_to == home.interface_id:
        if well_s >= FORGET_S:
            return Forget(repair, f"it points to {home.name} again, which is healthy")
        return None
    if table.leads_to not in repair.earlier_targets:
        return Forget(repair, "an operator pointed it elsewhere")
    if well_s < well_for_s(repair.times):
        return None

    back = replace(repair, home=home.interface_id, to=home.interface_id, by=seen.me)
    why = f"{home.name} has been healthy for {well_s:.0f} s"
    return ReplaceRoute(table.table_id, table.leads_to, home.interface_id, back, repair, why)


def _is_being_changed(seen: Seen, table: Table) -> bool:
    """True if a change of this table was recorded recently and may be in progress (W3)."""
    changed_at = seen.changed_at.get(table.table_id)
    return changed_at is not None and seen.now < changed_at + TURN_S


# Facts


def is_dead(seen: Seen, nat: Nat) -> bool | Unknown:
    """Judge a NAT instance by the nodes behind it, or by EC2's status if none of them reports (W1).

    The caller reaches EC2, so a node that does not has an egress problem. An instance that forwards is alive
    whatever its status checks say; a running one that does not forward is dead.
    """
    egress_reports = [way for way in map(seen.ways.get, nodes_behind(seen, nat)) if isinstance(way, bool)]
    if any(egress_reports):
        return False
    if egress_reports or not nat.running or nat.checks_fail:
        return True
    return Unknown("no node behind it reports whether it forwards")


def nodes_behind(seen: Seen, nat: Nat) -> tuple[str, ...]:
    tables = () if isinstance(seen.tables, Unknown) else seen.tables
    return tuple(node for table in tables if table.leads_to == nat.interface_id for node in table.nodes)


def nat_at(seen: Seen | NatsSeen, interface_id: str) -> Nat | None:
    return next((nat for nat in seen.nats if nat.interface_id == interface_id), None)


def my_nat(seen: Seen) -> Nat | None:
    """Return the NAT instance that this node uses."""
    return next((nat for nat in seen.nats if seen.me in nodes_behind(seen, nat)), None)


def home_of(seen: Seen, repair: Repair) -> Nat | None:
    """Return the table's original NAT instance, or its replacement."""
    named = [nat for nat in seen.nats if nat.name == repair.home_name and nat.running]
    return named[0] if named else nat_at(seen, repair.home)


def changed_at(before: Seen, repairs: Mapping[str, Repair], now: float) -> dict[str, float]:
    """Return the new `Seen.changed_at`. An unchanged record keeps its time."""
    old = {} if isinstance(before.repairs, Unknown) else before.repairs
    times = {}
    for table_id, repair in repairs.items():
        is_unchanged = old.get(table_id) == repair
        times[table_id] = before.changed_at.get(table_id, now) if is_unchanged else now
    return times


def with_the_gone(seen: NatsSeen, earlier: tuple[Nat, ...]) -> NatsSeen:
    """Add the terminated NAT instances that tables still point to, which EC2 no longer shows."""
    shown = {nat.interface_id for nat in seen.nats}
    targets = {table.leads_to for table in seen.tables} - shown
    gone = tuple(replace(nat, running=False) for nat in earlier if nat.interface_id in targets)
    return replace(seen, nats=(*seen.nats, *gone))


def well_for_s(times: int) -> float:
    """Return how long a NAT instance that failed `times` times must be healthy (W4)."""
    return float(min(WELL_S * 2 ** min(times - 1, 30), WELL_MOST_S))


def well_since(seen: Seen) -> dict[str, float]:
    """Return the new `Seen.well_since`. An instance that stayed healthy keeps its time.

    EC2's status checks take minutes to show a power loss, so an unused instance must also answer.
    """
    up = [n for n in seen.nats if n.running and n.answers and not n.checks_fail]
    well = [n for n in up if is_dead(seen, n) is not True]
    return {nat.interface_id: seen.well_since.get(nat.interface_id, seen.now) for nat in well}
