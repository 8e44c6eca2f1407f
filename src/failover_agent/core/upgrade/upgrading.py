"""A node's persistent state in a major upgrade (U1).

The lease alone decides whether a node continues or undoes its part:

- It names the attempt and the old system identifier: the upgrade is under way, and no node claims the lease.
- It names the old identifier without the attempt: the write that commits the upgrade can no longer succeed,
  because its condition is an earlier token. Every node undoes its part.
- It names the attempt and another identifier: the upgrade is committed. Every node switches versions.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any, Literal

Step = Literal["ordered", "stopping", "stopped", "built", "switching", "held back", "done", "undone"]


@dataclass(frozen=True, slots=True)
class LeaseUpgrade:
    """The last major upgrade, as the lease item names it."""

    attempt: str  # unique, and sorts by time
    epoch: int  # the epoch in which it began, and in which it is committed
    from_identifier: str
    from_version: int
    to_version: int


@dataclass(frozen=True, slots=True)
class Upgrading:
    """One node's part. It is saved before every step, and sent to the other nodes in its report."""

    plan: LeaseUpgrade
    by: str = ""  # the primary, which runs pg_upgrade
    links: tuple[str, ...] = ()  # standbys that must build their new data directories
    keeps: tuple[str, ...] = ()  # standbys that are held back, and must have the last checkpoint
    limit_s: float = 0.0  # the primary gives up after this long
    step: Step = "ordered"
    checkpoint: int = 0  # the LSN at which the old primary stopped
    identifier: str = ""  # the system identifier of the new data directory on this node
    failure: str = ""  # why this node cannot continue
    times: tuple[tuple[str, float], ...] = ()  # each phase and when it began, in Unix time

    @property
    def is_over(self) -> bool:
        return self.step in ("done", "undone")

    @property
    def can_fail(self) -> bool:
        """True until this node has acted on the lease's decision."""
        return self.step in ("ordered", "stopping", "stopped", "built")

    def but(self, **changes: Any) -> Upgrading:
        return replace(self, **changes)
