"""Figures that are no outage: one thing measured several times, and the table that shows them. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

HEAD = ("what", "runs", "measured")


@dataclass(frozen=True, slots=True)
class Reading:
    what: str  # with its unit last
    value: float


def by_what(readings: Iterable[Reading]) -> dict[str, list[float]]:
    """In the order of the first reading of each."""
    found: dict[str, list[float]] = {}
    for reading in readings:
        found.setdefault(reading.what, []).append(reading.value)
    return found


def pair(beside: str, without: float, with_it: float) -> tuple[Reading, ...]:
    """Transactions a second, one right after the other: a machine's speed drifts by more than they differ."""
    return (
        Reading(f"transactions without {beside}, per s", without),
        Reading(f"transactions with {beside}, per s", with_it),
        Reading(f"transactions lost to {beside}, %", 100 * (1 - with_it / without)),
    )
