"""What a primary remembers of its backups until it restarts, and shows to Prometheus' node_exporter."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path

from failover_agent.backup import checks
from failover_agent.backup.catalog import Catalog
from failover_agent.backup.checks import Checks
from failover_agent.backup.schedule import rest_s

TEXT = """\
# HELP primacy_backup_last_timestamp_seconds When the last backup of the cluster ended; 0: there is none
# TYPE primacy_backup_last_timestamp_seconds gauge
primacy_backup_last_timestamp_seconds {last}
# HELP primacy_backup_failures Tries in a row that failed
# TYPE primacy_backup_failures gauge
primacy_backup_failures {failures}
# HELP primacy_backup_gap 1 while the archive lacks WAL and no backup was made since
# TYPE primacy_backup_gap gauge
primacy_backup_gap {gap}
"""
# Told where there was one.
CHECKED = """\
# HELP primacy_backup_{kind}_timestamp_seconds When {what}
# TYPE primacy_backup_{kind}_timestamp_seconds gauge
primacy_backup_{kind}_timestamp_seconds {ended}
# HELP primacy_backup_{kind}_failed 1 where that found something wrong
# TYPE primacy_backup_{kind}_failed gauge
primacy_backup_{kind}_failed {failed}
"""
WHAT = {
    checks.READ: "the files of all backups were last read through",
    checks.RESTORED: "a backup was last restored to see whether it works",
}


@dataclass(frozen=True, slots=True)
class BackupState:
    last: float = 0  # when the last backup ended
    gap: bool = False
    failures: int = 0  # in a row
    rests_until: float = 0
    why: str = ""  # of the last failure
    # By kind: when, and whether it found something wrong.
    checked: Mapping[str, tuple[float, bool]] = field(default_factory=dict)


class Record:
    """Two files in a folder that is gone after a reboot."""

    def __init__(self, place: Path) -> None:
        self._state, self._metrics = place / "state.json", place / "backup.prom"

    def read(self) -> BackupState:
        try:
            return BackupState(**json.loads(self._state.read_text()))
        except (OSError, ValueError, TypeError):
            return BackupState()

    def saw(self, seen: Catalog) -> None:
        """The repository answered, with the archive since the last backup."""
        last = max((backup.ended for backup in seen.backups), default=0)
        known, gap = self.read(), bool(seen.gaps_in_wal())
        self._write(replace(known, last=last, gap=gap, failures=known.failures if known.rests_until else 0))

    def knows(self, found: Checks) -> None:
        by_kind = {checks.READ: found.read, checks.RESTORED: found.restored}
        checked = {kind: (check.ended, bool(check.wrong)) for kind, check in by_kind.items() if check}
        self._write(replace(self.read(), checked=checked))

    def made(self) -> None:
        self._write(replace(self.read(), failures=0, rests_until=0, why=""))

    def failed(self, why: str, now: float | None = None) -> None:
        """`now` where a backup was begun: the next one waits a while."""
        known = self.read()
        failures = known.failures + 1
        rests_until = known.rests_until if now is None else now + rest_s(failures)
        self._write(replace(known, failures=failures, rests_until=rests_until, why=why))

    def is_for_another(self) -> None:
        """Nothing is told here. The file stays: node_exporter complains of a missing one."""
        self._state.unlink(missing_ok=True)
        _write(self._metrics, "")

    def _write(self, known: BackupState) -> None:
        _write(self._state, json.dumps(asdict(known)))
        text = TEXT.format(last=known.last, failures=known.failures, gap=int(known.gap))
        for kind, (ended, failed) in known.checked.items():
            text += CHECKED.format(kind=kind, what=WHAT[kind], ended=ended, failed=int(failed))
        _write(self._metrics, text)


def _write(path: Path, text: str) -> None:
    half = path.with_suffix(".half")
    half.write_text(text)
    half.replace(path)
