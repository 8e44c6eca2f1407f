"""Starts the scheduled switchover when it is due. failover-schedule.service runs this on each node."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable
from typing import TYPE_CHECKING

from failover_agent import config
from failover_agent.errors import AgentError
from primacy.common import logfmt
from primacy.node import schedule
from primacy.node.control_client import ControlClient
from primacy.node.ctl.control import control_client, lease_store

if TYPE_CHECKING:
    from failover_agent.ports import LeaseStore


def run_if_due(store: LeaseStore, control: ControlClient, now: Callable[[], float]) -> None:
    """Take the scheduled switchover one step further, if its time has come. Raises AgentError."""
    note = schedule.read(store)
    if note is None or note["state"] != "scheduled" or now() < int(note["at"]):
        return
    if (found := schedule.as_of(note, now()))["state"] == "missed":
        _record(store, note, "missed", found["outcome"])
        return
    cluster = control.cluster()
    if cluster["paused"]:
        _record(store, note, "scheduled", "failover is paused")
    elif note["to"] and note["to"] == cluster["holder"]:
        _record(store, note, "done", f"{note['to']} was already the primary")
    elif why_not := _why_not(control, note["to"]):
        _record(store, note, "scheduled", why_not)
    else:
        started = _record(store, note, "started", "")  # from here on, a crash means that it never runs
        if now() > int(note["at"]) + schedule.GRACE_S:
            _record(store, started, "missed", "the checks before it took too long")
        else:
            _record(store, started, *_switch_over(control, note))


def _why_not(control: ControlClient, to: str) -> str:
    try:
        return str(control.order("switchover-check", to=to)["why_not"])
    except AgentError as error:
        return str(error.args[0])


def _switch_over(control: ControlClient, note: schedule.Note) -> tuple[str, str]:
    try:
        done = control.order("switchover", to=note["to"], by=note["by"], reason=note["reason"])
    except AgentError as error:
        return "failed", str(error.args[0])
    return "done", f"{done['target']} took over from {done['from']}"


def _record(store: LeaseStore, note: schedule.Note, state: str, outcome: str) -> schedule.Note:
    changed = {**note, "state": state, "outcome": outcome}
    schedule.write(store, changed, note)
    sys.stdout.write(f"{logfmt.line('scheduled-switchover', changed)}\n")
    sys.stdout.flush()
    return changed


def main() -> None:
    try:
        control = control_client(config.DEFAULT_PATH)
        if control.cluster()["holder"] == config.load(config.DEFAULT_PATH).node:
            run_if_due(lease_store(config.DEFAULT_PATH), control, time.time)
    except AgentError as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
