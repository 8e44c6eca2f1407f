"""The error of a migration."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from primacy_base.common.errors import Failure


class MigrationFailed(Failure):
    """A step failed or was refused. An error of PostgreSQL has the name of its class in psycopg."""

    @classmethod
    def of_record(cls, record: Mapping[str, Any]) -> MigrationFailed:
        """Return the error of a stored problem or result. The record's other fields are its `answer`."""
        error = cls(record["code"], record["message"], record["hint"])
        error.answer = {key: value for key, value in record.items() if key not in ("ok", *error.problem())}
        return error

    def problem(self) -> dict[str, str]:
        """Return the fields in which every release stores it."""
        return {"code": self.name, "message": self.message, "hint": self.hint}
