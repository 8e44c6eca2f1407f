"""Parses pg_prewarm's list of buffers, and reads those blocks into the operating system's page cache.

Reading the files takes no locks, so it cannot conflict with replay, and evicts nothing from shared buffers.
"""

from __future__ import annotations

import os
import re
import time
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

BLOCK_BYTES, SEGMENT_BLOCKS = 8192, 131072
FORKS = ("", "_fsm", "_vm", "_init")
DEFAULT_TABLESPACE, GLOBAL_TABLESPACE = 1663, 1664
# At most 500 requests and 31 MiB a second, so that commits do not wait for this standby's volume.
REQUEST_BLOCKS, PAUSE_S = 8, 0.002
_REQUEST = re.compile(b"\1{1,%d}" % REQUEST_BLOCKS)
_LINE = re.compile(rb"(\d+),(\d+),(\d+),([0-3]),(\d+)")


@dataclass(frozen=True, slots=True, order=True)
class Segment:
    """One file of a relation."""

    database: int
    tablespace: int
    filenode: int
    fork: int
    number: int

    def paths(self, data_dir: Path, version: int) -> Iterable[Path]:
        name = f"{self.filenode}{FORKS[self.fork]}" + (f".{self.number}" if self.number else "")
        if self.tablespace == GLOBAL_TABLESPACE:
            return [data_dir / "global" / name]
        if self.tablespace == DEFAULT_TABLESPACE:
            return [data_dir / "base" / str(self.database) / name]
        return data_dir.glob(f"pg_tblspc/{self.tablespace}/PG_{version}_*/{self.database}/{name}")


def parse(chunks: Iterable[bytes]) -> dict[Segment, bytearray]:
    """Return a byte for each block of each file, 1 if it is listed. `chunks` may end anywhere in a line."""
    found: defaultdict[tuple[int, ...], bytearray] = defaultdict(bytearray)
    rest = b""
    for chunk in chunks:
        *lines, rest = (rest + chunk).split(b"\n")
        for line in filter(None, map(_LINE.fullmatch, lines)):
            *relation, block = map(int, line.groups())
            number, block = divmod(block, SEGMENT_BLOCKS)
            listed = found[(*relation, number)]
            listed.extend(bytes(max(0, block + 1 - len(listed))))
            listed[block] = 1
    return {Segment(*key): listed for key, listed in found.items()}


def read(path: Path, listed: bytearray, pause_s: float) -> int:
    """Read the listed blocks, and return the bytes that were not cached. Raises OSError."""
    try:
        file = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
    except FileNotFoundError:  # dropped, unlogged, or not replayed yet
        return 0
    try:
        os.posix_fadvise(file, 0, 0, os.POSIX_FADV_RANDOM)  # no read-ahead
        return sum(_read_missing(file, offset, size, pause_s) for offset, size in _requests(listed, file))
    finally:
        os.close(file)


def _requests(listed: bytearray, file: int) -> Iterator[tuple[int, int]]:
    for run in _REQUEST.finditer(listed, 0, os.fstat(file).st_size // BLOCK_BYTES):
        yield run.start() * BLOCK_BYTES, len(run[0]) * BLOCK_BYTES


def _read_missing(file: int, offset: int, size: int, pause_s: float) -> int:
    try:
        cached = os.preadv(file, [bytearray(size)], offset, os.RWF_NOWAIT)
    except BlockingIOError:
        cached = 0
    if cached == size:
        return 0
    fetched = len(os.pread(file, size - cached, offset + cached))
    time.sleep(pause_s)
    return fetched
