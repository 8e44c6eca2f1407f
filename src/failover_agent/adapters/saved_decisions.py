"""Files with a decision and its snapshot, which `failoverctl explain --snapshot` decides again.

One background thread writes them, so a hung or full disk costs the files and nothing else. A snapshot holds
the lease and the nodes' reports; no password or key is part of it.
"""

from __future__ import annotations

import json
import queue
import re
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, fields
from pathlib import Path

from failover_agent import json_values
from failover_agent.core.model import LeaseSeen
from failover_agent.core.rules.rule import Decision
from failover_agent.core.snapshot import Action, Snapshot
from failover_agent.errors import SnapshotUnreadable
from primacy_base.common.files import write_durably

KEPT_FILES = 50
WAITING_MAX = 16
DELAY_S = 2.0  # encoding and fsync would compete with the promotion

_STRING_OR_INFINITY = re.compile(r'"(?:[^"\\]|\\.)*"|Infinity')


@dataclass(frozen=True, slots=True)
class PlainDecision:
    """A decision as text, which stays readable when a release renames an action."""

    rule: str
    because: str
    actions: tuple[str, ...]

    def lines(self) -> list[str]:
        actions = ", ".join(self.actions) or "none"
        return [f"rule     {self.rule}", f"reason   {self.because}", f"actions  {actions}"]


@dataclass(frozen=True, slots=True)
class SavedDecision:
    release: str
    at: float  # Unix time
    decision: PlainDecision
    snapshot: Snapshot


def plain_decision(decision: Decision) -> PlainDecision:
    return PlainDecision(decision.rule, decision.because, tuple(map(_plain_action, decision.actions)))


def _plain_action(action: Action) -> str:
    values = {
        field.metadata.get("alias", field.name): getattr(action, field.name)
        for field in fields(action)
        if field.repr
    }
    arguments = (
        f"epoch={value.item.epoch}" if isinstance(value, LeaseSeen) else f"{name}={value!r}"
        for name, value in values.items()
    )
    return f"{type(action).__name__}({', '.join(arguments)})"


def to_text(saved: SavedDecision) -> str:
    """Return standard JSON. It has no word for infinity, but parsers read 1e999 as that."""
    text = json.dumps(json_values.encode(saved), indent=1)
    return _STRING_OR_INFINITY.sub(lambda found: "1e999" if found[0] == "Infinity" else found[0], text) + "\n"


def load(file: Path) -> SavedDecision:
    """Read a saved decision. Raises SnapshotUnreadable."""
    try:
        return json_values.decode_text(SavedDecision, file.read_bytes())
    except (OSError, json_values.NotUnderstood) as error:
        raise SnapshotUnreadable.about(
            f"snapshot {file}",
            value=(error.strerror if isinstance(error, OSError) else "") or str(error)[:200],
            expected="a decision that an agent saved",
            hint=SnapshotUnreadable.remedy,
        ) from error


class SavedDecisions:
    """The newest KEPT_FILES decisions in one directory."""

    def __init__(
        self, directory: Path, release: str, log: Callable[..., None], delay_s: float = DELAY_S
    ) -> None:
        self._directory = directory
        self._release = release
        self._log = log
        self._delay_s = delay_s
        self._waiting: queue.Queue[tuple[int, SavedDecision]] = queue.Queue(WAITING_MAX)
        threading.Thread(target=self._write_forever, name="saved-decisions", daemon=True).start()

    def save_later(self, seen: Snapshot, decision: Decision, epoch: int, at: float) -> None:
        """Queue the decision and return at once."""
        try:
            self._waiting.put_nowait(
                (epoch, SavedDecision(self._release, at, plain_decision(decision), seen))
            )
        except queue.Full:
            self._log("snapshot-not-saved", epoch=epoch, rule=decision.rule, why="earlier ones are waiting")

    def _write_forever(self) -> None:
        while True:
            epoch, saved = self._waiting.get()
            time.sleep(self._delay_s)
            rule = saved.decision.rule
            file = self._directory / f"epoch-{epoch}-{rule}.json"
            try:
                self._write(file, saved)
            except (OSError, ValueError) as error:
                self._log("snapshot-not-saved", epoch=epoch, rule=rule, why=str(error))
            else:
                self._log("snapshot-saved", epoch=epoch, rule=rule, file=file)

    def _write(self, file: Path, saved: SavedDecision) -> None:
        self._directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        others = [path for path in self._directory.glob("*epoch-*") if path != file]  # also partial files
        for path in sorted(others, key=lambda path: -path.stat().st_mtime_ns)[KEPT_FILES - 1 :]:
            path.unlink()
        write_durably(file, to_text(saved))
