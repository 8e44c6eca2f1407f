"""Validates inventory variables, and renders them as PostgreSQL reads them.

Filter plugins import it as a part of the collection, so it uses relative imports and only
packages that Ansible needs too.
"""

from __future__ import annotations

from ..common.errors import Failure


class Refused(Failure, ValueError):
    """A declared value is invalid. The message gives the variable, its value and the correction."""
