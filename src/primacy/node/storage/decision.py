"""Decides whether a node's data volume grows, and to what size. Pure.

The primary follows the rules of RDS, and also forecasts. A standby follows the primary's size and never
forecasts: while it is cloned, its usage rises as fast as the network allows, and then stops.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass

from primacy_base.common.cluster_status import ClusterStatus

GIB, TIB = 1 << 30, 1 << 40
LOW_FRACTION, LOW_FOR_S = 0.1, 300.0
# Longer, so that a standby usually adopts the primary's new size instead of spending a second modification.
STANDBY_LOW_FOR_S = 390.0
RECENT_S, FORECAST_S, HOUR_S = 300.0, 1800.0, 3600.0
# With this much free, the forecast looks only RECENT_S ahead, because a large sort looks like a bulk load.
AMPLE_FRACTION = 0.25
USABLE_FRACTION = 0.9  # of a volume, at least: ext4 takes its metadata and reserved blocks
STEP_GIB, STEP_FRACTION = 10, 0.1
# EBS allows no further modification for about 6 h per TiB, and four a day.
STEP_LASTS_H = 7


@dataclass(frozen=True, slots=True)
class Sample:
    at: float  # monotonic
    used_bytes: int
    free_bytes: int  # for PostgreSQL; includes what the volume has and the file system does not use yet
    is_standby: bool = False

    @property
    def is_low(self) -> bool:
        return self.free_bytes < LOW_FRACTION * (self.used_bytes + self.free_bytes)


@dataclass(frozen=True, slots=True)
class Growth:
    size_gib: int
    why: str


def primary_of(status: ClusterStatus) -> str:
    """Return the node that forecasts, or "". A standby leader also holds the lease while it is cloned."""
    may_copy = any(member.get("leader") and member["state"] != "streaming" for member in status["members"])
    return "" if may_copy else status.get("holder") or ""


def clone_needs_bytes(status: ClusterStatus, node: str) -> int:
    """Return the free space that the node's clone waits for, or 0."""
    return next((m.get("needs_bytes", 0) for m in status["members"] if m["name"] == node), 0)


def decide(
    samples: Sequence[Sample], size_gib: int, primary_gib: int, max_gib: int, needs_bytes: int = 0
) -> Growth | None:
    """Return the new size, if there is one. `samples` ends with the current one; `primary_gib` may be 0."""
    now = samples[-1]
    low_for_s = STANDBY_LOW_FOR_S if now.is_standby else LOW_FOR_S
    hours = STEP_LASTS_H * max(1, now.used_bytes / TIB)
    step_gib = math.ceil(max(STEP_GIB, STEP_FRACTION * size_gib, _grown(samples, HOUR_S) * hours / GIB))
    is_ample = now.free_bytes >= AMPLE_FRACTION * (now.used_bytes + now.free_bytes)
    ahead_s = RECENT_S if is_ample else FORECAST_S
    if needs_bytes > now.free_bytes:
        fitting_gib = size_gib + math.ceil((needs_bytes - now.free_bytes) / USABLE_FRACTION / GIB)
        # With room to spare, so that the volume is not low as soon as the clone has ended.
        spare_gib = math.ceil(fitting_gib * LOW_FRACTION / (USABLE_FRACTION - LOW_FRACTION))
        wanted_gib = primary_gib if primary_gib >= fitting_gib else fitting_gib + spare_gib
        why = "a clone waits for space"
    elif primary_gib > size_gib:
        wanted_gib, why = primary_gib, "the primary's volume is larger"
    elif _low_for_s(samples) >= low_for_s:
        wanted_gib, why = size_gib + step_gib, f"less than {LOW_FRACTION:.0%} is free"
    elif _grown(samples, RECENT_S) * ahead_s / RECENT_S > now.free_bytes:
        wanted_gib, why = size_gib + step_gib, f"it would be full within {ahead_s / 60:g} minutes"
    else:
        return None
    return Growth(min(wanted_gib, max_gib), why) if size_gib < max_gib else None


def _grown(samples: Sequence[Sample], within_s: float) -> int:
    """Return the bytes by which usage rose in that time, not counting any as a standby."""
    now = first = samples[-1]
    for sample in reversed(samples):
        if sample.is_standby or now.at - sample.at > within_s:
            break
        first = sample
    return now.used_bytes - first.used_bytes


def _low_for_s(samples: Sequence[Sample]) -> float:
    since = samples[-1].at
    for sample in reversed(samples):
        if not sample.is_low:
            break
        since = sample.at
    return samples[-1].at - since
