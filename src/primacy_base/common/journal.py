"""Reads the systemd journal: decodes journalctl's JSON, and follows it from a saved cursor."""

from __future__ import annotations

import contextlib
import json
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

SAVE_EVERY_S = 10.0
FIRST_START = "--since=-1h"


def field_text(value: object) -> str:
    """Decode a field of journalctl's JSON: binary data is a list of bytes, and repeats are a list."""
    if not isinstance(value, list):
        return str(value or "")
    if all(isinstance(item, int) for item in value):
        return bytes(value).decode(errors="backslashreplace")
    return " ".join(map(field_text, value))


@dataclass(frozen=True, slots=True)
class Entry:
    at: float  # Unix time
    message: str
    pid: int = 0  # of the process that wrote it


class Follower:
    def __init__(self, cursor_file: Path) -> None:
        self._cursor_file = cursor_file
        self._readers: dict[str, list[Callable[[Entry], None]]] = {}
        self._cursor = ""
        self._last_us: int | None = None  # the time of the last entry that was passed on
        self._saved_at = float("-inf")

    def add(self, unit: str, on_entry: Callable[[Entry], None]) -> None:
        self._readers.setdefault(f"{unit.removesuffix('.service')}.service", []).append(on_entry)

    def follow(self) -> None:
        """Pass entries on until journalctl ends or a reader raises; the next call resumes from there."""
        if not self._readers:
            return
        command = [
            *("journalctl", "--follow", "--no-tail", "--all", "--quiet", "--output=json"),
            "--output-fields=MESSAGE,_PID,_SYSTEMD_UNIT",
            "--merge",  # otherwise --follow shows only the current boot
            self._start(),
            *(f"_SYSTEMD_UNIT={unit}" for unit in self._readers),
        ]
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as journalctl:
            assert journalctl.stdout is not None, "opened as a pipe"
            try:
                for line in journalctl.stdout:
                    self._pass_on(line)
            except BaseException:
                journalctl.kill()
                raise
        if journalctl.returncode > 0:  # it may not accept the cursor, or a file was vacuumed under it
            self._cursor = ""
            self._cursor_file.unlink(missing_ok=True)
        raise OSError(f"journalctl exited with {journalctl.returncode}")

    def _start(self) -> str:
        """Return the option that tells journalctl where to begin."""
        with contextlib.suppress(OSError, ValueError):
            if not self._cursor and (saved := self._cursor_file.read_text()).isprintable():
                self._cursor = saved  # after a power loss, the file may contain only zero bytes
        if self._cursor:  # --after-cursor can skip an entry too many (systemd's issues 30288 and 38912)
            return f"--cursor={self._cursor}"
        if self._last_us is None:
            return FIRST_START
        seconds, micros = divmod(min(self._last_us + 1, time.time_ns() // 1000), 1_000_000)
        return f"--since=@{seconds}.{micros:06}"

    def _pass_on(self, line: bytes) -> None:
        fields = json.loads(line)
        if fields["__CURSOR"] == self._cursor:
            return
        self._cursor, self._last_us = fields["__CURSOR"], int(fields["__REALTIME_TIMESTAMP"])
        entry = Entry(self._last_us / 1e6, field_text(fields.get("MESSAGE")), int(fields.get("_PID") or 0))
        for on_entry in self._readers.get(fields.get("_SYSTEMD_UNIT"), ()):
            on_entry(entry)
        if time.monotonic() - self._saved_at >= SAVE_EVERY_S:
            self._saved_at = time.monotonic()
            with contextlib.suppress(OSError):  # with a full disk, the next monitor reads some entries again
                # Not write_durably: two fsyncs every 10 s are too much for a cursor that may be lost.
                half = self._cursor_file.with_suffix(".half")
                half.write_text(self._cursor)
                half.replace(self._cursor_file)
