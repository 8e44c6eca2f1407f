"""`primacy-node drill`: what `primacy drill` and the schedule's timer run on a node, as root."""

from __future__ import annotations

import threading
import time
from dataclasses import asdict, replace
from typing import Any

import click

from failover_agent import config
from failover_agent.errors import AgentError, DrillFailed
from primacy.node.arguments import not_understood
from primacy.node.ctl.orders import lose_slots_option, lose_unlogged_option
from primacy.node.drill import faults, participant
from primacy.node.drill.items import LOCK_S, Drill
from primacy.node.drill.node import Node
from primacy.node.drill.observer import Observer
from primacy.node.drill.plan import (
    KINDS,
    SCHEDULE,
    Plan,
    check_consent,
    check_slots,
    check_unattended,
    refused,
)
from primacy.node.drill.report import Report, drill_id
from primacy.node.drill.writer import check_unpublished
from primacy.node.monitor import pair
from primacy_base.common.wait import poll
from primacy_base.common.window import parse_weekly_window

FOLLOW_S = 20.0
kind_argument = click.argument("kind", type=click.Choice(KINDS))
id_argument = click.argument("wanted")


def main() -> dict[str, Any] | None:
    try:
        answer: dict[str, Any] | None = commands.main(standalone_mode=False)
    except click.UsageError as error:
        raise not_understood(error.format_message()) from None
    return answer


@click.group()
@click.pass_context
def commands(context: click.Context) -> None:
    """Used by `primacy drill`."""
    context.obj = _node()


def _node() -> Node:
    return Node(config.load(config.DEFAULT_PATH))


@commands.command()
@kind_argument
@click.pass_obj
def check(node: Node, kind: str) -> dict[str, Any]:
    """Return the plan, or refuse. Changes nothing."""
    plan = _plan(node, kind)
    node.check_doctor(kind)
    return asdict(plan)


@commands.command()
@kind_argument
@click.option("--by", required=True)
@click.option("--confirmed", multiple=True, help="A notice that the operator has accepted.")
@lose_slots_option
@lose_unlogged_option
@click.pass_obj
def begin(
    node: Node, kind: str, by: str, confirmed: tuple[str, ...], *, loses_slots: bool, loses_unlogged: bool
) -> dict[str, Any]:
    """Check again and take the lock. Nothing happens until every node has joined."""
    drill = replace(_new(node, kind, by), loses_slots=loses_slots, loses_unlogged=loses_unlogged)
    if not loses_slots:
        check_slots(kind, drill.plan.lost_slots)
    if not loses_unlogged:
        check_consent(kind, drill.plan.unlogged_loss)
    if list(confirmed) != drill.plan.notices:
        raise refused(kind, "the cluster has changed since the question", "no change", "Run it again.")
    _lock(node, drill)
    return asdict(drill)


def _lock(node: Node, drill: Drill) -> None:
    """Take the lock, and store the report that stands unless the observer replaces it."""
    node.items.lock(drill)
    report = Report(drill.id, drill.plan.kind, node.config.cluster, drill.by, drill.began_at, result="failed")
    report.reasons.append(f"the observer {drill.plan.observer} did not finish the drill")
    node.items.save_report(report)


def _plan(node: Node, kind: str) -> Plan:
    plan = node.plan(kind)
    check_unpublished(node.postgres, kind)
    return plan


def _new(node: Node, kind: str, by: str) -> Drill:
    plan, now = _plan(node, kind), time.time()
    return Drill(drill_id(kind, now), plan, by, now, until=now + LOCK_S)


@commands.command()
@id_argument
@click.pass_obj
def join(node: Node, wanted: str) -> dict[str, Any]:
    """Start this node's part in the background. A replica has none."""
    if not node.config.me.replica:
        node.join(wanted)
    return {}


@commands.command("take-part")
@id_argument
@click.pass_obj
def take_part(node: Node, wanted: str) -> None:
    """Run this node's part."""
    drill, parts = node.items.read()
    # An observer that rejoins has lost its measurements; the lock then expires.
    if drill and drill.id == wanted and drill.plan.observer == node.name and node.name not in parts:
        threading.Thread(target=Observer(node, drill).run).start()
    threading.Thread(target=participant.feed_watchdog, args=(node, wanted), daemon=True).start()
    participant.take_part(node, wanted)


@commands.command("nat-fault")
@id_argument
@click.option("--failed", default="", help="Record that the script could not be started, and why.")
@click.pass_obj
def nat_fault(node: Node, wanted: str, failed: str) -> dict[str, Any]:
    """Record that the fault begins, and return the script for the NAT instance, which runs no agent."""
    drill, _ = node.items.read()
    if drill is None or drill.id != wanted:
        raise DrillFailed(f"drill {wanted} is not running", hint="See `primacy drill --list`.")
    try:
        if failed:
            raise DrillFailed(failed, hint=DrillFailed.remedy)
        participant.announce_fault(node, drill)
    except AgentError as error:
        node.items.save_progress(drill.plan.victim, drill, "refused", error.args[0])
        return {}
    return {"script": faults.script("nat", drill.plan.hold_s, drill.fault_by)}


@commands.command()
@id_argument
@click.option("--seen", default=0, help="Wait a while for the log to have more lines than this.")
@click.pass_obj
def follow(node: Node, wanted: str, seen: int) -> dict[str, Any]:
    """Return the drill's progress, and its report once it has one."""
    for _ in poll(FOLLOW_S, every_s=1.0):  # DynamoDB notifies no one
        drill, _parts = node.items.read()
        if drill is None or drill.id != wanted or not drill.is_running(time.time()):
            log = drill.log if drill and drill.id == wanted else []
            return {"step": "ended", "log": log, "report": next(iter(node.items.reports(wanted)), None)}
        if len(drill.log) > seen:
            break
    assert drill is not None
    return {"step": drill.step, "log": drill.log}


@commands.command("list")
@click.pass_obj
def list_reports(node: Node) -> dict[str, Any]:
    """Return the running drill and the reports, newest first."""
    drill, _ = node.items.read()
    running = drill.id if drill and drill.is_running(time.time()) else None
    return {"running": running, "reports": [one for one in node.items.reports() if one["id"] != running]}


def scheduled(window: str) -> None:
    """Begin or join this window's switchover drill. `timer` runs this on every node."""
    now = time.time()
    node = _node()
    if node.config.me.replica or pair.is_standby_cluster(node.status()):
        return
    opened_at = parse_weekly_window(window).opened_at(now)
    if opened_at is not None and node.items.claim_window(opened_at):
        try:
            new = _new(node, "switchover", SCHEDULE)
            check_unattended(new.plan)
            _lock(node, new)
        except AgentError as error:
            report = Report(drill_id("switchover", now), "switchover", node.config.cluster, SCHEDULE, now)
            node.items.save_report(replace(report, reasons=[error.args[0]]))
    drill, parts = node.items.read()
    if drill and drill.by == SCHEDULE and drill.is_running(time.time()) and node.name not in parts:
        node.join(drill.id)
