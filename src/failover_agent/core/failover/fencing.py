"""Decide which instances must be fenced before promotion, and how long to wait for that. Pure.

The gate and the seals keep the old holder from writing. Fencing is a second safeguard that relies on nothing
on its instance. It follows only a claim: a holder that released the lease had already closed its gate and
stopped PostgreSQL.

Invariant: a holder that did not release the lease stays in the item's `unfenced` until EC2 shows it fenced,
an operator confirms that, or the policy allows promotion without it. So if a claimant dies, its next run or
the next claimant takes over the fencing.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from failover_agent.core.model import Holder, LeaseItem

Method = Literal["none", "stop-instance", "isolate"]
WhenUnanswered = Literal["promote", "wait"]
Undo = Literal["person", "automatic"]
# Pacemaker's view of a node. "lost": not fenced yet; "off": fenced, or left cleanly.
Membership = Literal["member", "lost", "off"]


@dataclass(frozen=True, slots=True)
class Fencing:
    """The `fencing` section of the configuration."""

    method: Method = "none"
    when_unanswered: WhenUnanswered = "promote"
    # the time from the first request until a missing response is reported, or ignored
    timeout_s: float = 60.0
    undo: Undo = "person"

    @property
    def on(self) -> bool:
        return self.method != "none"


OFF = Fencing()


@dataclass(frozen=True, slots=True)
class Fences:
    """The fencing state of one epoch, as this run of the agent knows it. Keys are instance IDs."""

    epoch: int = 0
    since: float = 0.0  # when the first fence was requested
    closed: frozenset[str] = frozenset()
    refused: frozenset[str] = frozenset()  # EC2 refused, and retrying will not help
    why: tuple[tuple[str, str], ...] = ()  # the status of each pending fence

    def why_open(self, instance_id: str) -> str:
        return dict(self.why).get(instance_id, "not requested yet")


NOTHING_KNOWN = Fences()


def unfenced_after_claim(old: LeaseItem, me: Holder) -> tuple[Holder, ...]:
    """Return the item's `unfenced` list after `me` has claimed `old`.

    No client has written to a cluster without a system identifier: `publish` precedes `serve`.
    """
    if not old.system_identifier:
        return ()

    lost = list(old.unfenced)
    if old.holder is not None:
        lost.append(old.holder)
    by_machine = {holder.instance_id: holder for holder in lost if holder.instance_id != me.instance_id}
    return tuple(by_machine.values())


def still_open(item: LeaseItem, fences: Fences) -> tuple[Holder, ...]:
    """Return the listed holders that are not known to be fenced."""
    fenced = fences.closed if fences.epoch == item.epoch else frozenset()
    return tuple(holder for holder in item.unfenced if holder.instance_id not in fenced)


def waited_for(fencing: Fencing, item: LeaseItem, fences: Fences, now: float) -> tuple[Holder, ...]:
    """Return the holders that must be fenced before this item's holder may be promoted."""
    if not fencing.on:
        return ()
    still = still_open(item, fences)
    if fencing.when_unanswered == "wait" or fences.epoch != item.epoch:
        return still
    if now >= fences.since + fencing.timeout_s:
        return ()
    return tuple(holder for holder in still if holder.instance_id not in fences.refused)
