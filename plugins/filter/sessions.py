"""Filters for privileged PostgreSQL sessions: their options, and the names that they can decode."""

from __future__ import annotations

from collections.abc import Callable

from ansible_collections.primacy.primacy.src.primacy_base.common.database_names import is_readable
from ansible_collections.primacy.primacy.src.primacy_base.common.session_options import options


class FilterModule:
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"is_readable_name": is_readable, "session_options": options}
