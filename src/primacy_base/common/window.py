"""The windows in which backups, drills and maintenance start. Playbooks load it, so it imports little."""

from __future__ import annotations

import re
from dataclasses import dataclass, replace

DAY_S = 86400
SHORTEST_WINDOW_S = 1800
_DAYS = ("thursday", "friday", "saturday", "sunday", "monday", "tuesday", "wednesday")  # from 1970-01-01
_CLOCK = r"([01]?\d|2[0-3]):([0-5]\d)"
_WINDOW = re.compile(rf"\s*{_CLOCK}\s*(?:[-\u2013]|to)\s*{_CLOCK}(?:\s*UTC)?\s*", re.IGNORECASE)
_WEEKLY = re.compile(r"\s*(?:([a-z]+)[.,:]?\s*)?(\d.*)")
_TWELVE_HOURS = re.compile(r"(?<![\d:])(0?[1-9]|1[0-2])(:\d\d)? ?([ap])m")
_AS_IN_RDS = re.compile(r"([a-z]+):(\d\d?:\d\d)-([a-z]+):(\d\d?:\d\d)")  # accepted if shorter than a day


@dataclass(frozen=True, slots=True)
class Window:
    """A daily or weekly period, in UTC."""

    opens_s: int = 0  # since midnight; in a weekly window, since Thursday began
    lasts_s: int = DAY_S
    every_s: int = DAY_S

    def next_in(self, moment: float) -> float:
        """Return this time if it is inside the window, otherwise the window's next opening."""
        since_open = (moment - self.opens_s) % self.every_s
        return moment if since_open < self.lasts_s else moment + self.every_s - since_open

    def opened_at(self, moment: float, late_s: float = 0) -> int | None:
        """Return when the window opened, or None if it closed more than `late_s` before this time."""
        since_open = (int(moment) - self.opens_s) % self.every_s
        return int(moment) - since_open if since_open < self.lasts_s + late_s else None

    def count_between(self, since: float, until: float) -> int:
        """Return how many windows opened after `since`, and have closed by `until`."""
        first = (since - self.opens_s) // self.every_s
        last = (until - self.lasts_s - self.opens_s) // self.every_s
        return max(int(last - first), 0)


def window_text(value: object) -> str:
    """Return an inventory's window as text, which is empty for null and for `none` or `off` in any case."""
    text = str(value or "")
    return "" if text.strip().lower() in ("none", "off") else text


def parse_window(text: str) -> Window:
    """Parse a window such as 02:00-04:00; empty means all day. Raises ValueError."""
    if not text:
        return Window()
    match = _WINDOW.fullmatch(text)
    if not match:
        raise ValueError(f"{text!r} is not a window such as 02:00-04:00")

    opens = int(match[1]) * 3600 + int(match[2]) * 60
    closes = int(match[3]) * 3600 + int(match[4]) * 60
    lasts = (closes - opens) % DAY_S
    if lasts < SHORTEST_WINDOW_S:
        raise ValueError(
            f"{text!r} lasts {lasts // 60} minutes, at least {SHORTEST_WINDOW_S // 60} are needed"
        )
    return Window(opens, lasts)


def parse_weekly_window(text: str) -> Window:
    """Parse a window such as Sun 03:00-04:00; without a day it is daily. Raises ValueError."""
    text = _from_rds(text)
    match = _WEEKLY.fullmatch(_TWELVE_HOURS.sub(_of_24_hours, text.lower()))
    day, hours = match.groups("") if match else ("", "")
    days = [i for i, name in enumerate(_DAYS) if len(day) >= 3 and f"{name}s".startswith(day)]
    if not _WINDOW.fullmatch(hours) or (day and not days):
        raise ValueError(f"{text!r} is not a window such as Sun 03:00-04:00")

    daily = parse_window(hours)
    return replace(daily, opens_s=daily.opens_s + days[0] * DAY_S, every_s=7 * DAY_S) if days else daily


def _from_rds(text: str) -> str:
    """Rewrite sun:03:00-sun:04:00 as sun 03:00-04:00. Other text is returned as it is."""
    match = _AS_IN_RDS.fullmatch(text.strip().lower())
    names = [name[:3] for name in _DAYS]
    if not match or match[1] not in names:
        return text

    first, opens, last, closes = match.groups()
    passes_midnight = closes.zfill(5) < opens.zfill(5)
    expected_last = names[(names.index(first) + passes_midnight) % len(names)]
    return f"{first} {opens}-{closes}" if last == expected_last else text


def _of_24_hours(match: re.Match[str]) -> str:
    hour = int(match[1]) % 12 + (12 if match[3] == "p" else 0)
    return f"{hour}{match[2] or ':00'}"
