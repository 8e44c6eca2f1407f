"""The one mechanism for work that continues when its SSH connection is lost, and can be found again.

The work runs in a fork with a session of its own, outside the login's scope, and writes its output to files.
A command of ours moves itself there with `detach`: the original only prints the files, passes on Ctrl-C, and
exits with the copy's status. A controller runs any program there with `start`, through `primacy-node work`.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import pwd
import select
import shutil
import signal
import sys
import syslog
import tempfile
import time
import uuid
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import IO, NoReturn

from failover_agent import paths
from primacy_base.common import programs
from primacy_base.common.errors import Failure
from primacy_base.common.jobs import Job
from primacy_base.common.wait import poll, wait_until

RUN_VARIABLE = "PRIMACY_RUN_ID"  # by which `primacy ctl` finds the work after it has reconnected
JOB_VARIABLE = "PRIMACY_JOB"  # set for a job's program, which is detached already
POLL_S = 0.05
SCOPE_S = 5.0
STOP_S = 90.0  # between SIGTERM and SIGKILL, as in a unit
KEPT = 20  # results
REPEATED_LINES = 10  # of what was printed before a command began to follow
STOPPING = (signal.SIGINT, signal.SIGTERM)


@dataclass(frozen=True, slots=True)
class Work:
    """The files of one run: `command`, `runs`, `pid`, `out`, `err`, `status`, and two locks.

    The work holds `lock`, and the command that started or joined it holds `awaited`. A job also has its
    `name`, and `received` once a caller has its result. It holds `awaited` itself, so no command joins it.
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

    def add_run(self, run_id: str) -> None:
        with (self.directory / "runs").open("a") as runs:
            print(run_id, file=runs)

    def status(self) -> int | None:
        """Return the exit status. None while it runs, and if it was killed together with its recorder."""
        status = self.read("status")
        return int(status) if status else None

    def has_unreceived_success(self, within_s: float) -> bool:
        if self.status() != 0 or (self.directory / "received").exists():
            return False
        return time.time() - (self.directory / "status").stat().st_mtime < within_s

    def log_from(self, offset: int, *, only_whole_lines: bool) -> bytes:
        with (self.directory / "err").open("rb") as err:
            err.seek(offset)
            log = err.read()
        return log[: log.rfind(b"\n") + 1] if only_whole_lines else log

    def send(self, number: int) -> None:
        if self.is_running() and self.status() is None and (pid := self.read("pid")):
            _send(int(pid), number)

    def progress(self) -> str:
        return self.read("err").strip().rpartition("\n")[2].strip()


def home_of(control_socket: Path) -> Path:
    """Return the directory of all work. It is not the agent's, which may go when the agent restarts."""
    return Path(f"{control_socket.parent}-work")


HOME = home_of(paths.CONTROL_SOCKET)


def boot_of(home: Path) -> str:
    """Return an ID that lasts as long as the records of work do, which is until a reboot."""
    file = home / "boot"
    with _take_turn(home):
        if not file.exists() or not file.read_text():
            file.write_text(uuid.uuid4().hex)
        return file.read_text()


def all_work(home: Path) -> list[Work]:
    """Return the running and the finished work, oldest first."""
    return [Work(directory) for directory in sorted(home.glob("[0-9]*"))]


def find(home: Path, run_id: str) -> Work | None:
    return next((work for work in all_work(home) if work.has_run(run_id)), None)


def start(home: Path, job: Job, run_id: str) -> Work | None:
    """Return this run's work, which is started or joined if necessary. None while another has its name."""
    with _take_turn(home) as turn:
        if work := find(home, run_id):
            return work

        last = next((one for one in reversed(all_work(home)) if one.read("name") == job.name), None)
        if last and _may_join(job, last):
            last.add_run(run_id)
            return last
        if last and last.is_running():
            return None

        work = _create(home, job.command)
        (work.directory / "name").write_text(job.name)
        work.add_run(run_id)
        if _fork(work, turn):
            _execute(job, work)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, STOPPING)
    return work


def _may_join(job: Job, work: Work) -> bool:
    if not job.joins or work.read("command") != job.command:
        return False
    return work.is_running() or work.has_unreceived_success(job.result_counts_s)


def _execute(job: Job, work: Work) -> NoReturn:
    """Replace the worker by the job's program."""
    try:
        with tempfile.TemporaryFile(dir=work.directory) as stdin:  # it has no name, and /run is in memory
            stdin.write(job.stdin.encode())
            stdin.seek(0)
            os.dup2(stdin.fileno(), 0)

        environment = {**os.environ, JOB_VARIABLE: job.name}
        if job.user:
            environment |= {"HOME": pwd.getpwnam(job.user).pw_dir, "USER": job.user, "LOGNAME": job.user}
        os.chdir("/")
        os.umask(0o022)
        argv = (*programs.become(job.user or None), *job.argv)
        os.execvpe(argv[0], argv, environment)  # noqa: S606  # root's own request
    except Exception as error:
        print(f"cannot start {job.argv[0]}: {error}", file=sys.stderr, flush=True)
    finally:
        os._exit(127)


def cancel(home: Path, name: str) -> None:
    """End the job of this name, if one runs, and wait for that."""
    for work in all_work(home):
        if work.read("name") == name:
            _end(work)


def _end(work: Work) -> None:
    wait_until(lambda: work.read("pid") or not work.is_running(), STOP_S, POLL_S)
    for number in (signal.SIGTERM, signal.SIGKILL):
        work.send(number)
        wait_until(lambda: not work.is_running(), STOP_S, POLL_S)


def detach(home: Path, command: str, *, joins: bool = False) -> None:
    """Return in a process that outlives the connection. This one follows it, and exits.

    With `joins`, follow the same command instead if that runs and has lost its connection.
    """
    if sys.stdout is not sys.__stdout__:  # another program has called us, and must not be forked
        return
    if JOB_VARIABLE in os.environ:
        return
    try:
        turn = _take_turn(home)
    except OSError as error:
        print(f"WARNING: this command ends with its connection: {error}", file=sys.stderr)
        return

    with turn:
        same = (one for one in all_work(home) if one.read("command") == command and one.is_orphaned())
        joined = next(same, None) if joins else None
        work = joined or _create(home, command)
        work.add_run(os.environ.get(RUN_VARIABLE, ""))
        if not joined and _fork(work, turn):
            return
        work.hold("awaited")  # until this process ends

    if joined:
        print(f"following `{command}`, which was running already", file=sys.stderr, flush=True)
    follow(work, is_late=bool(joined), stops_it=True)


def _take_turn(home: Path) -> IO[str]:
    """Return a file that keeps others from creating work, until it is closed."""
    home.mkdir(mode=0o700, exist_ok=True)
    turn = (home / "lock").open("w")
    fcntl.flock(turn, fcntl.LOCK_EX)
    return turn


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
    name = work.read("name")
    if name:
        work.hold("awaited")
    scope = f"{name or 'failoverctl'}-{work.directory.name}.scope"
    if name or not is_callers_unit(_cgroup()):
        _enter_scope(scope)

    worker = os.fork()
    if not worker:
        os.set_inheritable(lock, True)  # a job counts as running even if its recorder is killed
        signal.pthread_sigmask(signal.SIG_UNBLOCK, STOPPING)
        return True

    try:
        (work.directory / "pid").write_text(str(worker))
        status = _await_worker(work, worker)
        (work.directory / "status").write_text(str(status if status >= 0 else 128 - status))
        if name and _cgroup().endswith(f"/{scope}"):
            _end_remains()
    finally:
        os._exit(0)


def _await_worker(work: Work, worker: int) -> int:
    """Return the worker's exit code. Meanwhile, copy a job's progress to the journal."""
    if not (name := work.read("name")):
        return os.waitstatus_to_exitcode(os.waitpid(worker, 0)[1])

    syslog.openlog(name)
    offset = 0
    for _ in poll(float("inf"), POLL_S):
        has_ended, status = os.waitpid(worker, os.WNOHANG)
        news = work.log_from(offset, only_whole_lines=not has_ended)
        offset += len(news)
        for line in news.replace(b"\0", b"").decode(errors="replace").splitlines():
            syslog.syslog(line)
        if has_ended:
            break
    return os.waitstatus_to_exitcode(status)


def _end_remains() -> None:
    """End what a killed job has left in this scope, such as a server that would block the next attempt."""
    members = Path(f"/sys/fs/cgroup{_cgroup().rpartition('::')[2]}/cgroup.procs")

    def others() -> set[int]:
        return set(map(int, members.read_text().split())) - {os.getpid()}

    for number in (signal.SIGTERM, signal.SIGKILL):
        for pid in others():
            _send(pid, number)
        wait_until(lambda: not others(), STOP_S, POLL_S)


def _send(pid: int, number: int) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, number)


def _cgroup() -> str:
    return Path("/proc/self/cgroup").read_text().strip()


def _enter_scope(scope: str) -> None:
    """Leave the login's scope, which logind may end. If that fails, the work continues where it is."""
    if os.geteuid() or not Path("/run/systemd/system").is_dir():
        return

    manager = ("org.freedesktop.systemd1", "/org/freedesktop/systemd1", "org.freedesktop.systemd1.Manager")
    properties = ("2", "PIDs", "au", "1", str(os.getpid()), "CollectMode", "s", "inactive-or-failed")
    start = ("StartTransientUnit", "ssa(sv)a(sa(sv))", scope, "fail", *properties, "0")
    with contextlib.suppress(OSError, programs.TookTooLong):
        if programs.run(("busctl", "call", *manager, *start), timeout_s=SCOPE_S).ok:
            wait_until(lambda: scope in _cgroup(), SCOPE_S, 0.01)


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
            if signals and work.read("pid"):
                work.send(signals.pop())
            for file, stream in ((err, sys.stderr), (out, sys.stdout)):
                stream.buffer.write(file.read())
                stream.buffer.flush()
            if not is_running:
                break

    with contextlib.suppress(ChildProcessError):
        os.wait()
    if (status := work.status()) is not None:
        sys.exit(status)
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
