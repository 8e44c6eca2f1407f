"""A filter for the `hosts` of a play whose groups may not exist, of which Ansible would warn."""

from __future__ import annotations

import fnmatch
import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any

NO_HOST = "!all"


def existing(pattern: str, groups: Mapping[str, Sequence[str]]) -> str:
    """Return a pattern for the same hosts, without the terms that name no group and no host."""
    names = [*groups, *groups["all"]]
    terms = pattern.split(":")
    kept = [term for term in terms if _matches(term.lstrip("&!"), names)]
    lacks_intersection = any(term.startswith("&") and term not in kept for term in terms)
    selects_hosts = any(not term.startswith(("&", "!")) for term in kept)
    return ":".join(kept) if selects_hosts and not lacks_intersection else NO_HOST


def _matches(term: str, names: Sequence[str]) -> bool:
    expression = term[1:] if term.startswith("~") else fnmatch.translate(term)
    return any(re.match(expression, name) for name in names)


class FilterModule:
    """Ansible's entry point for this filter."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        return {"existing": existing}
