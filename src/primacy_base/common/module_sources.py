"""Collects the source of a module of `primacy_base`, for a host that runs it without a release of ours."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from importlib.util import resolve_name
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]


class Source(NamedTuple):
    path: Path  # such as primacy_base/hosts/nat.py
    text: str


def with_imports(module: str) -> dict[str, Source]:
    """Return by name the module, its packages, and all that they import relatively."""
    sources: dict[str, Source] = {}
    wanted = [module]
    while wanted:
        name = wanted.pop()
        if name in sources or not (path := _path_of(name)):
            continue

        text = (ROOT / path).read_text(encoding="utf-8")
        sources[name] = Source(path, text)
        wanted += [name.rpartition(".")[0], *_imports(text, package=".".join(path.parent.parts))]
    return sources


def _path_of(name: str) -> Path | None:
    """Return None if the name is no module's. On macOS, the class `Sizing` would find sizing.py."""
    if not name.islower():
        return None
    base = name.replace(".", "/")
    paths = (Path(base, "__init__.py"), Path(f"{base}.py"))
    return next((path for path in paths if (ROOT / path).is_file()), None)


def _imports(text: str, package: str) -> Iterator[str]:
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.ImportFrom) and node.level:
            origin = resolve_name("." * node.level + (node.module or ""), package)
            yield origin
            yield from (f"{origin}.{alias.name}" for alias in node.names)
