"""Names this controller and its processes, on Linux and macOS, so that a reused process ID is told apart.

It also starts the keepers: processes that hold something for as long as a playbook runs.
"""

from __future__ import annotations

import contextlib
import json
import os
import socket
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

from . import programs

PROC = Path("/proc")
SOURCE = Path(__file__).resolve().parents[2]


def scope() -> str:
    """Return a name that two programs share only if each can see the other's processes."""
    if _has_proc():
        boot = (PROC / "sys/kernel/random/boot_id").read_text().strip()
        boot += f"/{(PROC / 'self/ns/pid').stat().st_ino}"  # containers share the boot ID
    else:
        boot = _output("/usr/sbin/sysctl", "-n", "kern.bootsessionuuid")
    return f"{socket.gethostname()}/{boot}/{os.getuid()}"


def name(pid: int) -> str:
    """Return the process's ID and start time, or an empty string if it has ended."""
    if _has_proc():
        try:
            fields = (PROC / f"{pid}/stat").read_bytes().rpartition(b")")[2].decode().split()
        except (FileNotFoundError, ProcessLookupError):
            return ""
        state, started = fields[0], fields[19]
    else:
        state, _, started = _output("ps", "-o", "stat=", "-o", "lstart=", "-p", str(pid)).partition(" ")
    return "" if state[:1] in ("", "Z", "X") else f"{pid} {started.strip()}"


def pid_of(process: str) -> int:
    return int(process.partition(" ")[0])


def is_running(process: str) -> bool:
    return bool(process) and name(pid_of(process)) == process


def tell(process: str, text: str) -> None:
    """Write a line to another process's standard error, or else to its terminal, if that is possible."""
    pid = pid_of(process)
    path = PROC / f"{pid}/fd/2" if _has_proc() else Path("/dev", _output("ps", "-o", "tty=", "-p", str(pid)))
    with contextlib.suppress(OSError):
        stream = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_NONBLOCK | os.O_NOCTTY)
        try:
            os.write(stream, f"\n{text}\n".encode())
        finally:
            os.close(stream)


def start_keeper(program: str, request: Mapping[str, object]) -> subprocess.Popen[str]:
    """Start a controller program, with the request as its argument. Its output ends once it is ready."""
    return subprocess.Popen(
        [sys.executable, "-m", f"primacy.controller.{program}", json.dumps(request)],
        cwd=SOURCE,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=True,  # it must outlive a signal to the run's process group
    )


def _has_proc() -> bool:
    return (PROC / "self/stat").exists()


def _output(*argv: str) -> str:
    # With this locale and `run`'s TZ, a start time reads the same everywhere.
    return programs.run(argv, env={"LC_ALL": "C"}, timeout_s=60).out.strip()
