"""What the roles of poolers compute."""

from __future__ import annotations

from collections.abc import Callable
from functools import wraps
from typing import Any

from ansible.errors import AnsibleFilterError
from ansible_collections.primacy.primacy.src.primacy.inventory import Refused, pooling


def told(lines: Callable[..., list[str]]) -> Callable[..., list[str]]:
    """Ansible shows the message of its own errors alone."""

    @wraps(lines)
    def asked(*words: Any) -> list[str]:
        try:
            return lines(*words)
        except Refused as refused:
            raise AnsibleFilterError(str(refused)) from refused

    return asked


class FilterModule:
    """What Ansible looks for in this file."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        """Names as templates use them."""
        return {
            "pool_children": pooling.children,
            "pool_backlog": pooling.backlog_multiplier,
            "pgpool_lines": told(pooling.pgpool_lines),
            "pgbouncer_lines": told(pooling.pgbouncer_lines),
        }
