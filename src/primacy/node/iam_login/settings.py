"""The verifier's settings, which the role iam_login writes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Settings:
    """The issuers that are trusted, and the principals that may log in."""

    cluster: str
    issuers: Mapping[str, str]  # URL → account ID
    principals: Mapping[str, Sequence[str]]  # role → ARNs, with the wildcards * and ?
    keys_endpoint_url: str = ""  # empty: each issuer's own URL
    partner: str = ""  # its tokens are valid too, because clients follow the writer across regions
