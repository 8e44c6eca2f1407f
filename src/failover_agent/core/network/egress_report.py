"""Report each zone's egress to operators: status rows and problems. Pure."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime

from failover_agent.core.model import Unknown
from failover_agent.core.network.nat import Nat, NatsSeen, Repair, Seen, is_dead, nat_at, nodes_behind
from failover_agent.errors import AgentError, NatInstanceDead, NoWayOut
from primacy_base.common.cluster_status import EgressZoneStatus


def zones(seen: Seen, shown: NatsSeen | Unknown) -> list[EgressZoneStatus]:
    """Return one row per private route table. `open` is None if no node behind it has reported."""
    if isinstance(shown, Unknown):
        return []
    rows: list[EgressZoneStatus] = []
    for table in sorted(shown.tables, key=lambda t: (t.az, t.table_id)):
        egress_reports = [way for way in map(seen.ways.get, table.nodes) if isinstance(way, bool)]
        nat = nat_at(shown, table.leads_to)
        repair = _active_repairs(seen).get(table.table_id)
        own = next((one.name for one in shown.nats if table.az and one.az == table.az), "")
        is_astray = nat and nat.az != table.az and not repair and not isinstance(seen.repairs, Unknown)
        rows.append(
            {
                "az": table.az,
                "table": table.table_id,
                "leads_to": nat.name if nat else table.leads_to,
                "nodes": list(table.nodes),
                "open": any(egress_reports) if egress_reports else None,
                "belongs_to": repair.home_name if repair else "",
                "repaired_by": repair.by if repair else "",
                "repaired_at": _time(repair) if repair else "",
                "bypasses": own if is_astray else "",
            }
        )
    return rows


def problems(seen: Seen, shown: NatsSeen | Unknown, *, is_witness: bool = True) -> tuple[AgentError, ...]:
    """Return errors that name the failed NAT instances, the repairs made, and what to do.

    Unless this node `is_witness`, its own network may be at fault, so its egress does not count (W1).
    """
    egress_reports = {name: way for name, way in seen.ways.items() if isinstance(way, bool)}
    if egress_reports and not any(egress_reports.values()):
        return (_no_node_has_egress(tuple(sorted(egress_reports))),)

    active = _active_repairs(seen)
    by_home: dict[str, list[Repair]] = {}
    for repair in active.values():
        by_home.setdefault(repair.home_name, []).append(repair)
    given_up = tuple(_given_up(name, repairs) for name, repairs in sorted(by_home.items()))
    if isinstance(shown, Unknown):
        return given_up

    ways = {name: way for name, way in seen.ways.items() if is_witness or name != seen.me}
    now = replace(seen, tables=shown.tables, nats=shown.nats, ways=ways)
    targets = {table.leads_to for table in shown.tables if table.table_id not in active}
    dead = [nat for nat in shown.nats if nat.interface_id in targets and is_dead(now, nat) is True]
    unrepaired = [_dead(nat, nodes_behind(now, nat)) for nat in dead if nat.name not in by_home]
    return (*given_up, *unrepaired)


def _active_repairs(seen: Seen) -> dict[str, Repair]:
    """Return the repairs still in effect. A record remains for a while after its route is restored."""
    if isinstance(seen.repairs, Unknown):
        return {}
    return {table: repair for table, repair in seen.repairs.items() if repair.to != repair.home}


def _time(repair: Repair) -> str:
    return datetime.fromtimestamp(repair.at, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def _given_up(name: str, repairs: list[Repair]) -> NatInstanceDead:
    last = max(repairs, key=lambda repair: repair.at)
    tables = ", ".join(sorted(repair.table_id for repair in repairs))
    return NatInstanceDead.about(
        f"NAT instance {name}",
        value=f"dead; {last.by} pointed {tables} to another one at {_time(last)}",
        expected="one that forwards traffic",
        hint=f"Start {name}, or run `primacy apply` on the controller to replace it if it is gone. The"
        " agents restore the routes once it has been healthy for a while.",
    )


def _dead(nat: Nat, behind: tuple[str, ...]) -> NatInstanceDead:
    who = f"{', '.join(behind)} behind it cannot reach EC2" if behind else "EC2 shows it down"
    return NatInstanceDead.about(
        f"NAT instance {nat.name}",
        value=f"dead: {who}",
        expected="one that forwards traffic",
        hint="If there is another NAT instance, an agent in another zone repoints the routes within seconds."
        f" Start {nat.name}, or run `primacy apply` on the controller.",
    )


def _no_node_has_egress(nodes: tuple[str, ...]) -> NoWayOut:
    return NoWayOut.about(
        "egress of every zone",
        value=f"closed: {', '.join(nodes)} cannot reach EC2",
        expected="at least one node with egress, to repair the other zones' routes",
        hint="The primary keeps serving, but the virtual IP cannot move. Start the NAT instances, then run"
        " `primacy apply` on the controller. If they are running, the EC2 API is unavailable: wait.",
    )
