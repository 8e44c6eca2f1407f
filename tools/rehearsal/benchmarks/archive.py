"""`./run measure --archive`: archive and replay a WAL backlog, with and without a delay per S3 request.

It needs no hosts: a local PostgreSQL, the lab's S3 on loopback, and a stand-in for the agent's permission.
"""

from __future__ import annotations

import os
import shlex
import shutil
import socketserver
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from moto.s3.models import s3_backends

from ec2_lab.api import ACCOUNT
from ec2_lab.model import LabPaths
from ec2_lab.s3.frontend import SLOW
from ec2_lab.s3.iam import Caller
from ec2_lab.s3.listeners import Listeners
from failover_agent.adapters.postgres.rebuild.executor import FETCH
from primacy_base.common import programs
from primacy_base.inventory.derived import backup_commands
from rehearsal.errors import RehearsalError
from rehearsal.waiting import wait_for

DELAY_S, GOAL, SEGMENTS, ENOUGH_S = 0.05, 0.8, 64, 600
# Almost 16 MB of WAL. It is quick to replay, so that replay hides no delay.
FILL = """
SELECT count(pg_logical_emit_message(false, '', repeat(md5(n::text), 3)))
  FROM generate_series(1, 100000) AS n;
SELECT pg_switch_wal();
"""
CONFIG = """[global]
repo1-type=s3
repo1-path=/{path}
repo1-s3-bucket=wal
repo1-s3-region=eu-central-1
repo1-s3-endpoint=127.0.0.1:{port}
repo1-s3-uri-style=path
repo1-s3-key=key
repo1-s3-key-secret=secret
repo1-storage-ca-file={authority}
compress-type=zst
archive-async=n
log-level-file=off
lock-path={place}/lock
[shop]
pg1-path={place}/data
"""


@dataclass(frozen=True)
class _Paths(LabPaths):
    @property
    def run(self) -> Path:
        return Path(self.name)

    disks = run


class _S3(Listeners):
    delay_s = 0.0

    def _who_is(self, _access_key: str) -> Caller:
        return Caller(trusted=True, faults={SLOW: self.delay_s})


@contextmanager
def agent(path: Path, holds_lease: Callable[[], bool] = lambda: True) -> Iterator[None]:
    """Answer `failover-archive` on this socket."""

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            self.request.recv(4096)
            self.request.sendall(b'HTTP/1.0 200 OK\r\n\r\n{"may": %s}' % str(holds_lease()).lower().encode())

    with socketserver.UnixStreamServer(str(path), Handler) as server:
        shutil.chown(path, "postgres")
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()


def archive_command(socket: Path, config: Path) -> str:
    """Return the archive_command of a node, for the stanza `shop` in this configuration."""
    push = backup_commands(f"shop --config={config}", {})["archive"]
    return shlex.join((str(Path(sys.executable).with_name("failover-archive")), str(socket), "%f", push))


def report() -> bool:
    """Print the rates and their ratios. True if both ratios reach GOAL."""
    print(f"{SEGMENTS} segments of 16 MB; load {os.getloadavg()[0]:.1f} on {os.cpu_count()} cores")
    direct, delayed = measure()
    for what, rate in direct.items():
        slow = f"{delayed[what]:.1f} with {DELAY_S * 1000:.0f} ms per request"
        print(f"{what}: {rate:.1f} segments per s, {slow}, ratio {delayed[what] / rate:.2f}")
    return all(delayed[what] / rate >= GOAL for what, rate in direct.items())


def measure() -> Iterator[dict[str, float]]:
    """Yield the segments per second, without and then with the delay."""
    with ExitStack() as stack:
        place = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="measure-archive-")))
        shutil.chown(place, "postgres")
        stack.enter_context(agent(place / "agent"))
        paths = _Paths(str(place))
        s3 = _S3(paths, place / "objects")
        s3.open("127.0.0.1", https=0, http=0)
        stack.callback(s3.close)
        s3_backends[ACCOUNT]["aws"].create_bucket("wal", "eu-central-1")
        names = _backlog(place)
        for s3.delay_s in (0.0, DELAY_S):
            text = CONFIG.format(
                path=s3.delay_s, port=s3.ports()[0], authority=paths.s3_authority, place=place
            )
            (place / "conf").write_text(text)
            yield {
                "archive": len(names) / _archive_s(place, names),
                "restore": len(names) / _replay_s(place, names),
            }


def _backlog(place: Path) -> list[str]:
    """Create `base`, and `data` with the WAL since then. Returns the segments."""
    _run(_program("initdb"), "-D", place / "data", "--no-sync", "-A", "trust")
    _run("cp", "-a", place / "data", place / "base")
    with _server(place / "data"):
        _run("psql", "-h", place, "-Xqc", FILL * SEGMENTS)
    return sorted(path.stem for path in place.glob("data/pg_wal/archive_status/*.ready"))[:SEGMENTS]


def _archive_s(place: Path, names: list[str]) -> float:
    _run("pgbackrest", f"--config={place}/conf", "--stanza=shop", "--no-online", "stanza-create")
    marks = place / "data/pg_wal/archive_status"
    for mark in list(marks.iterdir()):
        mark.rename(mark.with_suffix(".ready" if mark.stem in names else ".done"))
    with _server(place / "data", archive_command=archive_command(place / "agent", place / "conf")) as began:
        wait_for("an empty backlog", (marks / f"{names[-1]}.done").exists, ENOUGH_S, 0.02)
        return time.monotonic() - began


def _replay_s(place: Path, names: list[str]) -> float:
    copy = place / "copy"
    _run("cp", "-a", place / "base", copy)
    _run("touch", copy / "standby.signal")
    fetch = (*FETCH, f"{names[0]}-{names[-1]}", "", "1", "%f", "%p", "pgbackrest", f"--config={place}/conf")
    with _server(copy, restore_command=shlex.join((*fetch, "--stanza=shop"))) as began:
        wait_for("the last segment", (copy / "pg_wal" / names[-1]).exists, ENOUGH_S, 0.02)
        took_s = time.monotonic() - began
    shutil.rmtree(copy)
    return took_s


@contextmanager
def _server(data: Path, **more: str) -> Iterator[float]:
    """Run PostgreSQL. Yields when its start began."""
    settings = {"listen_addresses": "", "unix_socket_directories": data.parent, "archive_mode": "on"}
    settings |= {"wal_keep_size": "4GB", "max_wal_size": "4GB", "fsync": "off", **more}
    options = shlex.join(f"--{name}={value}" for name, value in settings.items())
    began = time.monotonic()
    _run(_program("pg_ctl"), "-D", data, "-o", options, "-l", data / "log", "start")
    try:
        yield began
    finally:
        _run(_program("pg_ctl"), "-D", data, "stop")


def _program(name: str) -> Path:
    return max(Path("/usr/lib/postgresql").glob(f"*/bin/{name}"))


def _run(*words: object) -> None:
    done = programs.run(tuple(map(str, words)), timeout_s=ENOUGH_S, user="postgres")
    if not done.ok:
        raise RehearsalError(f"{words[0]}: {done.out}{done.err}", hint="It needs 4 GB free in /tmp.")
