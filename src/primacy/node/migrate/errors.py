"""The error of a migration."""

from __future__ import annotations


class MigrationFailed(Exception):
    """A step failed or was refused. `code` names the kind of failure for programs."""

    def __init__(self, code: str, message: str, hint: str) -> None:
        super().__init__(message)
        self.code, self.message, self.hint = code, message, hint

    def fields(self) -> dict[str, str]:
        return {"code": self.code, "message": self.message, "hint": self.hint}
