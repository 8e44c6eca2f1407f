"""The error of a migration."""

from __future__ import annotations

from primacy_base.common.errors import Failure


class MigrationFailed(Failure):
    """A step failed or was refused. An error of PostgreSQL has the name of its class in psycopg."""

    def problem(self) -> dict[str, str]:
        """Return the fields in which every release stores and sends it."""
        return {"code": self.name, "message": self.message, "hint": self.hint}
