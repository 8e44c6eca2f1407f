"""Starts the scheduled switchover when it is due. failover-schedule.service runs this on each node."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable
from typing import TYPE_CHECKING

from failover_agent import config
from failover_agent.errors import AgentError
from primacy.node import schedule
from primacy.node.control_client import ControlClient
from primacy.node.ctl.control import control_client, lease_store
from primacy.node.items import Attributes
from primacy.node.primary_change import PrimaryChange
from primacy_base.common import logfmt

if TYPE_CHECKING:
    from failover_agent.ports import LeaseStore


def run_if_due(store: LeaseStore, control: ControlClient, now: Callable[[], float]) -> None:
    """Take the scheduled switchover one step further, if its time has come. Raises AgentError."""
    item = schedule.ITEM.read(store)
    if item is None or item["state"] != "scheduled" or now() < int(item["at"]):
        return
    if (found := schedule.as_of(item, now()))["state"] == "missed":
        _record(store, item, "missed", found["outcome"])
        return
    cluster = control.cluster()
    if cluster["paused"]:
        _record(store, item, "scheduled", "failover is paused")
    elif item["to"] and item["to"] == cluster["holder"]:
        _record(store, item, "done", f"{item['to']} was already the primary")
    elif why_not := _why_not(control, item["to"]):
        _record(store, item, "scheduled", why_not)
    else:
        started = _record(store, item, "started", "")  # from here on, a crash means that it never runs
        if now() > int(item["at"]) + schedule.GRACE_S:
            _record(store, started, "missed", "the checks before it took too long")
        else:
            _switch_over(store, control, started, now)


def _why_not(control: ControlClient, to: str) -> str:
    try:
        return str(control.order("switchover-check", to=to)["why_not"])
    except AgentError as error:
        return str(error.args[0])


def _switch_over(
    store: LeaseStore, control: ControlClient, item: Attributes, now: Callable[[], float]
) -> None:
    def record_progress(line: str) -> None:
        nonlocal item
        with contextlib.suppress(AgentError):  # the switchover does not depend on it
            advanced = {**item, "outcome": line, "advanced_at": str(int(now()))}
            schedule.write(store, advanced, item)
            item = advanced

    change = PrimaryChange(control, record_progress, max_wait_s=schedule.LONGEST_WAIT_S)
    consent: dict[str, object] = {}
    if "may_lose" in item:  # 0.3.0 recorded none
        consent["may_lose"] = item["may_lose"].split()
    if "lose_unlogged_rows" in item:
        consent["lose_unlogged_rows"] = True
    try:
        done = change.run("switchover", to=item["to"], by=item["by"], reason=item["reason"], **consent)
    except AgentError as error:
        _record(store, item, "failed", str(error.args[0]))
    else:
        outcome = f"{done['target']} took over from {done['from']}"
        if lost := done.get("lost_logical_slots"):
            outcome += f", without the logical slots {', '.join(lost)}"
        _record(store, item, "done", outcome)


def _record(store: LeaseStore, item: Attributes, state: str, outcome: str) -> Attributes:
    changed = {**item, "state": state, "outcome": outcome}
    schedule.write(store, changed, item)
    print(logfmt.line("scheduled-switchover", changed), flush=True)
    return changed


def main() -> None:
    control = control_client(config.DEFAULT_PATH)
    if control.cluster()["holder"] == config.load(config.DEFAULT_PATH).node:
        run_if_due(lease_store(config.DEFAULT_PATH), control, time.time)
