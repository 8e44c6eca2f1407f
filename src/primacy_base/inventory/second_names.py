"""Refuses the names under which roles once took a setting, so that no value is silently lost."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from pathlib import Path

from .findings import Finding, Weight
from .written import Assignment

_DERIVED = "-"


@cache
def settings() -> Mapping[str, str]:
    """Return the setting of each second name. It is empty if the value is derived from the inventory."""
    lines = Path(__file__).with_suffix(".txt").read_text().splitlines()
    rows = (line.split(":") for line in lines if not line.startswith("#"))
    return {name: "" if setting == _DERIVED else setting for setting, names in rows for name in names.split()}


def findings(names: Iterable[str], written: Sequence[Assignment] = ()) -> Iterator[Finding]:
    """Yield a finding for each second name among `names`, with the places where it is written."""
    for name in sorted(settings().keys() & set(names)):
        places = ", ".join(one.place for one in written if one.name == name)
        if setting := settings()[name]:
            hint = f"set {setting} instead, and remove {name}."
        else:
            hint = "remove it. The roles derive its value from the inventory."
        text = f"No role reads the variable {name}. HINT: {hint}"
        yield Finding(f"{places}: {text}" if places else text, Weight.DANGER)
