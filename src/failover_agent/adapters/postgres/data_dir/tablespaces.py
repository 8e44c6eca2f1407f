"""Tablespaces, which lie outside of the data directory: copied beside the old ones, put in place with it.

A tablespace is a folder (`PG_17_…`) in the location that CREATE TABLESPACE names; the data directory links to
the location, by `pg_tblspc/OID`. In each location:

  PG_17_…                      the tablespace
  primacy-clone-TIME/PG_17_…   a copy in the making; the copied data directory links to primacy-clone-TIME
  primacy-kept-TIME/PG_17_…    what a data directory links to that is kept

So the one step that makes a copied data directory count counts for its tablespaces, too. `settle` then gives
them their places. It may be interrupted anywhere and repeated; nothing starts before it has ended.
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
    """The locations of the tablespaces of the server at another member. Raises PostgresFailed."""
    source = session.elsewhere(plan, name, REWINDER, f"tablespaces-{plan.node}", "postgres")
    try:
        # root reads the passfile as well as PostgreSQL's user does
        with contextlib.closing(psycopg.connect(source, autocommit=True)) as connection:
            rows = connection.execute(_LOCATIONS).fetchall()
    except psycopg.Error as error:
        raise PostgresFailed(
            f"the tablespaces of {name} cannot be read: {str(error).strip()}",
            hint=f"Run `failoverctl doctor`: it tries the login of role {REWINDER}.",
        ) from error
    return tuple(Path(row[0]) for row in rows if row[0].startswith("/"))


def refuse_missing(plan: PostgresPlan, locations: Iterable[Path]) -> None:
    """Raises TablespaceFolderMissing for the first location where this node's PostgreSQL cannot write."""
    uid = pwd.getpwnam(plan.user).pw_uid
    for location in locations:
        try:
            found = location.stat()
        except OSError as error:
            value = error.strerror or str(error)
        else:
            if stat.S_ISDIR(found.st_mode) and found.st_uid == uid:
                continue
            value = f"not a folder of {plan.user}"
        raise TablespaceFolderMissing.about(
            f"folder {location} of a tablespace",
            value=f"{value} on {plan.node}",
            expected=f"a folder that belongs to {plan.user}, as on the primary",
            hint=f"If it is a volume of its own, mount it. Then run here: install -d -o {plan.user}"
            f" -g {plan.user} -m 0700 {location}",
        )


def to_copy(plan: PostgresPlan, upstream: str) -> tuple[Path, ...]:
    """The locations for a copy of `upstream`; none where it does not tell: most servers have none.

    Raises TablespaceFolderMissing.
    """
    try:
        locations = of_member(plan, upstream)
    except PostgresFailed:
        return ()
    refuse_missing(plan, locations)
    return locations


def copy_options(locations: Iterable[Path], time: str) -> list[str]:
    """For pg_basebackup: each tablespace beside the one that is there."""
    options = []
    for location in locations:
        old_name, new_name = (
            str(path).replace("=", "\\=") for path in (location, place_for_copy(location, time))
        )
        options.append(f"--tablespace-mapping={old_name}={new_name}")
    return options


def place_for_copy(location: Path, time: str) -> Path:
    """Where the copy of a tablespace is made. Unfinished copies go first."""
    for old in location.glob(f"{_CLONE}*"):
        shutil.rmtree(old, ignore_errors=True)
    return location / f"{_CLONE}{time}"


def kept_at(locations: Iterable[Path], time: str) -> list[Path]:
    """Where those are that a copy of that time moved aside."""
    return [location / f"{_KEPT}{time}" for location in locations]


def settle(plan: PostgresPlan) -> None:
    """Put the tablespaces of a copy in their places; what is there is kept. Raises PostgresFailed."""
    try:
        for link, copied in _links(plan.data_dir):
            if copied.name.startswith(_CLONE):
                _settle(plan, link, copied)
    except OSError as error:
        raise PostgresFailed(
            f"a copied tablespace could not take its place: {error}", hint="Look at its volume."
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
    """Move a tablespace aside, and have the kept data directories that link to it follow."""
    if not kept.exists():
        kept.mkdir()
        settings.give_to_postgres(plan, kept, 0o700)
    for data_dir in plan.data_dir.parent.glob(f"{plan.data_dir.name}.kept-*"):
        for link, location in _links(data_dir):
            if location == place.parent:
                _point(link, kept)
    place.rename(kept / place.name)


def _links(data_dir: Path) -> Iterator[tuple[Path, Path]]:
    """Each link to a tablespace, and the folder to which it leads."""
    folder = data_dir / "pg_tblspc"
    for link in sorted(folder.iterdir()) if folder.is_dir() else ():
        if link.is_symlink():
            yield link, link.readlink()


def _point(link: Path, target: Path) -> None:
    """In one step; a link that was left half-way lies beside the data directory, where nobody reads it."""
    new = link.parents[2] / ".primacy-link"
    new.unlink(missing_ok=True)
    new.symlink_to(target)
    os.lchown(new, link.lstat().st_uid, link.lstat().st_gid)
    new.rename(link)
    files.sync_directory(link.parent)
