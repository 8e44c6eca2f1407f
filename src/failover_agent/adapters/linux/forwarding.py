"""Generates the nftables table that keeps sessions alive when an endpoint's routes move (R3).

    client ──▶ virtual IP, now routed to db3 ──▶ no such connection ──▶ db2's own address ──▶ db2 replies

A VPC delivers by destination, so a packet travels between nodes with the next node's address in place of the
virtual IP. Its urgent pointer, which TCP ignores without the URG flag, says which one to restore. Source and
port stay, so the security group admits it like any packet of that client, and it grows by no tunnel header.
The last node resets a connection that none has.

This host's own clients, such as a pooler, never use the VPC's route while the address is bound here. Their
connections are translated to a node's own address when they are opened, and stay with that node.
"""

from __future__ import annotations

from collections.abc import Sequence

from failover_agent.core.network.forwarding import Forwarding

TABLE = "ip primacy_sessions"
# Connections that began here a moment ago. With SYN cookies, they have no socket until the handshake ends.
_OPENED = "set opened { type ipv4_addr . inet_service . ipv4_addr; flags dynamic, timeout; timeout 10s; }\n"
_CONNECTION = "ip saddr . tcp sport . ip daddr"


def table_text(plans: Sequence[Forwarding]) -> str:
    """Return one transaction that replaces the table, or deletes it if there is nothing to forward.

    The table runs before the gate's, which still applies (G2).
    """
    delete = f"add table {TABLE}\ndelete table {TABLE}\n"
    if not plans:
        return delete
    plans = [plan for plan in plans if ":" not in plan.vip + plan.here]  # IPv4 only
    chains = {
        # A listener is not the connection. Any other socket matches the second rule, even a half-open one.
        "accept_known": [
            f"{_CONNECTION} @opened accept",
            "socket wildcard 1 return",
            "socket transparent { 0, 1 } accept",
        ],
        "arriving": [
            "type filter hook prerouting priority raw - 10",
            "iif lo accept",
            *(_remember(plan) for plan in plans),
            "tcp flags & syn == syn accept",
            *(rule for plan in plans for rule in _arriving(plan)),
        ],
        # Connection tracking must not take the pooler's watcher's tickle ACKs for new connections.
        "tickles": [
            "type filter hook output priority raw",
            *(f"ip saddr {p.vip} tcp sport {p.port} tcp sequence 0 tcp ackseq 0 notrack" for p in plans),
        ],
        "opening": [
            "type nat hook output priority -100",
            *(f"ip daddr {p.vip} tcp dport {p.port} dnat to {p.target}" for p in plans if p.target),
        ],
        "failed": ["type filter hook output priority filter", *(_failed(p) for p in plans if p.target)],
        "source": [
            "type nat hook postrouting priority srcnat",
            *(f"ip saddr {p.vip} ct status dnat snat to {p.here}" for p in plans),
        ],
    }
    body = "".join(f"chain {name} {{\n" + "\n".join(rules) + "\n}\n" for name, rules in chains.items())
    return f"{delete}table {TABLE} {{\n{_OPENED}{body}}}\n"


def _remember(plan: Forwarding) -> str:
    syn = f"ip daddr {plan.vip} tcp dport {plan.port} tcp flags & syn == syn"
    return f"{syn} update @opened {{ {_CONNECTION} }}"


def _arriving(plan: Forwarding) -> list[str]:
    from_client = f"ip daddr {plan.vip} tcp dport {plan.port}"
    from_node = f"tcp dport {plan.port} tcp flags & urg == 0 tcp urgptr {plan.number}"
    rules = [
        f"ip daddr {plan.here} {from_node} ip daddr set {plan.vip}",
        f"{from_client} jump accept_known",
        f"ip daddr {plan.vip} {from_node} {_pass_on(plan.next())}",
    ]
    if plan.first():
        rules.append(f"{from_client} tcp urgptr set {plan.number} {_pass_on(plan.first())}")
    return rules


def _pass_on(node: str) -> str:
    """Send a copy and drop the packet, which needs no IP forwarding. Without a node, the kernel resets."""
    return f"ip daddr set {node} dup to {node} drop" if node else "accept"


def _failed(plan: Forwarding) -> str:
    alive = ", ".join(sorted({*plan.nodes, plan.target}))
    return (
        f"tcp dport {plan.port} ct direction original ct status dnat ct original ip daddr {plan.vip}"
        f" ip daddr != {{ {alive} }} reject with tcp reset"
    )
