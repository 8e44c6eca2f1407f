"""Lets a command continue when its SSH connection is lost, and finds it again.

The command forks. The copy does the work in a session of its own, outside the login's scope, and writes its
output to files. The original only prints them, passes on Ctrl-C, and exits with the copy's status.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import select
import shutil
import signal
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import IO, NoReturn

import click

from primacy_base.common import programs
from primacy_base.common.errors import Failure
from primacy_base.common.wait import poll, wait_until

RUN_VARIABLE = "PRIMACY_RUN_ID"  # by which `primacy ctl` finds the work after it has reconnected
POLL_S = 0.05
SCOPE_S = 5.0
KEPT = 20  # results
REPEATED_LINES = 10  # of what was printed before a command began to follow
STOPPING = (signal.SIGINT, signal.SIGTERM)


@dataclass(frozen=True, slots=True)
class Work:
    """The files of one run: `command`, `pid`, `out`, `err`, `status`, and two locks.

    The work holds `lock`, and the command that started or joined it holds `awaited`.
    """

    directory: Path

    def read(self, name: str) -> str:
        with contextlib.suppress(OSError):
            return (self.directory / name).read_text(errors="replace")
        return ""

    def is_running(self) -> bool:
        return self._is_locked("lock")

    def is_orphaned(self) -> bool:
        """True if it runs, but its command has gone, as it does with its connection."""
        return self.is_running() and not self._is_locked("awaited")

    def hold(self, name: str) -> int:
        """Take one of the locks, and return its descriptor."""
        lock = os.open(self.directory / name, os.O_WRONLY | os.O_CREAT, 0o600)
        fcntl.flock(lock, fcntl.LOCK_EX)
        return lock

    def _is_locked(self, name: str) -> bool:
        try:
            with (self.directory / name).open() as lock:
                fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except OSError as error:
            return isinstance(error, BlockingIOError)
        return False

    def has_run(self, run_id: str) -> bool:
        return run_id in self.read("runs").split()

    def progress(self) -> str:
        return self.read("err").strip().rpartition("\n")[2].strip()


def home_of(control_socket: Path) -> Path:
    """Return the directory of all work. It is not the agent's, which may go when the agent restarts."""
    return Path(f"{control_socket.parent}-work")


def all_work(home: Path) -> list[Work]:
    """Return the running and the finished work, oldest first."""
    return [Work(directory) for directory in sorted(home.glob("[0-9]*"))]


def detach(home: Path, command: str, *, joins: bool = False) -> None:
    """Return in a process that outlives the connection. This one follows it, and exits.

    With `joins`, follow the same command instead if that runs and has lost its connection.
    """
    if sys.stdout is not sys.__stdout__:  # another program has called us, and must not be forked
        return
    try:
        home.mkdir(mode=0o700, exist_ok=True)
        turn = (home / "lock").open("w")
    except OSError as error:
        click.echo(f"WARNING: this command ends with its connection: {error}", err=True)
        return

    with turn:
        fcntl.flock(turn, fcntl.LOCK_EX)
        same = (one for one in all_work(home) if one.read("command") == command and one.is_orphaned())
        joined = next(same, None) if joins else None
        work = joined or _create(home, command)
        with (work.directory / "runs").open("a") as runs:
            print(os.environ.get(RUN_VARIABLE, ""), file=runs)
        if not joined and _fork(work, turn):
            return
        work.hold("awaited")  # until this process ends

    if joined:
        click.echo(f"following `{command}`, which was running already", err=True)
    follow(work, is_late=bool(joined), stops_it=True)


def _create(home: Path, command: str) -> Work:
    finished = [one for one in all_work(home) if not one.is_running()]
    for old in finished[:-KEPT]:
        shutil.rmtree(old.directory, ignore_errors=True)

    directory = home / str(time.time_ns())
    directory.mkdir()
    (directory / "command").write_text(command, errors="replace")
    for name in ("out", "err"):
        (directory / name).touch()
    return Work(directory)


def _fork(work: Work, turn: IO[str]) -> bool:
    """Start the worker, below a process that records its exit status. True in the worker."""
    sys.stdout.flush()
    sys.stderr.flush()
    lock = work.hold("lock")
    signal.pthread_sigmask(signal.SIG_BLOCK, STOPPING)  # until `follow` can pass them on
    if os.fork():
        os.close(lock)
        return False

    turn.close()
    os.setsid()
    for number, path in enumerate((Path(os.devnull), work.directory / "out", work.directory / "err")):
        opened = os.open(path, os.O_RDWR | os.O_APPEND)
        os.dup2(opened, number)
        os.close(opened)
    _enter_scope(work)
    worker = os.fork()
    if not worker:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, STOPPING)
        return True

    try:
        (work.directory / "pid").write_text(str(worker))
        status = os.waitstatus_to_exitcode(os.waitpid(worker, 0)[1])
        (work.directory / "status").write_text(str(status if status >= 0 else 128 - status))
    finally:
        os._exit(0)


def _enter_scope(work: Work) -> None:
    """Leave the login's scope, which logind may end. If that fails, the work continues where it is."""
    if os.geteuid() or not Path("/run/systemd/system").is_dir():
        return
    if is_callers_unit(Path("/proc/self/cgroup").read_text()):
        return

    scope = f"failoverctl-{work.directory.name}.scope"
    manager = ("org.freedesktop.systemd1", "/org/freedesktop/systemd1", "org.freedesktop.systemd1.Manager")
    properties = ("2", "PIDs", "au", "1", str(os.getpid()), "CollectMode", "s", "inactive-or-failed")
    start = ("StartTransientUnit", "ssa(sv)a(sa(sv))", scope, "fail", *properties, "0")
    with contextlib.suppress(OSError, programs.TookTooLong):
        if programs.run(("busctl", "call", *manager, *start), timeout_s=SCOPE_S).ok:
            wait_until(lambda: scope in Path("/proc/self/cgroup").read_text(), SCOPE_S, 0.01)


def is_callers_unit(cgroup: str) -> bool:
    """True for a service other than sshd. Its limits must apply to the work, and its stop must end it."""
    unit = cgroup.strip().rpartition("/")[2]
    return unit.endswith(".service") and not unit.startswith(("ssh.", "ssh@", "sshd.", "sshd@"))


def follow(work: Work, *, is_late: bool, stops_it: bool) -> NoReturn:
    """Print the work's output, and exit with its status. With `stops_it`, Ctrl-C and SIGTERM reach it."""
    with (
        _caught(STOPPING if stops_it else ()) as signals,
        (work.directory / "out").open("rb") as out,
        (work.directory / "err").open("rb") as err,
    ):
        if is_late:
            sys.stderr.buffer.writelines(err.readlines()[-REPEATED_LINES:])
        for _ in poll(float("inf"), POLL_S):  # the work limits itself
            is_running = work.is_running()
            if signals and _is_connection_lost():
                sys.exit(128 + signal.SIGHUP)
            if signals and is_running and (pid := work.read("pid")):
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(pid), signals.pop())
            for file, stream in ((err, sys.stderr), (out, sys.stdout)):
                stream.buffer.write(file.read())
                stream.buffer.flush()
            if not is_running:
                break

    with contextlib.suppress(ChildProcessError):
        os.wait()
    if status := work.read("status"):
        sys.exit(int(status))
    message = f"`{work.read('command')}` was killed before it had a result."
    sys.exit(str(Failure("WorkLost", message, "Look for the cause with `journalctl -e`, then run it again.")))


@contextlib.contextmanager
def _caught(numbers: tuple[signal.Signals, ...]) -> Iterator[list[int]]:
    """Collect these signals in a list. One that the caller has chosen to ignore stays ignored."""
    signals: list[int] = []
    for number in numbers:
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, lambda caught, _frame: signals.append(caught))
    signal.pthread_sigmask(signal.SIG_UNBLOCK, numbers)
    yield signals


def _is_connection_lost() -> bool:
    """True if `primacy ctl` reads no more. Without a terminal, that also reaches us as SIGINT."""
    output = select.poll()
    output.register(sys.stdout, 0)
    return RUN_VARIABLE in os.environ and bool(output.poll(0))
