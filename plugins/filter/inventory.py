"""The whole inventory, judged at once: names, types, and what PostgreSQL would refuse."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any

import yaml
from ansible.errors import AnsibleError
from ansible.utils.display import Display
from ansible_collections.primacy.primacy.src.primacy.inventory import variables as inventory

ROOT = Path(__file__).resolve().parents[2]

# Whose variables are judged; those of the others are known by name.
JUDGED = ("primacy", "postgresql", "failover_agent", "pgpool", "pgbouncer")


def inventory_problems(hostvars: Mapping[str, Any], hosts: Iterable[str]) -> list[str]:
    """What cannot work, a sentence each. Warns of variables that resemble ours and are read by nobody."""
    judged, known = _specs()
    own = _read("postgresql/vars/main.yml")["postgresql__own_settings"]
    found: dict[str, None] = {}
    compared: set[str] = set()  # hosts have nearly the same variables
    for host in hosts:
        variables = hostvars[host]
        names = [str(name) for name in variables]
        for name, near in inventory.misspelt(set(names) - compared, known).items():
            Display().warning(f"Nothing reads the variable {name}. HINT: did you mean {near}?")
        compared.update(names)
        values = {name: value for name in names if name in judged for value in _value(variables, name)}
        found |= dict.fromkeys(inventory.problems(values, judged, tuple(own)))
    return list(found)


def _value(variables: Mapping[str, Any], name: str) -> list[Any]:
    """Empty for what only other hosts can say."""
    try:
        return [variables[name]]
    except AnsibleError:
        return []


def _specs() -> tuple[dict[str, Any], dict[str, Any]]:
    """Of every variable that people may set: those that are judged, and all."""
    judged: dict[str, Any] = {}
    known = _read("primacy/defaults/main/derived.yml") | _read("primacy/defaults/main/settings.yml")
    for path in sorted((ROOT / "roles").glob("*/meta/argument_specs.yml")):
        role = path.parent.parent.name
        entries = _read(f"{role}/meta/argument_specs.yml")["argument_specs"].values()
        options = {name: option for entry in entries for name, option in entry.get("options", {}).items()}
        known |= options
        if role in JUDGED:
            judged |= options
    return judged, known


def _read(name: str) -> dict[str, Any]:
    loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
    found: dict[str, Any] = yaml.load((ROOT / "roles" / name).read_text(), Loader=loader)  # noqa: S506  # a safe one
    return found


class FilterModule:
    """What Ansible looks for in this file."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        """Names as templates use them."""
        return {"inventory_problems": inventory_problems}
