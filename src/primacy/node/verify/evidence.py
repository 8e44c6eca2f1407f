"""Saves every node's copy of a damaged page, because the next write can replace the sound ones."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterable
from datetime import UTC, datetime
from pathlib import Path

from primacy.node.verify.files import Chunk, Place
from primacy.node.verify.server import Server, Unreadable
from primacy_base.common.files import write_durably

MOST_PAGES = 200  # of each node, in one run: the root volume is small


class Evidence:
    """One run's directory, which only root can read. A failure to write it never hides a finding."""

    def __init__(self, state_dir: Path) -> None:
        self._directory = state_dir / "evidence" / datetime.now(UTC).strftime("%Y%m%dT%H%M%S.%fZ")
        self._places: set[Place] = set()
        self.path = ""  # of the directory, once it has a file
        self.problem = ""

    def keep_page(self, place: Place, servers: Iterable[Server]) -> None:
        if place in self._places or len(self._places) >= MOST_PAGES:
            return
        self._places.add(place)
        for server in servers:
            name = f"{place.path.replace('/', '-')}-block-{place.block(server.segment_pages)}.{server.name}"
            with contextlib.suppress(Unreadable):
                for page in server.pages(Chunk(place.path, place.number, 1)).values():
                    self._write(name, page)

    def keep_report(self, report: object) -> None:
        self._write("report.json", json.dumps(report, indent=2))

    def _write(self, name: str, content: str | bytes) -> None:
        try:
            self._directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            write_durably(self._directory / name, content)
        except OSError as error:
            self.problem = f"{self._directory} cannot be written: {error.strerror}"
        else:
            self.path = str(self._directory)
