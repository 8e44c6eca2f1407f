"""Ends a module after a time, even if a volume hangs."""

from __future__ import annotations

import os
import sys
import threading
from collections.abc import Callable


def give_up_after(timeout_s: float, answer: Callable[[], object]) -> None:
    """Call `answer`, which prints the module's result, unless the module has ended by then."""

    def give_up() -> None:
        try:
            answer()
        finally:
            sys.stdout.flush()
            os._exit(1)  # an exception would not reach a thread that hangs in the kernel

    timer = threading.Timer(timeout_s, give_up)
    timer.daemon = True
    timer.start()
