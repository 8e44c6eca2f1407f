"""Starts and stops a restore's own server, and ends it if it hangs."""

from __future__ import annotations

import contextlib
import os
import re
import signal
import subprocess
from collections.abc import Iterator, Mapping
from functools import partial

from failover_agent.errors import RestoreFailed
from primacy.node.backup.restore.private_server import PORT, PrivateServer
from primacy.node.backup.restore.staging import script
from primacy_base.common import files, programs, progress

STALLED_S = 600.0  # without progress, for the promotion and the shutdown
IDLE_S = script.STALLED_S + STALLED_S  # for any other statement, which a server that hangs never answers
POLL_S = 0.05
Process = subprocess.Popen[bytes]


@contextlib.contextmanager
def running(server: PrivateServer, settings: Mapping[str, object]) -> Iterator[Process]:
    """Run the server for the length of the block. Raises RestoreFailed unless it shuts down cleanly."""
    process = _start(server, {**settings, **_own_files(server)})
    try:
        with progress.guarded(activity(process), stalled_s=IDLE_S, then=partial(_kill, process)):
            yield process
    finally:
        _stop(server, process)

    if process.returncode != 0:
        raise RestoreFailed("PostgreSQL did not shut down cleanly", hint=f"Its log is {server.log}.")


def activity(process: Process) -> progress.Sign:
    """Return a sign of the server's work. It has no other clients, so all of that is ours."""
    return progress.Activity(lambda: progress.children(process.pid))


def last_fatal_error(server: PrivateServer) -> str:
    """Return the last reason that PostgreSQL logged for giving up."""
    log = server.log.read_text(errors="replace")
    reasons = re.findall(r"(?:FATAL|PANIC):  (?!the database system)(.+)", log)
    return reasons[-1] if reasons else ""


def _own_files(server: PrivateServer) -> dict[str, object]:
    """Write configuration files, because the cluster's may need what is not installed yet."""
    for name, text in (("hba", "local all all trust\n"), ("ident", ""), ("server", "")):
        files.write_durably(server.work_dir / f"{name}.conf", text, owner=server.user)
    return {
        "config_file": server.work_dir / "server.conf",
        "hba_file": server.work_dir / "hba.conf",
        "ident_file": server.work_dir / "ident.conf",
        "unix_socket_directories": server.work_dir,  # closed to every other user
        "port": PORT,
    }


def _start(server: PrivateServer, settings: Mapping[str, object]) -> Process:
    argv = [*programs.become(server.user), str(server.bin_dir / "postgres"), "-D", str(server.data_dir)]
    for name, value in settings.items():
        argv += ["-c", f"{name}={value}"]

    env = {"PATH": os.environ["PATH"], "LC_ALL": "C.UTF-8"}
    with server.log.open("a") as log:
        return subprocess.Popen(argv, stdout=log, stderr=log, cwd="/", env=env)


def _stop(server: PrivateServer, process: Process) -> None:
    argv = (str(server.bin_dir / "pg_ctl"), "-D", str(server.data_dir), "-m", "fast", "-W", "stop")
    programs.run(argv, timeout_s=60, user=server.user)
    for _ in progress.poll(activity(process), stalled_s=STALLED_S, every_s=POLL_S):
        if process.poll() is not None:
            return

    process.send_signal(signal.SIGQUIT)
    why = f"PostgreSQL's shutdown made no progress for {STALLED_S:g} s"
    raise RestoreFailed(why, hint=f"Check the disk. Its log is {server.log}.")


def _kill(process: Process) -> None:
    print(f"PostgreSQL has done nothing for {IDLE_S:g} s, and is killed", flush=True)
    for pid in (*progress.children(process.pid), process.pid):
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
