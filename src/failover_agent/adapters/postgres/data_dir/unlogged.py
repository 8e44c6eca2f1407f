"""Keeps the unlogged relations of a cleanly shut down primary through its start as a standby (N10).

Every recovery deletes their files. So they get hard links in a directory of each tablespace, and return after
a promotion that no session has seen.

Invariant: they return all together, and only if no WAL has followed the shutdown. In every other case the
next recovery leaves them empty.
"""

from __future__ import annotations

import json
import os
import shutil
import threading
import uuid
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from failover_agent.adapters.postgres.data_dir import fake_lsn, on_disk
from failover_agent.adapters.postgres.file_errors import changing
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.server import settings
from failover_agent.core.model import Fork, Unknown
from failover_agent.errors import PostgresFailed
from failover_agent.killpoints import crash_point
from primacy_base.common import files, unlogged_files

# Backups, clones and pg_rewind copy nothing with the prefix pgsql_tmp, and PostgreSQL does not look there.
_NAME = "pgsql_tmp.primacy-unlogged"
_WHAT = "the files of unlogged relations"


@dataclass(frozen=True, slots=True)
class _Aside:
    """The record of a complete set of links. It is on the data volume, with the files that it describes."""

    id: int  # names the directories
    files: int
    timeline: int
    wal_end: int
    fake_lsn: int
    returning_at: int = 0  # once the files are being put back: the checkpoint that ended the promotion


def set_aside(plan: PostgresPlan) -> None:
    """Link the files, if this stopped server was a primary that shut down cleanly. Raises AgentError."""
    if on_disk.read_control(plan).state != on_disk.SHUT_DOWN:
        return

    settle(plan)
    with changing(_WHAT, "set aside"):
        found = _live_files(plan)
    if not any(found.values()):
        return

    wal_end = on_disk.wal_end(plan)
    if isinstance(wal_end, Unknown):
        raise PostgresFailed(wal_end.why, hint="Check `journalctl -k` for disk errors.")

    control = on_disk.read_control(plan)  # `settle` may have changed it
    count = sum(map(len, found.values()))
    aside = _Aside(uuid.uuid4().int, count, control.timeline, wal_end, control.fake_lsn)
    with changing(_WHAT, "set aside"):
        for tablespace, paths in found.items():
            _link(plan, paths, _directory(tablespace, aside))
        crash_point("unlogged-linked-before-note")
        _save(plan, aside)


def is_aside(plan: PostgresPlan) -> bool:
    """True if there is a record of links. It costs a failover one system call."""
    return os.path.exists(_record(plan))  # noqa: PTH110  # it raises nothing


def shutdown_end(plan: PostgresPlan) -> int | None:
    """Return where the WAL ended when the files were set aside; None if there are none to put back."""
    try:
        aside = _load(plan)
    except PostgresFailed:
        return None
    return aside.wal_end if aside and not aside.returning_at else None


def put_back(plan: PostgresPlan) -> None:
    """Replace the empty relations of a server that was promoted and has shut down. Raises AgentError."""
    aside = _load(plan)
    control = on_disk.read_control(plan)
    forks = on_disk.read_history(plan.wal_dir, control.timeline)
    with changing(_WHAT, "put back"):
        if (
            aside is None
            or control.state != on_disk.SHUT_DOWN
            or forks[-1:] != (Fork(aside.timeline, aside.wal_end),)
            or len(_links(plan, aside)) != aside.files
        ):
            raise PostgresFailed(
                "the unlogged relations that were set aside are incomplete or outdated",
                hint="Nothing to do: PostgreSQL starts with empty unlogged tables, as after a crash.",
            )
        _save(plan, replace(aside, returning_at=control.checkpoint))
    settle(plan)


def settle(plan: PostgresPlan) -> None:
    """Complete a `put_back`, and discard the links. Raises AgentError.

    Call it before a start without recovery. After a failure, only a start with recovery is safe.
    """
    aside = _load(plan)
    if aside and aside.returning_at:
        control = on_disk.read_control(plan)
        if (control.state, control.checkpoint) == (on_disk.SHUT_DOWN, aside.returning_at):
            with changing(_WHAT, "put back"):
                _restore(plan, aside)
    discard(plan)


def discard(plan: PostgresPlan) -> None:
    """Forget the links, and delete them in the background, which may take long. Raises PostgresFailed."""
    with changing(_record(plan), "removed"):
        files.remove_durably(_record(plan))
        leftovers = [path for tablespace in _tablespaces(plan) for path in tablespace.glob(f"{_NAME}-*")]

    def delete() -> None:
        for directory in leftovers:
            shutil.rmtree(directory, ignore_errors=True)

    if leftovers:
        threading.Thread(target=delete, name="unlogged-links", daemon=True).start()


def _live_files(plan: PostgresPlan) -> dict[Path, list[Path]]:
    """Return the files by tablespace. There are none on a standby that a major upgrade has just built."""
    found: dict[Path, list[Path]] = {tablespace: [] for tablespace in _tablespaces(plan)}
    for tablespace, paths in found.items():
        for database in unlogged_files.databases(tablespace):
            for number, names in unlogged_files.relations(database).items():
                if number not in names:
                    return {}
                paths += (database / name for name in names)
    return found


def _link(plan: PostgresPlan, paths: list[Path], directory: Path) -> None:
    directory.mkdir(mode=0o700)
    settings.give_to_postgres(plan, directory, 0o700)
    for path in paths:
        os.link(path, directory / f"{path.parent.name}-{path.name}", follow_symlinks=False)
    files.sync_directory(directory)
    files.sync_directory(directory.parent)


def _links(plan: PostgresPlan, aside: _Aside) -> dict[Path, Path]:
    """Return each link, with the place of its file. Raises OSError."""
    found = {}
    for tablespace in _tablespaces(plan):
        for link in _directory(tablespace, aside).iterdir():
            database, _, name = link.name.partition("-")
            if database.isdecimal() and name[:1].isdecimal():
                found[link] = tablespace / database / name
    return found


def _restore(plan: PostgresPlan, aside: _Aside) -> None:
    """Put every file in its place. The links stay, so that this can be repeated."""
    links = _links(plan, aside)
    if len(links) != aside.files:
        raise FileNotFoundError(f"{len(links)} of {aside.files} are there")

    for link, place in links.items():
        place.unlink(missing_ok=True)
        os.link(link, place, follow_symlinks=False)
        crash_point("unlogged-half-returned")
    for database in {place.parent for place in links.values()}:
        files.sync_directory(database)

    crash_point("unlogged-returned-before-counter")
    fake_lsn.advance(plan, aside.fake_lsn)


def _tablespaces(plan: PostgresPlan) -> list[Path]:
    return unlogged_files.tablespaces(plan.data_dir, plan.version)


def _directory(tablespace: Path, aside: _Aside) -> Path:
    return tablespace / f"{_NAME}-{aside.id:032x}"


def _record(plan: PostgresPlan) -> Path:
    return plan.data_dir / "base" / f"{_NAME}.json"


def _save(plan: PostgresPlan, aside: _Aside) -> None:
    files.write_durably(_record(plan), json.dumps(asdict(aside)), owner=plan.user)


def _load(plan: PostgresPlan) -> _Aside | None:
    """Return the record, or None if there is none. Raises PostgresFailed."""
    try:
        saved = json.loads(_record(plan).read_text())
        return _Aside(**{name: int(value) for name, value in saved.items()})
    except FileNotFoundError:
        return None
    except (OSError, ValueError, TypeError, AttributeError) as error:
        raise PostgresFailed(f"{_record(plan)} cannot be read: {error}", hint="Check the volume.") from error
