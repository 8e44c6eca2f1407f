"""The periods in which one server had the clients. Pure.

Backups describe the database only for those times. A subscriber's lack the latest commits and the values of
all sequences, and a standby cluster takes none. Within a period, the WAL's timeline histories say the rest.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace

_GENERATION = re.compile(r"(.+)-g([2-9]|[1-9]\d+)")


def stanza_of(cluster: str, generation: int) -> str:
    return f"{cluster}-g{generation}" if generation > 1 else cluster


def split(stanza: str) -> tuple[str, int]:
    """Return the cluster and the generation."""
    match = _GENERATION.fullmatch(stanza)
    return (match[1], int(match[2])) if match else (stanza, 1)


@dataclass(frozen=True, slots=True)
class Period:
    """It lasts until the next one begins. This is a stored format."""

    since_us: int
    stanza: str  # empty: the foreign source of a migration
    timeline: int = 0  # on which it began; 0 if unknown
    is_certain: bool = True
    databases: tuple[str, ...] = ()  # those that the source served; the cluster served all others
    term: int = 0  # in a pair
    follows_partner: bool = False  # it began with a switchover or a takeover
    bucket: str = ""  # in a pair, as are the following
    kms_key: str = ""

    @property
    def cluster(self) -> str:
        return split(self.stanza)[0]

    @property
    def generation(self) -> int:
        return split(self.stanza)[1]


def in_order(periods: Iterable[Period]) -> tuple[Period, ...]:
    """Sort them. Of those that begin together, a certain one is kept."""
    ordered = sorted(periods, key=lambda period: (period.since_us, period.is_certain))
    return tuple({period.since_us: period for period in ordered}.values())


@dataclass(frozen=True, slots=True)
class Served:
    """The record, as the reader of one stanza sees it. It is empty if the clients have never moved."""

    stanza: str = ""
    periods: tuple[Period, ...] = ()
    partner: Period | None = None  # where the partner keeps its backups; its time means nothing

    def at(self, time_us: int) -> Period | None:
        return next((period for period in reversed(self.periods) if period.since_us <= time_us), None)

    def after(self, time_us: int) -> Period | None:
        """Return the next period, unless the same server only continues in it."""
        current = self.at(time_us)
        later = (period for period in self.periods if period.since_us > time_us)
        return next((period for period in later if not (current and _continues(current, period))), None)

    def has_term(self, term: int) -> bool:
        return any((period.stanza, period.term) == (self.stanza, term) for period in self.periods)

    def is_partners(self, period: Period) -> bool:
        return bool(period.stanza) and period.cluster != split(self.stanza)[0]

    def publisher_at(self, time_us: int) -> Period | None:
        """Return the period of the other generation, or of a migration's source, that has this time."""
        period = self.at(time_us)
        if period is None or period.stanza == self.stanza or self.is_partners(period):
            return None
        return period if period.is_certain else None

    def is_unknown(self, time_us: int) -> bool:
        period = self.at(time_us)
        return period is not None and not period.is_certain

    def generation_at(self, time_us: int) -> int:
        """Return the generation that had the clients; 0 if that is unknown, or none had them."""
        period = self.at(time_us)
        if period is None or not period.is_certain or not period.stanza or self.is_partners(period):
            return 0
        return period.generation

    def generation_after(self, time_us: int) -> int:
        """Return the first generation that had the clients after this time; 0 if none did."""
        later = (self.generation_at(period.since_us) for period in self.periods if period.since_us > time_us)
        return next(filter(None, later), 0)

    def of_database(self, is_among: Callable[[Iterable[str]], bool]) -> Served:
        """Return the record of one database. A migration's source served only those that it published."""
        periods = (
            period if period.stanza or is_among(period.databases) else Period(period.since_us, self.stanza)
            for period in self.periods
        )
        return replace(self, periods=tuple(periods))

    def spans(self) -> Iterator[tuple[Period, int | None]]:
        """Yield each period with its end. Those in which the same server continues are joined."""
        period = self.periods[0] if self.periods else None
        while period:
            following = self.after(period.since_us)
            yield period, following.since_us if following else None
            period = following


def _continues(period: Period, later: Period) -> bool:
    is_same = (period.stanza, period.is_certain) == (later.stanza, later.is_certain)
    return is_same and not later.follows_partner


def of_lifetimes(lifetimes: Mapping[str, tuple[int, int]], close_us: int = 0) -> list[Period]:
    """Derive periods from when each generation was created, and when its archive ends.

    Releases up to 0.3.0 recorded no switch. It is unknown who had the clients while two generations ran.
    One may still run if its end is unknown (`sys.maxsize`), or within `close_us` of the last.
    """
    last_us = max((end for _, end in lifetimes.values() if end < sys.maxsize), default=0)
    periods = []
    for edge in sorted({edge for lifetime in lifetimes.values() for edge in lifetime}):
        running = [
            stanza
            for stanza, (begin, end) in lifetimes.items()
            if begin <= edge and (edge < end or end >= last_us - close_us)
        ]
        if running:
            newest = max(running, key=lambda stanza: lifetimes[stanza][0])
            periods.append(Period(edge, newest, is_certain=len(running) == 1))
    return periods
