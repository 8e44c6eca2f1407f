"""Filters that render postgresql_iam_logins for PostgreSQL, the poolers and the verifier."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ansible_collections.primacy.primacy.plugins.filter.declared import refusing
from ansible_collections.primacy.primacy.src.primacy_base.inventory import iam_logins


class FilterModule:
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        return {
            "iam_hba_lines": refusing(iam_logins.hba_lines),
            "iam_networks": refusing(iam_logins.networks),
            "iam_principals": iam_logins.principals,
            "iam_roles_rejected": refusing(iam_logins.for_poolers),
        }
