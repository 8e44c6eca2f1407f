"""Compute the kernel routes and policy rules for a network. No I/O.

A packet is routed by the kernel table of its subnet's route table, chosen by link (`ip rule iif`). VPC-local
traffic is thrown to the VPC's own table, which has a /32 per interface and drops the rest.

Simulated:
- [documented] the longest prefix wins <VPC user guide: route priority>
- [documented] a subnet uses its associated route table, else the main one <VPC user guide: subnet route
  tables>
- [documented] a blackhole route drops packets silently <EC2 API: Route.State>
- [assumed (AWS: seconds at most)] an acknowledged route change applies to the next packet
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable
from dataclasses import dataclass, field

from ec2_lab.model import Interface, Network, Route, RouteTable, Subnet, TargetKind
from ec2_lab.vpc import peering
from ec2_lab.vpc.names import DELAY, IGW, IGW_FAR, SVC, SVC_FAR, VOID, link, mark

FIRST_TABLE = 1000
BALANCER_PREF, SUBNET_PREF, VPC_PREF, ANYWHERE_PREF = 50, 100, 200, 300

# (kernel table, destination), which identifies a route.
RouteKey = tuple[int, str]


@dataclass(slots=True)
class TableNumbers:
    """Kernel table numbers by VPC or route table ID. An assigned number never changes."""

    given: dict[str, int] = field(default_factory=dict)

    def of(self, name: str) -> int:
        return self.given.setdefault(name, FIRST_TABLE + len(self.given))


@dataclass(frozen=True, slots=True)
class Plan:
    """The desired routing state of the router namespace.

    `routes` maps (table, destination) to the rest of the `ip route` line, or to the route type. `rules` are
    `ip rule` selectors with their preference, and `gateways` are the subnets' router addresses.
    """

    routes: dict[RouteKey, str]
    rules: frozenset[str]
    gateways: frozenset[str]


def plan(network: Network, plugged: frozenset[str], numbers: TableNumbers, delayed: bool = False) -> Plan:
    """Return the routing state for `network`, given the IDs of the interfaces that have a link."""
    interfaces = {i.eni_id: i for i in network.interfaces}
    subnets = {s.subnet_id: s for s in network.subnets}
    routes: dict[RouteKey, str] = {}
    for vpc_id, _ in network.vpc_cidrs:
        routes[numbers.of(vpc_id), "default"] = "blackhole"
    for interface in network.interfaces:
        routes.update(_addresses(interface, subnets, plugged, numbers))
    cidrs = dict(network.vpc_cidrs)
    for table in network.tables:
        number = numbers.of(table.table_id)
        for cidr in cidrs.get(table.vpc_id, ()):
            routes[number, cidr] = "throw"
        for route in table.routes:
            if route.kind is not TargetKind.LOCAL:
                routes[number, _destination(route)] = _target(route, interfaces, plugged)
        for address, how in _peers(network, table, plugged, delayed):
            routes[number, f"{address}/32"] = how
    rules = list(_rules(network, subnets, plugged, numbers))
    for eni_id in plugged & {node.eni_id for node in network.balancers}:
        through = Route("0.0.0.0/0", TargetKind.INTERFACE, eni_id)
        routes[numbers.of(eni_id), "default"] = _target(through, interfaces, plugged)
        rules.append(f"pref {BALANCER_PREF} fwmark {mark(eni_id)} lookup {numbers.of(eni_id)}")
    return Plan(routes, frozenset(rules), frozenset(gateway(s) for s in network.subnets))


def gateway(subnet: Subnet) -> str:
    """Return the subnet's first address, AWS's router ("Subnet CIDR blocks", VPC user guide)."""
    return str(ipaddress.ip_network(subnet.cidr)[1])


def _destination(route: Route) -> str:
    return "default" if route.destination == "0.0.0.0/0" else route.destination


def _addresses(
    interface: Interface, subnets: dict[str, Subnet], plugged: frozenset[str], numbers: TableNumbers
) -> dict[RouteKey, str]:
    """Return a /32 route per private address. Without a host, ARP succeeds but packets are dropped."""
    number = numbers.of(interface.vpc_id)
    subnet = subnets.get(interface.subnet_id)
    source = f" src {gateway(subnet)}" if subnet else ""
    found = {}
    for nth, address in enumerate(interface.private_ips):
        via = f"via {interface.private_ips[0]} " if nth else ""
        here = f"{via}dev {link(interface.eni_id)} onlink{source}" if via else ""
        here = here or f"dev {link(interface.eni_id)}{source}"
        found[number, f"{address}/32"] = here if interface.eni_id in plugged else f"dev {VOID}"
    return found


def _peers(
    network: Network, table: RouteTable, plugged: frozenset[str], delayed: bool
) -> Iterable[tuple[str, str]]:
    """Yield a route to each address in a peered VPC; the rest of the destination is a blackhole."""
    for route in (each for each in table.routes if each.kind is TargetKind.PEERING):
        for interface, address in peering.reached(network, table, route):
            direct = f"via {interface.private_ips[0]} dev {link(interface.eni_id)} onlink"
            if interface.eni_id in plugged:
                yield address, f"dev {DELAY}" if delayed else direct


def _target(route: Route, interfaces: dict[str, Interface], plugged: frozenset[str]) -> str:
    if route.kind in (TargetKind.INTERNET, TargetKind.NAT):
        return f"via {IGW_FAR} dev {IGW}"
    if route.kind is TargetKind.SERVICE:
        return f"via {SVC_FAR} dev {SVC}"
    if route.kind is TargetKind.INTERFACE and route.target in plugged and route.target in interfaces:
        address = interfaces[route.target].private_ips[0]
        return f"via {address} dev {link(route.target)} onlink"
    return "blackhole"


def _rules(
    network: Network, subnets: dict[str, Subnet], plugged: frozenset[str], numbers: TableNumbers
) -> Iterable[str]:
    for interface in network.interfaces:
        if interface.eni_id in plugged:
            iif = f"iif {link(interface.eni_id)}"
            subnet = subnets.get(interface.subnet_id)
            if subnet and subnet.table_id:
                yield f"pref {SUBNET_PREF} {iif} lookup {numbers.of(subnet.table_id)}"
            yield f"pref {VPC_PREF} {iif} lookup {numbers.of(interface.vpc_id)}"
    # For traffic from the internet and from the router itself (metadata responses, tunnels).
    for vpc_id, cidrs in network.vpc_cidrs:
        for cidr in cidrs:
            yield f"pref {ANYWHERE_PREF} to {cidr} lookup {numbers.of(vpc_id)}"


EMPTY = Plan({}, frozenset(), frozenset())

_TYPES = ("blackhole", "throw")


def _route_line(verb: str, key: RouteKey, what: str) -> str:
    table, destination = key
    if what in _TYPES:
        return f"route {verb} {what} {destination} table {table}"
    return f"route {verb} {destination} {what} table {table}"


def changes(was: Plan, wanted: Plan) -> list[str]:
    """Return the `ip -batch` lines that turn one plan into the other without interrupting traffic."""
    lines = [f"address replace {a}/32 dev lo" for a in sorted(wanted.gateways - was.gateways)]
    for key, what in wanted.routes.items():
        if was.routes.get(key) != what:
            lines.append(_route_line("replace", key, what))
    lines += [f"rule add {rule}" for rule in sorted(wanted.rules - was.rules)]
    lines += [f"rule delete {rule}" for rule in sorted(was.rules - wanted.rules)]
    lines += [_route_line("delete", k, w) for k, w in was.routes.items() if k not in wanted.routes]
    lines += [f"address delete {a}/32 dev lo" for a in sorted(was.gateways - wanted.gateways)]
    return lines


def afresh(numbers: TableNumbers) -> list[str]:
    """Return `ip -force` lines that flush all our tables, for when their contents are unknown."""
    flush = [f"route flush table {number}" for number in numbers.given.values()]
    return [*flush, "rule flush", "rule add pref 32766 lookup main"]
