"""Waits for a condition, always with a time limit. For work that grows with the data, see `progress`."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable, Iterator
from typing import TypeVar

T = TypeVar("T")


def poll(timeout_s: float, every_s: float = 0.01) -> Iterator[float]:
    """Yield the remaining time every `every_s`. The last value, zero or less, comes after the timeout."""
    end = now() + timeout_s
    while True:
        left = end - now()
        yield left
        if left <= 0:
            return
        time.sleep(min(every_s, left))


def wait_until(condition: Callable[[], T], timeout_s: float, every_s: float = 0.1) -> T | None:
    """Return the first true result of `condition`, or None after the timeout."""
    return next(filter(None, (condition() for _ in poll(timeout_s, every_s))), None)


def call_with_retry(
    call: Callable[[], T], is_transient: Callable[[Exception], object], timeout_s: float, every_s: float = 1.0
) -> T:
    """Return the result of `call`, which is repeated after transient errors until the timeout."""
    for left in poll(timeout_s, every_s):
        try:
            return call()
        except Exception as error:
            if left <= 0 or not is_transient(error):
                raise
    raise AssertionError("poll ends with a value of zero or less")


@contextlib.contextmanager
def deadline(timeout_s: float, then: Callable[[], object]) -> Iterator[None]:
    """Call `then` from another thread if the block takes longer than `timeout_s`, which may be infinite."""
    timer = threading.Timer(min(timeout_s, threading.TIMEOUT_MAX), then)
    timer.daemon = True
    timer.start()
    try:
        yield
    finally:
        timer.cancel()


def now() -> float:
    """Return a time that advances while the host is suspended. A controller on macOS has no such clock."""
    return time.clock_gettime(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))
