"""Carries the counter of fake LSNs through a recovery or pg_upgrade, which both reset it.

An unlogged GiST index orders its page splits by that counter. If the index outlives it, scans return rows
twice and insertions loop forever. No program of PostgreSQL sets it, so this changes the field in a copy of
the control file. The copy is used only if pg_controldata reads it as intended, so no layout is assumed.
"""

from __future__ import annotations

import struct
import tempfile
from dataclasses import replace
from pathlib import Path

from failover_agent.adapters.postgres.data_dir import on_disk
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.errors import DataDirectoryRefused
from primacy_base.common import files

_FILE = "global/pg_control"
_LSN = struct.Struct("=Q")
_CHECKSUM = struct.Struct("=I")
_CASTAGNOLI = 0x82F63B78
_ALL_BITS = 0xFFFFFFFF
_USED_BYTES = 512  # the rest of the file is padding


def advance(plan: PostgresPlan, to: int) -> None:
    """Raise the counter of a server that has shut down cleanly. Raises DataDirectoryRefused, OSError."""
    control = on_disk.read_control(plan)
    if control.fake_lsn >= to:
        return

    path = plan.data_dir / _FILE
    content = path.read_bytes()
    checksum_at = _checksum_offset(content)
    for at in range(0, checksum_at, _LSN.size):
        if _LSN.unpack_from(content, at) != (control.fake_lsn,):
            continue
        changed = bytearray(content)
        _LSN.pack_into(changed, at, to)
        _CHECKSUM.pack_into(changed, checksum_at, crc32c(changed[:checksum_at]))
        if _read(plan, changed) == replace(control, fake_lsn=to):
            files.write_durably(path, bytes(changed), like=path)
            return

    raise DataDirectoryRefused(
        f"the counter of fake LSNs was not found in {path}", hint="Report this, with PostgreSQL's version."
    )


def _read(plan: PostgresPlan, content: bytearray) -> on_disk.ControlFile:
    with tempfile.TemporaryDirectory() as place:
        copy = Path(place, _FILE)
        copy.parent.mkdir()
        copy.write_bytes(content)
        return on_disk.read_control(plan, Path(place))


def _checksum_offset(content: bytes) -> int:
    """Return the offset of the first field that is the checksum of all before it; 0 if there is none."""
    checksum = 0
    for at in range(_CHECKSUM.size, _USED_BYTES, _CHECKSUM.size):
        checksum = crc32c(content[at - _CHECKSUM.size : at], checksum)
        if _CHECKSUM.unpack_from(content, at) == (checksum,):
            return at
    return 0


def crc32c(data: bytes | bytearray, so_far: int = 0) -> int:
    remainder = so_far ^ _ALL_BITS
    for byte in data:
        remainder ^= byte
        for _ in range(8):
            remainder = (remainder >> 1) ^ (_CASTAGNOLI if remainder & 1 else 0)
    return remainder ^ _ALL_BITS
