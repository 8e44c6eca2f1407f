"""Generates the gate's nftables table, for both the boot and the agent.

    client ──▶ 5432 ──▶ input: accepted while the gate is open, otherwise rejected with a reset
    member ──▶ 5433 ──▶ redirected to 5432, recognized by the connection's original port
    client ──▶ a virtual IP that is not bound here ──▶ rejected with a reset
    PostgreSQL ──▶ sport 5432 ──▶ output: accepted while open, otherwise dropped, except for bare resets

As written here, the gate is closed. Opening it takes both an element with a timeout in the set `open` and a
rule with an absolute bound in the chain `passing`; `gate_netlink` replaces both at each refresh (G4). G2 says
who may replicate; G3 explains why input is rejected, output is dropped, and resets may leave.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable
from dataclasses import dataclass

TABLE = "inet failover_gate"
TABLE_NAME = "failover_gate"
OPEN_SET = "open"
PASSING_CHAIN = "passing"

# A TCP header has 5 to 15 words. A reset is bare when nothing follows it.
_HEADER_WORDS = range(5, 16)
_IPV4_HEADER_BYTES = 20


@dataclass(frozen=True, slots=True)
class GatePlan:
    """The ports and addresses that the gate guards on this node."""

    port: int
    replication_port: int
    members: tuple[str, ...]  # addresses that may replicate
    replication_uids: tuple[int, ...]  # local users that may connect to a replication port
    vips: tuple[str, ...] = ()  # virtual addresses of the cluster, bound here or not


def table_text(plan: GatePlan) -> str:
    """Return the entire table, closed, as one transaction that replaces any earlier version."""
    return _HEAD + _body(plan)


_HEAD = f"""\
# Written by `failoverctl gate-table`. Shut as it stands; the agent opens it for as long as the lease lasts.
add table {TABLE}
delete table {TABLE}
"""


def changes_text(plan: GatePlan) -> str:
    """Return a transaction that updates members and virtual IPs in the live table, open or closed."""
    lines = []
    for version in (4, 6):
        lines.append(f"flush set {TABLE} members{version}")
        if addresses := _of_version(plan.members, version):
            lines.append(f"add element {TABLE} members{version} {{ {', '.join(addresses)} }}")
    if rules := _stray_rules(plan):
        lines.append(f"flush chain {TABLE} strays")
        lines += [f"add rule {TABLE} strays {rule}" for rule in rules]
    return "\n".join(lines) + "\n"


def _body(plan: GatePlan) -> str:
    uids = ", ".join(str(uid) for uid in sorted(set(plan.replication_uids)))
    return f"""\
table {TABLE} {{
    set open {{
        type inet_service
        flags timeout
    }}
    set members4 {{
        type ipv4_addr{_elements(plan.members, 4)}
    }}
    set members6 {{
        type ipv6_addr{_elements(plan.members, 6)}
    }}
    chain passing {{
    }}
{_strays(plan)}    chain redirect_replication {{
        type nat hook prerouting priority dstnat; policy accept;
        tcp dport {plan.replication_port} ip saddr @members4 redirect to :{plan.port}
        tcp dport {plan.replication_port} ip6 saddr @members6 redirect to :{plan.port}
    }}
    chain input {{
        type filter hook input priority filter - 10; policy accept;
        tcp dport != {{ {plan.port}, {plan.replication_port} }} accept
        tcp dport {plan.port} ct original proto-dst {plan.replication_port} ip saddr @members4 accept
        tcp dport {plan.port} ct original proto-dst {plan.replication_port} ip6 saddr @members6 accept
        tcp dport @open jump passing
        meta l4proto tcp reject with tcp reset
    }}
    chain output {{
        type filter hook output priority filter - 10; policy accept;
        tcp dport {plan.replication_port} meta skuid != {{ {uids} }} reject with tcp reset
        tcp sport != {plan.port} accept
        tcp sport {plan.port} ct original proto-dst {plan.replication_port} ip daddr @members4 accept
        tcp sport {plan.port} ct original proto-dst {plan.replication_port} ip6 daddr @members6 accept
        tcp sport @open jump passing
{_bare_resets(plan.port)}
        meta l4proto tcp drop
    }}
}}
"""


def _strays(plan: GatePlan) -> str:
    """Return the chain that rejects packets for a virtual IP that has moved, on a pooler's port, too.

    A route may point here slightly longer than the address is bound. The kernel would drop such packets
    silently, and every client would wait a second to retransmit.
    """
    rules = "".join(f"        {rule}\n" for rule in _stray_rules(plan))
    hook = "        type filter hook prerouting priority raw; policy accept;\n"
    return "    chain strays {\n" + hook + rules + "    }\n" if rules else ""


def _stray_rules(plan: GatePlan) -> list[str]:
    return [
        f"meta l4proto tcp {family} daddr {{ {', '.join(vips)} }}"
        " fib daddr type != local reject with tcp reset"
        for version, family in ((4, "ip"), (6, "ip6"))
        if (vips := _of_version(plan.vips, version))
    ]


def _of_version(addresses: Iterable[str], version: int) -> list[str]:
    """Return the addresses of one IP version, sorted and without duplicates."""
    found = {ip for ip in map(ipaddress.ip_address, addresses) if ip.version == version}
    return [str(ip) for ip in sorted(found, key=lambda ip: ip.packed)]


def _elements(members: Iterable[str], version: int) -> str:
    addresses = _of_version(members, version)
    return "\n        elements = { " + ", ".join(addresses) + " }" if addresses else ""


def _bare_resets(port: int) -> str:
    """Return one rule per TCP header length, because nft has no arithmetic to match an empty payload."""
    rules = []
    for words in _HEADER_WORDS:
        rst = f"        tcp sport {port} tcp flags & rst == rst tcp doff {words}"
        rules.append(f"{rst} ip hdrlength 5 ip length {_IPV4_HEADER_BYTES + 4 * words} accept")
        rules.append(f"{rst} ip6 length {4 * words} accept")
    return "\n".join(rules)
