"""Every node's part: runs doctor, manages the login while it is the primary, and may be the victim."""

from __future__ import annotations

import contextlib
import math
import time

import psycopg

from failover_agent.adapters.linux.systemd import NotifySupervisor
from failover_agent.errors import AgentError, DrillFailed
from primacy.node.drill import faults, region
from primacy.node.drill.items import Drill
from primacy.node.drill.node import COMMAND_S, Node, settled
from primacy.node.drill.observer import POLL_S
from primacy.node.drill.plan import (
    FAILURES,
    check_consent,
    check_slots,
    lost_slots,
    unhealthy,
    unlogged_loss,
)
from primacy.node.primary_change import PrimaryChange
from primacy_base.common import programs
from primacy_base.common.wait import poll

SWITCHOVER_WAIT_S = 60.0  # for replay and the checkpoint; the drill's observer waits longer
FEED_S = 60.0


def feed_watchdog(node: Node, drill_id: str) -> None:
    """Keep systemd from ending this node's part while the drill's lock holds. Runs on a daemon thread."""
    supervisor = NotifySupervisor()
    for _ in poll(math.inf, FEED_S):
        with contextlib.suppress(DrillFailed):
            drill, _parts = node.items.read()
            if drill and drill.id == drill_id and drill.is_running(time.time()):
                supervisor.notify_alive(drill.step)


def take_part(node: Node, drill_id: str) -> None:
    """Follow the drill until it ends or its lock expires. A node that rejoins repeats nothing."""
    for _ in poll(math.inf, POLL_S):  # without DynamoDB, systemd's watchdog ends it
        with contextlib.suppress(DrillFailed):  # DynamoDB is unreachable, as it is for a victim
            drill, parts = node.items.read()
            if drill is None or drill.id != drill_id:
                return
            if not drill.is_running(time.time()):
                if drill.step != "ended":  # the observer is gone
                    _drop_login(node)
                return
            state = parts[node.name].state if node.name in parts else ""
            if outcome := _step(node, drill, state):
                _save_progress(node, drill, *outcome)


def _step(node: Node, drill: Drill, state: str) -> tuple[str, str] | None:
    """Do what the drill's step asks of this node. Returns its new state and the reason."""
    try:
        if (drill.step, state) == ("checking", ""):
            return ("refused", wrong) if (wrong := node.doctor()) else ("ready", "")
        if (drill.step, state) == ("preparing", "ready") and node.name == drill.plan.primary:
            node.create_login(drill)
            return "prepared", ""
        if (drill.step, state) == ("writing", "prepared") and node.name == drill.plan.victim:
            announce_fault(node, drill)
            return _cause(node, drill)
    except (AgentError, psycopg.Error) as error:
        return "refused", f"{node.name}: {error.args[0]}"
    return ("removed", "") if drill.step == "removing" and state != "removed" and _drop_login(node) else None


def announce_fault(node: Node, drill: Drill) -> None:
    """Check the cluster one last time, and record that the fault begins. Raises AgentError."""
    kind = drill.plan.kind
    if kind in FAILURES:  # no agent can refuse these
        dry_run = node.ctl("switchover", "--dry-run")
        if not drill.loses_slots:
            check_slots(kind, lost_slots(kind, dry_run))
        if not drill.loses_unlogged:
            check_consent(kind, unlogged_loss(kind, dry_run))

    status = settled(node.control.cluster)
    wrong = list(unhealthy(status))
    if status["epoch"] != drill.plan.epoch:
        wrong.append("the primary has changed")
    if drill.step != "writing" or time.time() > drill.fault_by:
        wrong.append("the time for it has passed")
    if wrong:
        raise DrillFailed(f"no fault was caused: {'; '.join(wrong)}", hint="See `primacy status`.")
    node.items.save_progress(drill.plan.victim, drill, "fault")


def _cause(node: Node, drill: Drill) -> tuple[str, str]:
    plan = drill.plan
    try:
        if plan.kind == "switchover":
            change = PrimaryChange(node.control, max_wait_s=SWITCHOVER_WAIT_S)
            consent: dict[str, object] = {} if drill.loses_slots else {"may_lose": []}
            if drill.loses_unlogged:
                consent["lose_unlogged_rows"] = True
            change.run("switchover", to=plan.successor, by=drill.by, reason=drill.reason, **consent)
            return "done", ""
        if plan.kind == "region":
            region.there_and_back(node, drill)
            return "done", ""
        node.items.announce(drill)
        script = faults.script(plan.kind, plan.hold_s, drill.fault_by)
        done = programs.run(("sh", "-c", script), timeout_s=plan.hold_s + COMMAND_S)
    except (AgentError, programs.TookTooLong) as error:
        return "failed", f"{node.name}: {error.args[0]}"
    return ("done", "") if done.ok else ("failed", f"{node.name}: the fault failed: {done.error_line()}")


def _save_progress(node: Node, drill: Drill, state: str, why: str) -> None:
    for _ in poll(COMMAND_S, POLL_S):
        with contextlib.suppress(DrillFailed):
            return node.items.save_progress(node.name, drill, state, why)
    return None


def _drop_login(node: Node) -> bool:
    try:
        return node.drop_login()
    except psycopg.Error as error:
        print(f"cannot drop the drill's login: {error}", flush=True)
        return False
