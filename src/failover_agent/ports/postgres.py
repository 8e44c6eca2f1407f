"""The port behind which PostgreSQL stands."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Protocol

from failover_agent.core.backup.archive import Unarchived
from failover_agent.core.backup.restoring import Restoring
from failover_agent.core.failover.promotion import TimelineStart
from failover_agent.core.failover.seals import Position
from failover_agent.core.model import Server, SyncSet, Unknown
from failover_agent.core.replication.copying import Source
from failover_agent.core.replication.delayed_standby import Replayed
from failover_agent.core.replication.quorum import CommitQuorum, SyncSeen
from failover_agent.core.replication.slots import Change, SlotsSeen

Progress = Callable[[str], None]


class InPlaceRestore(Protocol):
    """Puts this node's data directory back to an earlier moment (B1): by a backup and the archive, or where
    the node replays late, by its own data and WAL."""

    def archive_all(self, timeout_s: float) -> tuple[str, int]:
        """Archive all WAL of the running primary, whose clients are shut out. Returns a time and an LSN
        after their last commit. Raises AgentError.
        """

    def restore(self, order: Restoring, named: int, progress: Progress) -> None:
        """Copy the files of the backup over those of the stopped server; where it ends early it can be done
        again, and nothing starts on them until then. The files of a node that replays late stay as they are.
        Raises AgentError.

        `named`: the highest timeline that a lease has named.
        """

    def replay(self, order: Restoring, progress: Progress) -> None:
        """Start in recovery, or find it going on, and return when it is paused at the target and verified.

        Raises RestoreFailed where another attempt cannot help, and AgentError.
        """

    def replayed(self) -> Replayed:
        """How far the running standby here has replayed. Raises AgentError."""

    def discard_abandoned(self, upstream: str, *, half_restored: bool) -> None:
        """Before a clone: remove the tables, if they are half restored or predate a restore of the primary
        `upstream`. Raises AgentError.
        """


class BackupCopies(Protocol):
    """Copies of the cluster from its backups, for which the primary reads nothing."""

    def take(self, upstream: str, progress: Progress) -> Source:
        """Have a copy of the last backup take the data directory's place, as `Postgres.clone` does (N5).

        Only where that is quicker than from the primary `upstream`: else nothing is done, and the source is
        the primary. Raises AgentError; the data directory is then as it was.
        """


class Postgres(Protocol):
    """The PostgreSQL of this node. It runs under its own systemd unit; only these calls start it (N1)."""

    def undo_interrupted_start(self) -> None:
        """Take back what an earlier life of the agent left in the middle of a start: the leave to start,
        and a missing standby.signal (N1). Raises AgentError.
        """

    def observe(self, *, fresh: bool = False) -> Server | Unknown:
        """One look, bounded by a second. A server that runs and does not answer is Unknown, not stopped."""

    def start_standby(self, upstream: str) -> None:
        """Start in recovery, following `upstream` (empty: nobody). Returns when it takes connections.

        Settings that recovery needs as high as the primary's are raised to that for this start.
        """

    def start_primary(self, sync_sets_in_force: Iterable[SyncSet] = ()) -> None:
        """Start read-write in place (crash recovery included), then put standby.signal back (N1).

        From the first commit on it waits for whom it was told to wait, never for less than all of
        `sync_sets_in_force` permits (S1, S7). Raises PostgresFailed where these contradict each other.
        """

    def follow(self, upstream: str, slot: str = "") -> None:
        """Point a running standby at another node, or at its slot there, without a restart.

        Without a slot (and after every `start_standby`) it streams by none: one that is missing at the
        upstream would stop it.
        """

    def promote(
        self, timeout_s: float, deadline: float, *, above: int, unarchived: Unarchived | None = None
    ) -> int:
        """Promote the running standby, put standby.signal back; returns the new timeline.

        Before it is told, its own file names nobody to wait for and a fresh connection shows it (S7).

        It gets a number greater than `above`, so that none of a timeline that a lease named is used twice.
        It archives also what of its received WAL is `unarchived` (N8); None: only what it writes itself.
        Raises LeaseMovedOn when it could not be told before `deadline` (CLOCK_BOOTTIME, N2).
        """

    def beginning(self) -> TimelineStart | Unknown:
        """How the timeline that this primary is on began (N2)."""

    def pause_poolers(self, limit_s: float) -> int | None:
        """Have poolers let their clients wait: this primary is about to leave. Waits until they have ended
        their transactions, `limit_s` at most; how many have not. None: no pooler listens.

        Raises PostgresFailed.
        """

    def stop(self, timeout_s: float, *, archives: bool = True) -> None:
        """Fast shutdown; when that takes longer than `timeout_s`, immediate, then `kill`.

        Where not `archives`, nobody waits for the archive: the next primary gives it the rest (N8).

        Standbys that listen get everything up to the shutdown checkpoint. Once that is written, who keeps
        the server from ending is waited for only briefly. Nothing of PostgreSQL is left when it returns.
        """

    def kill(self, timeout_s: float = 10.0) -> None:
        """Kill every process of the unit's cgroup (backends outlive a postmaster, N3) and see them gone.

        Raises PostgresFailed when some are still there after `timeout_s`: they hang in the kernel, and end
        there before they run another instruction of their own.
        """

    def checkpoint(self) -> None: ...

    def wal_end(self) -> int | Unknown:
        """End of the WAL on the disk of a stopped server, read from the segments themselves."""

    def init(self, progress: Progress) -> None:
        """initdb with checksums and the cluster's own roles; left stopped. Never over existing data."""

    def clone(self, upstream: str, progress: Progress) -> None:
        """pg_basebackup into a new directory that takes the data directory's place only when whole (N5)."""

    def rewind(self, upstream: str, progress: Progress) -> Mapping[str, object]:
        """pg_rewind against the running primary `upstream`; keeps a copy of the diverged WAL first (N5).

        Returns what is told about the copy: where it is kept, and under `lost` transactions, bytes, tables.

        Raises PostgresFailed when it cannot be done (then `clone` is the way).
        """

    def sync(self) -> SyncSeen | Unknown:
        """Whom the primary waits for, as a connection made since the last change shows it, and what standbys
        have flushed."""

    def set_sync(self, wait: CommitQuorum) -> int:
        """Make the running primary wait for `wait` at every commit (S3, S7).

        When it returns, no commit is acknowledged any more by an earlier list; what it returns is an LSN
        from after that moment, the barrier. Raises PostgresFailed, and then either list may hold.
        """

    def block_peer(self, name: str) -> Position:
        """Take nothing more from `name`, for good, and say what this standby has (F2). May be repeated.

        Raises PostgresFailed, and then the position is not final: it must not be answered.
        """

    def keep_cut(self, name: str) -> None:
        """The kernel's part of `block_peer`: before a start, after a restart, while sealed (F3).

        From here on `start_standby` and `follow` refuse `name`. Raises PostgresFailed.
        """

    def unblock_peer(self) -> None:
        """Let packets pass again; follows nobody by itself. Raises PostgresFailed."""

    def slots(self) -> SlotsSeen | Unknown:
        """What a running server shows of its slots and of the WAL it keeps."""

    def change_slots(self, changes: Sequence[Change]) -> None:
        """Carry out what `core.replication.slots.plan` asks for, in order.

        Raises PostgresFailed at the first that fails; those before it are done.
        """

    def mend_roles(self) -> tuple[str, ...]:
        """Give the cluster's own roles on this primary all that standbys need; returns what was missing.

        Raises PostgresFailed.
        """

    def prove_upstream(self, upstream: str) -> None:
        """Look for what keeps a standby here from following `upstream`, a server that runs.

        Raises LoginRefused, TablespaceFolderMissing.
        """

    def on_death(self, died: Callable[[], None]) -> None:
        """Call `died` from a thread of the adapter as soon as a running postmaster is gone."""
