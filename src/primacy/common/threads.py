"""Run work in the background: on threads in production, replaceable in tests."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Protocol

Work = Callable[[], None]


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
