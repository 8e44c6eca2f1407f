"""Clones tablespaces next to the old ones, and swaps them in together with the data directory.

A tablespace is a directory (`PG_17_…`) in the location given to CREATE TABLESPACE, and `pg_tblspc/OID` links
to that location. Each location may contain:

  PG_17_…                      the tablespace
  primacy-clone-TIME/PG_17_…   a clone in progress; the cloned data directory links to primacy-clone-TIME
  primacy-kept-TIME/PG_17_…    the tablespace of a data directory that was moved aside

So the rename that activates a cloned data directory also activates its tablespaces. `settle` then moves them
into place. It can be interrupted and repeated, and PostgreSQL does not start before it has finished.
"""

from __future__ import annotations

import contextlib
import os
import pwd
import shutil
import stat
from collections.abc import Iterable, Iterator
from pathlib import Path

import psycopg

from failover_agent.adapters.linux import files
from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.plan import REWINDER, PostgresPlan
from failover_agent.adapters.postgres.server import settings
from failover_agent.errors import PostgresFailed, TablespaceFolderMissing
from failover_agent.killpoints import crash_point

_CLONE, _KEPT = "primacy-clone-", "primacy-kept-"
_LOCATIONS = "SELECT pg_tablespace_location(oid) FROM pg_tablespace ORDER BY 1"


def of_member(plan: PostgresPlan, name: str) -> tuple[Path, ...]:
    """Return the tablespace locations of another member's server. Raises PostgresFailed."""
    source = session.elsewhere(plan, name, REWINDER, f"tablespaces-{plan.node}", "postgres")
    try:
        # root can read PostgreSQL's passfile, too
        with contextlib.closing(psycopg.connect(source, autocommit=True)) as connection:
            rows = connection.execute(_LOCATIONS).fetchall()
    except psycopg.Error as error:
        raise PostgresFailed(
            f"the tablespaces of {name} cannot be read: {str(error).strip()}",
            hint=f"Run `failoverctl doctor`: it tests the login of role {REWINDER}.",
        ) from error
    return tuple(Path(row[0]) for row in rows if row[0].startswith("/"))


def refuse_missing(plan: PostgresPlan, locations: Iterable[Path]) -> None:
    """Raise TablespaceFolderMissing for the first location that the local PostgreSQL cannot write to."""
    uid = pwd.getpwnam(plan.user).pw_uid
    for location in locations:
        try:
            found = location.stat()
        except OSError as error:
            value = error.strerror or str(error)
        else:
            if stat.S_ISDIR(found.st_mode) and found.st_uid == uid:
                continue
            value = f"not a directory owned by {plan.user}"
        raise TablespaceFolderMissing.about(
            f"tablespace directory {location}",
            value=f"{value} on {plan.node}",
            expected=f"a directory owned by {plan.user}, as on the primary",
            hint=f"If it is a separate volume, mount it. Then run here: install -d -o {plan.user}"
            f" -g {plan.user} -m 0700 {location}",
        )


def to_copy(plan: PostgresPlan, upstream: str) -> tuple[Path, ...]:
    """Return the tablespace locations to clone. Raises TablespaceFolderMissing."""
    try:
        locations = of_member(plan, upstream)
    except PostgresFailed:
        return ()  # most servers have none
    refuse_missing(plan, locations)
    return locations


def copy_options(locations: Iterable[Path], time: str) -> list[str]:
    """Return pg_basebackup's options that put each tablespace next to the existing one."""
    options = []
    for location in locations:
        old_name, new_name = (
            str(path).replace("=", "\\=") for path in (location, place_for_copy(location, time))
        )
        options.append(f"--tablespace-mapping={old_name}={new_name}")
    return options


def place_for_copy(location: Path, time: str) -> Path:
    """Return the directory for a tablespace's clone, after removing unfinished clones."""
    for old in location.glob(f"{_CLONE}*"):
        shutil.rmtree(old, ignore_errors=True)
    return location / f"{_CLONE}{time}"


def kept_at(locations: Iterable[Path], time: str) -> list[Path]:
    """Return the directories to which the clone of `time` moves the old tablespaces."""
    return [location / f"{_KEPT}{time}" for location in locations]


def settle(plan: PostgresPlan) -> None:
    """Move cloned tablespaces into place, keeping the old ones. Raises PostgresFailed."""
    try:
        for link, copied in _links(plan.data_dir):
            if copied.name.startswith(_CLONE):
                _settle(plan, link, copied)
    except OSError as error:
        raise PostgresFailed(
            f"cannot move a cloned tablespace into place: {error}", hint="Check its volume."
        ) from error


def _settle(plan: PostgresPlan, link: Path, copied: Path) -> None:
    location = copied.parent
    for folder in copied.iterdir() if copied.is_dir() else ():
        place = location / folder.name
        if place.exists():
            _keep(plan, place, location / copied.name.replace(_CLONE, _KEPT, 1))
        crash_point("tablespace-aside-before-place")
        folder.rename(place)
    files.sync_directory(location)
    crash_point("tablespace-placed-before-link")
    _point(link, location)
    with contextlib.suppress(OSError):
        copied.rmdir()


def _keep(plan: PostgresPlan, place: Path, kept: Path) -> None:
    """Move a tablespace aside, and update the links of the kept data directories that use it."""
    if not kept.exists():
        kept.mkdir()
        settings.give_to_postgres(plan, kept, 0o700)
    for data_dir in plan.data_dir.parent.glob(f"{plan.data_dir.name}.kept-*"):
        for link, location in _links(data_dir):
            if location == place.parent:
                _point(link, kept)
    place.rename(kept / place.name)


def _links(data_dir: Path) -> Iterator[tuple[Path, Path]]:
    """Yield each tablespace link and its target."""
    folder = data_dir / "pg_tblspc"
    for link in sorted(folder.iterdir()) if folder.is_dir() else ():
        if link.is_symlink():
            yield link, link.readlink()


def _point(link: Path, target: Path) -> None:
    """Repoint a link atomically. The temporary link is outside the data directory, where it is harmless."""
    new = link.parents[2] / ".primacy-link"
    new.unlink(missing_ok=True)
    new.symlink_to(target)
    os.lchown(new, link.lstat().st_uid, link.lstat().st_gid)
    new.rename(link)
    files.sync_directory(link.parent)
