"""Filter that copies a program of primacy_base.hosts, for a unit or script that runs without the wheel."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import PurePosixPath

from ansible_collections.primacy.primacy.src.primacy_base.common import module_sources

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
    files = {library / path: text for path, text in sorted(module_sources.with_imports(module).values())}
    directories = sorted({library, *(path.parent for path in files)})
    return [
        *({"path": str(path), "state": "directory"} for path in directories),
        *({"path": str(path), "content": text} for path, text in files.items()),
        {"path": launcher, "content": LAUNCHER.format(module=module)},
    ]


class FilterModule:
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"host_program_files": host_program_files}
