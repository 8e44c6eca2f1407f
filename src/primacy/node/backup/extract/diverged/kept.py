"""A directory in diverged/, which the agent fills before a rewind. Only root can read it on a node."""

from __future__ import annotations

import json
from dataclasses import dataclass
from pathlib import Path

from failover_agent.core.backup.archive import TimelineHistory, is_segment
from failover_agent.core.replication import lsn
from failover_agent.core.replication.history import parse_history
from primacy.node.backup import wal_gaps

DESCRIPTION = "diverged.json"


@dataclass(frozen=True, slots=True)
class KeptWal:
    path: Path
    timeline: int
    fork: int
    end: int  # of the last complete record; at most `fork` if that is unknown
    system_identifier: str = ""

    @classmethod
    def read(cls, path: Path) -> KeptWal:
        """Read the description, which every release writes. Raises OSError, ValueError and KeyError."""
        described = json.loads((path / DESCRIPTION).read_text())
        fork = lsn.parse(described["fork"])
        end = fork + described["lost"].get("bytes", 0)
        return cls(path, described["timeline"], fork, end, described["system_identifier"])

    def line(self) -> TimelineHistory:
        """Return the history of the timeline on which the node last wrote. Raises OSError."""
        text = (self.path / f"{self.timeline:08X}.history").read_text() if self.timeline > 1 else ""
        forks = tuple((fork.timeline, fork.lsn) for fork in parse_history(text))
        return TimelineHistory(self.timeline, forks)

    def segment_bytes(self) -> int:
        sizes = (path.stat().st_size for path in self.path.iterdir() if is_segment(path.name))
        return max(sizes, default=wal_gaps.USUAL_SEGMENT)

    def segments(self, *others: Path) -> dict[int, Path]:
        """Return the unbroken series of segments that leads to the end, by number. Raises OSError.

        Those that were not kept are looked for in the other directories.
        """
        line = self.line()
        size = self.segment_bytes()
        found: dict[int, Path] = {}
        for number in range((self.end - 1) // size, -1, -1):
            name = wal_gaps.name_of(wal_gaps.timeline_of(line, number, size), number, size)
            paths = [directory / name for directory in (self.path, *others) if (directory / name).exists()]
            if not paths:
                break
            found[number] = paths[0]
        return dict(reversed(found.items()))

    def content(self, path: Path) -> bytes:
        """Read a segment, with zeros after the end: a recycled file has older records there."""
        data = path.read_bytes()
        start = wal_gaps.number_of(path.name, len(data)) * len(data)
        return data[: self.end - start].ljust(len(data), b"\0")
