"""Hung, stalling and full data volumes, injected from outside the host. All operations are idempotent.

A hung volume is a frozen file system: writers block uninterruptibly in the kernel, as on an unresponsive EBS
volume. A crash (`disks.cut_power`) thaws it. A full volume has a filler file that takes every block that a
user other than root could take.

Simulated:
- [documented] on an unresponsive EBS volume, writers block forever and cannot be killed, because AMIs set
  nvme_core.io_timeout to its maximum <EBS user guide: I/O operation timeout>
- [assumed (AWS blocks reads too)] reads from a hung volume succeed
- [assumed] a power loss releases a hung volume
- [assumed] a full volume keeps ext4's reserve for root, because PostgreSQL has filled it
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import threading
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

from ec2_lab.hosts.disks import FIFREEZE, FITHAW, MountedDisk, VolumeHangs, VolumeNotMounted

FILLER = ".ec2-lab-filler"


def hang(disks: Iterable[MountedDisk]) -> None:
    for disk in disks:
        with _opened(disk.path) as directory:
            _freeze(directory)


class Stalls:
    """Hangs a host's volumes again and again, until `end` or until `mounted` finds none."""

    def __init__(self, mounted: Callable[[], list[MountedDisk]], stall_s: float, gap_s: float) -> None:
        self._mounted = mounted
        self._stall_s = stall_s
        self._gap_s = gap_s
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._run, name="disk-stall", daemon=True)
        self._thread.start()

    def end(self) -> None:
        """Return once the volumes accept writes again."""
        self._ended.set()
        self._thread.join()

    def _run(self) -> None:
        with contextlib.suppress(VolumeNotMounted, OSError):  # the host is shutting down
            while not self._ended.is_set():
                self._stall_once()
                self._ended.wait(self._gap_s)

    def _stall_once(self) -> None:
        # The directories stay open: a file system that was unmounted while frozen could not be thawed.
        with contextlib.ExitStack() as stack:
            for disk in self._mounted():
                directory = stack.enter_context(_opened(disk.path))
                _freeze(directory)
                stack.callback(fcntl.ioctl, directory, FITHAW, 0)
            self._ended.wait(self._stall_s)


def fill(disks: Iterable[MountedDisk]) -> None:
    """Allocate every available block of the volume. Existing data is not affected."""
    for disk in disks:
        with _opened(disk.path) as directory:
            _refuse_hung(disk, directory)
            file = os.open(FILLER, os.O_CREAT | os.O_WRONLY, 0o600, dir_fd=directory)
            try:
                _take_all(file)
                os.fsync(file)  # it is still full after a power loss
            finally:
                os.close(file)


def empty(disks: Iterable[MountedDisk]) -> None:
    for disk in disks:
        with _opened(disk.path) as directory:
            _refuse_hung(disk, directory)
            with contextlib.suppress(FileNotFoundError):
                os.unlink(FILLER, dir_fd=directory)
            os.fsync(directory)


def _take_all(file: int) -> None:
    """Allocate ever smaller extents until no block is available.

    Root could take its reserve too. But a deleted file would then refill the reserve, and give users nothing.
    """
    space = os.fstatvfs(file)
    block = space.f_frsize
    size = os.fstat(file).st_size
    wanted = space.f_bavail
    while wanted:
        try:
            os.posix_fallocate(file, size, wanted * block)
        except OSError as full:
            if full.errno != errno.ENOSPC:
                raise
            # ext4 keeps a partial allocation, so continue from the new size.
            size = max(size, os.fstat(file).st_size)
            wanted = min(wanted // 2, os.fstatvfs(file).f_bavail)
        else:
            size += wanted * block
            wanted = os.fstatvfs(file).f_bavail


def _freeze(directory: int) -> bool:
    """Freeze the file system. False if it was already frozen."""
    try:
        fcntl.ioctl(directory, FIFREEZE, 0)
    except OSError as already:
        if already.errno != errno.EBUSY:
            raise
        return False
    return True


def _refuse_hung(disk: MountedDisk, directory: int) -> None:
    """Raise VolumeHangs if a write would block. The only way to test that is to freeze briefly."""
    if not _freeze(directory):
        raise VolumeHangs(f"{disk.image.stem} is hung and accepts no writes", hint="run disk-free first")
    fcntl.ioctl(directory, FITHAW, 0)


@contextlib.contextmanager
def _opened(path: Path) -> Iterator[int]:
    directory = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        yield directory
    finally:
        os.close(directory)
