"""Remembers, across restarts, the timeline on which this standby last received WAL.

pg_control names the timeline of the last restartpoint, which may be minutes old, and the WAL receiver's
status ends with it. After a power loss soon after a failover, every standby would report the previous
timeline despite having all WAL, and none could be elected.

A standby leaves a timeline whose WAL it has flushed only through a rewind or a clone, and both clear this
record first. So all its WAL beyond the start of that timeline belongs to it.
"""

from __future__ import annotations

import json
from pathlib import Path

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.errors import PostgresFailed
from primacy_base.common import files


class SeenTimeline:
    def __init__(self, plan: PostgresPlan) -> None:
        self._path: Path = plan.state_dir / "seen-timeline"
        self._cached: tuple[str, int] | None = None  # system, timeline; None: not read yet

    def of(self, system_identifier: str) -> int:
        """Return the recorded timeline, or 0 if there is none or it cannot be read."""
        if self._cached is None:
            self._cached = self._read()
        system, timeline = self._cached
        return timeline if system == system_identifier else 0

    def save(self, system_identifier: str, timeline: int) -> None:
        """Record the timeline durably. If the write fails, the previous value remains."""
        if timeline == self.of(system_identifier):
            return
        try:
            files.write_durably(
                self._path, json.dumps({"system": system_identifier, "timeline": timeline}), mode=0o600
            )
        except OSError:
            return
        self._cached = (system_identifier, timeline)

    def forget(self) -> None:
        """Clear the record before the data directory is replaced or rewound. Raises PostgresFailed."""
        self._cached = None
        try:
            files.remove_durably(self._path)
        except OSError as error:
            raise PostgresFailed(
                f"{self._path} could not be removed: {error.strerror or error}", hint="Check the disk."
            ) from error

    def _read(self) -> tuple[str, int]:
        try:
            saved = json.loads(self._path.read_text())
            return str(saved["system"]), int(saved["timeline"])
        except (OSError, ValueError, KeyError, TypeError):
            return "", 0
