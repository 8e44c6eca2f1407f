"""The interface to the partner's WAL archive, which is reached without the peering (X9)."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from failover_agent.core.model import Server
from failover_agent.core.regions.archived_wal import Listing, Segment


class ArchiveReader(Protocol):
    """Downloads files into a directory of its own, which PostgreSQL empties when it starts.

    Each call has a time limit. All but `close` raise AgentError.
    """

    def listing(self, standby: Server) -> Listing: ...

    def download(self, segment: Segment) -> str:
        """Download a listed segment, without its WAL beyond `segment.end`. Returns its file name."""

    def prepare_histories(self, above: int, timeline: int) -> Sequence[str]:
        """Prepare the history files that lead a standby to a listed `timeline`. Returns their names."""

    def path(self, name: str) -> str:
        """Return where a file is; empty once restore_command has taken it, as it does with segments."""

    def last_commit_at(self, segments: Sequence[Segment]) -> float | None:
        """Return the Unix time of the last commit in these consecutive, downloaded segments."""

    def close(self) -> None:
        """Delete the downloads."""


class PartnerArchive(Protocol):
    def open(self) -> ArchiveReader | None:
        """Return None if restore_command names no archive of the partner. Raises AgentError."""

    def last_replayed_commit_at(self) -> float | None:
        """Return the Unix time of the last transaction that the local server has replayed, if it knows."""

    def unblock_replay(self) -> None:
        """End a pause of replay, and the sessions that it waits for, as a promotion does. Never raises."""
