"""The scheduled switchover: one item in DynamoDB, which outlasts any node and any change of primary.

    scheduled ──▶ started ──▶ done | failed
        └───────▶ cancelled | missed

Every step is a conditional write, and the switchover is ordered only after `started` was confirmed. So it
runs at most once, and never after a confirmed cancellation. The agent knows nothing of this.
"""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from failover_agent.errors import ScheduleRefused
from primacy.node.items import Attributes, Item

if TYPE_CHECKING:
    from failover_agent.ports import LeaseStore

# state, at, to, by, reason, outcome, advanced_at, may_lose (the logical slots that its author was shown), and
# lose_unlogged_rows if its author has accepted that
ITEM = Item("schedule#switchover", "scheduled switchover")
DRILL_REPORTS = "drill#report#"  # then the drill's ID, which begins with its date; the monitor reads them too
GRACE_S = 300  # a switchover that has not started this long after its time is given up
RESULT_S = 180  # for a started switchover to record its result, or its progress
LONGEST_WAIT_S = 600  # for a started switchover's checkpoint: it must not interrupt clients much later
SHOWN_S = 86400  # `status` shows a switchover that failed or was missed this long


def write(store: LeaseStore, item: Attributes, before: Attributes | None) -> None:
    """Replace the item unless it has changed since it was read. Raises ScheduleRefused, StoreUnreachable."""
    if not ITEM.replace(store, item, before):
        hint = "Check `primacy status` before you run the command again."
        raise ScheduleRefused.about(
            ITEM.name, value="it has just changed", expected="one change at a time", hint=hint
        )


def as_of(item: Attributes, now: float) -> dict[str, Any]:
    """Return the item as JSON, in the state that applies at `now` even if no node was able to record it."""
    found: dict[str, Any] = {**item, "at": int(item["at"])}
    late_s = now - found["at"]
    if item["state"] == "scheduled" and late_s > GRACE_S:
        why = item["outcome"] or "no primary ran failover-schedule.service"
        return found | {"state": "missed", "outcome": f"given up after {GRACE_S // 60} minutes: {why}"}
    alive_at = max(found["at"] + GRACE_S, int(found.pop("advanced_at", 0)))
    if item["state"] == "started" and now > alive_at + RESULT_S:
        return found | {"state": "failed", "outcome": "no result was recorded; see `primacy history`"}
    return found


def is_open(switchover: Mapping[str, Any]) -> bool:
    return switchover["state"] in ("scheduled", "started")


def needs_attention(switchover: Mapping[str, Any], now: float) -> bool:
    """True for a switchover that is still to come, or that recently failed or was missed."""
    went_wrong = switchover["state"] in ("failed", "missed")
    return is_open(switchover) or (went_wrong and now - switchover["at"] < SHOWN_S)


def describe(switchover: Mapping[str, Any]) -> str:
    """Describe the result of `as_of` in one line."""
    state = {
        "scheduled": "is scheduled",
        "started": "has started",
        "done": "is done",
        "failed": "failed",
        "missed": "was missed",
        "cancelled": "is cancelled",
    }.get(switchover["state"], switchover["state"])
    who = ": ".join(filter(None, (switchover["by"], switchover["reason"])))
    line = f"switchover to {switchover['to'] or 'the best standby'} at {utc(switchover['at'])} {state}"
    return "; ".join(filter(None, (f"{line} ({who})", switchover["outcome"])))


def utc(at: float) -> str:
    return time.strftime("%a %Y-%m-%d %H:%M:%S UTC", time.gmtime(at))
