"""Request throttling: one token bucket per action, with AWS's published limits.

Simulated:
- [documented] a token bucket per action: 100 calls, then 20/s for reads; 50, then 5/s for mutating calls;
  exceptions are in `BUCKETS` <EC2 API: request throttling>
- [documented] unfiltered, unpaginated Describe calls get only 50, then 10/s <EC2 API: request throttling>
- [assumed] a Describe call by ID counts as filtered
- [documented] all callers in the account share a region's buckets <EC2 API: request throttling>
- [documented (rates), assumed (a burst of 5 seconds' calls)] the CloudWatch and CloudWatch Logs actions in
  `RATES`, such as PutMetricAlarm at 3/s <CloudWatch and CloudWatch Logs user guides: service quotas>
- [not simulated] resource token buckets, and limits of other actions and services
"""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass, field

from ec2_lab.api.answers import throttled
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
RATES = {  # calls per second
    "monitoring": {"PutMetricData": 500, "PutMetricAlarm": 3, "DeleteAlarms": 3, "PutDashboard": 10},
    "logs": {"PutLogEvents": 5000, "CreateLogGroup": 10, "CreateLogStream": 50},
}
BURST_S = 5.0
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
    """The account's token buckets. Use under the service's lock; `now` is a monotonic clock."""

    def __init__(self, now: Callable[[], float] = time.monotonic) -> None:
        self._now = now
        self._buckets: dict[tuple[str, str, bool], Bucket] = {}

    def take(self, call: Call) -> None:
        """Take a token for the call. Raises Refused if its bucket is empty."""
        if call.service != "ec2" and call.action not in RATES.get(call.service, ()):
            return
        bare = call.action in _LISTS and not _is_narrowed(call)
        key = (call.region, call.action, bare)
        now = self._now()
        if key not in self._buckets:
            self._buckets[key] = Bucket(*_limit(call, bare), at=now)
        if not self._buckets[key].take(now):
            raise throttled(call)


def _limit(call: Call, bare: bool) -> tuple[float, float]:
    action = call.action
    if call.service in RATES:
        return BURST_S * RATES[call.service][action], RATES[call.service][action]
    if bare:
        return UNFILTERED
    return BUCKETS.get(action) or (READING if action.startswith(("Describe", "Get")) else CHANGING)


def _is_narrowed(call: Call) -> bool:
    return "MaxResults" in call.params or any(key.startswith(_NARROWED) for key in call.params)
