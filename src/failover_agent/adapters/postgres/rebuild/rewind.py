"""Runs pg_rewind safely: with a dry run, a marker while it overwrites, and a copy of the diverged WAL.

The steps: crash recovery, which loses nothing → a dry run until data flows (a failure here can be retried) →
copy the WAL that only this node has → write the marker durably → pg_rewind, with the tablespaces set apart →
standby.signal → remove the marker. If the rewind is interrupted after the marker is written, the node is
cloned.
"""

from __future__ import annotations

import contextlib
import json
import re
import shutil
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import psycopg

from failover_agent.adapters.archive import FOR_REWIND
from failover_agent.adapters.bounded import CallTimedOut, TimeoutPool
from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.access.logins import is_wrong_password, refused
from failover_agent.adapters.postgres.data_dir import archive_status, on_disk, tablespaces
from failover_agent.adapters.postgres.data_dir.interrupted import (
    forget_rewind,
    mark_rewind,
    refuse_half_rewound,
)
from failover_agent.adapters.postgres.plan import REWINDER, PostgresPlan
from failover_agent.adapters.postgres.rebuild import diverged, space
from failover_agent.adapters.postgres.rebuild.initdb_and_clone import utc_name
from failover_agent.adapters.postgres.rebuild.needed_wal import NeededWal
from failover_agent.adapters.postgres.server import settings
from failover_agent.core.model import Server, ServerState
from failover_agent.core.replication import lsn
from failover_agent.core.replication.rejoin import last_shared
from failover_agent.errors import AgentError, LoginRefused, PostgresFailed, RewindNotBegun, RewindPostponed
from failover_agent.killpoints import crash_point
from failover_agent.ports import Progress
from primacy.common import files, programs
from primacy.common.wait import poll

RECOVERY_TIMEOUT_S = 3600.0
REWIND_TIMEOUT_S = 6 * 3600.0
SOURCE_TIMEOUT_S = 10
CHECKPOINT_S = 1800.0
# The source's timeline. A standby shows it to this role only in the names of its segments. Those that
# its own rewind left behind have no history file.
_TIMELINE = """
SELECT ('x' || left(CASE WHEN pg_is_in_recovery()
         THEN (SELECT max(name) FROM pg_ls_dir('pg_wal', true, false) name
                WHERE name ~ '^[0-9A-F]{24}$' AND (name ~ '^00000001'
                   OR (pg_stat_file('pg_wal/' || left(name, 8) || '.history', true)).size IS NOT NULL))
         ELSE pg_walfile_name(pg_current_wal_insert_lsn()) END, 8))::bit(32)::int
"""
# True once the control file names that timeline where pg_rewind looks for it; `%s`: from PostgreSQL 16.
_HAS_CHECKPOINT = f"""
SELECT CASE WHEN %s THEN NOT pg_is_in_recovery() OR greatest(timeline_id, min_recovery_end_timeline) >= t.id
            ELSE timeline_id >= t.id END
  FROM pg_control_checkpoint(), pg_control_recovery(), ({_TIMELINE}) t (id)
"""  # noqa: S608  # of constants
_NO_SOURCE = re.compile(
    r"could not connect|connection (to server|failed|timeout)|server closed the|SSL SYSCALL"
)
_LACKS_WAL = re.compile(r"could not (open file \S*pg_wal/|find previous WAL record|read WAL record)")


def rewind(plan: PostgresPlan, upstream: str, progress: Progress) -> Mapping[str, object]:
    """Rewind to `upstream`, and return a description of the diverged WAL that was kept.

    Raises RewindNotBegun if nothing was overwritten, PostgresFailed if the node must be cloned.
    """
    refuse_half_rewound(plan)
    try:
        _prepare(plan, upstream, progress)
        progress("rewind: looking for the fork")
        needed = _needed_wal(plan, upstream)
        options = _working_options(plan, upstream, needed.fork, progress)
        theirs = tablespaces.by_oid(plan, upstream)
        own = plan.data_dir / "pg_tblspc"
        tablespaces.refuse_missing(plan, (at for oid, at in theirs.items() if not (own / oid).exists()))
        space.require_for_rewind(plan, upstream)
        kept, summary = _keep_diverged(plan, upstream, needed.fork, progress)
        mark_rewind(plan, upstream, str(kept))
    except AgentError as error:
        settings.put_standby_signal(plan)
        is_postponed = plan.partners and (isinstance(error, LoginRefused) or _NO_SOURCE.search(error.args[0]))
        raise (RewindPostponed if is_postponed else RewindNotBegun)(
            str(error.args[0]),
            hint=RewindPostponed.remedy if is_postponed else error.hint,
            object=error.object,
            value=error.value,
            expected=error.expected,
        ) from error
    crash_point("marked-before-overwrite")
    with _fetched_removed(plan, options):
        with tablespaces.isolated(plan, theirs, utc_name()):
            _pg_rewind(plan, upstream, lambda percent: progress(f"rewind {percent} %"), *options)
        needed.require_for_recovery()
    archive_status.leave_to_source(plan)
    crash_point("overwritten-before-unmark")
    settings.put_standby_signal(plan)
    forget_rewind(plan)
    _write_wal_record(plan, upstream)
    return {"kept": str(kept), **summary}


def _write_wal_record(plan: PostgresPlan, upstream: str) -> None:
    """Commit on the source, because the rewound node is consistent only at the source's next record.

    If an idle primary has just switched segments, the node would otherwise wait minutes for any write.
    """
    source = _source(plan, upstream)

    def commit() -> None:
        with psycopg.connect(source, connect_timeout=SOURCE_TIMEOUT_S, autocommit=True) as connection:
            connection.execute("SET synchronous_commit = off; SELECT pg_current_xact_id()")

    with contextlib.suppress(psycopg.Error, CallTimedOut):
        TimeoutPool("rewound", most=1).call(commit, SOURCE_TIMEOUT_S)


def _source(plan: PostgresPlan, upstream: str) -> str:
    return session.elsewhere(plan, upstream, REWINDER, f"rewind-{plan.node}", "postgres")


def _prepare(plan: PostgresPlan, upstream: str, progress: Progress) -> None:
    """Bring both servers into the state that pg_rewind needs, without losing data. Raises AgentError."""
    settings.write_passfile(plan)
    tablespaces.settle(plan)
    # A single-user server refuses to start as a standby; no other can start without the agent's permission.
    settings.take_standby_signal(plan)
    progress("rewind: recovering")
    _recover(plan)
    if plan.version < 16 or plan.partners:
        _await_checkpoint(plan, upstream, progress)


def _working_options(plan: PostgresPlan, upstream: str, fork: int, progress: Progress) -> tuple[str, ...]:
    """Return the options with which a dry run succeeds. Raises AgentError."""
    try:
        return _dry_run(plan, upstream)
    except PostgresFailed as error:
        if not (plan.rewind_option and _LACKS_WAL.search(error.args[0]) and _wal_fits(plan, fork)):
            raise
        progress("rewind: reading the archive")  # after a restore, the fork may be older than pg_wal
        with contextlib.suppress(PostgresFailed):
            return _dry_run(plan, upstream, "--restore-target-wal")
        raise


def _await_checkpoint(plan: PostgresPlan, upstream: str, progress: Progress) -> None:
    """Wait for the source's first checkpoint. Until then, an older pg_rewind finds nothing to rewind.

    Nor does any pg_rewind if the source is a standby leader whose control file is behind.
    """
    source = _source(plan, upstream)
    with (
        contextlib.suppress(psycopg.Error),  # the dry run reports it
        psycopg.connect(source, connect_timeout=SOURCE_TIMEOUT_S, autocommit=True) as connection,
    ):
        for left in poll(CHECKPOINT_S, every_s=0.2):
            if connection.execute(_HAS_CHECKPOINT, (plan.version >= 16,)).fetchone() == (True,):
                return
            if left <= 0:
                raise PostgresFailed(
                    f"{upstream} has not finished a checkpoint since its promotion",
                    hint=f"Run CHECKPOINT on {upstream}; the agent retries.",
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
    if fork and not _ask(plan, upstream, "SELECT (pg_stat_file(%s, true)).size", f"pg_wal/{name}"):
        needed.require_archived(name)
    return needed


def _dry_run(plan: PostgresPlan, upstream: str, *options: str) -> tuple[str, ...]:
    with contextlib.suppress(_Possible), _fetched_removed(plan, options, always=True):
        _pg_rewind(plan, upstream, _end_at_the_first_data, "--dry-run", *options)
    return options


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


def _end_at_the_first_data(_percent: int) -> None:
    """Stop the dry run, which would otherwise fetch as much as the real one and discard it.

    pg_rewind first reports progress when it has received a chunk, even if that rounds to 0 kB.
    """
    raise _Possible


def _recover(plan: PostgresPlan) -> None:
    """Run crash recovery: pg_rewind needs a clean shutdown, and would do this itself without fsync."""
    if on_disk.read_control(plan).clean:
        return
    argv = session.single_user(plan, plan.data_dir, "template1", plan.config_file)
    done = _run(plan, argv, RECOVERY_TIMEOUT_S)
    if not done.ok:
        raise PostgresFailed(
            f"crash recovery: {done.error_line()}", hint="Nothing to do: the agent clones instead."
        )


def _pg_rewind(plan: PostgresPlan, upstream: str, copied: Callable[[int], None], *more: str) -> None:
    source = _source(plan, upstream)
    argv = (
        plan.program("pg_rewind"),
        f"--target-pgdata={plan.data_dir}",
        f"--source-server={source}",
        *plan.rewind_option,
        "--progress",
        *plan.sync_option,
        *more,
    )

    def report_progress(line: str) -> None:
        if found := re.search(r"\d+/\d+ kB \((\d+)%\)", line):
            copied(int(found[1]))

    try:
        done = programs.run(
            argv, timeout_s=REWIND_TIMEOUT_S, env={FOR_REWIND: "1"}, user=plan.user, on_line=report_progress
        )
    except programs.TookTooLong as error:
        raise PostgresFailed(
            f"pg_rewind: {error}", hint="Nothing to do: the agent clones instead."
        ) from error
    if is_wrong_password(done.err):
        raise refused(REWINDER, upstream, plan.rewind_secret, done.err)
    if not done.ok:
        raise PostgresFailed(
            f"pg_rewind against {upstream}: {done.error_line()}",
            hint="Nothing to do: the agent clones instead.",
        )


def _keep_diverged(
    plan: PostgresPlan, upstream: str, fork: int, progress: Progress
) -> tuple[Path, dict[str, object]]:
    """Copy the WAL since the fork to diverged/<time>/ on the data volume, with a description."""
    control = on_disk.read_control(plan)
    # Before the catalog query, which writes a checkpoint.
    end = on_disk.wal_end(plan, on_disk.Flushed(control.timeline, fork))
    place = plan.data_dir.parent / "diverged" / utc_name()
    try:
        place.mkdir(mode=0o700, parents=True, exist_ok=True)
        names = []
        for segment in on_disk.segments_from(plan.wal_dir, control, fork):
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
    return place, summary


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
    theirs = int(_ask(plan, upstream, _TIMELINE))
    if theirs <= 1:
        return theirs, ""
    read = "SELECT convert_from(pg_read_binary_file(%s), 'UTF8')"
    return theirs, _ask(plan, upstream, read, f"pg_wal/{theirs:08X}.history")


def _ask(plan: PostgresPlan, upstream: str, query: str, *values: str) -> Any:
    """Return the value of a query on `upstream`. Raises PostgresFailed."""
    source = _source(plan, upstream)
    try:
        # root can read PostgreSQL's passfile, too
        with psycopg.connect(source, connect_timeout=SOURCE_TIMEOUT_S, autocommit=True) as connection:
            return connection.execute(query, values or None).fetchall()[0][0]
    except psycopg.Error as error:
        if is_wrong_password(str(error)):
            raise refused(REWINDER, upstream, plan.rewind_secret, str(error)) from error
        raise PostgresFailed(
            f"the history of {upstream} cannot be read: {str(error).strip()}",
            hint="Nothing to do: the agent retries.",
        ) from error


def _run(plan: PostgresPlan, argv: tuple[str, ...], timeout_s: float) -> programs.Finished:
    try:
        return programs.run(argv, timeout_s=timeout_s, user=plan.user)
    except (programs.TookTooLong, OSError) as error:
        raise PostgresFailed(
            f"{Path(argv[0]).name}: {error}", hint="Nothing to do: the agent clones instead."
        ) from error
