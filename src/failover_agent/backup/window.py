"""The daily window in which backups start. Playbooks load this often, so it has no dependencies."""

from __future__ import annotations

import re
from dataclasses import dataclass

DAY_S = 86400
SHORTEST_WINDOW_S = 1800
_WINDOW = re.compile(r"([01]\d|2[0-3]):([0-5]\d)-([01]\d|2[0-3]):([0-5]\d)")


@dataclass(frozen=True, slots=True)
class Window:
    """A daily period, in UTC, in which backups start."""

    opens_s: int = 0  # since midnight
    lasts_s: int = DAY_S

    def next_in(self, moment: float) -> float:
        """Return this time if it is inside the window, otherwise the window's next opening."""
        since_open = (moment - self.opens_s) % DAY_S
        return moment if since_open < self.lasts_s else moment + DAY_S - since_open


def parse_window(text: str) -> Window:
    """Parse a window such as 02:00-04:00; empty means all day. Raises ValueError."""
    if not text:
        return Window()
    found = _WINDOW.fullmatch(text)
    if not found:
        raise ValueError(f"{text!r} is not a window such as 02:00-04:00")
    opens, closes = (int(found[i]) * 3600 + int(found[i + 1]) * 60 for i in (1, 3))
    lasts = (closes - opens) % DAY_S
    if lasts < SHORTEST_WINDOW_S:
        raise ValueError(
            f"{text!r} lasts {lasts // 60} minutes, at least {SHORTEST_WINDOW_S // 60} are needed"
        )
    return Window(opens, lasts)
