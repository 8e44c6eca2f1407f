"""Run one of our client programs on a lab host, and collect its output.

Its source and that of `attempts` are passed to `python3 -c`. It exits when its standard input is closed.
"""

from __future__ import annotations

import os
import signal
import subprocess
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from types import ModuleType
from typing import Self

from primacy.node.drill import attempts
from primacy_base.common import progress
from rehearsal.errors import DeadEnd
from rehearsal.lab import Lab

# There is no package `primacy` on that host.
_START = """\
import sys, types
for name in ("primacy", "primacy.node", "primacy.node.drill", "primacy.node.drill.attempts"):
    sys.modules[name] = types.ModuleType(name)
exec({attempts!r}, vars(sys.modules["primacy.node.drill.attempts"]))
exec({program!r})
"""
END_S = 15.0


def text_of(module: ModuleType) -> str:
    """Return a self-contained script of `module` for `python3 -c`."""
    return _START.format(attempts=_source(attempts), program=_source(module))


def _source(module: ModuleType) -> str:
    assert module.__file__ is not None, "our programs are files"
    return Path(module.__file__).read_text()


class Client:
    """A context manager that runs a command and passes each output line to `hear`, in a separate thread.

    The command must exit when its standard input is closed.
    """

    def __init__(self, name: str, command: Sequence[str], hear: Callable[[str], None], hint: str) -> None:
        self._name = name
        self._command = command
        self._hear = hear
        self._hint = hint
        self._process: subprocess.Popen[str] | None = None
        self._reader: threading.Thread | None = None

    def __enter__(self) -> Self:
        self._process = subprocess.Popen(
            self._command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()
        return self

    def __exit__(self, *_: object) -> None:
        assert self._process is not None, "entered"
        assert self._process.stdin is not None, "opened as a pipe"
        self._process.stdin.close()
        try:
            self._process.wait(timeout=END_S)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
        if self._reader:
            self._reader.join(timeout=5)

    def check(self) -> None:
        """Raise DeadEnd if the program has exited before it was told to, and all its output was heard."""
        assert self._process is not None, "entered"
        assert self._process.stdin is not None, "opened as a pipe"
        assert self._reader is not None, "entered"
        if self._process.stdin.closed or self._reader.is_alive():
            return
        if (status := self._process.poll()) is not None:
            raise DeadEnd(f"the client {self._name} exited with {status}", hint=self._hint)

    @contextmanager
    def suspended(self) -> Iterator[None]:
        """Suspend the command and its descendants during the block."""
        assert self._process is not None, "entered"
        pids = [self._process.pid]
        for pid in pids:  # it grows by each generation
            pids.extend(progress.children(pid))
        try:
            for pid in pids:
                os.kill(pid, signal.SIGSTOP)
            yield
        finally:
            for pid in pids:
                os.kill(pid, signal.SIGCONT)

    def _read(self) -> None:
        assert self._process is not None, "started before the reader"
        assert self._process.stdout is not None, "opened as a pipe"
        for line in self._process.stdout:
            self._hear(line)


class Program(Client):
    """A client that runs `module` on a lab host."""

    def __init__(
        self,
        lab: Lab,
        host: str,
        module: ModuleType,
        argument: str,
        hear: Callable[[str], None],
        python: Sequence[str] = ("python3",),
    ) -> None:
        command = lab.command("exec", lab.named(host), "--", *python, "-uc", text_of(module), argument)
        psql = f"./run lab --lab {lab.name} exec {lab.named(host)} -- psql service=writer"
        hint = f"Read its standard error, and try {psql}"
        super().__init__(f"{module.__name__} on {host}", command, hear, hint)
