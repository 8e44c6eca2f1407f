"""The frame of the programs that plugins/action/controller.py runs."""

from __future__ import annotations

import gc
import json
import sys
from collections.abc import Callable

from primacy.common.errors import Failure


def run(main: Callable[..., object]) -> None:
    """Call `main` with the fields of the JSON object on standard input, and print its result as JSON.

    A Failure, or a group of them, is written to standard error with its notes, and the exit status is 1.
    """
    # The SDK's models are many objects and no garbage. Scanning them took a third of a short program's time.
    gc.freeze()
    gc.set_threshold(100_000)
    try:
        json.dump(main(**json.load(sys.stdin)), sys.stdout)
    except (Failure, ExceptionGroup) as error:
        failures = getattr(error, "exceptions", [error])
        sys.exit("\n".join([*map(str, failures), *getattr(error, "__notes__", ())]))
    gc.freeze()  # Python collects once more when it exits
