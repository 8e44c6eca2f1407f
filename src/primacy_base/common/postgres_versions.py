"""The supported major versions of PostgreSQL, and the numbers that identify their binary formats.

Each reader of a binary format has its own list of the versions that it was checked against, so that a new
version is refused until it has been. docs/development/new-major-version.md has the checklist.
"""

from __future__ import annotations

import struct
from pathlib import Path

from .errors import Failure

SUPPORTED = (13, 14, 15, 16, 17, 18, 19)
OLDEST = SUPPORTED[0]
NEWEST = SUPPORTED[-1]

# XLOG_PAGE_MAGIC (xlog_internal.h), with which each WAL page begins. Its address is at offset 8 in all.
WAL_MAGIC = {13: 0xD106, 14: 0xD10D, 15: 0xD110, 16: 0xD113, 17: 0xD116, 18: 0xD118, 19: 0xD122}
# PG_CONTROL_VERSION (pg_control.h), which follows the system identifier in the control file.
CONTROL_VERSION = {13: 1300, 14: 1300, 15: 1300, 16: 1300, 17: 1700, 18: 1800, 19: 1905}

_WAL_PAGE = struct.Struct("=H2xIQ")
_CONTROL_FILE = struct.Struct("=QI")


class FormatUnknown(Failure):
    """Binary data is of a PostgreSQL version whose layout this release does not know."""

    def __init__(self, what: str) -> None:
        super().__init__(
            "FormatUnknown",
            f"{what}, which this release of Primacy cannot read.",
            f"it supports PostgreSQL {OLDEST} to {NEWEST}. For a later version, upgrade Primacy.",
        )


def complaint(version: int | str) -> str:
    """Return what was expected instead of this major version; empty if it is supported."""
    is_supported = str(version) in map(str, SUPPORTED)
    return "" if is_supported else f"expected {OLDEST} to {NEWEST}"


def same_lock_capacity(max_locks_per_transaction: int, old: int, new: int) -> int:
    """Return the setting that allows as many locks on the `new` version. Before 19, the table had slack."""
    return max_locks_per_transaction * (2 if old < 19 <= new else 1)


def wal_page_address(page: bytes) -> int | None:
    """Return the WAL position in a page's header, or None if the header is incomplete. Raises FormatUnknown.

    Every version's magic number begins with 0xD. Any other is of a zeroed or damaged page, not of a format.
    """
    if len(page) < _WAL_PAGE.size:
        return None

    magic, _, address = _WAL_PAGE.unpack_from(page)
    if magic >> 12 == 0xD and magic not in WAL_MAGIC.values():
        raise FormatUnknown(f"the WAL has the magic number 0x{magic:04X}")
    return int(address)


def wal_page_timeline(page: bytes) -> int:
    """Return the timeline in a page's header, for which `wal_page_address` has returned a position."""
    _, timeline, _ = _WAL_PAGE.unpack_from(page)
    return int(timeline)


def reports_damage(pg_controldata_output: str) -> bool:
    """True if pg_controldata has warned, as it does instead of failing. From 17 on, that goes to stderr."""
    return "untrustworthy" in pg_controldata_output


def system_identifier(data_dir: Path) -> str:
    """Return the system identifier; "0" if the control file is blank. Raises FormatUnknown, OSError."""
    path = data_dir / "global/pg_control"
    content = path.read_bytes().ljust(_CONTROL_FILE.size, b"\0")

    identifier, version = _CONTROL_FILE.unpack_from(content)
    if version and version not in CONTROL_VERSION.values():
        raise FormatUnknown(f"{path} has the version {version}")
    return str(identifier)
