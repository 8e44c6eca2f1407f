"""Polling and sleeping for the fault tests."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TypeVar

from rehearsal.errors import WaitTimedOut

T = TypeVar("T")


def wait_for(what: str, look: Callable[[], T | None], timeout_s: float, every_s: float = 0.2) -> T:
    """Poll `look` until it returns a true value, and return that; raise WaitTimedOut after `timeout_s`."""
    deadline = time.monotonic() + timeout_s
    while True:
        if seen := look():
            return seen
        if time.monotonic() > deadline:
            raise WaitTimedOut(
                f"waited {timeout_s:g} s for {what}",
                hint="Check ./run ctl status, and the journal of failover-agent on the nodes.",
            )
        time.sleep(every_s)  # the condition is on other hosts, which cannot notify us


def wait_until(moment: float, every_s: float = 0.2) -> None:
    """Sleep until the Unix time `moment`."""
    left_s = max(0.0, moment - time.time())
    wait_for("the deadline", lambda: time.time() >= moment, left_s + 5, every_s=every_s)
