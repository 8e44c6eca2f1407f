"""The agent's state files and its bootstrap token."""

from __future__ import annotations

import contextlib
import json
import threading
import time
from collections.abc import Collection, Mapping
from pathlib import Path

from failover_agent.errors import FileNotWritten
from primacy_base.common.files import remove_durably, write_durably

ADOPT = "adopt"
COPY_READ = "copy-read"  # the state file which says that this instance has read the data volume's copy
COPY_RETRY_S = 5.0


class JsonStateFiles:
    """Implements `ports.StateFiles`: one JSON file per key in one directory."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory

    def load(self, key: str) -> Mapping[str, object] | None:
        return _read(self._path(key))

    def save(self, key: str, value: Mapping[str, object]) -> None:
        try:
            self._directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            write_durably(self._path(key), json.dumps(value, sort_keys=True))
        except OSError as error:
            raise _failed("written", self._path(key), error) from error

    def forget(self, key: str) -> None:
        try:
            remove_durably(self._path(key))
        except OSError as error:
            raise _failed("removed", self._path(key), error) from error

    def _path(self, key: str) -> Path:
        if not key or "/" in key or key.startswith("."):
            raise ValueError(f"{key!r} is not a valid name for a state file")
        return self._directory / f"{key}.json"


def _read(path: Path) -> Mapping[str, object] | None:
    try:
        value = json.loads(path.read_text())
    except (FileNotFoundError, ValueError):
        return None
    except OSError as error:
        raise _failed("read", path, error) from error
    return value if isinstance(value, dict) else None


def _failed(what: str, path: Path, error: OSError) -> FileNotWritten:
    return FileNotWritten(
        f"{path} could not be {what}: {error.strerror or error}",
        hint="Check whether the disk is full or mounted read-only.",
    )


class CopiedStateFiles(JsonStateFiles):
    """Also keeps the files that describe the data in one file on the data volume, for the next instance.

    That copy is read only at an instance's first start. A thread writes it, and retries until it succeeds, so
    neither a promotion nor any other change waits for the data volume.
    """

    def __init__(self, directory: Path, copy: Path, keys: Collection[str]) -> None:
        """Raises FileNotWritten if a new instance cannot tell what its volume says."""
        super().__init__(directory)
        self._copy = copy
        self._keys = keys
        self._lock = threading.Lock()
        self._wanted: dict[str, Mapping[str, object]] | None = None
        self._is_writing = False

        if self.load(COPY_READ) is None:
            self._read_copy()
        self._update_copy()

    def save(self, key: str, value: Mapping[str, object]) -> None:
        super().save(key, value)
        if key in self._keys:
            self._update_copy()

    def forget(self, key: str) -> None:
        super().forget(key)
        if key in self._keys:
            self._update_copy()

    def _read_copy(self) -> None:
        for key, value in (_read(self._copy) or {}).items():
            if key in self._keys and isinstance(value, dict) and self.load(key) is None:
                super().save(key, value)
        with contextlib.suppress(FileNotWritten):  # a full root volume must not keep the agent down
            super().save(COPY_READ, {})

    def _update_copy(self) -> None:
        with self._lock:
            wanted = {key: value for key in self._keys if (value := self.load(key)) is not None}
            if wanted == self._wanted:
                return
            self._wanted = wanted
            if not self._is_writing:
                self._is_writing = True
                threading.Thread(target=self._write_copy, name="state-copy", daemon=True).start()

    def _write_copy(self) -> None:
        while True:
            wanted = self._wanted
            try:
                if wanted:
                    write_durably(self._copy, json.dumps(wanted, sort_keys=True))
                else:
                    remove_durably(self._copy)
            except OSError:  # the probes report a volume that refuses writes
                time.sleep(COPY_RETRY_S)
                continue

            with self._lock:
                if wanted is self._wanted:
                    self._is_writing = False
                    return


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
