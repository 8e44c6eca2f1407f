"""Chooses other zones for an instance that EC2 has no capacity for, and names the choices if none is left."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from primacy_base.common.errors import Failure

CODES = ("InsufficientInstanceCapacity", "InsufficientVolumeCapacity")
Machine = Mapping[str, str]  # name, role, az


def other_zones(
    machine: Machine, machines: Sequence[Machine], usable: Sequence[str], *, may_share: bool
) -> list[str]:
    """Return the zones to try next, the emptiest first. Only with `may_share` do two voters get one zone."""
    if machine["role"] in ("nat", "mon"):  # routes and security groups have been planned for its zone
        return []

    taken = [one["az"] for one in machines if _votes(one) and one["name"] != machine["name"]]
    others = sorted((zone for zone in usable if zone != machine["az"]), key=taken.count)
    if not _votes(machine) or (may_share and machine["role"] == "db"):
        return others
    return [zone for zone in others if zone not in taken]


def _votes(machine: Machine) -> bool:
    return machine["role"] in ("db", "quorum") and not machine["name"].startswith("read")


def refusal(
    machine: Machine, instance_type: str, tried: Sequence[str], untried: Sequence[str], *, is_replaced: bool
) -> Failure:
    name = machine["name"]
    choices = [
        "try again in a few minutes",
        f"choose another type in primacy_instance_types.{machine['role']}, or with `primacy replace {name}"
        " --type TYPE`",
    ]
    if untried:
        # Avoiding its zone would make the playbooks skip a host that still works.
        avoid = "" if is_replaced else f"add {tried[0]} to primacy_avoid_azs, or "
        choices.append(f"use {' or '.join(untried)}: {avoid}run `primacy replace {name} --zone {untried[0]}`")
    options = " Keep any other options, such as --keep-volume." if is_replaced else ""
    message = f"EC2 has no {instance_type} for {name} in {', '.join(tried)}."
    return Failure("NoCapacity", message, f"{'; or '.join(choices)}.{options}")
