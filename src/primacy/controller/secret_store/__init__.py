"""Keeps a cluster's secrets in AWS Secrets Manager (`primacy_secrets: secrets-manager`)."""

from __future__ import annotations

from primacy_base.common.errors import Failure


class Refused(Failure):
    """A step that cannot be taken."""
