"""Filters for `primacy plan`."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any


def changed_paths(hostvars: Mapping[str, Any]) -> dict[str, dict[str, list[str]]]:
    """Return the paths that each registered `file_set` task changes, by host and variable."""
    return {host: _of_host(hostvars[host]) for host in hostvars}


def _of_host(variables: Mapping[str, Any]) -> dict[str, list[str]]:
    # The roles register under names with `__`. The inventory's variables may not be defined on every host.
    results = {name: variables[name] for name in variables if "__" in name and not name.startswith("primacy")}
    return {
        name: list(result["changed_paths"])
        for name, result in results.items()
        if isinstance(result, Mapping) and result.get("changed_paths")
    }


class FilterModule:
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        return {"changed_paths": changed_paths}
