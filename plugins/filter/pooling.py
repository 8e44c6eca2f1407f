"""What the roles of poolers compute."""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import wraps
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleFilterError

# The source comes with playbooks and roles, whatever else is installed.
SOURCE = str(Path(__file__).resolve().parents[2] / "src")
sys.path.insert(0, SOURCE)
try:
    from primacy.inventory import Refused, pooling
finally:
    sys.path.remove(SOURCE)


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
