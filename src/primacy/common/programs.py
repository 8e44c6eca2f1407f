"""Runs other programs, always with an argument list and a timeout."""

from __future__ import annotations

import contextlib
import os
import pwd
import signal
import subprocess
import threading
from collections.abc import Callable, Generator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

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
    """The program was killed because it timed out."""


def run(
    argv: Sequence[str],
    *,
    timeout_s: float,
    stdin: str = "",
    on_start: Callable[[int], None] | None = None,
    env: Mapping[str, str] | None = None,
    user: str | None = None,
    on_line: Callable[[str], None] | None = None,
) -> Finished:
    """Run a program. After `timeout_s`, kill its process group and raise TookTooLong.

    `on_line` receives each line of standard error as it arrives (PostgreSQL's programs end progress lines
    with a carriage return). `on_start` receives the process ID before the program has read any input.
    """
    if on_line is not None:
        return _run_with_lines(argv, timeout_s=timeout_s, env=env, user=user, on_line=on_line)
    process = _start(argv, env, user, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    if on_start is not None:
        on_start(process.pid)
    try:
        out, err = process.communicate(stdin, timeout=timeout_s)
    except subprocess.TimeoutExpired:
        _kill_group(process)
        raise TookTooLong(f"{Path(argv[0]).name} took longer than {timeout_s:g} s") from None
    return Finished(process.returncode, out, err)


def _run_with_lines(
    argv: Sequence[str],
    *,
    timeout_s: float,
    env: Mapping[str, str] | None,
    user: str | None,
    on_line: Callable[[str], None],
) -> Finished:
    process = _start(argv, env, user, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
    late = threading.Timer(timeout_s, _kill_group, args=(process,))
    late.start()
    last: list[str] = []
    try:
        for line in process.stderr or ():  # universal newlines: a carriage return ends a line, too
            if line.strip():
                last = [*last[-19:], line]
                on_line(line.strip())
        status = process.wait()
    except BaseException:  # raised by `on_line`
        _kill_group(process)
        raise
    finally:
        overdue = not late.is_alive()
        late.cancel()
    if overdue:
        raise TookTooLong(f"{Path(argv[0]).name} took longer than {timeout_s:g} s")
    return Finished(status, "", "".join(last))


def lines(argv: Sequence[str], *, timeout_s: float, check: bool = False) -> Generator[str]:
    """Yield a program's output line by line. Raises TookTooLong, and with `check` ChildProcessError."""
    process = _start(argv, None, None, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
    late = threading.Timer(timeout_s, _kill_group, args=(process,))
    late.start()
    try:
        yield from process.stdout or ()
        status = process.wait() if check else 0
        if not late.is_alive() or status == -signal.SIGKILL:
            raise TookTooLong(f"{Path(argv[0]).name} took longer than {timeout_s:g} s")
        if status:
            raise ChildProcessError(f"`{' '.join(argv)}` exited with {status}")
    finally:
        late.cancel()
        _kill_group(process)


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
