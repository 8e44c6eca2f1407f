"""The backups' own judgement of their window, for playbooks."""

from __future__ import annotations

import sys
from collections.abc import Callable
from pathlib import Path

# The source of this release, whatever else is installed: it comes with playbooks and roles.
SOURCE = str(Path(__file__).resolve().parents[2] / "src")
sys.path.insert(0, SOURCE)
try:
    from failover_agent.backup.window import parse_window
finally:
    sys.path.remove(SOURCE)


def window_complaint(window: object) -> str:
    """What is wrong with a time of day in which backups shall begin; empty when nothing."""
    try:
        parse_window(str(window or ""))
    except ValueError as error:
        return str(error)
    return ""


class FilterModule:
    """What Ansible looks for in this file."""

    def filters(self) -> dict[str, Callable[..., object]]:
        """Names as templates use them."""
        return {"window_complaint": window_complaint}
