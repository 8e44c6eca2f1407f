"""Validates inventory variables, and renders them as PostgreSQL reads them.

Filter plugins import it as a part of the collection, so it uses relative imports and only
packages that Ansible needs too.
"""

from __future__ import annotations


class Refused(ValueError):
    """A declared value is invalid. The message gives the variable, its value and the correction."""

    def __init__(self, name: str, what: str, hint: str) -> None:
        super().__init__(f"{name}: {what} HINT: {hint}")
