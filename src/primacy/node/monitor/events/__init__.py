"""Sends alerts and changes of the primary to SNS, a webhook and Slack, at least once.

Every monitor queues every event. They take turns in the order of their names, and each first asks the others
what they have delivered, so a duplicate needs a failure. Replicas take no turn: the others send their alerts.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from functools import partial

from prometheus_client.core import Metric

from primacy.node.monitor.alerts import stops
from primacy.node.monitor.context import Monitor, gauge
from primacy.node.monitor.events.outbox import RECORDED_WITHIN_S, Outbox
from primacy.node.monitor.events.targets import Events, Rejected, Target, configured

EVERY_S = 5.0
TURN_S = 15.0  # longer than one monitor may learn of an alert before another
SWITCH_RECORDED_S = 120.0  # a blue/green switch begins no epoch, and is looked for this long
DELIVERED = "/events/delivered"


def start(monitor: Monitor) -> None:
    config = monitor.config
    if not config.events_file.exists() or config.node in config.replicas:
        return
    targets = configured(Events.model_validate_json(config.events_file.read_text()), monitor.credentials)
    if not targets:
        return
    ids = [target.id for target in targets]
    outbox = Outbox(config.state_dir / "events.json", config.cluster, ids, time.time())
    outbox.skip_changes_before(max(stops.read().values(), default=0))
    monitor.route(DELIVERED, lambda query: outbox.delivered(query.get("target", "")))
    monitor.route("/events/failing", lambda _: [t.name for t in targets if monitor.is_failing(_task(t))])
    monitor.collectors.append(partial(_metrics, outbox, targets))
    monitor.every("events", EVERY_S, lambda: outbox.notice(monitor.get("/alerts"), None, time.time()))
    monitor.every("events of the history", EVERY_S, partial(notice_changes, monitor, outbox))
    monitor.every("events of lost commits", EVERY_S, partial(notice_lost_commits, monitor, outbox))
    if monitor.get("/maintenance/record"):
        notice = outbox.notice_maintenance
        monitor.every(
            "events of maintenance", EVERY_S, lambda: notice(monitor.get("/maintenance/record"), time.time())
        )
    for target in targets:
        monitor.every(_task(target), EVERY_S, partial(deliver, monitor, outbox, target))


def _task(target: Target) -> str:
    return f"events to {target.name}"


def notice_changes(monitor: Monitor, outbox: Outbox) -> None:
    """Queue changes of writer and primary. The history shares the lease's partition, so it is read seldom."""
    status = monitor.status()
    outbox.notice_writer(status and status.get("partner"), time.time())
    has_clients = status is not None and status.get("clients") is not False
    if status is not None and not has_clients:
        outbox.lacked_clients_at = time.monotonic()
    took_clients = has_clients and time.monotonic() - outbox.lacked_clients_at < SWITCH_RECORDED_S
    if status is None or status["epoch"] > outbox.epoch or took_clients:
        outbox.notice(None, monitor.get("/history"), time.time())


def notice_lost_commits(monitor: Monitor, outbox: Outbox) -> None:
    """Queue what this node has counted at its rewind. That begins no epoch, so no other monitor looks."""
    counted_at = (monitor.get("/history/counted") or {}).get("at", 0.0)
    if counted_at and counted_at != outbox.counted_at:
        history = monitor.get("/history")
        outbox.notice_lost_commits(history, monitor.config.node, time.time())
        if not history["error"] and time.time() - counted_at > RECORDED_WITHIN_S:
            outbox.counted_at = counted_at


def deliver(monitor: Monitor, outbox: Outbox, target: Target, turn_s: float = TURN_S) -> None:
    """Send the events whose turn has come, in order. Raises Failure, and then keeps the event.

    An event whose content the target rejects holds back only later ones on its subject.
    """
    nodes = sorted(member.name for member in monitor.config.members if not member.replica)
    me = monitor.config.node
    rejected: dict[str, Rejected] = {}
    for event in outbox.waiting(target.id):
        if 0 <= time.time() - event["at"] < nodes.index(me) * turn_s:
            break
        if event["key"] in rejected:
            continue
        others = [monitor.ask(node, DELIVERED, target=target.id) or {} for node in nodes if node != me]
        at, state = outbox.last_delivered(target.id, event["key"], others, time.time())
        if state != event["state"] and at <= event["at"]:
            try:
                target.send(event)
            except Rejected as error:
                rejected[event["key"]] = error
                continue
            at, state = event["at"], event["state"]
        outbox.done(target.id, event, (at, state))
    if rejected:
        raise next(iter(rejected.values()))


def _metrics(outbox: Outbox, targets: list[Target]) -> Iterator[Metric]:
    waiting = {target.name: len(outbox.waiting(target.id)) for target in targets}
    yield gauge("primacy_events_waiting", "Events that await delivery", "target", waiting)
