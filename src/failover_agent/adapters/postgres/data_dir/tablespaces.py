"""Clones and rewinds tablespaces without touching anything else in their locations.

A tablespace is a directory (`PG_17_…`) in the location given to CREATE TABLESPACE, and `pg_tblspc/OID` links
to that location. Each location may contain:

  PG_17_…                           the tablespace
  primacy-clone-TIME/PG_17_…        a clone in progress; the cloned data directory links to primacy-clone-TIME
  primacy-rewind-TIME-OID/PG_17_…   the tablespace while pg_rewind runs; the data directory links there
  primacy-kept-TIME/PG_17_…         the tablespace of a data directory that was moved aside
  pgsql_tmp.primacy-16/PG_16_…      the tablespace before a major upgrade, possibly hard links to the live one
  anything else                     not ours, such as another server's tablespace

So the rename that activates a cloned data directory also activates its tablespaces. `settle` then moves them
into place. It can be interrupted and repeated, and PostgreSQL does not start before it has finished.
"""

from __future__ import annotations

import contextlib
import json
import os
import pwd
import shutil
import stat
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from failover_agent.adapters.postgres.access import source
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.server import settings
from failover_agent.errors import PostgresFailed, SourceUnavailable, TablespaceFolderMissing
from failover_agent.killpoints import crash_point
from primacy_base.common import files, programs

_CLONE = "primacy-clone-"
_REWIND = "primacy-rewind-"
_KEPT = "primacy-kept-"
_OLD = "pgsql_tmp.primacy-"  # pg_rewind copies no path with this prefix, and PostgreSQL does not look here
_LOCATIONS = "SELECT pg_tablespace_location(oid), oid::text FROM pg_tablespace ORDER BY 1"


def of_member(plan: PostgresPlan, name: str) -> tuple[Path, ...]:
    """Return the tablespace locations of another member's server. Raises PostgresFailed."""
    return tuple(by_oid(plan, name).values())


def by_oid(plan: PostgresPlan, name: str) -> dict[str, Path]:
    """Return the tablespace locations of another member's server, by OID. Raises PostgresFailed."""
    with source.connected(plan, name, "tablespaces") as server:
        rows = server.rows(_LOCATIONS)
    return {oid: Path(location) for location, oid in rows if location.startswith("/")}


def create_on_data_volume(plan: PostgresPlan, upstream: str) -> None:
    """Create the locations of `upstream` that a new node's data volume lacks. Others may await a mount."""
    volume = plan.data_dir.parent.parent
    if volume == volume.parent or not volume.is_mount():
        return
    with contextlib.suppress(programs.TookTooLong):  # `refuse_missing` reports what is left
        for location in _known_locations(plan, upstream):
            is_beside_data = location.is_relative_to(volume) and not location.is_relative_to(plan.data_dir)
            if is_beside_data and not location.exists():
                programs.run(("mkdir", "-p", "-m", "0700", str(location)), timeout_s=60, user=plan.user)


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
    locations = _known_locations(plan, upstream)
    refuse_missing(plan, locations)
    return locations


def _known_locations(plan: PostgresPlan, upstream: str) -> tuple[Path, ...]:
    """Return the source's locations, or this node's if it refuses to tell. Raises SourceUnavailable."""
    try:
        return of_member(plan, upstream)
    except SourceUnavailable:
        raise
    except PostgresFailed:
        return tuple(location for _, location in _links(plan.data_dir))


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
    remove_unfinished(location)
    return location / f"{_CLONE}{time}"


def remove_unfinished(location: Path) -> None:
    for old in location.glob(f"{_CLONE}*"):
        shutil.rmtree(old, ignore_errors=True)


def kept_at(locations: Iterable[Path], time: str) -> list[Path]:
    """Return the directories to which the clone of `time` moves the old tablespaces."""
    return [location / f"{_KEPT}{time}" for location in locations]


@contextlib.contextmanager
def isolated(plan: PostgresPlan, theirs: Mapping[str, Path], time: str) -> Iterator[None]:
    """Give each tablespace, and each that only the source has, a directory of its own. Raises PostgresFailed.

    pg_rewind makes a whole location equal to the source's. It would delete what only this node has there, and
    write the source's files through an older version's hard links into live tables.
    """
    own = {link.name: location for link, location in _links(plan.data_dir)}
    places = {
        plan.data_dir / "pg_tblspc" / oid: location / f"{_REWIND}{time}-{oid}"
        for oid, location in {**theirs, **own}.items()
        if not location.is_relative_to(plan.data_dir)  # pg_rewind reaches these without the link
    }
    try:
        with _reporting("set a tablespace apart for pg_rewind"):
            for link, place in places.items():
                _make(plan, place)
                _point(link, place)
                crash_point("tablespace-link-before-isolated")
                if link.name in own:
                    _move(place.parent, place, plan.version)
        yield
    finally:
        settle(plan)
        for place in places.values():
            with contextlib.suppress(OSError):
                place.rmdir()  # of a tablespace that pg_rewind has removed


def settle(plan: PostgresPlan) -> None:
    """Move cloned or rewound tablespaces into place, keeping the old ones. Raises PostgresFailed."""
    with _reporting("move a copied tablespace into place"):
        for link, copied in _links(plan.data_dir):
            if copied.name.startswith((_CLONE, _REWIND)):
                _settle(plan, link, copied)


def _settle(plan: PostgresPlan, link: Path, copied: Path) -> None:
    location = copied.parent
    for folder in copied.glob(f"PG_{plan.version}_*"):
        place = location / folder.name
        if place.exists():
            _keep(plan, place, location / copied.name.replace(_CLONE, _KEPT).replace(_REWIND, _KEPT))
        crash_point("tablespace-aside-before-place")
        folder.rename(place)
    files.sync_directory(location)
    if copied.exists():
        shutil.rmtree(copied)  # with whatever else pg_rewind has copied from the source's location
    crash_point("tablespace-placed-before-link")
    _point(link, location)


def hide_old_versions(plan: PostgresPlan) -> None:
    """Move the tablespaces of this node's earlier versions to where pg_rewind does not copy them from.

    That only saves time, so a failure does not keep PostgreSQL from starting.
    """
    with contextlib.suppress(OSError, ValueError):
        for name, version in json.loads((plan.state_dir / "upgrade/old.json").read_text()).items():
            for link, location in _links(Path(name)):
                is_old = int(Path(name, "PG_VERSION").read_text()) == version < plan.version
                if is_old and not location.name.startswith(_OLD):
                    place = location / f"{_OLD}{version}"
                    _make(plan, place)
                    _move(location, place, version)
                    crash_point("old-tablespace-before-link")
                    _point(link, place)


def _keep(plan: PostgresPlan, place: Path, kept: Path) -> None:
    """Move a tablespace aside, and update the links of the kept data directories that use it."""
    _make(plan, kept)
    for data_dir in plan.data_dir.parent.glob(f"{plan.data_dir.name}.kept-*"):
        for link, location in _links(data_dir):
            if location == place.parent:
                _point(link, kept)
    place.rename(kept / place.name)


@contextlib.contextmanager
def _reporting(what: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise PostgresFailed(f"cannot {what}: {error}", hint="Check its volume.") from error


def _make(plan: PostgresPlan, place: Path) -> None:
    place.mkdir(exist_ok=True)
    settings.give_to_postgres(plan, place, 0o700)
    files.sync_directory(place.parent)


def _move(location: Path, place: Path, version: int) -> None:
    for folder in location.glob(f"PG_{version}_*"):
        folder.rename(place / folder.name)
    files.sync_directory(place)


def _links(data_dir: Path) -> Iterator[tuple[Path, Path]]:
    """Yield each tablespace link and its target."""
    folder = data_dir / "pg_tblspc"
    for link in sorted(folder.iterdir()) if folder.is_dir() else ():
        if link.is_symlink():
            yield link, link.readlink()


def _point(link: Path, target: Path) -> None:
    """Set a link atomically. The temporary link is outside the data directory, where it is harmless."""
    new = link.parents[2] / ".primacy-link"
    new.unlink(missing_ok=True)
    new.symlink_to(target)
    os.lchown(new, link.parent.stat().st_uid, link.parent.stat().st_gid)
    new.rename(link)
    files.sync_directory(link.parent)
