"""A migration's part in the backups: it records which side had the clients when, and needs a first backup.

The moves are part of the migration's state, so they survive a crash and a failover. A thread copies them to
the repository: S3 may be slow, and neither a switch nor a request may wait for it.
"""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from failover_agent.errors import AgentError, BackupsOff
from primacy.node.backup import settings as settings_file
from primacy.node.backup.record import Record
from primacy.node.backup.restore.times import from_seconds
from primacy.node.backup.served import store
from primacy.node.backup.served.periods import Period, split, stanza_of
from primacy.node.backup.settings import Settings
from primacy.node.backup.storage import open_storage
from primacy.node.migrate.server import Side
from primacy.node.migrate.state import Migration, Move
from primacy_base.common import logfmt, records

AGAIN_S = 5.0


@dataclass(frozen=True, slots=True)
class _Wanted:
    moves: Sequence[Move]
    databases: tuple[str, ...]


def _wanted(state: Migration) -> _Wanted:
    return _Wanted(tuple(state.moves), () if state.options.generation else tuple(state.names))


class Recorder:
    """Writes a migration's moves to the repository. Without backups, it does nothing."""

    def __init__(self, settings_path: Path | None = None, other_generation: int = 0) -> None:
        self._settings_path = settings_path
        self._other_generation = other_generation
        self._changed = threading.Condition()
        self._wanted: _Wanted | None = None
        self._written: _Wanted | None = None
        self._is_writing = False

    def record(self, state: Migration, wait_s: float = 0) -> bool:
        """Have the moves written, and return whether they are within `wait_s`."""
        if self._settings_path is None or not state.moves:
            return True

        wanted = _wanted(state)
        with self._changed:
            self._wanted = wanted
            if self._written != wanted and not self._is_writing:
                self._is_writing = True
                threading.Thread(target=self._keep_writing, daemon=True).start()
            return self._changed.wait_for(lambda: self._written == wanted, wait_s)

    def leave(self, state: Migration) -> None:
        """Hand the moves to this node's backup timer, as far as that is possible."""
        with contextlib.suppress(AgentError, OSError):
            if settings := self._settings():
                left = store.Left(self._periods(settings, _wanted(state)))
                records.save(Path(settings.state_dir, store.LEFT_FILE), left)

    def why_not_backed_up(self) -> str:
        """Return why the target could not be restored, or "". It asks the backup timer's state, not S3."""
        try:
            settings = self._settings()
        except AgentError as error:
            return str(error.args[0])
        if settings is None:
            return ""

        backups = Record(Path(settings.state_dir)).read()
        if backups.earliest and not backups.gap:
            return ""
        return backups.why or "its first backup has not ended"

    def _settings(self) -> Settings | None:
        try:
            return settings_file.load(self._settings_path) if self._settings_path else None
        except BackupsOff:
            return None

    def _keep_writing(self) -> None:
        while wanted := self._next():
            try:
                self._write(wanted)
            except (AgentError, OSError) as error:
                print(logfmt.line("serving-not-recorded", {"why": error.args[0]}), flush=True)
                with self._changed:
                    self._changed.wait(AGAIN_S)
                continue
            with self._changed:
                self._written = wanted
                self._changed.notify_all()

    def _next(self) -> _Wanted | None:
        with self._changed:
            self._is_writing = self._wanted != self._written
            return self._wanted if self._is_writing else None

    def _write(self, wanted: _Wanted) -> None:
        """Write to both generations' stanzas, because either may be deleted once it is retired."""
        settings = self._settings()
        if settings is None:
            return

        periods = self._periods(settings, wanted)
        stored = store.PeriodStore(*open_storage(Path(settings.config)))
        for stanza in filter(None, self._stanzas(settings, wanted).values()):
            stored.add(stanza, periods)

    def _stanzas(self, settings: Settings, wanted: _Wanted) -> dict[Side, str]:
        source = "" if wanted.databases else stanza_of(split(settings.stanza)[0], self._other_generation)
        return {"target": settings.stanza, "source": source}

    def _periods(self, settings: Settings, wanted: _Wanted) -> list[Period]:
        stanzas = self._stanzas(settings, wanted)
        periods = []
        for move in wanted.moves:
            stanza = stanzas[move.side]
            databases = () if stanza else wanted.databases
            periods.append(Period(from_seconds(move.at), stanza, move.timeline, move.is_certain, databases))
        return periods
