"""Filter for the options of privileged PostgreSQL sessions."""

from __future__ import annotations

from collections.abc import Callable

from ansible_collections.primacy.primacy.src.primacy_base.common.session_options import options


class FilterModule:
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"session_options": options}
