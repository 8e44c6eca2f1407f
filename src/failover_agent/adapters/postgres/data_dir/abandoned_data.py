"""Frees the space of data that an in-place restore has replaced, before this node is cloned (N5).

A clone is built beside the old data directory, which does not fit on a volume that is more than half full.
The user has agreed to discard that data, and pg_rewind would have overwritten it. Its WAL is kept.

Only a directory named `*.discarding-TIME` is emptied. It then becomes `*.abandoned-TIME`, like the data that
going back from a major upgrade keeps.
"""

from __future__ import annotations

import contextlib
import shutil

from failover_agent.adapters.postgres.data_dir import on_disk, tablespaces
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.rebuild import rewind
from failover_agent.adapters.postgres.rebuild.initdb_and_clone import moment_of, utc_name
from failover_agent.core.replication.history import restored_timeline
from failover_agent.errors import AgentError, PostgresFailed, SourceUnavailable
from failover_agent.killpoints import crash_point
from primacy_base.common import files


def discard(plan: PostgresPlan, upstream: str, half_restored: bool) -> None:
    """Remove the old data while PostgreSQL is stopped. Repeatable after a crash. Raises PostgresFailed."""
    data_dir = plan.data_dir
    try:
        if (data_dir / "base").exists() and (half_restored or _predates_restore(plan, upstream)):
            tablespaces.settle(plan)
            data_dir.rename(data_dir.with_name(f"{data_dir.name}.discarding-{utc_name()}"))
            files.sync_directory(data_dir.parent)
            crash_point("abandoned-before-removal")
        live = {link.resolve() for link in data_dir.glob("pg_tblspc/*")}
        for old in data_dir.parent.glob(f"{data_dir.name}.discarding-*"):
            for link in old.glob("pg_tblspc/*"):
                for directory in () if link.resolve() in live else link.glob(f"PG_{plan.version}_*"):
                    shutil.rmtree(directory)
                if link.is_symlink():
                    files.remove_durably(link)  # the clone's tablespace takes that place
            with contextlib.suppress(FileNotFoundError):
                shutil.rmtree(old / "base")
            old.rename(old.with_name(f"{data_dir.name}.abandoned-{moment_of(old)}"))
    except OSError as error:
        raise PostgresFailed(
            f"the data from before the restore could not be removed: {error}", hint="Check the volume."
        ) from error


def _predates_restore(plan: PostgresPlan, upstream: str) -> bool:
    """True if the local data is older than the restore. False if unknown, so that the data is kept."""
    try:
        return on_disk.read_control(plan).timeline < restored_timeline(*rewind.history_of(plan, upstream))
    except SourceUnavailable:
        raise  # the clone may not fit beside this data
    except AgentError:
        return False
