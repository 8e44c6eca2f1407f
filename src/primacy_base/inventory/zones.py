"""Reads and validates primacy_avoid_azs, the zones that get nothing new and whose hosts are skipped."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from . import Refused

GROUP = "avoided"
OF_A_HOST = ("primacy_avoid_azs", "primacy_az", "group_names")


def avoided(value: object) -> list[str]:
    """Return the zones that the setting names. It never fails, so a typing error locks no operator out."""
    return re.findall(r"[\w-]+", str(value or ""))


def check(values: Mapping[str, Any]) -> None:
    """Raise Refused for a zone that is not the cluster's, and if no zone would be left."""
    named = values.get("primacy_avoid_azs")
    zones = values.get("primacy_azs")
    if not named or not zones:
        return

    for zone in named:
        if zone not in zones:
            hint = f"choose from {', '.join(zones)}."
            if re.fullmatch(r"\w+-az\d+", str(zone)):
                hint += f" `aws ec2 describe-availability-zones --zone-ids {zone}` shows this ID's name."
            raise Refused(
                "ZonesRefused", f"primacy_avoid_azs has '{zone}', which is not in primacy_azs.", hint
            )
    if set(zones) <= set(named):
        hint = "append another zone to primacy_azs, with its subnets."
        raise Refused("ZonesRefused", "primacy_avoid_azs has every zone of primacy_azs.", hint)


def unskipped(hosts: Mapping[str, Mapping[str, Any]]) -> list[str]:
    """Return a message if the inventory's plugin has not applied the setting to some of these hosts."""
    names = [
        name
        for name, values in hosts.items()
        if values.get("primacy_az") in avoided(values.get("primacy_avoid_azs"))
        and "up" in values["group_names"]
    ]
    if not names:
        return []

    message = f"the inventory does not apply primacy_avoid_azs to {', '.join(names)}."
    hint = "set it in group_vars/all, and reduce aws_ec2.yml to the line `plugin: primacy.primacy.cluster`."
    return [str(Refused("ZonesRefused", message, hint))]
