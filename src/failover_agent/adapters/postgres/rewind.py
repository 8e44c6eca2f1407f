"""pg_rewind, made safe: proven possible first, marked while it overwrites, the diverged WAL kept.

Order: crash recovery of the own data (nothing is lost by it) → a dry run until data flows (what
is refused here may be tried again) → keep the WAL that only this node has → the mark,
durable → pg_rewind → standby.signal → the mark goes. Interrupted after the mark: clone.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import shutil
from collections.abc import Callable, Mapping
from pathlib import Path

import psycopg

from failover_agent.adapters.bounded import Bounded, GaveUp
from failover_agent.adapters.linux import files, programs
from failover_agent.adapters.postgres import archive_status, diverged, on_disk, session, settings, tablespaces
from failover_agent.adapters.postgres.initdb_and_clone import utc_name
from failover_agent.adapters.postgres.interrupted import forget_rewind, note_rewind, refuse_half_rewound
from failover_agent.adapters.postgres.logins import is_wrong_password, refused
from failover_agent.adapters.postgres.plan import REWINDER, PostgresPlan
from failover_agent.core import lsn
from failover_agent.errors import AgentError, PostgresFailed, RewindNotBegun
from failover_agent.killpoints import crash_point
from failover_agent.ports import Progress

RECOVERY_TIMEOUT_S = 3600.0
REWIND_TIMEOUT_S = 6 * 3600.0
SOURCE_TIMEOUT_S = 10


def rewind(plan: PostgresPlan, upstream: str, progress: Progress) -> Mapping[str, object]:
    """What was kept of the diverged WAL.

    Raises RewindNotBegun while nothing was overwritten, PostgresFailed when `clone` is the way.
    """
    refuse_half_rewound(plan)
    try:
        kept, note = _prepare(plan, upstream, progress)
        note_rewind(plan, upstream, str(kept))
    except AgentError as error:
        settings.put_standby_signal(plan)
        raise RewindNotBegun(
            str(error.args[0]),
            hint=error.hint,
            object=error.object,
            value=error.value,
            expected=error.expected,
        ) from error
    crash_point("marked-before-overwrite")
    _pg_rewind(plan, upstream, lambda _, percent: progress(f"rewind {percent} %"))
    archive_status.leave_to_source(plan)
    crash_point("overwritten-before-unmark")
    settings.put_standby_signal(plan)
    forget_rewind(plan)
    _have_a_record_written(plan, upstream)
    return {"kept": str(kept), **note}


def _have_a_record_written(plan: PostgresPlan, upstream: str) -> None:
    """The copy is consistent only where the source's next record begins. Any later commit does it, too.

    → an idle primary had just ended a segment for the archive. That place lay behind the next one's header,
    and the rewound node waited three minutes for somebody to write.
    """
    source = _source(plan, upstream)

    def commit() -> None:
        with psycopg.connect(source, connect_timeout=SOURCE_TIMEOUT_S, autocommit=True) as connection:
            connection.execute("SET synchronous_commit = off; SELECT pg_current_xact_id()")

    with contextlib.suppress(psycopg.Error, GaveUp):
        Bounded("rewound", most=1).call(commit, SOURCE_TIMEOUT_S)


def _source(plan: PostgresPlan, upstream: str) -> str:
    return session.elsewhere(plan, upstream, REWINDER, f"rewind-{plan.node}", "postgres")


def _prepare(plan: PostgresPlan, upstream: str, progress: Progress) -> tuple[Path, dict[str, object]]:
    """Everything that changes nothing of what the data directory means. Raises AgentError."""
    settings.write_passfile(plan)
    tablespaces.settle(plan)
    # A single-user server refuses to start as a standby; nothing else can start without our leave.
    settings.take_standby_signal(plan)
    progress("rewind: recovering")
    _recover(plan)
    progress("rewind: looking for the fork")
    with contextlib.suppress(_Possible):
        _pg_rewind(plan, upstream, _end_at_the_first_data, "--dry-run")
    return _keep_diverged(plan, upstream, progress)


class _Possible(Exception):
    """pg_rewind has made its plan, and the source sends what it asks for."""


def _end_at_the_first_data(kilobytes: int, _percent: int) -> None:
    """A dry run would fetch all that the real one fetches, and throw it away."""
    if kilobytes:
        raise _Possible


def _recover(plan: PostgresPlan) -> None:
    """pg_rewind wants a server that was shut down cleanly. It would do this itself, without fsync."""
    if on_disk.read_control(plan).clean:
        return
    argv = session.single_user(plan, plan.data_dir, "template1", plan.config_file)
    done = _run(plan, argv, RECOVERY_TIMEOUT_S)
    if not done.ok:
        raise PostgresFailed(
            f"crash recovery: {done.last_words()}", hint="Nothing to do: the agent clones instead."
        )


def _pg_rewind(plan: PostgresPlan, upstream: str, copied: Callable[[int, int], None], *more: str) -> None:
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

    def tell(line: str) -> None:
        if found := re.search(r"(\d+)/\d+ kB \((\d+)%\)", line):
            copied(int(found[1]), int(found[2]))

    try:
        done = programs.run(argv, timeout_s=REWIND_TIMEOUT_S, user=plan.user, on_line=tell)
    except programs.TookTooLong as error:
        raise PostgresFailed(
            f"pg_rewind: {error}", hint="Nothing to do: the agent clones instead."
        ) from error
    if is_wrong_password(done.err):
        raise refused(REWINDER, upstream, plan.rewind_secret, done.err)
    if not done.ok:
        raise PostgresFailed(
            f"pg_rewind against {upstream}: {done.last_words()}",
            hint="Nothing to do: the agent clones instead.",
        )


def _keep_diverged(plan: PostgresPlan, upstream: str, progress: Progress) -> tuple[Path, dict[str, object]]:
    """Copy the WAL from the fork on to diverged/<time>/ on the data volume, with a note of what it is."""
    control = on_disk.read_control(plan)
    fork = _fork(plan, upstream, control.timeline)
    end = on_disk.wal_end(plan)  # before the catalog is asked, which writes a checkpoint
    place = plan.data_dir.parent / "diverged" / utc_name()
    try:
        place.mkdir(mode=0o700, parents=True, exist_ok=True)
        names = []
        for segment in on_disk.segments_from(plan, control, fork):
            progress(f"rewind: keeping {segment.path.name}")
            shutil.copy2(segment.path, place / segment.path.name)
            names.append(segment.path.name)
        for history in plan.wal_dir.glob("*.history"):
            shutil.copy2(history, place / history.name)
        progress("rewind: reading what was kept")
        note: dict[str, object] = {
            "node": plan.node,
            "system_identifier": control.system_identifier,
            "timeline": control.timeline,
            "fork": lsn.show(fork),
            "rewound_against": upstream,
            "segments": names,
            "lost": diverged.report(plan, place, control, fork, end if isinstance(end, int) else 0),
        }
        files.write_durably(place / "diverged.json", json.dumps(note, indent=2) + "\n")
        for copied in place.iterdir():
            _sync(copied)
        files.sync_directory(place)
    except OSError as error:
        raise PostgresFailed(
            f"the diverged WAL could not be kept in {place}: {error}", hint="Make space on the data volume."
        ) from error
    return place, note


def _sync(path: Path) -> None:
    fd = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    try:
        os.fsync(fd)
    finally:
        os.close(fd)


def _fork(plan: PostgresPlan, upstream: str, timeline: int) -> int:
    """Where `upstream` left our timeline; 0 (keep everything) when its history does not say."""
    source = _source(plan, upstream)
    try:
        # root reads the passfile as well as PostgreSQL's user does
        with psycopg.connect(source, connect_timeout=SOURCE_TIMEOUT_S, autocommit=True) as connection:
            row = connection.execute("SELECT pg_walfile_name(pg_current_wal_insert_lsn())").fetchone()
            theirs = int(row[0][:8], 16) if row else 0
            if theirs <= 1:
                return 0
            row = connection.execute(
                "SELECT convert_from(pg_read_binary_file(%s), 'UTF8')", (f"pg_wal/{theirs:08X}.history",)
            ).fetchone()
    except psycopg.Error as error:
        raise PostgresFailed(
            f"the history of {upstream} cannot be read: {str(error).strip()}",
            hint="Nothing to do: the agent tries again.",
        ) from error
    forks = on_disk.parse_history(row[0]) if row else ()
    return next((fork.lsn for fork in forks if fork.timeline == timeline), 0)


def _run(plan: PostgresPlan, argv: tuple[str, ...], timeout_s: float) -> programs.Finished:
    try:
        return programs.run(argv, timeout_s=timeout_s, user=plan.user)
    except (programs.TookTooLong, OSError) as error:
        raise PostgresFailed(
            f"{Path(argv[0]).name}: {error}", hint="Nothing to do: the agent clones instead."
        ) from error
