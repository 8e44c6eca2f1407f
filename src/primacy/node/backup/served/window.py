"""The recovery window as the record of who served when narrows it, and that record for operators. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from math import ceil
from typing import Any

from primacy.node.backup.restore.times import US, from_seconds, show
from primacy.node.backup.served.periods import Served
from primacy.node.backup.wal_gaps import Restorable

SHOWN = 10  # periods


def narrowed(window: Restorable, served: Served) -> Restorable:
    """Cut off the times at both ends at which another server had the clients. Times stay whole seconds."""
    earliest = window.earliest
    latest = window.latest
    if earliest is None or latest is None:
        return window

    spans = [
        (period, until_us) for period, until_us in served.spans() if served.publisher_at(period.since_us)
    ]
    for period, until_us in spans:
        if period.since_us <= from_seconds(earliest) < (until_us or 1 << 63):
            earliest = ceil(until_us / US) if until_us else latest + 1
    for period, until_us in reversed(spans):
        if period.since_us <= from_seconds(latest) < (until_us or 1 << 63):
            latest = (period.since_us - 1) // US
    return (
        replace(window, earliest=earliest, latest=latest)
        if earliest <= latest
        else Restorable(None, None, ())
    )


def fields(served: Served, since_us: int = 0) -> list[dict[str, Any]]:
    """Return the periods that end after `since_us`, as JSON."""
    return [
        {
            "since": show(period.since_us),
            "until": show(until_us) if until_us else None,
            "cluster": period.cluster or None,
            "generation": period.generation if period.stanza and period.is_certain else None,
            "timeline": period.timeline or None,
            "source_of": list(period.databases),
            "is_certain": period.is_certain,
            "is_here": period.is_certain and period.stanza == served.stanza,
        }
        for period, until_us in served.spans()
        if until_us is None or until_us > since_us
    ]


def lines(periods: Sequence[Mapping[str, Any]]) -> Iterator[str]:
    """Describe the result of `fields`, unless these backups have all times."""
    if all(period["is_here"] for period in periods):
        return

    yield "who had the clients, and so whose backups have that time:"
    for period in periods[-SHOWN:]:
        if not period["is_certain"]:
            who = "not recorded, so a restore warns"
        elif period["cluster"] is None:
            who = f"the source of the migration of {', '.join(period['source_of'])}"
        else:
            who = f"{period['cluster']}, generation {period['generation']}"
        here = " (these backups)" if period["is_here"] else ""
        yield f"  from {period['since']} to {period['until'] or 'now'}: {who}{here}"
