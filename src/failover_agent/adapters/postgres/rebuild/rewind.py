"""Runs pg_rewind safely: with a dry run, a marker while it overwrites, and a copy of the diverged WAL.

The steps: crash recovery, which loses nothing → a dry run until data flows (a failure here can be retried) →
copy the WAL that only this node has → write the marker durably → pg_rewind, with the tablespaces set apart →
standby.signal → remove the marker. If pg_rewind is interrupted after it has begun to overwrite, even by a
lost connection, the node is cloned: a second run would lack the WAL that the first has removed.
"""

from __future__ import annotations

import contextlib
import json
import re
import shutil
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import psycopg

from failover_agent.adapters.archive import FOR_REWIND
from failover_agent.adapters.bounded import CallTimedOut, TimeoutPool
from failover_agent.adapters.postgres.access import session, source
from failover_agent.adapters.postgres.data_dir import archive_status, on_disk, tablespaces
from failover_agent.adapters.postgres.data_dir.interrupted import (
    forget_rewind,
    mark_rewind,
    refuse_half_rewound,
)
from failover_agent.adapters.postgres.plan import REWINDER, PostgresPlan
from failover_agent.adapters.postgres.rebuild import diverged, needed_wal, space
from failover_agent.adapters.postgres.rebuild.initdb_and_clone import utc_name
from failover_agent.adapters.postgres.rebuild.needed_wal import NeededWal
from failover_agent.adapters.postgres.rebuild.transfer import Transfer
from failover_agent.adapters.postgres.replication import failed_start
from failover_agent.adapters.postgres.server import restore_pause, settings
from failover_agent.core.model import Server, ServerState
from failover_agent.core.replication import lsn
from failover_agent.core.replication.rejoin import last_shared
from failover_agent.errors import (
    AgentError,
    ArchiveUnavailable,
    PostgresFailed,
    RewindNotBegun,
    RewindPostponed,
    SourceUnavailable,
)
from failover_agent.killpoints import crash_point
from failover_agent.ports import Progress
from primacy_base.common import files, programs
from primacy_base.common.wait import poll

RECOVERY_STALL_S = 300.0
SOURCE_TIMEOUT_S = 10
UNARCHIVED_BYTES_MAX = 128 << 20  # of the WAL before the fork that is kept too
CHECKPOINT_S = 60.0  # then the rewind is postponed, and waits again
# True once the control file names that timeline where pg_rewind looks for it; `%s`: from PostgreSQL 16.
_HAS_CHECKPOINT = f"""
SELECT CASE WHEN %s THEN NOT pg_is_in_recovery() OR greatest(timeline_id, min_recovery_end_timeline) >= t.id
            ELSE timeline_id >= t.id END
  FROM pg_control_checkpoint(), pg_control_recovery(), ({source.TIMELINE}) t (id)
"""  # noqa: S608  # of constants
_NOT_RESTORED = re.compile(r'could not restore file "(\w+)" from archive')
_NO_PRIVILEGE = "permission denied for function"  # the primary's agent grants it again within seconds
_STOPS_A_CLONE_TOO = re.compile(
    r"FATAL: +(.*(?:out of memory|Cannot allocate memory|Too many open files"
    r"|could not (?:load library|access file)|configuration file).*)"
)
_LACKS_WAL = re.compile(r"could not (open file \S*pg_wal/|find previous WAL record|read WAL record)")


@dataclass(frozen=True, slots=True)
class _Run:
    """The parameters of one run of pg_rewind."""

    options: tuple[str, ...]
    source_bytes: int = 0  # known after a dry run


def rewind(plan: PostgresPlan, upstream: str, progress: Progress) -> Mapping[str, object]:
    """Rewind to `upstream`, and return a description of the diverged WAL that was kept.

    Raises RewindNotBegun or ArchiveUnavailable if nothing was overwritten, and any other PostgresFailed if
    the node must be cloned.
    """
    refuse_half_rewound(plan)
    kept = plan.data_dir.parent / "diverged" / utc_name()
    is_new = not kept.exists()
    transfer = Transfer(lambda text: progress(f"rewind {text}"))
    try:
        _prepare(plan, upstream, progress)
        progress("rewind: looking for the fork")
        needed = _needed_wal(plan, upstream)
        run = _working_run(plan, upstream, needed, progress)
        theirs = tablespaces.by_oid(plan, upstream)
        own = plan.data_dir / "pg_tblspc"
        tablespaces.refuse_missing(plan, (at for oid, at in theirs.items() if not (own / oid).exists()))
        summary = _keep_diverged(plan, upstream, needed.fork, kept, progress)
        space.require_for_rewind(plan, upstream)  # last, because the kept WAL takes space too

        mark_rewind(plan, upstream, str(kept))
        crash_point("marked-before-overwrite")
        _overwrite(plan, upstream, transfer, run, theirs, needed)
    except AgentError as error:
        if transfer.has_begun:
            raise
        if is_new:
            shutil.rmtree(kept, ignore_errors=True)  # pg_wal still has it all, and each attempt copies it
        settings.put_standby_signal(plan)
        forget_rewind(plan)
        if isinstance(error, ArchiveUnavailable):
            raise
        raise _not_begun(error) from error

    archive_status.leave_to_source(plan)
    settings.drop_foreign_settings(plan, upstream, plan.data_dir)
    crash_point("overwritten-before-unmark")
    settings.put_standby_signal(plan)
    forget_rewind(plan)
    _write_wal_record(plan, upstream)
    return {"kept": str(kept), **summary}


def _not_begun(error: AgentError) -> RewindNotBegun:
    is_passing = isinstance(error, SourceUnavailable | RewindPostponed) or _NO_PRIVILEGE in error.args[0]
    kind = RewindPostponed if is_passing else RewindNotBegun
    hint = RewindPostponed.remedy if _NO_PRIVILEGE in error.args[0] else error.hint
    return kind(
        str(error.args[0]), hint=hint, object=error.object, value=error.value, expected=error.expected
    )


def _overwrite(
    plan: PostgresPlan,
    upstream: str,
    transfer: Transfer,
    run: _Run,
    theirs: Mapping[str, Path],
    needed: NeededWal,
) -> None:
    """Run pg_rewind in earnest. If it fails before it has begun, the data directory is left as it was."""
    links = (plan.data_dir / "pg_tblspc" / oid for oid in theirs)
    new_links = [link for link in links if not link.is_symlink()]
    with _fetched_removed(plan, run.options):
        try:
            with tablespaces.isolated(plan, theirs, utc_name()):
                _pg_rewind(plan, upstream, transfer, run)
        except AgentError:
            for link in () if transfer.has_begun else new_links:
                link.unlink(missing_ok=True)
            raise
        needed.require_for_recovery()


def _write_wal_record(plan: PostgresPlan, upstream: str) -> None:
    """Commit on the source, because the rewound node is consistent only at the source's next record.

    If an idle primary has just switched segments, the node would otherwise wait minutes for any write.
    """
    where = session.elsewhere(plan, upstream, REWINDER, f"rewind-{plan.node}", "postgres")

    def commit() -> None:
        with psycopg.connect(where, connect_timeout=SOURCE_TIMEOUT_S, autocommit=True) as connection:
            connection.execute("SET synchronous_commit = off; SELECT pg_current_xact_id()")

    with contextlib.suppress(psycopg.Error, CallTimedOut):
        TimeoutPool("rewound", most=1).call(commit, SOURCE_TIMEOUT_S)


def _prepare(plan: PostgresPlan, upstream: str, progress: Progress) -> None:
    """Bring both servers into the state that pg_rewind needs, without losing data. Raises AgentError."""
    settings.write_passfile(plan)
    restore_pause.end(plan)
    tablespaces.settle(plan)
    # A single-user server refuses to start as a standby; no other can start without the agent's permission.
    settings.take_standby_signal(plan)
    progress("rewind: recovering")
    _recover(plan)
    if plan.version < 16 or plan.partners:
        _await_checkpoint(plan, upstream, progress)


def _working_run(plan: PostgresPlan, upstream: str, needed: NeededWal, progress: Progress) -> _Run:
    """Return a run that has succeeded as a dry run. Raises AgentError."""
    try:
        return _dry_run(plan, upstream)
    except PostgresFailed as error:
        if not (plan.rewind_option and _LACKS_WAL.search(error.args[0]) and _wal_fits(plan, needed.fork)):
            raise
        without_archive = error

    progress("rewind: reading the archive")  # after a restore, the fork may be older than pg_wal
    try:
        return _dry_run(plan, upstream, "--restore-target-wal")
    except SourceUnavailable:
        raise
    except PostgresFailed as error:
        if not (not_restored := _NOT_RESTORED.search(error.args[0])):
            raise without_archive from error
        needed.require_archived(not_restored[1])
        raise needed_wal.unavailable(not_restored[1], error.args[0]) from error


def _await_checkpoint(plan: PostgresPlan, upstream: str, progress: Progress) -> None:
    """Wait for the source's first checkpoint. Until then, an older pg_rewind finds nothing to rewind.

    Nor does any pg_rewind if the source is a standby leader whose control file is behind.
    """
    with source.connected(plan, upstream, "checkpoint") as server:
        for left in poll(CHECKPOINT_S, every_s=0.2):
            if server.rows(_HAS_CHECKPOINT, plan.version >= 16) == [(True,)]:
                return
            if left <= 0:
                raise SourceUnavailable(
                    f"{upstream} has not finished a checkpoint since its promotion",
                    hint=f"The agent keeps waiting. CHECKPOINT on {upstream} makes it faster.",
                )
            progress("rewind: waiting for the primary's checkpoint")


def _needed_wal(plan: PostgresPlan, upstream: str) -> NeededWal:
    """Find the fork. Raises PostgresFailed if the source's WAL from there on is gone."""
    control = on_disk.read_control(plan)
    (timeline, text) = history_of(plan, upstream)
    fork = _fork(plan, control.timeline, timeline, text)
    history = on_disk.parse_history(text)
    needed = NeededWal(plan, upstream, fork, timeline, history, control.segment_bytes)
    name = needed.segment_at(fork)
    with source.connected(plan, upstream, "WAL") as server:
        ((size,),) = server.rows("SELECT (pg_stat_file(%s, true)).size", f"pg_wal/{name}")
    if fork and not size:
        needed.require_archived(name)
    return needed


def _dry_run(plan: PostgresPlan, upstream: str, *options: str) -> _Run:
    transfer = Transfer(_end_at_the_first_data)
    with contextlib.suppress(_Possible), _fetched_removed(plan, options, always=True):
        _pg_rewind(plan, upstream, transfer, _Run(("--dry-run", *options)))
    return _Run(options, transfer.source_bytes)


def _wal_fits(plan: PostgresPlan, fork: int) -> bool:
    """True if pg_wal has room for all WAL since the fork, which pg_rewind fetches and never removes."""
    end = on_disk.wal_end(plan)
    return isinstance(end, int) and fork > 0 and end - fork < shutil.disk_usage(plan.wal_dir).free // 2


@contextlib.contextmanager
def _fetched_removed(plan: PostgresPlan, options: Sequence[str], always: bool = False) -> Iterator[None]:
    """Remove the fetched WAL after a failure, or `always`. It is archived, and a clone may need the space."""
    before = set(plan.wal_dir.iterdir())
    has_failed = True
    try:
        yield
        has_failed = False
    finally:
        if options and (always or has_failed):
            for path in set(plan.wal_dir.iterdir()) - before:
                path.unlink()


class _Possible(Exception):
    """Ends a dry run: pg_rewind has built its plan, and the source is sending data."""


def _end_at_the_first_data(_progress: str) -> None:
    """Stop the dry run, which would otherwise fetch as much as the real one and discard it.

    pg_rewind first reports progress when it has received a chunk, even if that rounds to 0 kB.
    """
    raise _Possible


def _recover(plan: PostgresPlan) -> None:
    """Run crash recovery: pg_rewind needs a clean shutdown, and would do this itself without fsync."""
    if on_disk.read_control(plan).clean:
        return
    argv = session.single_user(plan, plan.data_dir, "template1", plan.config_file)
    done = _run(plan, argv)
    if not done.ok and (cause := _STOPS_A_CLONE_TOO.search(done.err)):
        raise RewindPostponed(f"crash recovery: {cause[1]}", hint=failed_start.remedy_for(cause[1]))
    if not done.ok:
        raise PostgresFailed(
            f"crash recovery: {done.error_line()}", hint="Nothing to do: the agent clones instead."
        )


def _pg_rewind(plan: PostgresPlan, upstream: str, transfer: Transfer, run: _Run) -> None:
    name = f"rewind-{plan.node}"
    where = session.for_transfer(plan, upstream, REWINDER, name, "postgres", size_bytes=run.source_bytes)
    argv = (
        plan.program("pg_rewind"),
        f"--target-pgdata={plan.data_dir}",
        f"--source-server={where}",
        *plan.rewind_option,
        "--progress",
        *plan.sync_option,
        *run.options,
    )
    what = f"pg_rewind against {upstream}"
    overwrites = "--dry-run" not in run.options
    clones = "Nothing to do: the agent clones instead."
    try:
        done = transfer.run(argv, plan.user, {FOR_REWIND: "1"})
    except programs.TookTooLong as error:
        if overwrites and transfer.has_begun:
            raise PostgresFailed(f"{what}: {error}", hint=clones) from error
        raise source.unavailable(plan, upstream, REWINDER, what, str(error)) from error
    if done.ok:
        return

    # Earlier lines may be restore_command's, about its own connections.
    failure = done.err.partition("pg_rewind: error: ")[2] or done.err
    if not (overwrites and transfer.has_begun) and source.is_passing(failure):
        raise source.unavailable(plan, upstream, REWINDER, what, failure)
    raise PostgresFailed(f"{what}: {done.error_line()}", hint=clones)


def _keep_diverged(
    plan: PostgresPlan, upstream: str, fork: int, place: Path, progress: Progress
) -> dict[str, object]:
    """Copy the WAL since the fork to `place` on the data volume, with a description."""
    control = on_disk.read_control(plan)
    # Before the catalog query, which writes a checkpoint.
    end = on_disk.wal_end(plan, on_disk.Flushed(control.timeline, fork))
    try:
        place.mkdir(mode=0o700, parents=True, exist_ok=True)
        names = []
        for segment in on_disk.segments_from(plan.wal_dir, control, _unarchived_from(plan, control, fork)):
            progress(f"rewind: keeping {segment.path.name}")
            shutil.copy2(segment.path, place / segment.path.stem)
            names.append(segment.path.stem)
        for history in plan.wal_dir.glob("*.history"):
            shutil.copy2(history, place / history.name)
        progress("rewind: reading what was kept")
        summary: dict[str, object] = {
            "node": plan.node,
            "system_identifier": control.system_identifier,
            "timeline": control.timeline,
            "fork": lsn.show(fork),
            "rewound_against": upstream,
            "segments": names,
            "lost": diverged.report(plan, place, control, fork, end if isinstance(end, int) else 0),
        }
        files.write_durably(place / "diverged.json", json.dumps(summary, indent=2) + "\n")
        for copied in place.iterdir():
            files.sync_file(copied)
        files.sync_directory(place)
    except OSError as error:
        raise PostgresFailed(
            f"the diverged WAL could not be kept in {place}: {error}", hint="Free up space on that volume."
        ) from error
    return summary


def _unarchived_from(plan: PostgresPlan, control: on_disk.ControlFile, fork: int) -> int:
    """Return where the WAL to keep begins: before the fork if some is unarchived: no partner adds it."""
    marks = (plan.wal_dir / "archive_status").glob(f"{'?' * 24}{archive_status.READY}")
    starts = (on_disk.segment_at(mark, control.segment_bytes).start for mark in marks)
    return min([fork, *(start for start in starts if start >= fork - UNARCHIVED_BYTES_MAX)])


def _fork(plan: PostgresPlan, timeline: int, theirs: int, text: str) -> int:
    """Return where `timeline` parts from `theirs`, whose history is `text`; 0 (keep everything) if never."""
    local = Server(
        ServerState.STOPPED, timeline=timeline, history=on_disk.read_history(plan.wal_dir, timeline)
    )
    return last_shared(
        local, Server(ServerState.PRIMARY, timeline=theirs, history=on_disk.parse_history(text))
    )[1]


def history_of(plan: PostgresPlan, upstream: str) -> tuple[int, str]:
    """The timeline of `upstream`, and its history file. Raises PostgresFailed."""
    read = "SELECT convert_from(pg_read_binary_file(%s), 'UTF8')"
    with source.connected(plan, upstream, "history") as server:
        ((theirs,),) = server.rows(source.TIMELINE)
        if theirs <= 1:
            return theirs, ""
        ((text,),) = server.rows(read, f"pg_wal/{theirs:08X}.history")
    return theirs, text


def _run(plan: PostgresPlan, argv: tuple[str, ...]) -> programs.Finished:
    try:
        return programs.run(argv, timeout_s=programs.Stall(RECOVERY_STALL_S), user=plan.user)
    except (programs.TookTooLong, OSError) as error:
        raise PostgresFailed(
            f"{Path(argv[0]).name}: {error}", hint="Nothing to do: the agent clones instead."
        ) from error
