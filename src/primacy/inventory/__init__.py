"""Validates inventory variables, and renders them as PostgreSQL reads them.

Filter plugins import it as a part of the collection, so it uses relative imports and no other package.
"""

from __future__ import annotations


class Refused(ValueError):
    """What was declared cannot work. The message names it, its value and what to write."""

    def __init__(self, name: str, what: str, hint: str) -> None:
        super().__init__(f"{name}: {what} HINT: {hint}")
