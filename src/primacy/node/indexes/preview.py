"""The long part of the check, which a standby does while its primary still serves.

It leaves its verdicts to the check behind the gate, and finds what would keep that gate closed.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import partial

import psycopg
from psycopg import errors

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.errors import PostgresFailed
from primacy.node.indexes import check, inspection
from primacy.node.indexes.suspects import Index, Partition, Suspects
from primacy.node.indexes.verdicts import Verdict, Verdicts, current_lsn

ATTEMPTS = 3  # of a statement that replay cancels
CONFLICTS = (errors.SerializationFailure, errors.DeadlockDetected)
_WAS_DROPPED = "SELECT WHERE to_regclass(%s) IS NULL"


@dataclass(frozen=True, slots=True)
class Preview:
    right: list[Index] = field(default_factory=list)
    to_rebuild: list[Index] = field(default_factory=list)  # wrong, or of a kind that cannot be verified
    without_amcheck: list[Index] = field(default_factory=list)  # their database lacks the extension
    obstacles: list[str] = field(default_factory=list)


def take(plan: PostgresPlan, found: Suspects) -> Preview:
    """Raises PostgresFailed, whose cause is one of CONFLICTS if replay has canceled every attempt."""
    preview = Preview()
    verdicts = Verdicts(plan)
    for index in found.indexes:
        _repeated(plan, index, partial(_judge, index, verdicts, preview))
    for partition in found.partitions:
        _repeated(plan, partition, partial(_look_for_strays, partition, preview))
    verdicts.save()
    return preview


def _judge(index: Index, verdicts: Verdicts, preview: Preview, session: inspection.Inspection) -> None:
    lsn = current_lsn(session.connection)
    is_known = not index.is_verifiable or session.has_amcheck
    is_right = index.is_verifiable and session.has_amcheck and session.is_right(index)
    if not is_right and session.has_duplicates(index):
        preview.obstacles.append(check.duplicates_in(index))

    if is_known:
        verdicts.add(index.build, Verdict(is_right, lsn))
        (preview.right if is_right else preview.to_rebuild).append(index)
    else:
        preview.without_amcheck.append(index)


def _look_for_strays(partition: Partition, preview: Preview, session: inspection.Inspection) -> None:
    if session.has_strays(partition):
        preview.obstacles.append(check.strays_in(partition))


def _repeated(
    plan: PostgresPlan, suspect: Index | Partition, work: Callable[[inspection.Inspection], None]
) -> None:
    """Give each attempt a session of its own, because a conflict may end that."""
    for left in reversed(range(ATTEMPTS)):
        try:
            with inspection.opened(plan, suspect.database) as session, _unless_dropped(session, suspect):
                work(session)
            return
        except PostgresFailed as error:
            if not left or not isinstance(error.__cause__, CONFLICTS):
                raise


@contextlib.contextmanager
def _unless_dropped(session: inspection.Inspection, suspect: Index | Partition) -> Iterator[None]:
    try:
        yield
    except psycopg.Error:
        if (
            session.connection.closed
            or not session.connection.execute(_WAS_DROPPED, (suspect.name,)).rowcount
        ):
            raise
