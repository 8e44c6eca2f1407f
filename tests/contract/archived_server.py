"""A PostgreSQL with one backup, which archives by a real pgBackRest into a folder."""

from __future__ import annotations

import shlex
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import psycopg

from .postgres_nodes import newest_bin_dir

CLUSTER = "shop"
ENOUGH_S = 180


def as_postgres(*words: object, ends_well: bool = True, bind: tuple[Path, Path] | None = None) -> str:
    """Run a program and return its output. With `bind`, it sees the first directory at the second's path."""
    argv = ("runuser", "-u", "postgres", "--", *map(str, words))
    if bind:
        script = f'mount --bind {shlex.join(map(str, bind))} && exec "$@"'
        argv = ("unshare", "--mount", "sh", "-c", script, "sh", *argv)
    done = subprocess.run(argv, capture_output=True, text=True, timeout=ENOUGH_S, cwd="/")
    assert (done.returncode == 0) is ends_well, done.stdout + done.stderr
    return (done.stdout + done.stderr).strip()


@dataclass
class Server:
    place: Path
    bin_dir: Path

    def start(self, data: Path, archives: bool = False, push: str = "") -> None:
        push = push or f"pgbackrest --config={self.config} --stanza={CLUSTER} archive-push %p"
        settings = f"-c archive_mode={'on' if archives else 'off'} -c archive_command={shlex.quote(push)}"
        settings += " -c max_prepared_transactions=2"
        options = f"{settings} -c listen_addresses= -c unix_socket_directories={self.place}"
        log = self.place / "server.log"
        as_postgres(self.bin_dir / "pg_ctl", "-D", data, "-o", options, "-l", log, "-w", "start")

    def stop(self, data: Path, mode: str = "fast") -> None:
        as_postgres(self.bin_dir / "pg_ctl", "-D", data, "-m", mode, "-w", "stop")

    def ask(self, statement: str) -> str:
        return as_postgres("psql", "-h", self.place, "-XAtqc", statement)

    def session(self) -> psycopg.Connection:
        return psycopg.connect(host=str(self.place), user="postgres")

    def pgbackrest(self, *words: str) -> None:
        as_postgres("pgbackrest", f"--config={self.config}", f"--stanza={CLUSTER}", *words)

    @property
    def config(self) -> Path:
        return self.place / "pgbackrest.conf"


@contextmanager
def archived_server(
    bundles: bool = False, bin_dir: Path | None = None, initdb: tuple[str, ...] = ()
) -> Iterator[Server]:
    """With a table `rows`, which had 1 when it was backed up."""
    place = Path(tempfile.mkdtemp(prefix="restored-"))
    shutil.chown(place, "postgres")
    made = Server(place, bin_dir or newest_bin_dir())
    data = place / "old"
    made.config.write_text(
        f"[global]\nrepo1-path={place}/repo\nlock-path={place}/lock\nlog-level-file=off\nstart-fast=y\n"
        f"compress-type=zst\njob-retry=0\nrepo1-bundle={'y' if bundles else 'n'}\n"
        f"[{CLUSTER}]\npg1-path={data}\npg1-socket-path={place}\n"
    )
    try:
        as_postgres(
            made.bin_dir / "initdb", "-D", data, "--no-sync", "-A", "trust", "--wal-segsize=1", *initdb
        )
        made.start(data, archives=True)
        made.pgbackrest("stanza-create")
        made.ask("create table rows (n int); insert into rows values (1)")
        made.pgbackrest("backup")
        yield made
    finally:
        if (data / "postmaster.pid").exists():
            as_postgres(made.bin_dir / "pg_ctl", "-D", data, "-m", "immediate", "stop")
        shutil.rmtree(place)
