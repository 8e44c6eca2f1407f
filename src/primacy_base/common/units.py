"""Formats durations, sizes and quantities for people."""

from __future__ import annotations


def duration(seconds: float) -> str:
    """Format a duration in the largest unit of which it has at least two."""
    for unit, unit_s in (("days", 86400), ("h", 3600), ("min", 60)):
        if seconds >= 2 * unit_s:
            return f"{seconds / unit_s:.0f} {unit}"
    return f"{max(seconds, 0):.0f} s"


def size(count: float) -> str:
    """Format a number of bytes in the largest binary unit of which it has at least one."""
    for unit, unit_bytes in (("TiB", 2**40), ("GiB", 2**30), ("MiB", 2**20), ("KiB", 2**10)):
        if count >= unit_bytes:
            return f"{count / unit_bytes:.1f} {unit}"
    return f"{count:.0f} B"


def quantity(count: int, noun: str) -> str:
    """Format a count with its noun, which has a regular plural."""
    return f"{count:,} {noun}{'' if count == 1 else 's'}"
