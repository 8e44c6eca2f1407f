"""The filter through which a unit's journal leaves its node: to CloudWatch Logs, or in a bundle."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Literal

from ..journal import field_text
from . import pooler_log, server_log
from .messages import REMOVED
from .secrets import Secrets

Kind = Literal["server", "pooler", "own"]
FIELDS = "MESSAGE,_PID,_LINE_BREAK"  # those that journalctl must print
MOST_CHARACTERS = 8192  # that are read of a line
SAME_MESSAGE_US = 1_000_000
MOST_CUT = 100  # processes that are in the middle of a line; more have died there
_SYSTEMD = "1"
_CUT_BY_JOURNALD = ("line-max", "pid-change")


class LogFilter:
    """Filters one log's entries, which must come in their order. For one thread; a copy is independent."""

    def __init__(self, kind: Kind, is_name: server_log.IsName, secrets: Secrets | None = None) -> None:
        self._kind = kind
        self._is_name = is_name
        self._secrets = secrets or Secrets(())
        self._cut: tuple[str, ...] = ()  # the processes whose next entry begins in the middle of a line
        self._quoted: tuple[str, int] | None = None  # the process that last quoted a value, and when
        self._last = ""

    def allowed(self, entry: Mapping[str, Any]) -> str:
        """Return what may be shown of an entry of journalctl's JSON. Empty within a run of removed ones."""
        text = self._allowed(entry)
        is_repeated = text == self._last == REMOVED
        self._last = text
        return "" if is_repeated else text

    def _allowed(self, entry: Mapping[str, Any]) -> str:
        pid = str(entry.get("_PID"))
        is_a_piece = pid in self._cut
        if is_a_piece:
            self._cut = tuple(other for other in self._cut if other != pid)
        if entry.get("_LINE_BREAK") in _CUT_BY_JOURNALD:
            self._cut = (*self._cut[-MOST_CUT:], pid)

        line = field_text(entry.get("MESSAGE"))[:MOST_CHARACTERS]  # null if it is very long
        if is_a_piece or not line:
            return REMOVED
        if pid == _SYSTEMD or server_log.SUPPRESSED.fullmatch(line):
            return self._secrets.cleaned(line)
        if self._kind == "own":
            return self._of_our_program(line, pid, int(entry["__REALTIME_TIMESTAMP"]))

        allowed_part = server_log.allowed_part if self._kind == "server" else pooler_log.allowed_part
        return self._secrets.without_named(allowed_part(line, self._is_name))

    def _of_our_program(self, line: str, pid: str, at_us: int) -> str:
        """A quoted value may have further lines, unless it is in an event, which escapes them."""
        is_event = line.startswith("event=")
        if self._quoted and not is_event:
            quoted_by, quoted_at_us = self._quoted
            if pid == quoted_by and at_us - quoted_at_us < SAME_MESSAGE_US:
                return REMOVED

        text = self._secrets.cleaned(line)
        self._quoted = (pid, at_us) if text.endswith(REMOVED) and not is_event else None
        return text
