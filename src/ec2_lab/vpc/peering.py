"""Traffic over VPC peering connections, and the relay that delays it.

Simulated:
- [documented] a connection carries only packets from the CIDR blocks of one VPC to the interfaces of the
  other: no virtual IPs, no third VPC, and none of the peer's gateways or gateway endpoints <VPC peering
  guide: how peering connections work>
- [documented] both VPCs need a route to the connection <VPC peering guide: update your route tables>
- [assumed] `fault peering delay` delays every packet by the same time, and loses none; a cut between two
  hosts does not apply to delayed packets
"""

from __future__ import annotations

import fcntl
import ipaddress
import os
import select
import struct
import sys
import time
from collections import deque
from collections.abc import Iterator

from ec2_lab.model import Interface, Network, Route, RouteTable
from ec2_lab.vpc.names import DELAY, link

TUNSETIFF, IFF_TUN, IFF_NO_PI, IFF_VNET_HDR = 0x400454CA, 0x0001, 0x1000, 0x4000
TUNSETOFFLOAD, TUN_F_CSUM, TUN_F_TSO4 = 0x400454D0, 0x01, 0x02
PACKET_BYTES_MAX = 65536 + 10  # with its virtio header


def reached(network: Network, table: RouteTable, route: Route) -> Iterator[tuple[Interface, str]]:
    """Yield the peer's interfaces and addresses for which `route` is the table's most specific route."""
    peers = {vpc for p in network.peerings if p.peering_id == route.target for vpc in p.vpc_ids}
    destinations = {ipaddress.IPv4Network(r.destination): r for r in table.routes}
    for interface in (each for each in network.interfaces if each.vpc_id in peers - {table.vpc_id}):
        for address in interface.private_ips:
            matching = [cidr for cidr in destinations if ipaddress.IPv4Address(address) in cidr]
            if matching and destinations[max(matching, key=lambda cidr: cidr.prefixlen)] == route:
                yield interface, address


def chain(network: Network, is_cut: bool) -> str:
    """Return the chain that drops what must not leave a VPC for its peer."""
    cidrs = dict(network.vpc_cidrs)
    lines = []
    for peering in network.peerings:
        for near, far in (peering.vpc_ids, peering.vpc_ids[::-1]):
            ours = [f'"{link(i.eni_id)}"' for i in network.interfaces if i.vpc_id == near]
            theirs = [f'"{link(i.eni_id)}"' for i in network.interfaces if i.vpc_id == far]
            if ours and theirs:
                foreign = "" if is_cut else f"ip saddr != {{ {', '.join(cidrs[near])} }}"
                across = f'iifname {{ {", ".join(ours)} }} oifname {{ {", ".join(theirs)}, "{DELAY}" }}'
                lines.append(f"  {across} {foreign} drop\n")
    return f"chain peering {{\n{''.join(lines)}}}"


def relay(delay_s: float) -> None:
    """Return each packet of the TUN device to it `delay_s` later, until standard input is closed."""
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH", DELAY.encode(), IFF_TUN | IFF_NO_PI | IFF_VNET_HDR))
    # Segmentation offload, as on the hosts' links. Without it, this loop limits the bandwidth.
    fcntl.ioctl(device, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4)
    os.write(sys.stdout.fileno(), b"ready\n")
    held: deque[tuple[float, bytes]] = deque()
    while True:
        timeout_s = max(0.0, held[0][0] - time.monotonic()) if held else None
        readable, _, _ = select.select([device, sys.stdin], [], [], timeout_s)
        if sys.stdin in readable:
            return
        if readable:
            held.append((time.monotonic() + delay_s, os.read(device, PACKET_BYTES_MAX)))
        while held and held[0][0] <= time.monotonic():
            os.write(device, held.popleft()[1])


if __name__ == "__main__":
    relay(float(sys.argv[1]))
