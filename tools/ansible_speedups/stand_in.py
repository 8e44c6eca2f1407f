"""For a plugin that stands in for one of Ansible's own of the same name."""

from __future__ import annotations

import importlib.util
from pathlib import Path
from types import ModuleType
from typing import Any


def ansibles_own(kind: ModuleType, name: str) -> Any:
    """Ansible's plugin `name` of this kind; its usual name leads to ours."""
    path = Path(str(kind.__file__)).with_name(f"{name}.py")
    spec = importlib.util.spec_from_file_location(f"ansibles_own_{name}", path)
    assert spec is not None, f"{path} is no module"
    assert spec.loader is not None, f"{path} is no module"
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module
