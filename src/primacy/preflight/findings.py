"""What a look has to say: a problem with its remedy, or that it learned nothing."""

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
    """We asked and got no answer. Never the same as a no."""

    about: str
    why: str

    def fields(self) -> dict[str, str]:
        return asdict(self)


Finding = Problem | Unknown
