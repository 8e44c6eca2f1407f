"""A child process for an operation that may hang. The agent never waits for it.

Invariant: no method blocks. A child stuck on a volume cannot be killed, so its owner abandons and counts it.
"""

from __future__ import annotations

import contextlib
import os
import subprocess
from collections.abc import Sequence
from typing import IO

_MOST_WORDS = 4096


class Child:
    """One attempt. Raises OSError if it cannot be started, which says nothing about the probed object."""

    def __init__(self, argv: Sequence[str]) -> None:
        self._process = subprocess.Popen(
            argv,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            env={"PATH": os.environ.get("PATH", os.defpath), "LC_ALL": "C.UTF-8"},
            cwd="/",
            start_new_session=True,
        )
        if self._process.stderr is not None:
            os.set_blocking(self._process.stderr.fileno(), False)

    def status(self) -> int | None:
        """Its exit status, None while it runs."""
        return self._process.poll()

    def words(self) -> str:
        """Return its standard error. Call this once, after it has exited."""
        stderr: IO[bytes] | None = self._process.stderr
        if stderr is None or stderr.closed:
            return ""
        text = b""
        with contextlib.suppress(OSError, ValueError):
            text = stderr.read(_MOST_WORDS) or b""
        stderr.close()
        return text.decode(errors="replace").strip()

    def kill(self) -> None:
        """Send SIGKILL, which may take effect late or never."""
        with contextlib.suppress(ProcessLookupError):
            self._process.kill()
