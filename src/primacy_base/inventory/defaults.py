"""The settings' defaults, for code that sees an inventory without the roles' defaults.

`defaults.yml` is a link to the defaults of the role `primacy`, so that each is written once.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any

import yaml

from . import aliases

_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)


@cache
def literals() -> Mapping[str, Any]:
    """Return the defaults that depend on no other variable, except on the setting's old name."""
    text = Path(__file__).with_suffix(".yml").read_text()
    defaults = yaml.load(text, Loader=_LOADER)  # noqa: S506  # a safe one
    for name, old in aliases.SETTINGS.items():
        defaults[name] = defaults[name].removeprefix(f"{{{{ {old} | default('").removesuffix("') }}")
    return {name: value for name, value in defaults.items() if "{{" not in str(value)}


def setting(values: Mapping[str, Any], name: str) -> Any:
    """Return the inventory's value, or the default if it is missing or null."""
    value = values.get(name)
    return literals()[name] if value is None else value


def data_dir(mount: str, version: int | str) -> str:
    """Return the default data directory on the data volume."""
    return f"{mount}/{version}/main"


def bin_dir(version: int | str) -> str:
    """Return the directory of Debian's PostgreSQL programs."""
    return f"/usr/lib/postgresql/{version}/bin"
