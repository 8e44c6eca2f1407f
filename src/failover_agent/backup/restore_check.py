"""Which moment a restore is tried with, and whether what came back is what the cluster had then. Pure."""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence
from math import ceil, floor

from failover_agent.backup.markers import Row
from failover_agent.backup.wal_gaps import Restorable
from failover_agent.errors import ProofRefused
from failover_agent.restore import times

DRAWS = 20


def show(seconds: float) -> str:
    return times.show(times.from_seconds(seconds))


def span(found: Restorable, rows: Sequence[Row]) -> tuple[int, int]:
    """From when to when a restore can be compared: the copy must have a marker (`differences`).

    Raises ProofRefused.
    """
    if found.earliest is None or found.latest is None:
        raise _refused("there is no backup", "one that is some minutes old")
    begins, ends = ceil(max([found.earliest, *(row.at for row in rows[1:2])])), floor(found.latest)
    if len(rows) < 2 or begins >= ends:
        raise _refused(f"the first backup ended at {show(found.earliest)}", "some minutes of WAL since then")
    return begins, ends


def refuse_what_cannot_be_compared(found: Restorable, rows: Sequence[Row], moment: float) -> None:
    """Raises ProofRefused."""
    begins, ends = span(found, rows)
    if not begins <= moment <= ends:
        raise _refused(f"it cannot be tried for {show(moment)}", f"{show(begins)} to {show(ends)}")


def choose(
    found: Restorable, rows: Sequence[Row], chance: random.Random, is_planned: Callable[[float], bool]
) -> float:
    """A random second that the planner accepts, or else the latest. Raises ProofRefused."""
    begins, ends = span(found, rows)
    drawn = (chance.randint(begins, ends) for _ in range(DRAWS))
    return next((at for at in drawn if found.gap_at(at) is None and is_planned(at)), ends)


def differences(there: Sequence[Row], restored: Sequence[Row], moment: float) -> str:
    """Between the ledger of the cluster and that of its copy; empty: none.

    A row is committed a moment after its time was taken, so the last one before `moment` may be in it or not.
    """
    before = [row for row in there if row.at <= moment]
    missing = sorted(set(before[:-1]) - set(restored), key=lambda row: row.at)
    later = [row for row in restored if row.at > moment]
    oldest = there[0].at if there else moment  # the cluster removes them in time
    strange = [row for row in restored if oldest <= row.at <= moment and row not in set(before)]
    told = [
        f"{len(rows)} rows of the ledger {what}, the first of {show(rows[0].at)}"
        for rows, what in (
            (missing, "are missing in the copy"),
            (later, "are in the copy and were committed after the moment"),
            (strange, "are in the copy and not in the cluster"),
        )
        if rows
    ]
    return "; ".join([*told, *(["the ledger has no row from before the moment"] if not before else [])])


def _refused(why: str, expected: str) -> ProofRefused:
    return ProofRefused.about("proof of the backups", value=why, expected=expected, hint=ProofRefused.remedy)
