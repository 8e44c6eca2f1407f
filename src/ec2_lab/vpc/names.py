"""Link names in the router namespace, and the addresses of its links to the internet namespace."""

from __future__ import annotations

IGW = "igw"  # to the internet, through the gateway's 1:1 NAT
SVC = "svc"  # to the region's services, for gateway endpoints: no NAT
DELAY = "delay"  # to the relay that delays packets between peered VPCs, and back
VOID = "void"  # sink for packets to interfaces without a host; the forward hook drops them

# TEST-NET-1 (RFC 5737): no VPC can be using it.
IGW_ROUTER, IGW_FAR = "192.0.2.0", "192.0.2.1"
SVC_ROUTER, SVC_FAR = "192.0.2.2", "192.0.2.3"


def link(eni_id: str) -> str:
    """Return the name of the router's end of an interface's link; Linux allows 15 characters.

    The last eleven hexadecimal digits of the ID are enough to distinguish a lab's interfaces.
    """
    return f"eni-{eni_id[-11:]}"


def mark(eni_id: str) -> int:
    """Return the packet mark, never 0, that routes replies to a load balancer's interface."""
    return int(eni_id[-7:], 16) + 1
