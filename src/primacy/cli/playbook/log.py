"""The files that keep the playbooks' output. Only their owner can read them, and Git ignores them."""

from __future__ import annotations

import contextlib
import os
import tempfile
import time
from pathlib import Path

KEEP_S = 30 * 86400


def state_directory() -> Path:
    """Return the directory for what `primacy` keeps between runs. Raises OSError."""
    directory = Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state", "primacy")
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    (directory / ".gitignore").write_text("*\n")  # a home directory or a CI job's may be in a repository
    return directory


def create(playbook: str) -> Path:
    """Create an empty log, and delete the expired ones."""
    prefix = f"{Path(playbook).name}-{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}-"
    try:
        directory = state_directory()
        descriptor, name = tempfile.mkstemp(".log", prefix, directory)
        _expire(directory)
    except OSError:  # a read-only home
        descriptor, name = tempfile.mkstemp(".log", f"primacy-{prefix}")
    os.close(descriptor)
    return Path(name)


def _expire(directory: Path) -> None:
    for file in directory.glob("*.log"):
        with contextlib.suppress(OSError):  # another run may have deleted it
            if time.time() - file.stat().st_mtime > KEEP_S:
                file.unlink()
