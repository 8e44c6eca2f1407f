"""Tells what a planned change of primary loses, for the commands, the playbooks and the drills. Pure.

The primary's agent has the last word: it refuses a switchover that would lose a slot, or the rows of an
unlogged table, without consent.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from .units import quantity

NAMES_SHOWN = 10


@dataclass(frozen=True, slots=True)
class SwitchoverLoss:
    slots: Sequence[str] = ()  # logical slots that no wait would bring to the successor
    synchronizing: Sequence[str] = ()  # failover slots that are not ready there yet
    unlogged_tables: Sequence[str] | None = ()  # as DATABASE.SCHEMA.TABLE; None: no node was asked
    unlogged_unknown: str = ""  # what could not be searched for them

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> SwitchoverLoss:
        """Read the JSON of `failoverctl switchover --dry-run`, or else of `status`, from any release.

        While no target is known, a slot counts if any standby lacks it.
        """
        standbys = answer.get("standbys", answer.get("members", ()))
        if answer.get("standbys") == []:  # a single node does not switch over
            return cls()

        successors = [one for one in standbys if one["name"] == answer.get("target")] or standbys
        lacking = {slot for one in successors for slot in one.get("lost_logical_slots", ())}
        awaited = lacking.intersection(answer.get("failover_slots", ()))
        return replace(
            cls.of_unlogged(answer), slots=sorted(lacking - awaited), synchronizing=sorted(awaited)
        )

    @classmethod
    def of_unlogged(cls, answer: Mapping[str, Any]) -> SwitchoverLoss:
        """Read only what concerns unlogged tables, which a single node loses to its partner too."""
        return cls((), (), answer.get("unlogged_tables"), answer.get("unlogged_unknown", ""))

    @property
    def slots_at_risk(self) -> list[str]:
        return sorted((*self.slots, *self.synchronizing))

    def unlogged_loss(self) -> str:
        """Return what needs consent, as a predicate of "the switchover"; empty if nothing does."""
        parts = []
        if self.unlogged_tables:
            parts.append(f"empties the unlogged tables {listed(self.unlogged_tables)}")
        if self.unlogged_unknown:
            others = "others" if parts else "unlogged tables"
            parts.append(f"may empty {others}, because {self.unlogged_unknown}")
        return ", and ".join(parts)

    def lines(self) -> list[str]:
        """Return a sentence for each kind of loss."""
        lines = []
        if self.slots:
            lines.append(
                f"The switchover loses the logical slots {', '.join(self.slots)}."
                " Their consumers must resynchronize."
            )
        if self.synchronizing:
            lines.append(
                f"The switchover waits for the logical slots {', '.join(self.synchronizing)}."
                " It cannot keep them unless their consumers advance."
            )
        if self.unlogged_tables is None:
            lines.append("The switchover empties all unlogged tables, if there are any.")
        elif loss := self.unlogged_loss():
            lines.append(f"The switchover {loss}.")
        return lines


def databases_query(oids: Iterable[int]) -> str:
    """Return the query for the names of these databases, without those whose drop was interrupted."""
    chosen = ",".join(str(int(oid)) for oid in oids)
    return (
        f"SELECT datname FROM pg_database WHERE oid = ANY ('{{{chosen}}}') AND datconnlimit <> -2 ORDER BY 1"  # noqa: S608  # numbers
    )


def unsearched(databases: Sequence[str]) -> str:
    """Return the value of `unlogged_unknown` for databases with such relations that gave no answer."""
    if not databases:
        return ""
    return f"{quantity(len(databases), 'database')} could not be searched ({listed(databases)})"


def listed(names: Sequence[str]) -> str:
    shown = ", ".join(names[:NAMES_SHOWN])
    return f"{shown} and {len(names) - NAMES_SHOWN} more" if len(names) > NAMES_SHOWN else shown
