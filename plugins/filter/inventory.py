"""Filter that validates the whole inventory: variable names, types, and values PostgreSQL would reject."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any

import yaml
from ansible.errors import AnsibleError
from ansible.utils.display import Display
from ansible_collections.primacy.primacy.src.primacy.inventory import variables as inventory

ROOT = Path(__file__).resolve().parents[2]

# Roles whose variables are validated. For the other roles only the names are checked.
JUDGED = ("primacy", "postgresql", "failover_agent", "pgpool", "pgbouncer")


def inventory_problems(hostvars: Mapping[str, Any], hosts: Iterable[str]) -> list[str]:
    """Return one message per invalid value, and warn about variables that look like misspellings of ours."""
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
    """Return the variable's value in a list, which is empty if it depends on other hosts' facts."""
    try:
        return [variables[name]]
    except AnsibleError:
        return []


def _specs() -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the specifications of the variables to validate, and of all variables that users can set."""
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
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        return {"inventory_problems": inventory_problems}
