"""Runs pg_basebackup and pg_rewind for as long as they advance, and reports how much is left."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence

from primacy_base.common import programs, progress, units, wait

STALL_S = 300.0
# The source first checkpoints or lists its files, and gives no sign of that to a role without privileges.
PREPARE_S = 3600.0
SHOWN_FROM_BYTES = 1 << 30
_COPIED = re.compile(r"(\d+)/(\d+) kB \((\d+)%\)")
# pg_rewind says this before it changes the first file.
_PLANNED = re.compile(r"need to copy(?:.* size is (\d+) MB)?")


class Transfer:
    """One run of either program. `report` gets texts such as `42 %: 1.2 TiB left`."""

    def __init__(self, report: Callable[[str], None]) -> None:
        self._report = report
        self._began_at = wait.now()
        self._percent: int | None = None
        self._text = ""
        self.has_begun = False  # the source is prepared, and the program may have written files
        self.source_bytes = 0  # the size of pg_rewind's source, once it has begun

    def run(self, argv: Sequence[str], user: str, env: Mapping[str, str] | None = None) -> programs.Finished:
        """Raises TookTooLong. The final sync prints nothing, but shows as the program's activity."""
        self._began_at = wait.now()
        stall = programs.Stall(STALL_S, (self._source_prepares,), self._working_processes)
        return programs.run(argv, timeout_s=stall, env=env, user=user, on_line=self._read)

    def _source_prepares(self) -> float | None:
        now = wait.now()
        return None if self.has_begun or now - self._began_at > PREPARE_S else now

    def _working_processes(self, leader: int) -> list[int]:
        """Leave out pg_basebackup's WAL receiver during the copy: it also works while that hangs."""
        is_copying = self._percent is not None and self._percent < 100
        return [leader] if is_copying else progress.session(leader)

    def _read(self, line: str) -> None:
        copied = _COPIED.search(line)
        planned = _PLANNED.search(line)
        if planned:
            self.source_bytes = int(planned[1] or 0) << 20
        if copied or planned:
            self.has_begun = True
        if not copied:
            return

        done_kb, total_kb, percent = map(int, copied.groups())
        if percent != self._percent:  # the journal gets each new text
            left_bytes = (total_kb - done_kb) << 10
            left = f": {units.size(left_bytes)} left" if left_bytes >= SHOWN_FROM_BYTES else ""
            self._percent = percent
            self._text = f"{percent} %{left}"
        self._report(self._text)
