"""The source of a clone: a backup or the primary."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Source:
    backup: str  # its label; empty: the primary
    because: str
