"""Run work in the background: on threads in production, replaceable in tests."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Protocol

Work = Callable[[], None]

STACK_BYTES = 2 << 20  # with 1 MiB, deeply nested JSON crashes Python 3.13 instead of raising RecursionError


def use_small_stacks() -> None:
    """Give this process's later threads less than 8 MiB each. Strict overcommit counts unused stack too."""
    threading.stack_size(STACK_BYTES)


class Workers(Protocol):
    def start(self, name: str, work: Work) -> None:
        """Run `work` in the background."""

    def all(self, works: Sequence[Work]) -> None:
        """Run all of `works`, in parallel if possible, and wait for them to finish."""


class Threads:
    """Daemon threads, so that the process can exit while one is blocked in a call."""

    def start(self, name: str, work: Work) -> None:
        threading.Thread(target=work, name=name, daemon=True).start()

    def all(self, works: Sequence[Work]) -> None:
        if len(works) < 2:
            for work in works:
                work()
            return
        with ThreadPoolExecutor(max_workers=len(works), thread_name_prefix="parallel") as pool:
            for done in [pool.submit(work) for work in works]:
                done.result()
