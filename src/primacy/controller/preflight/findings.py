"""The results of a check: a problem with its remedy, or no answer."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Problem:
    error: str
    object: str
    value: str
    expected: str
    remedy: str


@dataclass(frozen=True)
class Unknown:
    """A check that got no answer. It never counts as a failure."""

    about: str
    why: str


Finding = Problem | Unknown
