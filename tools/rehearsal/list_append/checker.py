"""Find the anomalies of a history. An unusable history raises, and never passes.

Nothing is excused: a commit counts once a client was given a success, by whatever road. Lists only grow, so
every list that anyone has seen must be a prefix of the final one.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Iterator

from rehearsal.clients.history import Ack, double
from rehearsal.errors import UnusableHistory
from rehearsal.list_append.history import POOL, WRITER, Anomaly, History, Operation

# Of seconds in which others committed. TCP's retransmissions after the longest fault need less than half.
HUNG_S = 60
SHOWN_ROWS = 5


def check(history: History) -> list[Anomaly]:
    """Return the anomalies in the order of time. Raises UnusableHistory."""
    _require_usable(history)
    finders = (_lost, _unrequested, _two_writers, _stale, _discarded, _hung, _unequal_copies)
    found = [anomaly for find in finders for anomaly in find(history)]
    return sorted([*found, *history.observed], key=lambda anomaly: anomaly.at)


def serving_seconds(operations: Iterable[Operation]) -> list[int]:
    """Return the seconds in which the writer endpoint acknowledged a commit, in order."""
    return sorted({int(one.ended) for one in operations if one.is_commit and one.via == WRITER})


def _require_usable(history: History) -> None:
    def refuse(why: str) -> None:
        raise UnusableHistory(f"the history proves nothing: {why}", hint="See the run's operations.jsonl.")

    operations = history.operations
    if not any(one.is_commit for one in operations):
        refuse("no commit was acknowledged")
    if not history.lists:
        refuse("the final lists are missing")
    if silent := set(history.sessions) - {one.session for one in operations if not one.error}:
        refuse(f"these sessions never succeeded: {', '.join(sorted(silent))}")
    if any(one.ended < one.began for one in operations):
        refuse("an operation ended before it began")

    attempts = Counter(one.element for one in operations if one.kind == "append")
    if repeated := [element for element, count in attempts.items() if count > 1]:
        refuse(f"two attempts have the element {repeated[0]}")
    if empty := [copy.name for copy in history.copies if not copy.source]:
        refuse(f"the source of {empty[0]} has no rows")


def _is_kept(commit: Operation, history: History) -> bool:
    return history.applied.get(commit.request) in history.lists.get(commit.key, ())


def _lost(history: History) -> Iterator[Anomaly]:
    for one in history.operations:
        if one.is_commit and not _is_kept(one, history):
            what = "the retry of request" if one.is_retry else "request"
            yield _anomaly("lost-commit", one, f"{what} {one.request} was acknowledged")


def _unrequested(history: History) -> Iterator[Anomaly]:
    """Yield the elements that are there twice, or that no request accounts for."""
    counts = Counter(element for elements in history.lists.values() for element in elements)
    for element in counts - Counter(set(history.applied.values())):
        yield Anomaly("unrequested-element", _end_of(history), f"element {element}")


def _two_writers(history: History) -> Iterator[Anomaly]:
    commits = {one.element: one for one in history.operations if one.is_commit and one.timeline}
    acks = [
        Ack(one.via, one.element, one.began, one.ended, one.node, one.timeline) for one in commits.values()
    ]
    for ack in double(acks):
        yield _anomaly("two-writers", commits[ack.id], "it began after another primary's first commit")


def _stale(history: History) -> Iterator[Anomaly]:
    """Yield the answers of a primary or a writer's endpoint that lack a commit from before they began."""
    kept = (one for one in history.operations if one.is_commit and _is_kept(one, history))
    later = deque(sorted(kept, key=lambda one: one.ended))
    committed: dict[int, set[int]] = defaultdict(set)

    for one in sorted(filter(_must_be_current, history.operations), key=lambda one: one.began):
        while later and later[0].ended < one.began:
            commit = later.popleft()
            committed[commit.key].add(history.applied[commit.request])

        lowest = min(one.lists, default=0)
        keys = [key for key in committed if key >= lowest] if one.kind == "read" else [one.key]
        missing = [element for key in keys for element in committed[key].difference(one.lists.get(key, ()))]
        if missing:
            yield _anomaly("stale-read", one, f"it lacks {_some(missing)}")


def _must_be_current(one: Operation) -> bool:
    return bool(one.node) and (one.timeline > 0 or one.via in (WRITER, POOL))


def _discarded(history: History) -> Iterator[Anomaly]:
    """Yield the answers with a list that the final one does not continue. Lost commits count only once."""
    for one in history.operations:
        if one.is_commit and not _is_kept(one, history):
            continue
        for key, seen in one.lists.items():
            final = history.lists.get(key, ())
            if list(final[: len(seen)]) != list(seen):
                gone = set(seen).difference(final)
                what = _some(gone) if gone else "another order"
                yield _anomaly("discarded-read", one, f"it saw {what} in the list {key}")
                break


def _hung(history: History) -> Iterator[Anomaly]:
    if not history.can_reset:
        return

    seconds = serving_seconds(history.operations)
    for one in history.operations:
        served_s = bisect_right(seconds, one.ended) - bisect_left(seconds, one.began)
        if served_s >= HUNG_S:
            yield _anomaly("hung-session", one, f"no answer while others committed for {served_s} s")


def _unequal_copies(history: History) -> Iterator[Anomaly]:
    for copy in history.copies:
        if missing := copy.source - copy.received - copy.optional:
            evidence = f"{copy.name} lacks {len(missing)} of {len(copy.source)} rows: {_some(missing)}"
            yield Anomaly("copy-lacks-rows", _end_of(history), evidence)
        if extra := copy.received - copy.source:
            evidence = f"{copy.name} has {len(extra)} rows that its source has not: {_some(extra)}"
            yield Anomaly("copy-has-extra-rows", _end_of(history), evidence)


def _anomaly(kind: str, one: Operation, what: str) -> Anomaly:
    role = f"timeline {one.timeline}" if one.timeline else "a standby"
    server = f", on {one.node} ({role})" if one.node else ""
    return Anomaly(kind, one.began, f"{one.session} through {one.via}{server}: {what}")


def _some(rows: Iterable[int]) -> str:
    ordered = sorted(rows)
    return ", ".join(map(str, ordered[:SHOWN_ROWS])) + (" …" if len(ordered) > SHOWN_ROWS else "")


def _end_of(history: History) -> float:
    return max(one.ended for one in history.operations)
