"""What people declare in the inventory: judged, and written as PostgreSQL reads it.

For the plugins of the playbooks, so from the standard library alone.
"""

from __future__ import annotations


class Refused(ValueError):
    """What was declared cannot work. The message names it, its value and what to write."""

    def __init__(self, name: str, what: str, hint: str) -> None:
        super().__init__(f"{name}: {what} HINT: {hint}")
