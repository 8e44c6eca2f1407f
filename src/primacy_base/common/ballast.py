"""A directory's ballast: spare files, through which small files can be replaced on a full volume.

Space that is freed goes to whichever log is written next. So a spare is overwritten and renamed instead,
which needs neither a block nor an inode, and the file that it replaces becomes a spare. The ballast is in
the directory that it serves, because no rename crosses the bind mounts of a unit's sandbox.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import stat
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import BinaryIO

DIRECTORY = ".ballast"
SPARES = 32
SPARE_BYTES = 16 << 10
NO_SPACE = (errno.ENOSPC, errno.EDQUOT)


def restore(directory: Path) -> None:
    """Create the ballast of `directory`, or replace the spares that were used. Raises OSError."""
    (directory / DIRECTORY).mkdir(mode=0o700, exist_ok=True)
    with _locked(directory) as pool:
        for number in range(SPARES):
            spare = pool / str(number)
            if not _is_unused(spare):
                spare.unlink(missing_ok=True)
                _allocate(spare)


def replace(path: Path, size_bytes: int, write: Callable[[BinaryIO], None]) -> bool:
    """Replace `path` atomically by a spare that `write` has filled. False if none fits. Raises OSError."""
    if not os.access(path.parent / DIRECTORY, os.W_OK):
        return False

    with _locked(path.parent) as pool:
        spare = _oldest_spare(pool, size_bytes)
        if spare is None:
            return False
        with os.fdopen(os.open(spare, os.O_WRONLY | os.O_NOFOLLOW | os.O_CLOEXEC), "wb") as file:
            os.fchown(file.fileno(), os.geteuid(), os.getegid())
            file.truncate(size_bytes)
            write(file)

        replaced = pool / "replaced"
        replaced.unlink(missing_ok=True)
        with contextlib.suppress(OSError):  # a new file has no predecessor
            os.link(path, replaced, follow_symlinks=False)
        spare.replace(path)
        with contextlib.suppress(OSError):
            replaced.rename(spare)
    return True


def spares(directory: Path, size_bytes: int) -> int:
    """Return how many spares of `directory` can hold a file of this size; 0 if they cannot be read."""
    try:
        return sum(_has_room(spare.lstat(), size_bytes) for spare in (directory / DIRECTORY).glob("[0-9]*"))
    except OSError:
        return 0


def _oldest_spare(pool: Path, size_bytes: int) -> Path | None:
    """Return the spare that has waited longest, so that no reader has it open under its former name."""
    spares = {spare: spare.lstat() for spare in pool.glob("[0-9]*")}
    fitting = [spare for spare, found in spares.items() if _has_room(found, size_bytes)]
    return min(fitting, key=lambda spare: spares[spare].st_ctime_ns, default=None)


def _has_room(found: os.stat_result, size_bytes: int) -> bool:
    has_no_other_name = stat.S_ISREG(found.st_mode) and found.st_nlink == 1
    return has_no_other_name and found.st_blocks * 512 >= size_bytes


def _is_unused(spare: Path) -> bool:
    try:
        found = spare.lstat()
    except FileNotFoundError:
        return False
    return found.st_size == SPARE_BYTES and _has_room(found, SPARE_BYTES)


def _allocate(spare: Path) -> None:
    with spare.open("xb") as file:
        os.posix_fallocate(file.fileno(), 0, SPARE_BYTES)


@contextlib.contextmanager
def _locked(directory: Path) -> Iterator[Path]:
    """Lock the ballast, and yield a path to it that the owner of `directory` cannot redirect."""
    pool = directory / DIRECTORY
    fd = os.open(pool, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC)
    try:
        if os.fstat(fd).st_uid != os.geteuid():
            raise PermissionError(errno.EPERM, "the ballast belongs to another user", str(pool))
        fcntl.flock(fd, fcntl.LOCK_EX)
        yield Path(f"/proc/self/fd/{fd}")
    finally:
        os.close(fd)
