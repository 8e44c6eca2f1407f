"""Filters for IPv4 address arithmetic, using only the standard library."""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Sequence


def cidr_is_valid(value: object) -> bool:
    """True if `value` is an IPv4 address or a network without host bits."""
    try:
        ipaddress.IPv4Network(str(value))
    except ValueError:
        return False
    return True


def cidr_overlaps(value: str, other: str) -> bool:
    """True if two networks (or addresses) share an address."""
    return ipaddress.IPv4Network(value).overlaps(ipaddress.IPv4Network(other))


def cidr_within(value: str, outer: str) -> bool:
    """True if `value` is contained in `outer`."""
    return ipaddress.IPv4Network(value).subnet_of(ipaddress.IPv4Network(outer))


def cidr_clashes(networks: Sequence[str]) -> list[str]:
    """Return each pair of overlapping networks as "A and B"."""
    return [
        f"{first} and {second}"
        for position, first in enumerate(networks)
        for second in networks[position + 1 :]
        if cidr_overlaps(first, second)
    ]


class FilterModule:
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {
            "cidr_is_valid": cidr_is_valid,
            "cidr_overlaps": cidr_overlaps,
            "cidr_within": cidr_within,
            "cidr_clashes": cidr_clashes,
        }
