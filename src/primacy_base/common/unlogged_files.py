"""Finds the files of unlogged relations by their init forks, as recovery does. It needs no server."""

from __future__ import annotations

import os
from pathlib import Path

INIT_FORK = "_init"


def tablespaces(data_dir: Path, version: int) -> list[Path]:
    """Return the directories that contain a directory for each database."""
    return [data_dir / "base", *sorted(data_dir.glob(f"pg_tblspc/*/PG_{version}_*"))]


def databases(tablespace: Path) -> list[Path]:
    """Return the databases' directories, each named by its OID. Raises OSError."""
    return sorted(path for path in tablespace.iterdir() if path.name.isdecimal())


def database_oids(data_dir: Path, version: int) -> list[int]:
    """Return the databases that have unlogged relations. Raises OSError."""
    found = (path for tablespace in tablespaces(data_dir, version) for path in databases(tablespace))
    return sorted({int(path.name) for path in found if relations(path)})


def relations(database: Path) -> dict[str, list[str]]:
    """Return each unlogged relation's file number, with its files other than the init fork. Raises OSError.

    On a standby, the lists are empty.
    """
    try:
        names = os.listdir(database)  # noqa: PTH208  # there may be a million
    except FileNotFoundError:  # it has just been dropped
        return {}

    found: dict[str, list[str]] = {n.removesuffix(INIT_FORK): [] for n in names if n.endswith(INIT_FORK)}
    if not found:
        return {}

    for name in names:
        number = name.partition(".")[0].partition("_")[0]
        if number in found and INIT_FORK not in name:
            found[number].append(name)
    return found
