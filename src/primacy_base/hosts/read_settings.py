"""Reads the installed configuration that `primacy apply --only` compares with the inventory."""

from __future__ import annotations

from pathlib import Path
from typing import Any

FILES = (
    "postgresql/postgresql.conf",
    "postgresql/pg_hba.conf",
    "postgresql/sizing.conf",
    "rotation.json",
    "sizing.json",
)
POOLERS = ("pgpool", "pgbouncer")


def read(root: Path | str) -> dict[str, Any]:
    """Return the texts of the files that exist, by name, and the pooler that starts at boot, or ""."""
    paths = [Path(root, "etc/primacy", name) for name in FILES]
    enabled = Path(root, "etc/systemd/system/multi-user.target.wants")
    return {
        "files": {path.name: path.read_text() for path in paths if path.is_file()},
        "pooler": next((name for name in POOLERS if (enabled / f"primacy-{name}.service").is_symlink()), ""),
    }
