"""The limits of CloudWatch Logs; moto stores the groups, streams and events.

Simulated:
- [documented] a batch has 1 to 10,000 non-empty events in order of time, and at most 1,048,576 bytes of UTF-8
  with 26 for each event; its valid events span at most 24 hours <CloudWatch Logs API: PutLogEvents>
- [documented] events older than 14 days or the retention, or over 2 hours ahead, are dropped, and the call
  succeeds with `rejectedLogEventsInfo` <CloudWatch Logs API: PutLogEvents>
- [assumed] `expiredLogEventEndIndex` is exclusive, like `tooOldLogEventEndIndex`
- [documented] a group's name does not start with `aws/` <CloudWatch Logs API: CreateLogGroup>
- [documented] the retention is one of 22 numbers of days <CloudWatch Logs API: PutRetentionPolicy>
- [not simulated] the deletion of stored events after the retention; metric filters
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from typing import Any

from ec2_lab.api import ACCOUNT, current_region, shapes
from ec2_lab.api.answers import Answer, Refused, json_answer
from ec2_lab.api.calls import Call

INVALID = "InvalidParameterException"
BATCH_BYTES_MAX, EVENT_OVERHEAD_BYTES = 1_048_576, 26
HOUR_MS, DAY_MS = 3_600_000, 86_400_000
RETENTION_DAYS = (
    *(1, 3, 5, 7, 14, 30, 60, 90, 120, 150, 180, 365, 400, 545),
    *(731, 1096, 1827, 2192, 2557, 2922, 3288, 3653),
)


def answer(call: Call, now: float) -> Answer | None:
    """Answer PutLogEvents; validate other calls and return None. Raises Refused."""
    if call.action not in ("CreateLogGroup", "CreateLogStream", "PutRetentionPolicy", "PutLogEvents"):
        return None
    shapes.check("logs", call, INVALID)
    asked = call.json_body
    if call.action == "CreateLogGroup" and asked["logGroupName"].startswith("aws/"):
        raise Refused(INVALID, "Log groups starting with aws/ are reserved for AWS.")
    if call.action == "PutRetentionPolicy" and asked["retentionInDays"] not in RETENTION_DAYS:
        raise Refused(INVALID, f"Invalid retention value. Valid values are: {list(RETENTION_DAYS)}")
    return json_answer(_put(asked, int(now * 1000))) if call.action == "PutLogEvents" else None


def _put(asked: dict[str, Any], now_ms: int) -> dict[str, object]:
    from moto.backends import get_backend

    events = asked["logEvents"]
    size = sum(len(event["message"].encode(errors="replace")) + EVENT_OVERHEAD_BYTES for event in events)
    if size > BATCH_BYTES_MAX:
        raise Refused(INVALID, f"Upload too large: {size} bytes exceeds limit of {BATCH_BYTES_MAX}")
    times = [event["timestamp"] for event in events]
    if times != sorted(times):
        raise Refused(INVALID, "Log events in a single PutLogEvents request must be in chronological order.")
    group = get_backend("logs")[ACCOUNT][current_region()].groups.get(asked["logGroupName"])
    if group is None or asked["logStreamName"] not in group.streams:
        lacking = "stream" if group else "group"
        raise Refused("ResourceNotFoundException", f"The specified log {lacking} does not exist.")
    too_old = bisect_left(times, now_ms - 14 * DAY_MS)
    expired = (
        bisect_left(times, now_ms - int(group.retention_in_days) * DAY_MS) if group.retention_in_days else 0
    )
    too_new = bisect_right(times, now_ms + 2 * HOUR_MS)
    valid = events[max(too_old, expired) : too_new]
    if valid and valid[-1]["timestamp"] - valid[0]["timestamp"] > DAY_MS:
        text = "The batch of log events in a single PutLogEvents request cannot span more than 24 hours."
        raise Refused(INVALID, text)
    ends = {"tooOldLogEventEndIndex": too_old, "expiredLogEventEndIndex": expired}
    rejected = {key: index for key, index in ends.items() if index}
    if too_new < len(events):
        rejected["tooNewLogEventStartIndex"] = too_new
    token = group.put_log_events(asked["logStreamName"], valid)
    return {"nextSequenceToken": token} | ({"rejectedLogEventsInfo": rejected} if rejected else {})
