"""The work directory of a major upgrade, with the state file that says how far it has come.

It is next to the old data directory, so that the state stays with the volume that it describes.
"""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import json
import os
import pwd
import shutil
import signal
import uuid
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field
from enum import StrEnum
from pathlib import Path

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.server import process, settings
from failover_agent.errors import UpgradeFailed
from primacy_base.common import files, programs
from primacy_base.common.wait import poll

CONTROL = "global/pg_control"
DISABLED_CONTROL = "global/pg_control.old"
SHUTDOWN_S = 10.0  # for a leftover server's fast shutdown, before it is killed
KILL_S = 10.0
_PROGRAMS = frozenset(
    ("choom", "env", "setpriv", "sh", "cp", "initdb", "postgres", "pg_ctl", "pg_upgrade", "pg_resetwal")
) | {"pg_dump", "pg_dumpall", "pg_restore", "psql", "vacuumdb"}


class Step(StrEnum):
    """The state of the new data directory."""

    NONE = "none"  # whatever is there is not ours
    UNUSABLE = "unusable"  # ours to remove; the old directory is untouched
    INITIALIZED = "initialized"  # ready for pg_upgrade
    BEGUN = "begun"  # incomplete; the old directory may be disabled
    BUILT = "built"  # complete and durable; the old directory is disabled
    SWITCHED = "switched"  # the live data, never to be removed


@dataclass(frozen=True, slots=True)
class State:
    step: Step = Step.NONE
    to_version: int = 0
    data_dir: str = ""  # the new one
    superuser: str = ""
    initdb: list[str] = field(default_factory=list)  # the command, kept for another attempt
    checkpoint: int = 0  # the old directory's last checkpoint, before pg_upgrade started its server
    system_identifier: str = ""
    control_digest: str = ""  # the digest of the new control file; it changes when the new version starts


class Workspace:
    def __init__(self, plan: PostgresPlan) -> None:
        self.plan = plan
        self.path = plan.data_dir.with_name(f"{plan.data_dir.name}.upgrade")
        self.bundle = self.path / "bundle.zip"
        self.fetched = self.path / "fetched.zip"  # a standby's copy of it, too large for the root volume
        self._state = self.path / "state.json"

    def load(self) -> State:
        try:
            saved = json.loads(self._state.read_text())
            return State(**{**saved, "step": Step(saved["step"])})
        except FileNotFoundError:
            return State()
        except (OSError, ValueError, KeyError, TypeError) as error:
            raise UpgradeFailed(f"{self._state} cannot be read: {error}", hint="Check the volume.") from error

    def save(self, state: State) -> State:
        files.write_durably(self._state, json.dumps(asdict(state)))
        return state

    def make(self, path: Path) -> Path:
        """Create a directory that only PostgreSQL's user can enter, and its missing parents."""
        if not path.exists():
            self.make(path.parent)
            path.mkdir(mode=0o700)
            settings.give_to_postgres(self.plan, path, 0o700)
            files.sync_directory(path.parent)
        return path

    @contextlib.contextmanager
    def locked(self, what: str) -> Iterator[None]:
        """Exclude other processes, and report a failing file or program as UpgradeFailed."""
        with reporting(what):
            settings.give_to_postgres(self.plan, self.make(self.path), 0o700)
            with (self.path / "lock").open("w") as lock:
                try:
                    fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                except BlockingIOError:
                    raise UpgradeFailed(
                        f"cannot {what}: another step of the upgrade is running on {self.plan.node}",
                        hint="Wait until it has ended, and try again.",
                    ) from None
                yield

    def remove_new(self, state: State) -> None:
        """Remove the new data directory and its tablespaces. Their linked files keep their old names.

        Deleting the catalogs can take seconds, so they are only moved aside, for `empty_trash`.
        """
        new = Path(state.data_dir)
        files.remove_durably(new / CONTROL)
        with contextlib.suppress(OSError):  # it is gone already, or on another file system
            new.rename(self.make(self.path / "trash") / uuid.uuid4().hex)
            files.sync_directory(new.parent)
        has_tablespaces = state.step in (Step.BEGUN, Step.BUILT)  # otherwise they are another server's
        for directory in (*(self.new_tablespaces(state.to_version) if has_tablespaces else ()), new):
            remove_tree(directory)
        self.bundle.unlink(missing_ok=True)

    def empty_trash(self) -> None:
        for directory in self.path.glob("trash/*"):
            shutil.rmtree(directory, ignore_errors=True)

    def new_tablespaces(self, version: int) -> list[Path]:
        return [found for at in locations(self.plan.data_dir) for found in at.glob(f"PG_{version}_*")]

    def remove_stale_locks(self) -> None:
        """Remove the lock files of an earlier attempt's servers, and of a server that was killed.

        A power loss can leave a socket's lock file empty, and PostgreSQL then refuses to start. pg_upgrade
        would try to start a killed server before it has read --socketdir, and fail.
        """
        self.stop_programs()
        for socket in self.path.glob(".s.PGSQL.*"):
            socket.unlink()
        lock = self.plan.data_dir / "postmaster.pid"
        with contextlib.suppress(FileNotFoundError):
            pid = lock.read_text(errors="replace").partition("\n")[0]
            if not (pid.isdigit() and os.fsencode(self.plan.data_dir) in _command(int(pid))):
                lock.unlink()

    def stop_programs(self) -> None:
        """Terminate pg_upgrade and what it started. Its servers detach, so they outlive it."""
        for left in poll(SHUTDOWN_S + KILL_S):
            found = self._programs()
            if not found:
                return
            for pid, name in found.items():
                if name != "postgres" or left < KILL_S:
                    process.signals(pid, signal.SIGKILL)
                elif not _command(pid).startswith(b"postgres: "):
                    process.signals(pid, signal.SIGINT)  # a clean shutdown keeps the unlogged tables
        raise UpgradeFailed(
            f"processes of pg_upgrade survive SIGKILL: {sorted(found)}", hint="Check `dmesg` for a hung disk."
        )

    def server_processes(self) -> list[int]:
        """Return the processes of pg_upgrade's servers, which serve no other client."""
        return [pid for pid, name in self._programs().items() if name == "postgres"]

    def _programs(self) -> dict[int, str]:
        """Find the process groups that name this directory, as our servers do in `cluster_name`."""
        uid = pwd.getpwnam(self.plan.user).pw_uid
        ours = os.fsencode(self.path)
        groups: dict[int, tuple[int, str]] = {}
        named = set()
        for entry in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if entry.stat().st_uid == uid:
                    head, _, tail = (entry / "stat").read_text(errors="replace").rpartition(")")
                    name = head.partition("(")[2]
                    (state, _, group) = tail.split()[:3]
                    if name in _PROGRAMS and state != "Z":
                        groups[int(entry.name)] = int(group), name
                        if ours in _command(int(entry.name)):
                            named.add(int(group))
        return {pid: name for pid, (group, name) in groups.items() if group in named}


def _command(pid: int) -> bytes:
    try:
        return Path(f"/proc/{pid}/cmdline").read_bytes()
    except OSError:
        return b""


@contextlib.contextmanager
def reporting(what: str) -> Iterator[None]:
    try:
        yield
    except (OSError, programs.TookTooLong) as error:
        raise UpgradeFailed(
            f"cannot {what}: {error}",
            hint="Check that both versions are installed, and that the data volume is writable and not full.",
        ) from error


def locations(data_dir: Path) -> list[Path]:
    """Return the locations of a data directory's tablespaces."""
    return [link.readlink() for link in sorted(data_dir.glob("pg_tblspc/*")) if link.is_symlink()]


def remove_tree(path: Path) -> None:
    if path.exists():
        shutil.rmtree(path)


def control_digest(data_dir: Path) -> str:
    """Return a digest of the control file; empty if there is none."""
    try:
        return hashlib.sha256((data_dir / CONTROL).read_bytes()).hexdigest()
    except FileNotFoundError:
        return ""
