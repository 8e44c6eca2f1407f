"""A table whose values are imported at their first use, so that a command loads only what it runs."""

from __future__ import annotations

import pkgutil
from collections import UserDict
from typing import Any


class LazyImports(UserDict[str, Any]):
    """A mapping in which a value such as `package.module:name` stands for the object that it names."""

    def __getitem__(self, key: str) -> Any:
        value = super().__getitem__(key)
        return pkgutil.resolve_name(value) if isinstance(value, str) else value
