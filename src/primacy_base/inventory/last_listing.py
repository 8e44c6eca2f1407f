"""Keeps what EC2 last listed of a cluster, so that its hosts can be reached while EC2's API is down."""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
from pathlib import Path
from typing import Any

from ..common.files import write_durably

# They select the account. The credentials themselves are left out, because temporary ones change.
ENVIRONMENT = ("AWS_PROFILE", "AWS_DEFAULT_PROFILE", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_EC2")


def file_of(inventory: Path, cluster: str, region: str) -> Path:
    key = (str(inventory.resolve()), cluster, region, [os.environ.get(name) for name in ENVIRONMENT])
    home = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    return home / "primacy" / f"{hashlib.sha256(repr(key).encode()).hexdigest()[:32]}.listing"


def save(file: Path, listing: dict[str, Any]) -> None:
    with contextlib.suppress(OSError):  # a read-only home only loses the fallback
        file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_durably(file, json.dumps(listing, default=str))


def load(file: Path) -> dict[str, Any]:
    """Return the saved listing, which is empty if there is none."""
    try:
        return dict(json.loads(file.read_text()))
    except (OSError, ValueError):
        return {}
