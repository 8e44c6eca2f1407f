"""The frame of the programs that plugins/action/controller.py runs."""

from __future__ import annotations

import json
import sys
from collections.abc import Callable

from primacy.common.errors import Failure


def run(main: Callable[..., object]) -> None:
    """Call `main` with the fields of the JSON object on standard input, and print its result as JSON.

    A Failure, or a group of them, is written to standard error with its notes, and the exit status is 1.
    """
    try:
        json.dump(main(**json.load(sys.stdin)), sys.stdout)
    except (Failure, ExceptionGroup) as error:
        failures = getattr(error, "exceptions", [error])
        sys.exit("\n".join([*map(str, failures), *getattr(error, "__notes__", ())]))
