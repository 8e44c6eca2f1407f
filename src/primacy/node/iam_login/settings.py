"""The verifier's settings, which the role iam_login writes."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True, slots=True)
class Settings:
    """The issuers that are trusted, and the principals that may log in."""

    cluster: str
    issuers: Mapping[str, str]  # URL → account ID
    principals: Mapping[str, Sequence[str]]  # role → ARNs, with the wildcards * and ?
    keys_endpoint_url: str = ""  # empty: each issuer's own URL
    partner: str = ""  # its tokens are valid too, because clients follow the writer across regions

    @classmethod
    def read(cls, file: Path) -> Settings:
        return cls(**json.loads(file.read_bytes()))
