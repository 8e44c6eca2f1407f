"""A person has this cluster put back to an earlier moment, in place: what is noted of it.

Acknowledged commits are thrown away, so everything that spoke for them must end with them: the restored data
is promoted in an epoch of its own, with an empty sync set and a new timeline. Until that timeline stands in
the lease, the data directory counts as half made (B1): it serves nobody, and is no source.

Only the node that was primary goes on with it, under the pause that keeps the others from taking over.

Or a standby that replays late brings the cluster back: `by`. It gets ready while the primary shuts clients
out and keeps its lease and all data (`waits`). Then the primary stops, and gives it the lease (`handed`).

A restore that cannot reach its target has `failed`. A standby with all the old data then takes over.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict, dataclass, fields, replace
from typing import Any, Literal

Step = Literal[
    "ordered", "waits", "handed", "files", "replay", "ready", "failed", "done", "refused", "given up"
]


@dataclass(frozen=True, slots=True)
class Restoring:
    stanza: str  # pgBackRest's name for the cluster
    config: str  # its configuration
    backup: str  # label of the one to begin with
    until: str  # in UTC, such as 2026-12-24T16:40:00.123Z
    timeline: int  # whose line is replayed
    epoch: int = 0  # in which it was ordered, later: in which it became ready
    step: Step = "ordered"
    pauses: bool = False  # the order began the pause, and ends it
    left: str = ""  # the last moment of what is thrown away: the way forward again
    left_timeline: int = 0
    why: str = ""  # it was refused, or failed
    ended_at: float = 0.0  # seconds since 1970
    ordered_at: float = 0.0  # seconds since 1970: two nodes know by it that they mean the same order
    by: str = ""  # the standby that replays late and brings the cluster back; empty: the primary, by a backup
    whole_before: str = ""  # segments of WAL with lesser names lie whole on its disk
    # The plan (`restore.plan.Plan`). An order of release 24e36fc has none, and recovers up to `until`.
    recovery_timeline: str = ""
    wal: str = ""  # the segments to fetch: FIRST-LAST,…
    last_lsn: int = 0  # of the last record to replay
    end_lsn: int = 0  # where that record ends
    repository: str = ""  # the path of a named backup
    highest_timeline: int = 0  # in the archive
    allow_invalid: bool = False  # databases that were being dropped at the target
    left_lsn: int = 0  # a standby that has received this much has all the old data
    failures: int = 0  # attempts that failed

    @property
    def is_half_made(self) -> bool:
        return self.step in ("files", "replay", "ready", "failed")

    @property
    def can_be_given_up(self) -> bool:
        """Or replaced by another: until the restored data is verified."""
        return self.step in ("files", "replay", "failed")

    @property
    def is_over(self) -> bool:
        return self.step in ("done", "refused", "given up", "handed")

    def but(self, **changes: Any) -> Restoring:
        return replace(self, **changes)

    def plain(self) -> dict[str, object]:
        return asdict(self)


def forward_command(left: str, left_timeline: int) -> str:
    """The command that restores the data from before a restore."""
    return f"failoverctl restore --to {left} --timeline {left_timeline}"


def from_plain(plain: Mapping[str, Any]) -> Restoring:
    """Also of what another release noted, as long as it has the first fields. Raises TypeError."""
    known = {field.name for field in fields(Restoring)}
    return Restoring(**{name: value for name, value in plain.items() if name in known})
