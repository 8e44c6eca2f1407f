"""Validates the choice of monitoring systems, and the networks that may scrape."""

from __future__ import annotations

import difflib
import re
from collections.abc import Mapping
from ipaddress import IPv4Network
from typing import Any

from . import Refused

SYSTEMS = ("prometheus", "cloudwatch")


def check(values: Mapping[str, Any]) -> None:
    """Raise Refused for an unknown system, or a network that no security group would accept."""
    chosen = values.get("primacy_monitoring") or ""
    if isinstance(chosen, Mapping):
        raise Refused("MonitoringRefused", "primacy_monitoring is a mapping.", "write [prometheus].")
    # The same words as in roles/primacy/defaults/main/derived.yml.
    for word in re.findall(r"\w+", str(chosen).lower()):
        if word not in (*SYSTEMS, "none"):
            near = difflib.get_close_matches(word, SYSTEMS, 1)
            hint = f"write {near[0]}." if near else "write [prometheus], [cloudwatch], both, or []."
            raise Refused("MonitoringRefused", f"primacy_monitoring has the unknown value '{word}'.", hint)
    for network in values.get("primacy_prometheus_cidrs") or ():
        try:
            canonical = str(IPv4Network(str(network).strip(), strict=False))
        except ValueError:
            canonical = ""
        if network != canonical:
            hint = f"write {canonical or 'an IPv4 network, such as 10.0.20.0/24'}."
            raise Refused("MonitoringRefused", f"primacy_prometheus_cidrs has '{network}'.", hint)
