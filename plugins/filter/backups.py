"""The backups' own judgement of their window, for playbooks."""

from __future__ import annotations

from collections.abc import Callable

from ansible_collections.primacy.primacy.src.failover_agent.backup.window import parse_window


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
