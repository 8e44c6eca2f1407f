"""The scratch server of an upgrade or a migration. Only this process can reach it, and it ends with it."""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import signal
import subprocess
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.server.settings import give_to_postgres
from failover_agent.adapters.postgres.upgrade.tools import EXPENDABLE, PORT
from failover_agent.errors import PostgresFailed
from primacy.node import databases
from primacy.node.upgrade.findings import one_line
from primacy.node.upgrade.target import Target
from primacy_base.common import isolation, programs
from primacy_base.common.wait import poll

LOG = "server.log"
START_S = 300.0
STALLED_S = 6 * 3600.0  # without progress; pg_dump shows none while the server answers a query
# Besides its isolation: it runs no background workers, keeps nothing, and logs only what `complaints` reads.
_THROWAWAY = {
    "max_worker_processes": "0",
    "fsync": "off",
    "wal_keep_size": "0",
    "log_checkpoints": "off",
    "log_line_prefix": "",
}


class DidNotStart(PostgresFailed):
    """The scratch server ended, or was not ready in time."""


class Scratch:
    """A server of the new version, for the checks before an upgrade."""

    def __init__(self, old: PostgresPlan, target: Target) -> None:
        self.root = old.data_dir.parent / "upgrade-check"  # on the data volume, for pg_upgrade's test link
        self.log = self.root / LOG
        self.plan = replace(
            old,
            version=target.to_version,
            bin_dir=target.bin_dir,
            data_dir=self.root / "data",
            config_file=self.root / "data" / "postgresql.conf",
            socket_dir=self.root,
            port=PORT,
        )

    @contextlib.contextmanager
    def directory(self) -> Iterator[None]:
        """Provide an empty directory, in place of any that a killed check left."""
        shutil.rmtree(self.root, ignore_errors=True)
        self.root.mkdir()
        try:
            give_to_postgres(self.plan, self.root, 0o700)
            yield
        finally:
            shutil.rmtree(self.root, ignore_errors=True)

    def write(self, path: Path, text: str) -> None:
        path.write_text(text, errors="surrogateescape")
        shutil.chown(path, self.plan.user)

    def for_upgrade(self) -> dict[str, object]:
        """Return the settings with which pg_upgrade's server differs from the cluster's."""
        hba = self.root / "trust.hba"
        self.write(hba, "local all all trust\n")  # only root and PostgreSQL's user can enter the directory
        triggers = databases.without_event_triggers(self.plan.version)
        return {"hba_file": hba, "ssl": "off", "autovacuum": "off", "max_slot_wal_keep_size": -1, **triggers}

    def run(self, program: str, *args: object, env: Mapping[str, str] | None = None) -> programs.Finished:
        """Run one of the new version's programs in the scratch directory. Raises PostgresFailed."""
        argv = (*EXPENDABLE, "env", f"--chdir={self.root}", self.plan.program(program), *map(str, args))
        try:
            return programs.run(argv, timeout_s=programs.Stall(STALLED_S), user=self.plan.user, env=env)
        except programs.TookTooLong as error:
            raise PostgresFailed(
                f"{program} made no progress for {STALLED_S:g} s", hint="Look for a lock."
            ) from error

    def options(self, settings: Mapping[str, object]) -> list[str]:
        return _options(self.root, self.plan.version, settings)

    def running(self, settings: Mapping[str, object], *flags: str) -> contextlib.AbstractContextManager[None]:
        """Run the server. Raises DidNotStart."""
        return serving(self.plan.user, self.root, self.plan.program("postgres"), settings, *flags)


def _options(root: Path, version: int, settings: Mapping[str, object]) -> list[str]:
    place = {"data_directory": root / "data", "unix_socket_directories": root, "port": PORT}
    merged = {**isolation.settings(version), **_THROWAWAY, **place, **settings}
    return [arg for name, value in merged.items() for arg in ("-c", f"{name}={value}")]


def spawn(user: str, log: Path, *args: object) -> subprocess.Popen[bytes]:
    """Start a program that ends with this process."""
    argv = (*programs.become(user), *EXPENDABLE, "setpriv", "--pdeathsig=QUIT", "--", *map(str, args))
    kept = {key: value for key, value in os.environ.items() if key in ("PATH", "LOCPATH")}
    env = {"PATH": os.defpath, **kept, "LC_ALL": "C.UTF-8"}
    with log.open("w") as file:
        return subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=file, stderr=file, cwd="/", env=env)


@contextlib.contextmanager
def serving(
    user: str, root: Path, postgres: object, settings: Mapping[str, object], *flags: str
) -> Iterator[None]:
    """Run a server on the directory `data` in `root`, which gets its socket and log. Raises DidNotStart."""
    data_dir = root / "data"
    log = root / LOG
    version = int((data_dir / "PG_VERSION").read_text())

    server = spawn(user, log, postgres, *flags, *_options(root, version, settings), "-D", data_dir)
    try:
        for left in poll(START_S):
            if server.poll() is not None or left <= 0:
                errors = complaints(log.read_text(errors="replace"), "LOG|FATAL|PANIC")
                raise DidNotStart("; ".join(errors) or "no answer", hint="")
            with contextlib.suppress(OSError):
                if (data_dir / "postmaster.pid").read_text().rstrip().endswith("ready"):
                    break
        yield
    finally:
        server.send_signal(signal.SIGINT)
        server.wait(START_S)


# Lines of a healthy server, and lines that only repeat another error.
_NO_COMPLAINT = re.compile(
    r"starting PostgreSQL|listening on|(the )?database system (is|was)|configuration file .* contains errors"
    r"|could not load /|aborting startup|too many background workers"
)


def complaints(log: str, levels: str) -> list[str]:
    """Return a server's messages of these levels, each with its detail and hint."""
    entries = re.split(r"^(?=(?:LOG|NOTICE|WARNING|ERROR|FATAL|PANIC):)", log, flags=re.MULTILINE)
    matches = (re.match(rf"(?:{levels}): (.*)", one_line(entry)) for entry in entries)
    return [match[1] for match in matches if match and not _NO_COMPLAINT.match(match[1])]
