"""Polling and sleeping for the fault tests."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TypeVar

from rehearsal.errors import DeadEnd, WaitTimedOut

T = TypeVar("T")
Check = Callable[[], None]  # raises DeadEnd
CHECK_EVERY_S = 10.0  # a check may start processes, and most takeovers are over before the first


def wait_for(
    what: str,
    look: Callable[[], T | None],
    timeout_s: float,
    every_s: float = 0.2,
    check: Check = lambda: None,
) -> T:
    """Poll `look` until it returns a true value, and return that; raise WaitTimedOut after `timeout_s`.

    `look` or `check` ends the wait early by raising DeadEnd. `check` runs rarely, so it may cost more.
    """
    began = checked_at = time.monotonic()
    try:
        while not (seen := look()):
            if time.monotonic() > began + timeout_s:
                raise WaitTimedOut(
                    f"waited {timeout_s:g} s for {what}",
                    hint="Check ./run ctl status, and the journal of failover-agent on the nodes.",
                )
            if time.monotonic() >= checked_at + CHECK_EVERY_S:
                try:
                    check()
                except DeadEnd:
                    if seen := look():  # it came true since the last look
                        return seen
                    raise
                checked_at = time.monotonic()
            time.sleep(every_s)  # the condition is on other hosts, which cannot notify us
    except DeadEnd as end:
        waited_s = time.monotonic() - began
        raise DeadEnd(
            f"gave up after {waited_s:.0f} s of waiting for {what}: {end.args[0]}", hint=end.hint
        ) from end
    return seen


def wait_until(moment: float, every_s: float = 0.2) -> None:
    """Sleep until the Unix time `moment`."""
    left_s = max(0.0, moment - time.time())
    wait_for("the deadline", lambda: time.time() >= moment, left_s + 5, every_s=every_s)
