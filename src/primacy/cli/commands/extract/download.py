"""Writes an extraction's files on the controller: whole, verified, private, and never over another file."""

from __future__ import annotations

import errno
import hashlib
import os
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

from primacy.cli.cluster.remote import Json
from primacy.cli.console.errors import Failure, Unreachable, not_written
from primacy.cli.console.text import note
from primacy.cli.playbook.screen import Screen
from primacy_base.common import files, progress, units

STALLED_S = 600.0
RETRY_S = 2.0
Read = Callable[[int], Iterator[bytes]]  # from an offset on; it may end early, or raise Unreachable


def require_new(path: Path) -> None:
    """Raise Failure unless this file can be created."""
    if os.path.lexists(path):
        raise Failure(
            "CannotWrite", f"{path} already exists", "Move it away, or name a new file with --output."
        )
    try:
        with tempfile.NamedTemporaryFile(prefix=f"{path.name}.", suffix=".partial", dir=path.parent) as probe:
            probe.write(b"\0")
    except OSError as error:
        raise not_written(path, error) from None


def move_aside(path: Path, screen: Screen) -> None:
    """Give an existing file a new name, and say so. Raises Failure."""
    if not os.path.lexists(path):
        return
    try:
        descriptor, name = tempfile.mkstemp(prefix=f"{path.name}.", suffix=".old", dir=path.parent)
        os.close(descriptor)
        path.replace(name)
    except OSError as error:
        raise not_written(path, error) from None
    screen.line(f"the earlier {path} was renamed to {name}", note)


def download(read: Read, expected: Json, path: Path, screen: Screen) -> Path:
    """Return the file, which has another name if `path` was created meanwhile. Raises Failure."""
    try:
        descriptor, name = tempfile.mkstemp(prefix=f"{path.name}.", suffix=".partial", dir=path.parent)
        os.close(descriptor)
        partial = Path(name)
        try:
            _fill(read, expected["bytes"], partial, screen)
            files.sync_file(partial)
            _verify(partial, expected["sha256"])

            # Last, so that a file of the final name is always whole.
            free_path = partial.with_suffix("") if os.path.lexists(path) else path
            return partial.rename(free_path)
        finally:
            partial.unlink(missing_ok=True)
    except OSError as error:
        hint = f"Name a place with {units.size(expected['bytes'])} of free space with --output."
        raise not_written(path, error, hint) from None


def _fill(read: Read, total_bytes: int, partial: Path, screen: Screen) -> None:
    """Continue after a lost connection or a full disk, because the restore may have taken hours."""

    def size() -> int:
        return partial.stat().st_size

    failure: Exception = Failure("ExtractFailed", "the download makes no progress", "Repeat the command.")
    for _ in progress.poll(size, stalled_s=STALLED_S, every_s=RETRY_S):
        try:
            with partial.open("ab") as file:
                for chunk in read(size()):
                    file.write(chunk)
                    screen.running(f"downloaded {100 * file.tell() // total_bytes} %")
        except Unreachable as error:
            failure = error
        except OSError as error:
            if error.errno not in (errno.ENOSPC, errno.EDQUOT):
                raise
            if not isinstance(failure, OSError):
                needed = f"{units.size(total_bytes - size())} within {units.duration(STALLED_S)}"
                screen.line(f"{partial.parent} is full. Free {needed}, and the download continues", note)
            failure = error

        if size() >= total_bytes:
            return
    raise failure


def _verify(path: Path, sha256: str) -> None:
    with path.open("rb") as file:
        if hashlib.file_digest(file, "sha256").hexdigest() != sha256:
            message = "the downloaded file's checksum differs from the original's"
            raise Failure("ExtractFailed", message, "Check this host's disk, and repeat the command.")
