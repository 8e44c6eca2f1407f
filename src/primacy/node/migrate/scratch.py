"""An empty server like the cluster's, which only this process can reach. It ends with this process."""

from __future__ import annotations

import contextlib
import fcntl
import os
import pwd
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from psycopg.conninfo import make_conninfo

from failover_agent.adapters.postgres.plan import SUPERUSER
from failover_agent.adapters.postgres.upgrade.tools import PORT
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.server import MEANING, Server
from primacy.node.upgrade.scratch import LOG, START_S, DidNotStart, serving, spawn
from primacy_base.common import postgres_conf
from primacy_base.common.wait import deadline

PREFIX = "primacy-migration-check-"
RESERVE_BYTES = 256 * 2**20  # for an empty server and its WAL, and for the node itself
DATA_RESERVE_BYTES = 1024 * 2**20  # the primary's own WAL needs room too
# Settings that decide whether a schema can be restored. Those of extensions have a dot in their names.
_INHERITED = """
    SELECT name, setting FROM pg_settings WHERE source <> 'default' AND (name ~ '[.]' OR name IN (
           'shared_preload_libraries', 'session_preload_libraries', 'dynamic_library_path',
           'extension_control_path', 'max_locks_per_transaction', 'max_connections'))"""
_OWN = {"autovacuum": "off", "max_wal_size": "64MB", "min_wal_size": "32MB", "full_page_writes": "off"}
# Its standard input closes when this process ends, however that happens.
_REMOVE = 'read _; for _ in $(seq 100); do rm -rf -- "$0"; sleep 0.2; [ -e "$0" ] || exit; done'


@dataclass(frozen=True, slots=True)
class Place:
    """A directory for scratch servers, and the space that must stay free in it."""

    directory: Path
    reserve_bytes: int

    def shortage(self, needed_bytes: int) -> str:
        """Describe the lack of room, or return "" if there is enough."""
        free_bytes = shutil.disk_usage(self.directory).free
        total_bytes = needed_bytes + self.reserve_bytes
        if free_bytes >= total_bytes:
            return ""
        return f"{total_bytes >> 20} MB in {self.directory}, which has {free_bytes >> 20} MB free"

    def require_room(self, needed_bytes: int) -> None:
        """Raise MigrationFailed if the rehearsal could fill the volume."""
        if shortage := self.shortage(needed_bytes):
            raise _no_room([shortage])


def choose_place(data_dir: Path, needed_bytes: int) -> Place:
    """Prefer the root volume to the data volume. Raises MigrationFailed if neither has room."""
    places = [Place(_temporary_directory(), RESERVE_BYTES)]
    if os.access(data_dir.parent, os.W_OK):  # not in the service, which has no access to the data
        places.append(Place(data_dir.parent, DATA_RESERVE_BYTES))

    for place in places:
        _remove_abandoned(place.directory)
    for place in places:
        if not place.shortage(needed_bytes):
            return place
    raise _no_room([place.shortage(needed_bytes) for place in places])


@contextlib.contextmanager
def server(bin_dir: Path, like: Server, place: Place) -> Iterator[str]:
    """Yield the superuser's connection string."""
    locale_options = _locale_options(like)
    settings = _inherited_settings(like)

    with _directory(place.directory) as root:
        _initialize(root, bin_dir, locale_options)
        with (root / "data/postgresql.conf").open("a") as file:  # any user can read a command line
            for key, value in settings.items():
                file.write(postgres_conf.line(key, value))

        try:
            with serving(SUPERUSER, root, bin_dir / "postgres", _OWN):
                yield make_conninfo(host=str(root), port=PORT, user=SUPERUSER)
        except DidNotStart as error:
            raise _failed([error.args[0]]) from error


def _locale_options(like: Server) -> list[str]:
    query = """SELECT datcollate, datctype, pg_encoding_to_char(encoding) FROM pg_database
                WHERE datname = 'postgres'"""
    collate, ctype, encoding = like.session().rows(query)[0]
    return [f"--lc-collate={collate}", f"--lc-ctype={ctype}", f"--encoding={encoding}"]


def _inherited_settings(like: Server) -> dict[str, str]:
    with like.plain_session("postgres") as session:
        return {key: session.inherited[key][0] for key in MEANING} | dict(session.rows(_INHERITED))


def _initialize(root: Path, bin_dir: Path, locale_options: list[str]) -> None:
    log = root / LOG
    options = ("--no-sync", "--auth=trust", f"-U{SUPERUSER}", *locale_options)
    initdb = spawn(SUPERUSER, log, bin_dir / "initdb", *options, root / "data")
    with deadline(START_S, initdb.kill):
        if initdb.wait():
            raise _failed(log.read_text(errors="replace").splitlines()[-3:])


def _failed(lines: list[str]) -> MigrationFailed:
    hint = "It has the cluster's locale and preloaded libraries. Remove the cause, and run this again."
    return MigrationFailed("RehearsalFailed", f"a scratch server does not start: {'; '.join(lines)}", hint)


def _no_room(shortages: list[str]) -> MigrationFailed:
    message = f"the rehearsal needs {', or '.join(shortages)}"
    return MigrationFailed("RehearsalFailed", message, "Make room there on the primary, and run this again.")


def _temporary_directory() -> Path:
    directory = os.environ.get("TMPDIR", "")
    return Path(directory if os.access(directory, os.W_OK) else "/var/tmp")  # noqa: S108 (/tmp may be in memory)


def _remove_abandoned(parent: Path) -> None:
    """Remove the directories that a power failure has left."""
    user = pwd.getpwnam(SUPERUSER)
    for old in parent.glob(f"{PREFIX}*/in-use"):
        with contextlib.suppress(OSError), old.open() as lock:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            if old.parent.lstat().st_uid == user.pw_uid:
                shutil.rmtree(old.parent)


@contextlib.contextmanager
def _directory(parent: Path) -> Iterator[Path]:
    """Yield a private directory, which ends with this process."""
    user = pwd.getpwnam(SUPERUSER)
    root = Path(tempfile.mkdtemp(prefix=PREFIX, dir=parent))
    nothing = subprocess.DEVNULL
    remover = subprocess.Popen(
        ("sh", "-c", _REMOVE, root),
        stdin=subprocess.PIPE,
        stdout=nothing,
        stderr=nothing,
        start_new_session=True,
    )

    try:
        # Locked before it gets its name, or another check could take the directory for abandoned.
        with (root / "new").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            (root / "new").rename(root / "in-use")
            os.chown(root, user.pw_uid, user.pw_gid)
            yield root
    finally:
        shutil.rmtree(root, ignore_errors=True)
        if not root.exists():  # or an interrupted initdb still writes there, and the remover tries again
            remover.kill()
        remover.communicate()
