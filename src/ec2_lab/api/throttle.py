"""EC2 request throttling: one token bucket per action, with AWS's published limits.

Simulated:
- [documented] a token bucket per action: 100 calls, then 20/s for reads; 50, then 5/s for mutating calls;
  exceptions are in `BUCKETS` <EC2 API: request throttling>
- [documented] unfiltered, unpaginated Describe calls get only 50, then 10/s <EC2 API: request throttling>
- [assumed] a Describe call by ID counts as filtered
- [documented] all callers in the account share the buckets <EC2 API: request throttling>
- [not simulated] resource token buckets, and limits of other services
"""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass, field

from ec2_lab.api.answers import Refused
from ec2_lab.api.calls import Call

READING, CHANGING, UNFILTERED = (100.0, 20.0), (50.0, 5.0), (50.0, 10.0)  # size, refill per second
BUCKETS = {
    "ModifyNetworkInterfaceAttribute": (100.0, 5.0),
    "RunInstances": (5.0, 2.0),
    "StartInstances": (5.0, 2.0),
    "TerminateInstances": (100.0, 5.0),
    "CreateVpcEndpoint": (4.0, 0.3),
    "ModifyVpcEndpoint": (4.0, 0.3),
    "DeleteVpcEndpoints": (4.0, 0.3),
}
_LISTS = (
    "DescribeInstances",
    "DescribeInstanceStatus",
    "DescribeNetworkInterfaces",
    "DescribeVolumes",
)
_NARROWED = ("Filter.", "InstanceId.", "NetworkInterfaceId.", "VolumeId.")


@dataclass(slots=True)
class Bucket:
    """A token bucket, initially full."""

    size: float
    per_s: float
    at: float  # when `tokens` was last updated
    tokens: float = field(init=False)

    def __post_init__(self) -> None:
        self.tokens = self.size

    def take(self, now: float) -> bool:
        self.tokens = min(self.size, self.tokens + (now - self.at) * self.per_s)
        self.at = now
        if self.tokens < 1:
            return False
        self.tokens -= 1
        return True


class Throttle:
    """The account's token buckets. Use under the lock; `now` is a monotonic clock."""

    def __init__(self, now: Callable[[], float] = time.monotonic) -> None:
        self._now = now
        self._buckets: dict[tuple[str, bool], Bucket] = {}

    def take(self, call: Call) -> None:
        """Take a token for the call. Raises Refused if its bucket is empty."""
        if call.service != "ec2":
            return
        bare = call.action in _LISTS and not _is_narrowed(call)
        key = (call.action, bare)
        now = self._now()
        if key not in self._buckets:
            self._buckets[key] = Bucket(*_limit(call.action, bare), at=now)
        if not self._buckets[key].take(now):
            raise Refused("RequestLimitExceeded", "Request limit exceeded.", 503)


def _limit(action: str, bare: bool) -> tuple[float, float]:
    if bare:
        return UNFILTERED
    return BUCKETS.get(action) or (READING if action.startswith(("Describe", "Get")) else CHANGING)


def _is_narrowed(call: Call) -> bool:
    return "MaxResults" in call.params or any(key.startswith(_NARROWED) for key in call.params)
