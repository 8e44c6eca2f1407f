"""The results of a check: a problem with its remedy, or no answer."""

from __future__ import annotations

from dataclasses import asdict, dataclass


@dataclass(frozen=True)
class Problem:
    error: str
    object: str
    value: str
    expected: str
    remedy: str

    def fields(self) -> dict[str, str]:
        return asdict(self)


@dataclass(frozen=True)
class Unknown:
    """A check that got no answer. It never counts as a failure."""

    about: str
    why: str

    def fields(self) -> dict[str, str]:
        return asdict(self)


Finding = Problem | Unknown
