"""The user's private cache: where its files are, and the digests that tell whether one is still right."""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import sys
import time
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from primacy_base.common.files import write_durably

KEEP_S = 30 * 86400
BESIDE_INVENTORY = ("secrets", "pgpool-image")  # in group_vars and host_vars, these names are ordinary


def directory() -> Path:
    try:
        return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "primacy"
    except RuntimeError:  # a container's user may have no home
        return Path(os.devnull, "primacy")


def surroundings() -> object:
    """Return the parts of this process's environment that may select another cluster or other settings."""
    variables = (pair for pair in os.environ.items() if pair[0].startswith(("AWS_", "ANSIBLE_", "PRIMACY_")))
    return str(Path.cwd()), sys.executable, sorted(variables)


def load(file: Path) -> dict[str, Any]:
    """Return a file's document, which is empty if there is none."""
    try:
        return dict(json.loads(file.read_bytes()))
    except (OSError, ValueError, TypeError):
        return {}


def store(file: Path, document: dict[str, Any]) -> None:
    """Write a document for this user alone, and remove those that have not been used for long."""
    with contextlib.suppress(OSError):  # a read-only home only makes the next command slower
        file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_durably(file, json.dumps(document))
        for old in file.parent.iterdir():
            if old.is_file() and time.time() - old.stat().st_mtime > KEEP_S:
                old.unlink()


def digest(value: object, paths: Iterable[Path] = ()) -> str:
    """Return a digest of a value, and of the names and contents of these files and directories."""
    hashed = hashlib.sha256(repr(value).encode())
    for file in files_in(paths):
        hashed.update(bytes(file) + b"\0" + hashlib.sha256(content(file)).digest())
    return hashed.hexdigest()


def content(file: Path) -> bytes:
    try:
        return file.read_bytes() if file.is_file() else b""
    except OSError:
        return b""


def files_in(paths: Iterable[Path]) -> Iterator[Path]:
    """Yield those of the paths that are files, and the files below the others that Ansible would read."""
    for path in paths:
        if os.path.isfile(path):  # noqa: PTH113  # also False without permission
            yield path
        for parent, directories, names in os.walk(path, followlinks=True):
            has_variables = {"group_vars", "host_vars"} & {path.name, *Path(parent).relative_to(path).parts}
            skipped = ("__pycache__", *(() if has_variables else BESIDE_INVENTORY))
            directories[:] = sorted(one for one in directories if one[0] != "." and one not in skipped)
            yield from (Path(parent, name) for name in sorted(names) if name[0] != ".")
