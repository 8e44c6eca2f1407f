"""Track how close each renewal came to lease expiry, as an early warning of needless failovers."""

from __future__ import annotations

from failover_agent.core.monitoring.health import Renewals

BOUNDS = (0.25, 0.5, 0.75, 0.9, 1.0)  # fractions of the validity period used; the last bucket holds all
NEAR_MISS = 0.75


def add(so_far: Renewals, used: float) -> Renewals:
    """Count a renewal that succeeded after the fraction `used` of the validity period."""
    before = so_far.buckets or (0,) * len(BOUNDS)
    is_near_miss = used > NEAR_MISS
    return Renewals(
        count=so_far.count + 1,
        near_misses=so_far.near_misses + int(is_near_miss),
        used_sum=so_far.used_sum + used,
        used_most=max(so_far.used_most, used),
        used_last=used,
        buckets=tuple(n + int(used <= bound) for n, bound in zip(before, BOUNDS, strict=True)),
    )


def share_used(landed: float, was_valid_until: float, right_s: float) -> float:
    """Return the elapsed fraction (0 to 1) of a period of `right_s` seconds ending at `was_valid_until`."""
    return min(1.0, max(0.0, 1 - (was_valid_until - landed) / right_s))
