"""The VPC router, kept in line with the API's state.

    host netns          router netns (ec2-LAB-vpc)             internet netns (ec2-LAB-net)
    eth0 ───── eni-… ── routed, one link per interface ── igw ───── igw   1:1 NAT, public addresses
                                                       └─ svc ───── svc   gateway endpoints, no NAT
                        lo: 169.254.169.254, subnet gateways       lo: the API's addresses

There is no bridge, because AWS has no layer 2 either. Traffic within a subnet also passes the router, the
security groups and the source/destination check. The router answers all ARP requests (proxy_arp).

Simulated:
- [documented] security groups also apply within a subnet: there is no layer 2 <EC2 user guide: security
  groups>
- [assumed] the router drops packets silently; its only ICMP error is `packet too big`
- [documented] the address of a host that is off does not respond <VPC user guide: VPC networking>
- [assumed] security groups pass any segment of a tracked flow, whatever its sequence numbers
- [assumed] a reset that is lost on its way does not end the tracking of its flow
- [assumed] no latency or bandwidth limit between hosts, whatever their AZ, and no loss without a fault
"""

from __future__ import annotations

import re
import socket
import subprocess
import sys
import threading
from dataclasses import replace

from ec2_lab.errors import CommandFailed, LabError
from ec2_lab.model import (
    ENDPOINT_NAMES,
    METADATA_ADDRESS,
    RESOLVER_ADDRESS,
    Interface,
    LabPaths,
    Network,
    RegionFaults,
)
from ec2_lab.ports import Place
from ec2_lab.vpc import link_local, namespace, peering, routing, rules
from ec2_lab.vpc.balancers import BalancerNode
from ec2_lab.vpc.names import DELAY, IGW, IGW_FAR, IGW_ROUTER, SVC, SVC_FAR, SVC_ROUTER, VOID, link
from ec2_lab.vpc.resolver import Resolver

ROUTER_SYSCTLS = {
    "net.ipv4.ip_forward": "1",
    "net.ipv4.icmp_ratemask": "0",  # a resolver that is down rejects every query, however many come
    "net.ipv4.conf.all.send_redirects": "0",
    "net.ipv4.conf.default.send_redirects": "0",
    "net.ipv4.conf.all.rp_filter": "0",
    "net.ipv4.conf.default.rp_filter": "0",
    "net.ipv4.conf.default.proxy_arp": "1",
    "net.ipv6.conf.all.disable_ipv6": "1",
    "net.ipv6.conf.default.disable_ipv6": "1",
    # After a route change, a flow reaches a host that never saw it; that host's replies must still pass.
    "net.netfilter.nf_conntrack_tcp_be_liberal": "1",
    "net.netfilter.nf_conntrack_tcp_ignore_invalid_rst": "1",
    # The router tracks a packet before a fault drops it. The other end, which never gets that reset, FIN or
    # data, must keep its flow; Linux would forget it after 10 s to 5 min.
    **{
        f"net.netfilter.nf_conntrack_tcp_timeout_{state}": "3600"
        for state in ("close", "fin_wait", "close_wait", "unacknowledged", "max_retrans")
    },
}
INTERNET_SYSCTLS = {"net.ipv4.conf.all.rp_filter": "0", "net.ipv4.conf.default.rp_filter": "0"}
GSO_MAX_SEGMENTS = 65535  # the kernel's default


class Vpc:
    """Implements `ports.Wires`. First removes whatever an earlier lab of this name left behind."""

    def __init__(self, paths: LabPaths) -> None:
        sweep(paths)
        self._paths = paths
        self._lock = threading.RLock()
        self._network = Network()
        self._plugged: dict[str, str] = {}  # ENI id → namespace of its host
        self._faults = rules.Faults()
        self._numbers = routing.TableNumbers()
        self._planned: routing.Plan | None = routing.EMPTY  # None: unknown
        self._judged: object = None  # the inputs of the current nftables ruleset
        self._segments = GSO_MAX_SEGMENTS  # how many TCP segments a sender may pass on as one packet
        self._services: frozenset[str] = frozenset()
        self._balancers: dict[str, BalancerNode] = {}  # by ENI id; replaced as a whole, and read unlocked
        self._relay: subprocess.Popen[bytes] | None = None
        self._internet = namespace.Namespace(paths.internet_netns)
        self._router = namespace.Namespace(paths.router_netns)
        self._lay_trunks()
        self.apply(Network())
        self._resolver = Resolver(self._router.bind_udp(RESOLVER_ADDRESS, 53), self._addresses_of)

    def _lay_trunks(self) -> None:
        self._router.sysctl(ROUTER_SYSCTLS)
        self._internet.sysctl(INTERNET_SYSCTLS)
        lines = [f"link add {VOID} type veth peer name {VOID}-end", f"link set {VOID} up"]
        lines += [f"address add {address}/32 dev lo" for address in (METADATA_ADDRESS, RESOLVER_ADDRESS)]
        for name, address in ((IGW, IGW_ROUTER), (SVC, SVC_ROUTER)):
            lines.append(f"link add {name} type veth peer name {name} netns {self._internet.name}")
            lines += [f"address add {address}/31 dev {name}", f"link set {name} up"]
        self._router.ip(lines)
        far = [f"address add {a}/32 dev lo" for a in rules.API_ADDRESSES]
        for name, address in ((IGW, IGW_FAR), (SVC, SVC_FAR)):
            far += [f"address add {address}/31 dev {name}", f"link set {name} up"]
        self._internet.ip([*far, f"route add default via {IGW_ROUTER} dev {IGW}"])

    def plug(self, interface: Interface, *, prefix_length: int, gateway: str) -> str:
        """Create the namespace and link for a host that is about to boot; returns the namespace name.

        A namespace with running processes is kept. Any other is recreated, so that no addresses, firewall
        rules or orphaned sockets survive from the previous boot.
        """
        with self._lock:
            netns = self._paths.host_netns(interface.instance_id)
            self.wake(interface.eni_id)
            if self._plugged.get(interface.eni_id) == netns and namespace.inhabited(netns):
                return netns
            if namespace.exists(netns) and namespace.inhabited(netns):
                raise LabError(
                    f"{interface.instance_id} is already running, without interface {interface.eni_id}",
                    hint="stop the instance first; the lab supports only one interface per host",
                )
            self.unplug(interface.eni_id)
            namespace.delete(netns)
            namespace.add(netns)
            self._lay_cable(interface, netns, prefix_length, gateway)
            self._plugged[interface.eni_id] = netns
            self._settle()
            return netns

    def _lay_cable(self, interface: Interface, netns: str, prefix_length: int, gateway: str) -> None:
        name, mac, address = link(interface.eni_id), interface.mac, interface.private_ips[0]
        peer = f"peer name eth0 address {mac} netns {netns}"
        neighbour = f"neighbour replace {address} lladdr {mac} dev {name} nud permanent"
        self._router.ip([f"link add {name} type veth {peer}", f"link set {name} up", neighbour])
        self._router.sysctl({f"net.ipv4.neigh.{name}.proxy_delay": "0"})  # ARP answered at once
        inside = ["link set lo up", f"address add {address}/{prefix_length} brd + dev eth0"]
        inside.append(f"link set eth0 up gso_max_segs {self._segments}")
        inside.append(f"route add default via {gateway} dev eth0")
        namespace.batch(inside, netns=netns)

    def silence(self, eni_id: str) -> None:
        """Silently drop all packets to and from this interface, for a crash or a pause."""
        with self._lock:
            self._faults.silenced.add(link(eni_id))
            self._elements("add", silenced=rules.quoted([link(eni_id)]))

    def wake(self, eni_id: str) -> None:
        """Undo `silence`, as `plug` also does."""
        with self._lock:
            if link(eni_id) in self._faults.silenced:
                self._elements("delete", silenced=rules.quoted([link(eni_id)]))
                self._faults.silenced.discard(link(eni_id))

    def unplug(self, eni_id: str) -> None:
        """Remove the link and namespace, after turning routes to the interface into blackholes."""
        with self._lock:
            netns = self._plugged.pop(eni_id, None)
            if netns is None:
                return
            self._settle()
            self._router.ip([f"link delete {link(eni_id)}"])
            namespace.delete(netns)

    def apply(self, network: Network) -> None:
        """Apply the changed routes, security groups, source/destination checks and NAT in `network`."""
        with self._lock:
            self._network = network
            self._settle()
            self._follow_balancers(network)

    def _follow_balancers(self, network: Network) -> None:
        wanted = {node.eni_id: node.listeners for node in network.balancers}
        for eni_id in self._balancers.keys() - wanted.keys():
            self._balancers[eni_id].close()
            self._balancers = {other: node for other, node in self._balancers.items() if other != eni_id}
            self.unplug(eni_id)
        for interface in (each for each in network.interfaces if each.eni_id in wanted):
            eni_id = interface.eni_id
            if eni_id not in self._balancers:
                subnet = next(each for each in network.subnets if each.subnet_id == interface.subnet_id)
                netns = self.plug(
                    replace(interface, instance_id=eni_id),
                    prefix_length=int(subnet.cidr.partition("/")[2]),
                    gateway=routing.gateway(subnet),
                )
                self._balancers = self._balancers | {eni_id: BalancerNode(netns, interface.private_ips[0])}
            self._balancers[eni_id].listeners = wanted[eni_id]

    def target_states(self, group: str) -> dict[str, str]:
        """Return each target's state once all nodes agree on it; until then, the one that is not healthy."""
        found: dict[str, str] = {}
        for node in self._balancers.values():
            for (its_group, instance_id), state in node.states.items():
                if its_group == group and found.get(instance_id, "healthy") == "healthy":
                    found[instance_id] = state
        return found

    def _addresses_of(self, asker: str, name: str) -> list[str]:
        if name in ENDPOINT_NAMES:
            return [ENDPOINT_NAMES[name]]
        if recorded := self._network.recorded(name, asker):
            return recorded
        named = {node.eni_id for node in self._network.balancers if node.dns_name == name}
        nodes = [node for eni_id, node in self._balancers.items() if eni_id in named]
        return [node.address for node in [n for n in nodes if "healthy" in n.states.values()] or nodes]

    def _settle(self) -> None:
        """Update the kernel to match the current network and links."""
        network = self._network
        by_nat = tuple(rules.by_nat_gateway(network))
        balancers = [node.eni_id for node in network.balancers]
        across = (network.peerings, network.vpc_cidrs, self._faults.between)
        judged = (
            network.groups,
            network.interfaces,
            network.subnets,
            network.acls,
            by_nat,
            balancers,
            across,
            self._faults.partial.chain(),
            self._faults.local.chain(),
        )
        if judged != self._judged:
            self._router.nft(rules.ruleset(self._network, self._faults))
            self._judged = judged
        wanted = routing.plan(self._network, frozenset(self._plugged), self._numbers, bool(self._relay))
        if wanted != self._planned:
            self._route(wanted)
        self._answer_services()

    def _route(self, wanted: routing.Plan) -> None:
        was, self._planned = self._planned, None
        if was is None:  # an earlier change stopped half-way
            self._router.do(lambda: namespace.batch_anyway(routing.afresh(self._numbers)))
            was = routing.EMPTY
        self._router.ip(routing.changes(was, wanted))
        self._planned = wanted

    def _answer_services(self) -> None:
        """Route the services' replies to private addresses over the endpoint link."""
        wanted = frozenset(c for _, cidrs in self._network.vpc_cidrs for c in cidrs)
        if wanted != self._services:
            lines = [f"route replace {c} via {SVC_ROUTER} dev {SVC}" for c in sorted(wanted)]
            lines += [f"route delete {c}" for c in sorted(self._services - wanted)]
            self._internet.ip(lines)
            self._services = wanted

    def cut(self, eni_id: str, peer_eni_id: str | None = None, *, one_way: bool = False) -> None:
        """Drop an interface's traffic, or only that with one peer; `one_way` drops only what it sends."""
        with self._lock:
            name = link(eni_id)
            if peer_eni_id is not None:
                pairs = {(name, link(peer_eni_id))}
                if not one_way:
                    pairs.add((link(peer_eni_id), name))
                self._faults.pairs |= pairs
                self._elements("add", pairs=[rules.pair(*p) for p in pairs])
            elif one_way:
                self._faults.muted.add(name)
                self._elements("add", muted=rules.quoted([name]))
            else:
                self._faults.cut.add(name)
                self._elements("add", cut=rules.quoted([name]))

    def lose_packets(self, eni_id: str | None, share: float) -> None:
        """Drop this fraction of an interface's packets, or of all packets."""
        with self._lock:
            if eni_id is None:
                self._faults.partial.loss_everywhere = share
            else:
                self._faults.partial.loss[link(eni_id)] = share
            self._impair()

    def drop_large(self, eni_id: str, largest_bytes: int) -> None:
        """Silently drop an interface's packets above this size."""
        with self._lock:
            self._faults.partial.largest_bytes[link(eni_id)] = largest_bytes
            self._impair()

    def drop_new_flows(self, eni_id: str) -> None:
        """Drop an interface's packets unless their flow is already tracked."""
        with self._lock:
            self._faults.partial.without_new_flows.add(link(eni_id))
            self._impair()

    def _impair(self) -> None:
        """Apply the partial faults. While there are any, senders hand over packets of their real size.

        With segmentation offload, the router would see many small segments as one large packet.
        """
        segments = 1 if any(self._faults.partial.rules()) else GSO_MAX_SEGMENTS
        if segments != self._segments:
            for netns in self._plugged.values():
                namespace.batch([f"link set eth0 gso_max_segs {segments}"], netns=netns)
            self._internet.ip([f"link set {name} gso_max_segs {segments}" for name in (IGW, SVC)])
            self._segments = segments

        self._settle()

    def heal(self, eni_id: str) -> None:
        """Undo every cut and partial fault that involves this interface."""
        with self._lock:
            name = link(eni_id)
            pairs = {p for p in self._faults.pairs if name in p}
            cut, muted = self._faults.cut & {name}, self._faults.muted & {name}
            self._elements(
                "delete",
                cut=rules.quoted(cut),
                muted=rules.quoted(muted),
                pairs=[rules.pair(*p) for p in pairs],
            )
            self._faults.cut -= cut
            self._faults.muted -= muted
            self._faults.pairs -= pairs

            self._faults.partial.heal(name)
            self._impair()

    def set_link_local(self, service: str, eni_id: str | None, state: str) -> None:
        """Set the resolver or the metadata service to `down`, `hang` or `up`, for one interface or all."""
        with self._lock:
            self._faults.local.set(service, link(eni_id) if eni_id else link_local.EVERY_LINK, state)
            self._settle()

    def reach_api(self, reachable: bool) -> None:
        """Allow or drop the hosts' traffic to the API's addresses."""
        with self._lock:
            before, self._faults.api_down = self._faults.unreachable, not reachable
            self._reach(before)

    def reach_s3(self, reachable: bool) -> None:
        """Allow or drop traffic to S3 only."""
        with self._lock:
            before, self._faults.s3_down = self._faults.unreachable, not reachable
            self._reach(before)

    def disturb(self, faults: RegionFaults) -> None:
        """Replace the faults of the network between regions."""
        with self._lock:
            if faults.round_trip_s != self._faults.between.round_trip_s:
                self._stop_relay()
                if faults.round_trip_s:
                    self._start_relay(faults.round_trip_s / 2)
            self._faults.between = faults
            self._settle()

    def _start_relay(self, delay_s: float) -> None:
        """Start the relay as a process, so that API calls add no delay. It ends with the daemon."""
        command = [sys.executable, "-m", peering.__name__, str(delay_s)]
        relay = self._router.do(
            lambda: subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        )
        if not relay.stdout or not relay.stdout.readline():
            relay.communicate()
            raise CommandFailed("the relay did not start", hint="it needs /dev/net/tun; see daemon.log")
        self._router.ip([f"link set {DELAY} up txqueuelen 10000"])
        self._relay = relay

    def _stop_relay(self) -> None:
        relay, self._relay = self._relay, None
        if relay:
            self._settle()  # its routes go first
            relay.communicate()

    def _reach(self, before: set[str]) -> None:
        now = self._faults.unreachable
        self._elements("delete", unreachable=sorted(before - now))
        self._elements("add", unreachable=sorted(now - before))

    def _elements(self, verb: str, **sets: list[str]) -> None:
        lines = [
            f"{verb} element ip {rules.TABLE} {name} {{ {', '.join(elements)} }}\n"
            for name, elements in sets.items()
            if elements
        ]
        if lines:
            self._router.nft("".join(lines))

    def listen(self, place: Place, address: str, port: int) -> socket.socket:
        """Return a listening TCP socket in the router or internet namespace."""
        netns = self._router if place == "router" else self._internet
        return netns.listen(address, port)

    def close(self) -> None:
        """Leave the namespaces and remove them all."""
        with self._lock:
            self._resolver.close()
            self._stop_relay()
            self._follow_balancers(Network())
            for eni_id in list(self._plugged):
                self.unplug(eni_id)
            self._router.close()
            self._internet.close()


def sweep(paths: LabPaths) -> None:
    """Remove all of this lab's namespaces, and with them its links. Idempotent."""
    own = [paths.router_netns, paths.internet_netns]
    hosts = re.compile(re.escape(paths.host_netns("")) + "(i|eni)-[0-9a-f]+")
    # The router first: deleting its end of a link also deletes the host's end, even in a namespace in use.
    for name in [*own, *filter(hosts.fullmatch, namespace.names())]:
        namespace.delete(name)
