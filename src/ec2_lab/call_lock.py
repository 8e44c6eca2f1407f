"""Block the controller's API calls while a freeze copies the disks.

A call could otherwise delete a file that the saved state refers to. Killing the freeze releases the locks.
"""

from __future__ import annotations

import contextlib
import fcntl
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from ec2_lab.control import Wsgi
from ec2_lab.model import LabPaths


def exclusive(paths: LabPaths) -> contextlib.AbstractContextManager[None]:
    """Wait for calls in progress, and block new ones until the context exits."""
    return _locked(paths, fcntl.LOCK_EX)


def around(paths: LabPaths, application: Wsgi) -> Wsgi:
    def guarded(environ: dict[str, Any], start_response: Callable[..., Any]) -> Iterable[bytes]:
        with _locked(paths, fcntl.LOCK_SH):
            return application(environ, start_response)

    return guarded


@contextlib.contextmanager
def _locked(paths: LabPaths, how: int) -> Iterator[None]:
    with (paths.run / "calls.lock").open("w") as calls:
        with (paths.run / "queue.lock").open("w") as queue:  # else overlapping calls starve the freeze
            fcntl.flock(queue, fcntl.LOCK_EX)
            fcntl.flock(calls, how)
        yield
