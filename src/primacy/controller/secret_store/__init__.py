"""Keeps a cluster's secrets in AWS Secrets Manager (`primacy_secrets: secrets-manager`)."""

from __future__ import annotations


class Refused(Exception):
    """A step that cannot be taken. The message names the error, its object and a remedy."""

    def __init__(self, error: str, what: str, hint: str) -> None:
        super().__init__(f"{error}: {what} HINT: {hint}")
        self.error = error
