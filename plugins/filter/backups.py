"""Filter that validates the backup window with the backup code's own parser."""

from __future__ import annotations

from collections.abc import Callable

from ansible_collections.primacy.primacy.src.failover_agent.backup.window import parse_window


def window_complaint(window: object) -> str:
    """Return the error in a backup window, or an empty string if it is valid."""
    try:
        parse_window(str(window or ""))
    except ValueError as error:
        return str(error)
    return ""


class FilterModule:
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"window_complaint": window_complaint}
