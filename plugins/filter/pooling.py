"""Filters for the pgpool and pgbouncer roles."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ansible_collections.primacy.primacy.plugins.filter.declared import refusing
from ansible_collections.primacy.primacy.src.primacy_base.inventory import pooler_hba, pooling


class FilterModule:
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        return {
            "pool_children": pooling.children,
            "pool_backlog": pooling.backlog_multiplier,
            "pgpool_lines": refusing(pooling.pgpool_lines),
            "pgpool_splits": refusing(pooling.pgpool_splits),
            "pgpool_splits_by_default": pooling.pgpool_splits_by_default,
            "pgpool_user_redirects": refusing(pooling.pgpool_user_redirects),
            "pgbouncer_lines": refusing(pooling.pgbouncer_lines),
            "pooler_hba_lines": refusing(pooler_hba.lines),
            "pooler_hba_delegated": refusing(pooler_hba.delegated),
            "pooler_hba_warnings": refusing(pooler_hba.warnings),
            "pgpool_warnings": refusing(pooling.pgpool_warnings),
        }
