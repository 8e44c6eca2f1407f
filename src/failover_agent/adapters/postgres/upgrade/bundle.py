"""The bundle from which a standby builds its new data directory without copying any table.

It is a ZIP file, which has a checksum for each entry. Its manifest lists the files that pg_upgrade linked,
found by inode, with their old names. All other files are entries: mostly the catalogs. They are not
compressed, which would take longer than sending them.
"""

from __future__ import annotations

import json
import os
import pwd
import re
import shutil
import time
import zipfile
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, fields
from pathlib import Path, PurePath

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.upgrade.workspace import locations
from failover_agent.errors import UpgradeFailed
from failover_agent.killpoints import crash_point
from failover_agent.ports import Prepared

_MANIFEST = "primacy-manifest.json"
_PAGE_BYTES = 8192
_CHUNK_BYTES = 1 << 20
_UNLOGGED_TAIL_BYTES = 32 << 20  # PostgreSQL extends a relation by at most 4 MB at a time
_TAILS_S = 0.5  # for reading the ends of files: one disk read each, while clients wait
# A standby synchronizes logical slots itself, which fails if one of the same name exists.
_LEFT_OUT = ("pg_replslot/", "pg_upgrade_output.d", "postmaster.")
_RELATION = re.compile(r"(?P<node>.*/\d+)(?P<fork>_[a-z]+)?(?P<segment>\.\d+)?")
_CLONES = "Nothing to do: this standby is cloned after the upgrade."


@dataclass(frozen=True, slots=True)
class Manifest:
    to_version: int
    system_identifier: str
    stopped_at: dict[str, str]  # identifies the old cluster's shutdown checkpoint
    directories: list[str]
    tablespaces: dict[str, str]  # link → location
    links: list[tuple[str, str, int, int]]  # new name, old name, bytes that WAL has written, all bytes
    sizes: dict[str, int]  # the size of each entry; that of a WAL segment ends with its last record


def _walk(root: Path, version: int, below: str = "") -> Iterator[tuple[str, os.DirEntry[str]]]:
    """Yield each entry with its relative name, including this version's part of the tablespaces."""
    in_location = PurePath(below).parent.name == "pg_tblspc"
    with os.scandir(root / below) as entries:
        for entry in entries:
            name = below + entry.name
            if name.startswith(_LEFT_OUT) or (in_location and not entry.name.startswith(f"PG_{version}_")):
                continue
            yield name, entry
            if entry.is_dir():
                yield from _walk(root, version, f"{name}/")


def _logged_bytes(path: str, size: int) -> int:
    """Return the size of a relation file without the last pages that have no LSN.

    Extending a relation is not logged, so these may be missing on a standby.
    """
    pages = range(size // _PAGE_BYTES * _PAGE_BYTES, max(0, size - _UNLOGGED_TAIL_BYTES), -_PAGE_BYTES)
    if not pages:
        return 0
    with Path(path).open("rb", buffering=0) as file:
        return next((end for end in pages if any(os.pread(file.fileno(), 8, end - _PAGE_BYTES))), 0)


class _Tails:
    """Reads the ends of files for a limited time, and then assumes the longest unlogged end."""

    def __init__(self) -> None:
        self._left_s = _TAILS_S

    def logged_bytes(self, path: str, size: int) -> int:
        if self._left_s <= 0:
            return max(0, size - _UNLOGGED_TAIL_BYTES)
        began = time.monotonic()
        logged = _logged_bytes(path, size)
        self._left_s -= time.monotonic() - began
        return logged


def pack(
    plan: PostgresPlan, prepared: Prepared, identifier: str, stopped_at: Mapping[str, str], to: Path
) -> None:
    """Write the bundle for the directory that pg_upgrade has just built."""
    old = {
        _inode(entry.stat()): name
        for top in ("base/", "global/", "pg_tblspc/")
        for name, entry in _walk(plan.data_dir, plan.version, top)
    }
    new = (prepared.data_dir, prepared.to_version)
    unlogged = {name.removesuffix("_init") for name, _ in _walk(*new) if name.endswith("_init")}
    tails = _Tails()
    manifest = Manifest(prepared.to_version, identifier, dict(stopped_at), [], {}, [], {})
    with zipfile.ZipFile(to, "w") as archive:
        for name, entry in _walk(*new):
            seen = entry.stat()
            if entry.is_symlink():
                manifest.tablespaces[name] = str(Path(entry.path).readlink())
            elif entry.is_dir():
                manifest.directories.append(name)
            elif _inode(seen) in old and (relation := _RELATION.fullmatch(name)):
                if relation["node"] not in unlogged:  # a standby has no unlogged table's data
                    logged = 0 if relation["fork"] else tails.logged_bytes(entry.path, seen.st_size)
                    manifest.links.append((name, old[_inode(seen)], logged, seen.st_size))
            else:
                manifest.sizes[name] = seen.st_size
                _add(archive, name, entry.path)
        plain = {field.name: getattr(manifest, field.name) for field in fields(manifest)}  # `asdict` copies
        archive.writestr(_MANIFEST, json.dumps(plain))


def _inode(seen: os.stat_result) -> int:
    return seen.st_dev << 64 | seen.st_ino


def _add(archive: zipfile.ZipFile, name: str, path: str) -> None:
    with Path(path).open("rb") as file, archive.open(name, "w", force_zip64=True) as entry:
        while chunk := file.read(_CHUNK_BYTES):
            if name.startswith("pg_wal/") and chunk == bytes(len(chunk)):
                break  # every page in use has a header
            entry.write(chunk)


def _damaged(bundle: Path, error: object) -> UpgradeFailed:
    return UpgradeFailed(f"the bundle {bundle} is damaged: {error}", hint=_CLONES)


def read_manifest(bundle: Path) -> Manifest:
    try:
        with zipfile.ZipFile(bundle) as archive:
            manifest = Manifest(**json.loads(archive.read(_MANIFEST)))
    except (zipfile.BadZipFile, KeyError, ValueError, TypeError) as error:
        raise _damaged(bundle, error) from error
    linked = (name for link in manifest.links for name in link[:2])
    for name in (*manifest.directories, *manifest.tablespaces, *manifest.sizes, *linked):
        if name.startswith("/") or ".." in name.split("/"):
            raise _damaged(bundle, f"{name} is outside the data directory")
    return manifest


def unpack(plan: PostgresPlan, bundle: Path, manifest: Manifest, new: Path) -> None:
    """Fill the empty directory `new` with the bundle's entries and with links to this node's files."""
    user = pwd.getpwnam(plan.user)
    own = locations(plan.data_dir)
    for name in manifest.directories:
        (new / name).mkdir(mode=0o700)
        os.lchown(new / name, user.pw_uid, user.pw_gid)
        for link, location in manifest.tablespaces.items() if name == "pg_tblspc" else ():
            old = plan.data_dir / link  # from PostgreSQL 15, pg_upgrade keeps a tablespace's OID
            here = old.readlink() if Path(location) not in own and old.is_symlink() else Path(location)
            if here not in own:
                raise UpgradeFailed(f"{plan.node} has no tablespace in {location}", hint=_CLONES)
            (new / link).symlink_to(here)
            os.lchown(new / link, user.pw_uid, user.pw_gid)

    def create(name: str) -> int:
        fd = os.open(f"{new}/{name}", os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
        os.fchown(fd, user.pw_uid, user.pw_gid)
        return fd

    for name, old_name, logged, size in manifest.links:
        if _is_there(f"{plan.data_dir}/{old_name}", logged, size):
            os.link(f"{plan.data_dir}/{old_name}", f"{new}/{name}")
        elif name.rpartition("/")[2].isdigit():  # an empty relation still has its first file
            os.close(create(name))
    crash_point("linked-before-unpack")
    try:
        with zipfile.ZipFile(bundle) as archive:
            for name, size in manifest.sizes.items():
                with archive.open(name) as entry, open(create(name), "wb") as file:
                    shutil.copyfileobj(entry, file, _CHUNK_BYTES)
                    if file.tell() < size:
                        os.posix_fallocate(file.fileno(), 0, size)
    except (zipfile.BadZipFile, KeyError, EOFError) as error:
        raise _damaged(bundle, error) from error


def _is_there(path: str, logged: int, size: int) -> bool:
    """True if the standby has this file. Raises UpgradeFailed unless it has the primary's logged pages.

    The free space map and the visibility map may differ, or be missing.
    """
    try:
        found = Path(path).stat().st_size
    except FileNotFoundError:
        found = None
    name = path.rpartition("/")[2]
    is_map = "_" in name
    is_short = (found or 0) < logged or (found is None and size and name.isdigit())
    if is_short or (found and found > size and not is_map and _logged_bytes(path, found) > size):
        raise UpgradeFailed.about(
            path,
            value="missing" if found is None else f"{found} bytes",
            expected=f"{size} bytes, as on the primary",
            hint=_CLONES,
        )
    return found is not None
