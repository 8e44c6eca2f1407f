"""The tag with which `primacy replace --volume-gib` keeps new volumes from following an old one's size."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from .ownership import tag_of

TAG = "primacy:shrink-gib"


def tag_value(from_gib: int, to_gib: int) -> str:
    return f"{from_gib} to {to_gib}"


def size_for_copies_gib(volume: Mapping[str, Any]) -> int:
    """Return the size that the other nodes' volumes need. The tag lapses when the volume grows again."""
    sizes = re.fullmatch(r"(\d+) to (\d+)", tag_of(volume, TAG))
    return int(sizes[2] if sizes and int(sizes[1]) == volume["Size"] else volume["Size"])
