"""The source of a clone: a backup or the primary."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Source:
    backup: str  # the label of the copied backup; empty: the primary was copied
    because: str
