"""Waits that end when nothing advances, on a clock that a busy machine slows down."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Hashable, Iterable

from primacy_base.common.progress import Watch

STALLED_S = 150.0  # longer than the agents' cooldowns and back-offs, and than PostgreSQL's own timeouts
EVERY_S = 0.5
IDLE_LOAD_PER_CORE = 2.0


class LoadClock:
    """Seconds of an idle machine: they pass more slowly as more processes wait for each core."""

    def __init__(
        self, load: Callable[[], float] = lambda: os.getloadavg()[0] / (os.cpu_count() or 1)
    ) -> None:
        self._load = load
        self._read_at = time.monotonic()
        self._seconds = 0.0

    def __call__(self) -> float:
        now = time.monotonic()
        self._seconds += (now - self._read_at) / max(1.0, self._load() / IDLE_LOAD_PER_CORE)
        self._read_at = now
        return self._seconds


def comes_true(
    is_done: Callable[[], bool],
    states: Callable[[], Iterable[Hashable]] = tuple,
    stalled_s: float = STALLED_S,
    every_s: float = EVERY_S,
) -> bool:
    """Poll `is_done`. False once `states` has shown nothing new for `stalled_s`: a loop is no progress."""
    seen: set[Hashable] = set()

    def count_states() -> int:
        seen.update(states())
        return len(seen)

    watch = Watch(count_states, stalled_s=stalled_s, now=LoadClock())
    while not is_done():
        if watch.left_s() <= 0:
            return False
        time.sleep(every_s)  # the condition is on other hosts, which cannot notify us
    return True
