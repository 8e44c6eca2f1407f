"""A filter that reads the maintenance window with the nodes' own parser."""

from __future__ import annotations

from collections.abc import Callable

from ansible_collections.primacy.primacy.src.primacy_base.common.window import window_text


class FilterModule:
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"window_text": window_text}
