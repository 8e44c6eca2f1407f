"""The agent's state files and its bootstrap token."""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path

from failover_agent.errors import FileNotWritten
from primacy_base.common.files import remove_durably, write_durably

ADOPT = "adopt"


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
