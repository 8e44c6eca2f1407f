"""Creates and syncs a file beside agent.conf and the state files, and maintains the ballast there.

Invariant: `round` never blocks. Each attempt has a thread of its own, and there is at most one.
"""

from __future__ import annotations

import errno
import os
import threading
from collections.abc import Sequence
from pathlib import Path

from failover_agent.adapters.probes.disk import PROBE
from primacy_base.common import ballast

EVERY_S = 2.0
HUNG_S = 60.0
PROBE_BYTES = 1 << 20
RECOVERED_BYTES = 16 << 20  # must fit before a full volume counts as writable again
PROMOTION_FILES = 8  # more than a promotion creates in one directory; a replaced file returns its spare
PROMOTION_FILE_BYTES = 4 << 10
_OF_THE_VOLUME = (*ballast.NO_SPACE, errno.EROFS, errno.EIO, errno.EUCLEAN)


class RootVolumeProbe:
    def __init__(self, directories: Sequence[Path]) -> None:
        self._directories = directories
        self._attempt: threading.Thread | None = None
        self._began_s = -EVERY_S
        self.fault = ""  # why the last attempt failed; empty: it did not
        self.ballast_suffices = False  # it is only full, and the ballast holds what a promotion writes

    def round(self, watched_s: float) -> None:
        """Start an attempt if one is due. `watched_s` leaves out the time in which this agent stood still."""
        waited_s = watched_s - self._began_s
        if self._attempt is not None and self._attempt.is_alive():
            if waited_s >= HUNG_S:
                self.fault = "a small write to the root volume does not complete"
                self.ballast_suffices = False
        elif waited_s >= EVERY_S:
            self._began_s = watched_s
            self._start()

    def _start(self) -> None:
        self._attempt = threading.Thread(target=self.probe, name="root-volume", daemon=True)
        try:
            self._attempt.start()
        except RuntimeError:  # a lack of threads says nothing about the volume
            self._attempt = None

    def probe(self) -> None:
        """Make one attempt, and set `fault` and `ballast_suffices`."""
        size_bytes = RECOVERED_BYTES if self.fault else PROBE_BYTES
        refusals = {at: error for at in self._directories if (error := _refusal(at, size_bytes))}
        faults = (f"the root volume refuses writes to {at}: {e.strerror}" for at, e in refusals.items())
        self.ballast_suffices = bool(refusals) and all(_ballast_helps(at, e) for at, e in refusals.items())
        self.fault = next(faults, "")


def _ballast_helps(directory: Path, error: OSError) -> bool:
    is_full = error.errno in ballast.NO_SPACE
    return is_full and ballast.spares(directory, PROMOTION_FILE_BYTES) >= PROMOTION_FILES


def _refusal(directory: Path, size_bytes: int) -> OSError | None:
    try:
        _write(directory / PROBE, size_bytes)
        ballast.restore(directory)
    except OSError as error:
        if error.errno in _OF_THE_VOLUME:
            return error
    return None


def _write(path: Path, size_bytes: int) -> None:
    """Write a new file, because overwriting needs neither a free block nor a free inode."""
    path.unlink(missing_ok=True)
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_DSYNC | os.O_CLOEXEC, 0o600)
    try:
        path.unlink()
        os.posix_fallocate(fd, 0, size_bytes)
        os.write(fd, b"\0")
    finally:
        os.close(fd)
