"""Filters that read the backup, drill and maintenance windows with the nodes' own parser."""

from __future__ import annotations

from collections.abc import Callable

from ansible_collections.primacy.primacy.src.primacy_base.common.window import (
    parse_weekly_window,
    parse_window,
    window_text,
)


def window_complaint(window: object, weekly: bool = False) -> str:
    """Return the error in a window, or an empty string if it is valid."""
    try:
        if window:
            (parse_weekly_window if weekly else parse_window)(str(window))
    except ValueError as error:
        return str(error)
    return ""


class FilterModule:
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"window_complaint": window_complaint, "window_text": window_text}
