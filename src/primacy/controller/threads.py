"""Makes a program's independent AWS calls concurrently. botocore's retries handle throttling."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

from primacy.controller import diff

AT_ONCE = 8  # a client keeps ten connections
T = TypeVar("T")
R = TypeVar("R")


def each(work: Callable[[T], R], items: Iterable[T]) -> list[R]:
    """Return the result of `work` for each item. Results and `diff`'s records keep the items' order.

    The error of the earliest item is raised, once the work that has begun has ended.
    """
    items = list(items)
    if len(items) < 2:
        return [work(item) for item in items]

    def recorded(item: T) -> tuple[R, diff.Records]:
        return work(item), diff.take()

    with ThreadPoolExecutor(AT_ONCE) as pool:
        outcomes = list(pool.map(recorded, items))
    for _, records in outcomes:
        diff.add(records)
    return [result for result, _ in outcomes]


def gather(*works: Callable[[], R]) -> list[R]:
    """Return the result of each function, like `each`."""
    return each(lambda work: work(), works)
