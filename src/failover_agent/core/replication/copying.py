"""Where a node that needs the cluster's data got it, or is to get it."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Source:
    backup: str  # its label; empty: the primary
    because: str
