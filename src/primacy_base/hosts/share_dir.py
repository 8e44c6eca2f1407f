"""Finds the directory that holds PostgreSQL's extensions."""

from __future__ import annotations

from pathlib import Path

from . import system


def find(bin_dir: str) -> str:
    """Return `pg_config --sharedir`, or "" if PostgreSQL is not installed yet. Raises Failure."""
    program = Path(bin_dir, "pg_config")
    if not program.exists():
        return ""
    hint = "reinstall PostgreSQL's packages on this host, then repeat the command."
    return system.must("HostProgramFailed", hint, str(program), "--sharedir").strip()
