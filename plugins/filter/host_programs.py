"""Filter that copies a program of primacy_base.hosts, for a unit or script that runs without the wheel."""

from __future__ import annotations

import ast
from collections.abc import Callable
from importlib.util import resolve_name
from pathlib import Path, PurePosixPath

SOURCE = Path(__file__).resolve().parents[2] / "src"
LAUNCHER = """\
# Installed by Primacy. The program's modules are in the directory beside this file.
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, __file__.removesuffix(".py") + ".d")
from {module} import main

sys.exit(main())
"""


def host_program_files(program: str, launcher: str) -> list[dict[str, str]]:
    """Return the entries for `file_set`: the modules that `program` imports, then the script `launcher`.

    Each program has its own copy, so its files change only when its own code does.
    """
    module, library = f"primacy_base.hosts.{program}", PurePosixPath(launcher).with_suffix(".d")
    sources: dict[Path, str] = {}
    _collect(module, sources)
    files = {library / path.relative_to(SOURCE): text for path, text in sorted(sources.items())}
    directories = sorted({library, *(path.parent for path in files)})
    return [
        *({"path": str(path), "state": "directory"} for path in directories),
        *({"path": str(path), "content": text} for path, text in files.items()),
        {"path": launcher, "content": LAUNCHER.format(module=module)},
    ]


def _collect(module: str, sources: dict[Path, str]) -> None:
    """Add `module`, its packages and its relative imports. A name that is no module is ignored."""
    base, parent = SOURCE.joinpath(*module.split(".")), module.rpartition(".")[0]
    path, package = (base / "__init__.py", module) if base.is_dir() else (base.with_suffix(".py"), parent)
    if path in sources or not path.exists():
        return
    sources[path] = path.read_text(encoding="utf-8")
    if parent:
        _collect(parent, sources)
    for node in ast.walk(ast.parse(sources[path])):
        if isinstance(node, ast.ImportFrom) and node.level:
            origin = resolve_name("." * node.level + (node.module or ""), package)
            for name in (origin, *(f"{origin}.{alias.name}" for alias in node.names if alias.name.islower())):
                _collect(name, sources)


class FilterModule:
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"host_program_files": host_program_files}
