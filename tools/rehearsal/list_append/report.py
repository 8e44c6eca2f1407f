"""The totals and the verdict of a run, as text."""

from __future__ import annotations

import time
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import groupby, pairwise

from rehearsal.list_append.history import WRITER, Anomaly, History

SHOWN = 3  # anomalies of each kind


def clock(moment: float) -> str:
    return time.strftime("%T", time.localtime(moment))


def line(anomaly: Anomaly) -> str:
    return f"{clock(anomaly.at)} {anomaly.kind}: {anomaly.evidence}"


def totals(history: History) -> Iterator[str]:
    operations = history.operations
    commits = sorted((one for one in operations if one.is_commit), key=lambda one: one.ended)
    reads = [one for one in operations if one.kind == "read" and not one.error]
    events = Counter(event.kind for event in history.events)

    minutes = (commits[-1].ended - commits[0].began) / 60
    primaries = [node for node, _ in groupby(one.node for one in commits if one.node)]
    yield (
        f"{minutes:.1f} min, {events['round']} rounds, {events['fault']} faults,"
        f" {len(primaries) - 1} changes of primary, {events['recovered']} recoveries"
    )

    by_session = Counter(one.session for one in commits)
    shares = ", ".join(f"{session} {count}" for session, count in sorted(by_session.items()))
    retried = sum(one.is_retry for one in commits)
    yield f"{len(commits)} commits acknowledged, {retried} of them to a retry: {shares}"
    yield f"{len(reads)} reads, {sum(not one.timeline for one in reads)} of them on standbys"

    times = [one.ended for one in commits if one.via == WRITER]
    pause_s = max((later - earlier for earlier, later in pairwise(times)), default=0)
    yield f"longest pause at the writer endpoint: {pause_s:.1f} s"
    for copy in history.copies:
        yield f"{copy.name}: {len(copy.received)} rows, and {len(copy.source)} at its source"


def verdict(anomalies: Sequence[Anomaly]) -> Iterator[str]:
    if not anomalies:
        yield "OK: no anomaly"

    by_kind = defaultdict(list)
    for anomaly in anomalies:
        by_kind[anomaly.kind].append(anomaly)
    for kind, found in by_kind.items():
        yield f"FAILED: {kind}: {len(found)}"
        for anomaly in found[:SHOWN]:
            yield f"  {line(anomaly)}"
