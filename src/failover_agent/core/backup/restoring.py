"""The persistent state of an in-place point-in-time recovery.

Acknowledged commits are discarded, so all state that refers to them must go too: the restored data is
promoted in a new epoch, with an empty sync set and a new timeline. Until the lease names that timeline, the
data directory counts as incomplete (B1): it serves no clients and is not cloned.

The former primary performs the restore, while a pause keeps the other nodes from taking over. Alternatively a
delayed standby (`by`) performs it. The primary then shuts clients out but keeps its lease and data (`waits`)
until that standby is ready, and then stops and hands over the lease (`handed`).

A restore that cannot reach its target has `failed`. A standby with all the old data then takes over.

| from                         | to       | when                                                             |
|------------------------------|----------|------------------------------------------------------------------|
| ordered                      | files    | clients are locked out, and all WAL is archived                  |
| ordered                      | waits    | the same, and a delayed standby restores; it begins at `files`   |
| ordered, waits               | refused  | the lease, the pause, the archive or that standby fails          |
| waits                        | handed   | that standby is ready, and PostgreSQL has stopped here           |
| files                        | replay   | the backup's files are restored                                  |
| replay                       | ready    | recovery has reached the target, and the data is verified        |
| files, replay                | failed   | the data is wrong, or the last attempt has failed                |
| files, replay                | refused  | an attempt has failed on a delayed standby without the lease     |
| files, replay, failed        | files    | another request replaces this one                                |
| ready                        | files    | PostgreSQL has stopped, perhaps after its promotion              |
| ready                        | done     | the roles are reapplied, and the lease names the new timeline    |
| files, replay, ready, failed | given up | this node was cloned, or as a delayed standby follows again      |
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict, dataclass, fields, replace
from typing import Any, Literal

Step = Literal[
    "ordered", "waits", "handed", "files", "replay", "ready", "failed", "done", "refused", "given up"
]
OVER = ("done", "refused", "given up", "handed")
ROLES_STATE_FILE = "carry-over"  # the state file with the roles from before a restore


@dataclass(frozen=True, slots=True)
class Restoring:
    stanza: str  # pgBackRest's name for the cluster
    config: str  # the path of pgBackRest's configuration
    backup: str  # label of the base backup
    until: str  # the target time in UTC, such as 2026-12-24T16:40:00.123Z
    timeline: int  # the timeline whose history is replayed
    epoch: int = 0  # the epoch of the request; later, the one in which the data became ready
    step: Step = "ordered"
    pauses: bool = False  # this request began the pause, and ends it
    left: str = ""  # the end of the discarded history: the target that undoes the restore
    left_timeline: int = 0
    why: str = ""  # why the restore was refused, or failed
    ended_at: float = 0.0  # Unix time
    ordered_at: float = 0.0  # Unix time; identifies the request between two nodes
    by: str = ""  # the delayed standby that restores; empty: the primary, from a backup
    whole_before: str = ""  # WAL segments with lower names are complete on its disk
    # The plan (`restore.plan.Plan`). A request of release 0.1.1 has none, and recovers up to `until`.
    recovery_timeline: str = ""
    wal: str = ""  # the segments to fetch: FIRST-LAST,…
    last_lsn: int = 0  # the LSN of the last record to replay
    end_lsn: int = 0  # where that record ends
    repository: str = ""  # the path of a named backup
    highest_timeline: int = 0  # the highest timeline in the archive
    allow_invalid: bool = False  # databases that were being dropped at the target
    restores_roles: bool = False  # roles return to the target too, instead of staying as they are
    left_lsn: int = 0  # a standby that has received this much has all the old data
    failures: int = 0  # attempts that failed

    @property
    def is_half_made(self) -> bool:
        return self.step in ("files", "replay", "ready", "failed")

    @property
    def can_be_given_up(self) -> bool:
        """True until the restored data is verified. Until then another request can also replace this one."""
        return self.step in ("files", "replay", "failed")

    @property
    def is_over(self) -> bool:
        return self.step in OVER

    def but(self, **changes: Any) -> Restoring:
        return replace(self, **changes)

    def plain(self) -> dict[str, object]:
        return asdict(self)


def undo_options(left: str, left_timeline: int) -> str:
    """Return the options of `restore` that bring back the data from before a restore."""
    return f"--to {left} --timeline {left_timeline}"


def from_plain(plain: Mapping[str, Any]) -> Restoring:
    """Load the state, from any release that wrote the required fields. Raises TypeError."""
    names = {field.name for field in fields(Restoring)}
    return Restoring(**{name: value for name, value in plain.items() if name in names})
