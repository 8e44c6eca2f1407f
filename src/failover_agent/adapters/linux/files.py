"""Atomic, durable file updates: a file is either old or new, even after a power loss."""

from __future__ import annotations

import contextlib
import errno
import json
import os
import pwd
import threading
from collections.abc import Mapping
from pathlib import Path

from failover_agent.errors import FileNotWritten

ADOPT = "adopt"


def sync_directory(directory: Path) -> None:
    """Make the entries of `directory` durable."""
    fd = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.fsync(fd)
    finally:
        os.close(fd)


def sync_file(path: Path) -> None:
    """Flush a file to disk. Raises OSError."""
    with path.open("rb") as file:
        os.fsync(file.fileno())


def write_durably(path: Path, text: str, *, mode: int = 0o600, owner: str | None = None) -> None:
    """Replace `path` atomically, with fsync. The mode is set before the text is written. Raises OSError."""
    temporary = path.with_name(f".{path.name}.{threading.get_native_id()}")  # unique among live threads
    fd = _open_new(temporary)
    try:
        with os.fdopen(fd, "wb") as file:
            os.fchmod(file.fileno(), mode)
            if owner is not None:
                entry = pwd.getpwnam(owner)
                os.fchown(file.fileno(), entry.pw_uid, entry.pw_gid)
            file.write(text.encode())
            file.flush()
            os.fsync(file.fileno())
        temporary.replace(path)
    except BaseException:
        with contextlib.suppress(OSError):
            temporary.unlink()
        raise
    sync_directory(path.parent)


def _open_new(path: Path) -> int:
    """Create `path` exclusively. An existing file is the leftover of a crashed process."""
    for _attempt in range(2):
        with contextlib.suppress(FileExistsError):
            return os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
        path.unlink()
    raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), str(path))


def write_if_other(path: Path, text: str, *, mode: int = 0o600, owner: str | None = None) -> bool:
    """Call `write_durably` unless the file already has this text. True if written. Raises OSError."""
    with contextlib.suppress(FileNotFoundError):
        if path.read_text() == text:
            return False
    write_durably(path, text, mode=mode, owner=owner)
    return True


def remove_durably(path: Path) -> None:
    """Remove `path` if it is there. Raises OSError."""
    try:
        path.unlink()
    except FileNotFoundError:
        return
    sync_directory(path.parent)


class JsonStateFiles:
    """Implements `ports.StateFiles`: one JSON file per key in one directory."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory

    def load(self, key: str) -> Mapping[str, object] | None:
        try:
            value = json.loads(self._path(key).read_text())
        except (FileNotFoundError, ValueError):
            return None
        except OSError as error:
            raise self._failed("read", key, error) from error
        return value if isinstance(value, dict) else None

    def save(self, key: str, value: Mapping[str, object]) -> None:
        try:
            self._directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            write_durably(self._path(key), json.dumps(value, sort_keys=True))
        except OSError as error:
            raise self._failed("written", key, error) from error

    def forget(self, key: str) -> None:
        try:
            remove_durably(self._path(key))
        except OSError as error:
            raise self._failed("removed", key, error) from error

    def _path(self, key: str) -> Path:
        if not key or "/" in key or key.startswith("."):
            raise ValueError(f"{key!r} is not a valid name for a state file")
        return self._directory / f"{key}.json"

    def _failed(self, what: str, key: str, error: OSError) -> FileNotWritten:
        return FileNotWritten(
            f"{self._path(key)} could not be {what}: {error.strerror or error}",
            hint="Check whether the disk is full or mounted read-only.",
        )


class TokenFile:
    """Implements `ports.BootstrapToken` with a file that the playbook writes once (L6).

    A single word permits initdb. `adopt SYSTEM_IDENTIFIER WORD` permits starting from that data only.
    """

    def __init__(self, path: Path) -> None:
        self._path = path

    def present(self) -> bool:
        words = self._words()
        return bool(words) and words[0] != ADOPT

    def adopts(self) -> str:
        words = self._words()
        return words[1] if len(words) == 3 and words[0] == ADOPT else ""

    def _words(self) -> list[str]:
        try:
            return self._path.read_text().split()
        except OSError:
            return []

    def spend(self) -> None:
        try:
            remove_durably(self._path)
        except OSError as error:
            raise FileNotWritten(
                f"{self._path} could not be removed: {error.strerror or error}", hint="Remove it manually."
            ) from error
