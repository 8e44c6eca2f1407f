"""Runs a program of `primacy-node`, for work that is too large for the agent, and reads its answer."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

from failover_agent.paths import NODE_PROGRAM
from primacy_base.common import programs


class NoResult(Exception):
    """The program has answered with an error, or not at all. The text says why."""


def ask(
    *arguments: str,
    stall: programs.Stall,
    stdin: str = "",
    user: str | None = None,
    on_line: Callable[[str], None] | None = None,
) -> dict[str, Any]:
    """Return the program's answer. `on_line` receives its progress. Raises NoResult and TookTooLong."""
    argv = (NODE_PROGRAM, *arguments)
    try:
        done = programs.run(argv, timeout_s=stall, stdin=stdin, user=user, on_line=on_line, keeps_output=True)
    except OSError as error:
        raise NoResult(str(error)) from error

    try:
        answer = dict(json.loads(done.out))
    except ValueError:
        raise NoResult(done.error_line()) from None
    if not done.ok:
        raise NoResult(answer["message"])
    return answer
