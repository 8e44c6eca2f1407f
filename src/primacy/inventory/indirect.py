"""Finds the values that an inventory does not spell out: they come from Vault, a lookup or a plugin. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from .definitions import VariablesFile

# Every command prints these.
PUBLIC = ("primacy_cluster", "primacy_region", "primacy_secrets_dir")


def values(rendered: Mapping[str, Any], files: Iterable[VariablesFile]) -> set[str]:
    """Return the strings and numbers in these variables that no unencrypted file has under the same name."""
    written = {
        (name, text) for file in files for name, value in file.values.items() for text in _texts(value)
    }
    found = {(name, text) for name, value in rendered.items() if name not in PUBLIC for text in _texts(value)}
    return {text for _, text in found - written}


def _texts(value: Any) -> Iterator[str]:
    if isinstance(value, Mapping | list):
        for one in value.values() if isinstance(value, Mapping) else value:
            yield from _texts(one)
    elif value is not None and not isinstance(value, bool):
        yield str(value).strip()
