"""Checks that the WAL exists which a rewound or lagging node must replay."""

from __future__ import annotations

import contextlib
import re
import shlex
from dataclasses import dataclass

from failover_agent.adapters.archive import FOR_REWIND
from failover_agent.adapters.postgres.data_dir import on_disk, own_size
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.server import restore_pause
from failover_agent.core.model import Fork
from failover_agent.core.replication import lsn
from failover_agent.core.replication.copying import MissingWal
from failover_agent.errors import ArchiveUnavailable, PostgresFailed
from primacy_base.common import programs
from primacy_base.common.wait import poll

FETCH_S = 300.0  # in a pair, the command gives each archive two minutes
RETRY_S = 30.0  # of an archive that fails
NOT_FOUND = 1  # the exit status of pgBackRest, Barman and cp


@dataclass(frozen=True, slots=True)
class NeededWal:
    plan: PostgresPlan
    upstream: str
    fork: int  # 0: there is none
    timeline: int  # the source's, like `history`
    history: tuple[Fork, ...]
    segment_bytes: int

    def segment_at(self, position: int) -> str:
        """Return the source's name for the segment. One with a fork is complete on the later timeline."""
        end = position - position % self.segment_bytes + self.segment_bytes
        timeline = next((fork.timeline for fork in self.history if fork.lsn >= end), self.timeline)
        return on_disk.segment_name(timeline, position, self.segment_bytes)

    def require_for_recovery(self) -> None:
        """Check what pg_rewind has left: it deletes WAL that the source lacks. Raises PostgresFailed.

        Recovery begins at the redo point of the last common checkpoint, which may be long before the fork.
        If the archive cannot tell, the node starts, and is cloned only if it then stays without that WAL.
        """
        label = self.plan.data_dir / "backup_label"
        if not (label.exists() and (found := re.match(r"START WAL LOCATION: (\S+)", label.read_text()))):
            return  # there was nothing to rewind
        redo = lsn.parse(found[1])
        for name in sorted({self.segment_at(redo), self.segment_at(self.fork or redo)}):
            if not (self.plan.wal_dir / name).exists():
                with contextlib.suppress(ArchiveUnavailable):
                    self.require_archived(name)

    def require_archived(self, name: str) -> None:
        """Raise PostgresFailed if the archive lacks the segment, and ArchiveUnavailable if it cannot tell."""
        if why := self.why_not_archived(name, RETRY_S):
            raise PostgresFailed(
                f"{self.upstream} no longer has {name}, which recovery after a rewind needs, and {why}",
                hint="Nothing to do: the agent clones instead.",
            )

    def why_not_archived(self, name: str, retry_s: float) -> str:
        """Return why the segment is known to be lost; empty if it is archived. Raises ArchiveUnavailable."""
        try:
            return self._why_not_fetched(name, retry_s)
        except (programs.TookTooLong, OSError) as error:
            raise unavailable(name, str(error)) from error

    def _why_not_fetched(self, name: str, retry_s: float) -> str:
        plan = self.plan
        restore_pause.end(plan)
        copy = self.plan.wal_dir / "RECOVERYXLOG.probe"  # a running server restores to RECOVERYXLOG
        show = (plan.program("postgres"), "-C", "restore_command", "-D", str(plan.data_dir))
        shown = self._run(*show, "-c", f"config_file={plan.config_file}")
        if not shown.ok:
            raise unavailable(name, shown.error_line())
        if not (command := shown.out.strip()):
            return "there is no archive"
        values = {"%f": name, "%p": str(copy), "%r": name, "%%": "%"}
        command = re.sub("%[fpr%]", lambda found: values[found[0]], command)
        for _ in poll(retry_s, every_s=1.0):
            try:
                done = self._run("/bin/sh", "-c", f"cd {shlex.quote(str(plan.data_dir))} && {command}")
            finally:
                copy.unlink(missing_ok=True)
            if done.ok or done.status == NOT_FOUND:
                return "" if done.ok else "it is not in the archive"
        raise unavailable(name, done.error_line())

    def _run(self, *argv: str) -> programs.Finished:
        return programs.run(argv, timeout_s=FETCH_S, env={FOR_REWIND: "1"}, user=self.plan.user)


def confirm_lost(plan: PostgresPlan, upstream: str, missing: MissingWal) -> None:
    """See `ports.Postgres.confirm_wal_lost`."""
    size = on_disk.read_control(plan).segment_bytes
    needed = NeededWal(plan, upstream, 0, missing.timeline, missing.history, size)
    first = missing.start - missing.start % size
    # The next record may continue in the following segment.
    names = [needed.segment_at(start) for start in (first, first + size) if start < missing.end]
    try:
        if not any(needed.why_not_archived(name, retry_s=0.0) for name in names):
            raise ArchiveUnavailable(
                f"the archive has {names[0]}, but PostgreSQL has not replayed it yet",
                hint="The agent waits, then clones. `journalctl -u primacy-postgresql` has the reason.",
            )
    except ArchiveUnavailable as error:
        error.patience_s = max(error.patience_s, own_size.patience_s(plan))
        raise


def unavailable(name: str, why: str) -> ArchiveUnavailable:
    return ArchiveUnavailable(
        f"recovery needs {name}, and restore_command fails: {why}", hint=ArchiveUnavailable.remedy
    )
