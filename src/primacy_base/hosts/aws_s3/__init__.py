"""The program behind the extension aws_s3. It runs on the nodes, and needs only botocore."""

from __future__ import annotations


class Failed(Exception):
    """A transfer failed. The extension raises it as an SQL error with this hint and SQLSTATE."""

    def __init__(self, message: str, hint: str, sqlstate: str = "58000") -> None:
        super().__init__(message)
        self.hint, self.sqlstate = hint, sqlstate
