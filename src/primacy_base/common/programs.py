"""Runs other programs, always with an argument list and a timeout."""

from __future__ import annotations

import contextlib
import os
import pwd
import signal
import subprocess
import threading
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from . import progress

KILL_S = 1.0  # a killed program is gone by then, unless it hangs in the kernel


@dataclass(frozen=True, slots=True)
class Finished:
    """A program's exit status and output. As in subprocess, `status` is negative for a signal."""

    status: int
    out: str
    err: str

    @property
    def ok(self) -> bool:
        return self.status == 0

    def error_line(self) -> str:
        """Return the output line that most likely explains a failure."""
        for text in (self.err, self.out):
            lines = [line.strip() for line in text.splitlines() if line.strip()]
            if lines:
                # After that line, PostgreSQL's programs only report their cleanup.
                return next((line for line in lines if ": error: " in line), lines[-1])
        return f"exit status {self.status}"


class TookTooLong(Exception):
    """The program was killed because it timed out, or made no progress."""


@dataclass(frozen=True, slots=True)
class Stall:
    """A timeout that starts again whenever the program's processes work, or one of `signs` changes.

    A program that waits for a server needs a sign of that server's progress.
    """

    limit_s: float
    signs: Sequence[progress.Sign] = ()
    processes: Callable[[int], Iterable[int]] = progress.session  # those that count, by the program's PID


def run(
    argv: Sequence[str],
    *,
    timeout_s: float | Stall,
    stdin: str = "",
    on_start: Callable[[int], None] | None = None,
    env: Mapping[str, str] | None = None,
    user: str | None = None,
    on_line: Callable[[str], None] | None = None,
    keeps_output: bool = False,
) -> Finished:
    """Run a program. After `timeout_s`, kill its process group and raise TookTooLong.

    `on_line` receives each line of standard error as it arrives (PostgreSQL's programs end progress lines
    with a carriage return); standard output is then discarded, unless `keeps_output` is set. `on_start`
    receives the process ID before the program has read any input.
    """
    if on_line is not None:
        stdout = subprocess.PIPE if keeps_output else subprocess.DEVNULL
        process = _start(argv, env, user, stdin=subprocess.DEVNULL, stdout=stdout)
        return _finish_with_lines(process, _Limit(process, argv, timeout_s), on_line)
    process = _start(argv, env, user, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    if on_start is not None:
        on_start(process.pid)
    limit = _Limit(process, argv, timeout_s)
    if isinstance(timeout_s, Stall):
        return _finish_while_advancing(process, stdin, limit)
    try:
        out, err = process.communicate(stdin, timeout=timeout_s)
    except subprocess.TimeoutExpired:
        _kill_group(process)
        raise limit.error() from None
    return Finished(process.returncode, out, err)


def _finish_while_advancing(process: subprocess.Popen[str], stdin: str, limit: _Limit) -> Finished:
    """Communicate in another thread, because `communicate` sends no more input once it has timed out."""
    output: list[str] = []
    talk = threading.Thread(target=lambda: output.extend(process.communicate(stdin)), daemon=True)
    talk.start()
    while (wait_s := limit.next_check_s()) > 0:
        talk.join(wait_s)
        if not talk.is_alive():
            return Finished(process.returncode, *output)
    _kill_group(process)
    raise limit.error()


def _finish_with_lines(
    process: subprocess.Popen[str], limit: _Limit, on_line: Callable[[str], None]
) -> Finished:
    output: list[str] = []
    reader = threading.Thread(target=output.extend, args=(process.stdout or (),), daemon=True)
    reader.start()

    last: list[str] = []
    try:
        with limit.enforced():
            for line in process.stderr or ():  # universal newlines: a carriage return ends a line, too
                if line.strip():
                    last = [*last[-19:], line]
                    limit.last_line = line
                    on_line(line.strip())
            status = process.wait()
            reader.join()
    except BaseException:  # raised by `on_line`
        _kill_group(process)
        raise
    if limit.has_killed:
        raise limit.error()
    return Finished(status, "".join(output), "".join(last))


def lines(argv: Sequence[str], *, timeout_s: float | Stall, check: bool = False) -> Generator[str]:
    """Yield a program's output line by line. Raises TookTooLong, and with `check` ChildProcessError."""
    process = _start(argv, None, None, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
    limit = _Limit(process, argv, timeout_s)
    try:
        with limit.enforced():
            for line in process.stdout or ():
                limit.last_line = line
                yield line
            status = process.wait() if check else 0
        if limit.has_killed or status == -signal.SIGKILL:
            raise limit.error()
        if status:
            raise ChildProcessError(f"`{' '.join(argv)}` exited with {status}")
    finally:
        _kill_group(process)


class _Limit:
    """The timeout of one running program. Under a `Stall`, a new line of output is progress too."""

    def __init__(self, process: subprocess.Popen[str], argv: Sequence[str], timeout_s: float | Stall) -> None:
        self._process = process
        self._name = Path(argv[0]).name
        self._timeout_s = timeout_s
        self.last_line = ""
        self.has_killed = False
        if isinstance(timeout_s, Stall):
            activity = progress.Activity(lambda: timeout_s.processes(process.pid))
            signs: list[progress.Sign] = [activity, lambda: self.last_line, *timeout_s.signs]
            self._watch = progress.Watch(*signs, stalled_s=timeout_s.limit_s)
        else:
            self._watch = progress.Watch(stalled_s=timeout_s)

    def next_check_s(self) -> float:
        """Return how long to wait before asking again, or zero or less if the time is up."""
        return min(self._watch.left_s(), self._watch.sample_s)

    def error(self) -> TookTooLong:
        if isinstance(self._timeout_s, Stall):
            return TookTooLong(f"{self._name} made no progress for {self._timeout_s.limit_s:g} s")
        return TookTooLong(f"{self._name} took longer than {self._timeout_s:g} s")

    @contextlib.contextmanager
    def enforced(self) -> Iterator[None]:
        """Kill the program from another thread if its time is up during the block."""
        has_ended = threading.Event()

        def kill_when_late() -> None:
            while (wait_s := self.next_check_s()) > 0:
                if has_ended.wait(wait_s):
                    return
            self.has_killed = True
            _kill_group(self._process)

        threading.Thread(target=kill_when_late, name=f"limit-{self._name}", daemon=True).start()
        try:
            yield
        finally:
            has_ended.set()


def _start(
    argv: Sequence[str], env: Mapping[str, str] | None, user: str | None, *, stdin: int, stdout: int
) -> subprocess.Popen[str]:
    """Start a program in its own session, to kill it as a group, and in /, to keep no directory busy."""
    return subprocess.Popen(
        (*become(user), *argv),
        stdin=stdin,
        stdout=stdout,
        stderr=subprocess.PIPE,
        env=_environment(env),
        encoding="utf-8",  # as LC_ALL makes the program write, whatever our own locale
        errors="replace",
        start_new_session=True,
        cwd="/",
    )


def _environment(extra: Mapping[str, str] | None) -> dict[str, str]:
    path = os.environ.get("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
    # Some messages are parsed, so they must not be translated.
    return {"PATH": path, "LC_ALL": "C.UTF-8", "TZ": "UTC", **(extra or {})}


def become(name: str | None) -> tuple[str, ...]:
    """Return the command prefix that runs a program as user `name`; empty if no switch is needed.

    Popen's `user` would copy this process's page tables, and stall it for milliseconds during a promotion.
    """
    if name is None:
        return ()
    entry = pwd.getpwnam(name)
    if entry.pw_uid == os.getuid():
        return ()
    groups = ",".join(map(str, os.getgrouplist(name, entry.pw_gid)))
    return ("setpriv", f"--reuid={entry.pw_uid}", f"--regid={entry.pw_gid}", f"--groups={groups}", "--")


def _kill_group(process: subprocess.Popen[str]) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    with contextlib.suppress(subprocess.TimeoutExpired):  # a process stuck on a volume cannot be killed
        process.wait(KILL_S)
