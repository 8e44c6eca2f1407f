"""The frame of the programs that plugins/action/controller.py runs."""

from __future__ import annotations

import functools
import gc
import json
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from typing import TypeVar

from primacy.controller import diff
from primacy_base.common.errors import Failure

WARNING = "[WARNING]: "  # plugins/action/controller.py shows the lines that begin with it
PROGRESS = "[PROGRESS]: "  # likewise, and it restarts the program's time limit
PROGRESS_EVERY_S = 60.0
T = TypeVar("T")


def warn(problem: Failure) -> None:
    """Report a problem that does not stop the program, once."""
    _print_once(WARNING + " ".join(str(problem).split()))


def counted(items: Iterable[T], what: str) -> Iterator[T]:
    """Yield the items of work that grows with the data, and report now and then how many are done."""
    reported_at = time.monotonic()
    for count, item in enumerate(items, 1):
        if time.monotonic() - reported_at >= PROGRESS_EVERY_S:
            reported_at = time.monotonic()
            print(f"{PROGRESS}{count} {what}", file=sys.stderr, flush=True)
        yield item


@functools.cache
def _print_once(line: str) -> None:
    print(line, file=sys.stderr)


def run(main: Callable[..., object]) -> None:
    """Call `main` with the fields of the JSON object on standard input, and print its result as JSON.

    A Failure, or a group of them, is written to standard error with its notes, and the exit status is 1.
    """
    # The SDK's models are many objects and no garbage. Scanning them took a third of a short program's time.
    gc.freeze()
    gc.set_threshold(100_000)
    try:
        result = main(**json.load(sys.stdin))
        json.dump(result | diff.take() if isinstance(result, dict) else result, sys.stdout)
    except (Failure, ExceptionGroup) as error:
        failures = getattr(error, "exceptions", [error])
        sys.exit("\n".join([*map(str, failures), *getattr(error, "__notes__", ())]))
    gc.freeze()  # Python collects once more when it exits
