"""Pairs a cluster with its partner in another region (docs/how-to/second-region.md)."""

from __future__ import annotations

from typing import Any

import boto3
from botocore.config import Config

# The partner's region may be down, which must not hold up a run for long.
BRIEF = Config(connect_timeout=4, read_timeout=8, retries={"total_max_attempts": 2, "mode": "standard"})
PATIENT = Config(connect_timeout=10, read_timeout=20, retries={"total_max_attempts": 5, "mode": "standard"})


class Refused(Exception):
    """The two clusters cannot be paired as the inventory asks."""

    def __init__(self, what: str, hint: str) -> None:
        super().__init__(f"PartnerRefused: {what}. HINT: {hint}.")


def client(service: str, region: str, config: Config = PATIENT) -> Any:
    return boto3.client(service, region_name=region, config=config)  # type: ignore[call-overload]
