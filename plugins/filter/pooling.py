"""Filters for the pgpool and pgbouncer roles."""

from __future__ import annotations

from collections.abc import Callable
from functools import wraps
from typing import Any

from ansible.errors import AnsibleFilterError
from ansible_collections.primacy.primacy.src.primacy.inventory import Refused, pooler_hba, pooling


def told(lines: Callable[..., Any]) -> Callable[..., Any]:
    """Convert Refused to AnsibleFilterError, because Ansible shows only its own errors' messages."""

    @wraps(lines)
    def asked(*words: Any, **named: Any) -> Any:
        try:
            return lines(*words, **named)
        except Refused as refused:
            raise AnsibleFilterError(str(refused)) from refused

    return asked


class FilterModule:
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        return {
            "pool_children": pooling.children,
            "pool_backlog": pooling.backlog_multiplier,
            "pgpool_lines": told(pooling.pgpool_lines),
            "pgpool_splits": told(pooling.pgpool_splits),
            "pgpool_user_redirects": told(pooling.pgpool_user_redirects),
            "pgbouncer_lines": told(pooling.pgbouncer_lines),
            "pooler_hba_lines": told(pooler_hba.lines),
            "pooler_hba_delegated": told(pooler_hba.delegated),
            "pooler_hba_warnings": told(pooler_hba.warnings),
            "pgpool_warnings": told(pooling.pgpool_warnings),
        }
