"""Connect to a server that may not be up yet, without inflating the measured outage.

Attempts overlap: a packet sent before the server was up is never answered, so sequential attempts would be up
to CONNECT_S late. Fault tests send this module to lab hosts, so it may use only the standard library.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from typing import TypeVar

CONNECT_S = 2.0  # of one attempt. With less, a busy machine abandons every login that it has begun.
EVERY_S = 0.1  # between the starts of two attempts, unless one is refused

T = TypeVar("T")


async def first_of(
    attempt: Callable[[], Awaitable[T]],
    close: Callable[[T], object],
    refusals: tuple[type[Exception], ...],
    interval_s: float,
    connect_s: float = CONNECT_S,
) -> T:
    """Return the first connection that succeeds, and close any later ones.

    After one of `refusals`, the next attempt starts `interval_s` after the refused one started, or at once if
    that has passed. Other exceptions propagate.
    """
    waiting: set[asyncio.Task[T]] = set()
    began, due = 0.0, time.monotonic()
    try:
        while True:
            if time.monotonic() >= due:
                began = time.monotonic()
                due = began + EVERY_S
                waiting.add(asyncio.create_task(_in_time(attempt, connect_s)))
            for task in await _ended(waiting, due - time.monotonic()):
                waiting.discard(task)
                error = task.exception()
                if error is None:
                    return task.result()
                if isinstance(error, refusals):
                    due = min(due, began + interval_s)
                elif not isinstance(error, TimeoutError):
                    raise error
    finally:
        for task in waiting:
            task.cancel()
            task.add_done_callback(lambda late: _close_late(late, close))


async def _in_time(attempt: Callable[[], Awaitable[T]], connect_s: float) -> T:
    async with asyncio.timeout(connect_s):
        return await attempt()


async def _ended(waiting: set[asyncio.Task[T]], within_s: float) -> set[asyncio.Task[T]]:
    """Wait up to `within_s` for a task to finish, and return those that have."""
    if not waiting:
        await asyncio.sleep(max(0.0, within_s))
        return set()
    ended, _ = await asyncio.wait(waiting, timeout=max(0.0, within_s), return_when=asyncio.FIRST_COMPLETED)
    return ended


def _close_late(task: asyncio.Task[T], close: Callable[[T], object]) -> None:
    if not task.cancelled() and task.exception() is None:
        close(task.result())
