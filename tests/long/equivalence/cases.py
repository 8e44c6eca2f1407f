"""The cases of the equivalence test, as a seed chooses and orders them."""

from __future__ import annotations

import random
from dataclasses import dataclass

from tests.long.equivalence import drift, settings
from tests.long.equivalence.settings import Change

SETTINGS_CHOSEN = 30
DRIFT_CHOSEN = 20


@dataclass(frozen=True, slots=True)
class Case:
    name: str
    make: Change
    needs_change: bool = True
    reported_as: str = ""  # a text in the drift that `plan` lists


SETTINGS = [Case(f"setting-{name}", make) for name, make in settings.SETTINGS.items()]
DRIFT = [
    *(Case(f"drift-{name}", make) for name, make in drift.MENDED.items()),
    *(Case(f"drift-{name}", make, needs_change=False) for name, make in drift.TOLERATED.items()),
    *(Case(f"drift-{name}", make, False, text) for name, (make, text) in drift.REPORTED.items()),
]


def chosen_by(seed: int, *, takes_all: bool = False) -> list[Case]:
    """Drift that stays comes last: it may keep its part due, which would hide what the probe misses there."""
    chance = random.Random(seed)  # noqa: S311  # seeded
    chosen = chance.sample(SETTINGS, SETTINGS_CHOSEN) + chance.sample(DRIFT, DRIFT_CHOSEN)
    shuffled = chance.sample(SETTINGS + DRIFT, len(SETTINGS + DRIFT))
    cases = [case for case in shuffled if takes_all or case in chosen]
    return sorted(cases, key=lambda case: bool(case.reported_as))
