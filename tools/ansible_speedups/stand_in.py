"""Support for plugins that override a built-in Ansible plugin of the same name."""

from __future__ import annotations

import importlib.util
from pathlib import Path
from types import ModuleType
from typing import Any


def ansibles_own(kind: ModuleType, name: str) -> Any:
    """Load the built-in plugin `name` of this kind by path, because its name resolves to ours."""
    path = Path(str(kind.__file__)).with_name(f"{name}.py")
    spec = importlib.util.spec_from_file_location(f"ansibles_own_{name}", path)
    assert spec is not None, f"{path} is not a module"
    assert spec.loader is not None, f"{path} is not a module"
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module
