"""Transfers the files that standbys need in a major upgrade, without holding them in memory."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO

from urllib3.exceptions import HTTPError

from failover_agent.errors import UpgradeFailed
from failover_agent.ports import Progress

if TYPE_CHECKING:
    from failover_agent.adapters.http.peers import HttpPeers

PATH = "/upgrade/bundle"
CHUNK_BYTES = 256 << 10
SILENT_S = 10.0


def chunks(file: BinaryIO) -> Iterator[bytes]:
    """Yield an open file's content, and close it."""
    with file:
        while chunk := file.read(CHUNK_BYTES):
            yield chunk


class HttpBundles:
    """Implements `ports.Bundles`."""

    def __init__(self, peers: HttpPeers, file: Path) -> None:
        self._peers = peers
        self._file = file

    @contextmanager
    def fetched(self, name: str, progress: Progress) -> Iterator[Path]:
        try:
            self._fetch(name, progress)
            yield self._file
        finally:
            self._file.unlink(missing_ok=True)

    def _fetch(self, name: str, progress: Progress) -> None:
        try:
            self._file.parent.mkdir(mode=0o700, exist_ok=True)
            with self._peers.stream(name, PATH, SILENT_S) as response, self._file.open("wb") as file:
                if response.status != HTTPStatus.OK:
                    raise HTTPError(f"status {response.status}")
                for chunk in response.stream(CHUNK_BYTES):  # raises unless all of Content-Length arrives
                    file.write(chunk)
                    progress(f"fetched {file.tell() >> 20} MB")
        except (HTTPError, OSError) as error:
            raise UpgradeFailed.about(
                f"copy of the new catalogs from {name} to {self._file}",
                value=str(error),
                expected="a complete copy",
                hint=UpgradeFailed.remedy,
            ) from error
