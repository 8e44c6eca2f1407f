"""Input that has no effect, and whether it stops a playbook."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum

STRICT = "primacy_strict_inventory"


class Weight(Enum):
    DOUBT = "always a warning, because it may be intended"
    MISTAKE = "refused, or a warning with primacy_strict_inventory: false"
    DANGER = "always refused, because the playbook would do something other than what was asked"


@dataclass(frozen=True, slots=True)
class Finding:
    """One sentence with a hint. It never quotes a value, which may be a secret."""

    text: str
    weight: Weight = Weight.MISTAKE

    def is_refused(self, *, is_strict: bool) -> bool:
        return self.weight is Weight.DANGER or (is_strict and self.weight is Weight.MISTAKE)

    @property
    def refusal(self) -> str:
        return f"InputIgnored: {self.text}"
