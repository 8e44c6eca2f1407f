"""What must be true after every operation, checked only with what a user has.

Each check yields its findings. It is repeated until it has none or its time is up, because alerts and
subscribers follow with a delay. The rows and the logins get no such time: clients are being admitted.
"""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Collection, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import chain

from ec2_lab.model import REGIONS
from primacy_base.common.wait import poll
from rehearsal.aws import client
from rehearsal.cluster import Cluster
from rehearsal.errors import BuildFailed
from rehearsal.everything import BUCKET, TOPIC
from rehearsal.pair import holder, name_of
from rehearsal.replicas import MONITOR_SOCKET

from . import application
from .team import Team, ctl

SETTLE_S = 240
NS = 10**9
LOST = "acknowledged commits are lost"
WRITER_WAYS = ("direct", "reader", "pool", "balancer")
STANDBY_WAYS = ("direct", "reader", "balancer")


def findings(team: Team, may_fire: Collection[str]) -> list[str]:
    ended = time.time()
    stages: list[dict[Callable[[Team], Iterator[str]], float]] = [  # the checks of a stage run in parallel
        {partial(writes, since=ended): SETTLE_S},
        {rows: 0, logins: 0, s3: 0, subscriber: SETTLE_S, verify: 60, backup: SETTLE_S, doctor: 60},
        {stuck_alerts: SETTLE_S + 300, history: 60},  # failed logins count for five minutes
        {partial(events, may_fire=may_fire): 0},
    ]
    found: list[str] = []
    for stage in stages:
        with ThreadPoolExecutor(len(stage)) as pool:
            found += chain(*pool.map(_settled, (partial(check, team) for check in stage), stage.values()))
    return found


def _settled(check: Callable[[], Iterator[str]], within_s: float) -> list[str]:
    found: list[str] = []
    for _ in poll(within_s, 10):
        try:
            found = list(check())
        except BuildFailed as error:
            found = [str(error)]
        if not found:
            break
    return found


def writes(team: Team, since: float) -> Iterator[str]:
    for cluster in team.clusters:
        ways = application.ways_since(cluster, since * NS)
        for way in {"direct", *(["pool"] if cluster == team.writer else [])} - ways:
            log = application.on_host(cluster, "journalctl", "-u", "shop", "-o", "cat", "-n", "2")
            yield f"the application of {name_of(cluster)} does not write {way}: {log}"


def _orders(team: Team) -> set[int]:
    (found,) = application.call(team.writer, ("query", ["direct", "SELECT id FROM orders"]))
    return {order for (order,) in found}


def promised(team: Team) -> set[int]:
    """Return the acknowledged orders, except those that the team chose to discard."""
    acknowledged = {order for cluster in team.clusters for order in application.commits(cluster)}
    return {one for one in acknowledged if not any(a <= one / NS <= b for a, b in team.notes.discarded)}


def rows(team: Team) -> Iterator[str]:
    if lost := promised(team) - _orders(team):
        yield f"{len(lost)} {LOST}, from {min(lost) / NS} to {max(lost) / NS}"


def logins(team: Team) -> Iterator[str]:
    for cluster in team.clusters:
        ways = WRITER_WAYS if cluster == team.writer else STANDBY_WAYS
        *current, token = application.call(
            cluster, ("secret", ["app"]), ("secret", ["billing"]), ("token", ["orders"])
        )
        retired = [current[0] | login for login in team.notes.retired]
        attempts = [(way, login, "admitted") for way in ways for login in current]
        attempts += [(way, token, "admitted") for way in ways if way != "pool"]
        # Only the latest, and each at one address in turn: more refusals would rightly raise an alert.
        turn = len(team.notes.done)
        attempts += [(ways[(turn + n) % len(ways)], login, "refused") for n, login in enumerate(retired[-3:])]
        results = application.call(cluster, *(("log_in", [way, login]) for way, login, _ in attempts))
        for (way, login, expected), result in zip(attempts, results, strict=True):
            if result != expected:
                yield f"{login['username']} at {way} of {name_of(cluster)} is not {expected}: {result}"


def subscriber(team: Team) -> Iterator[str]:
    def subscribed() -> set[int]:
        found = application.on_subscriber(team.cluster_in(REGIONS[0]), "SELECT id FROM orders")
        return set(map(int, found.split()))

    before, published = subscribed(), _orders(team)
    if before - published:
        yield f"the subscriber has {len(before - published)} rows that the cluster lacks"
    if not any(published <= subscribed() for _ in poll(10, 2)):
        yield f"the subscriber lacks {len(published - subscribed())} rows"


def through_s3(number: int) -> tuple[str, ...]:
    """Return the statements that export a number, import it, and select it."""
    place = f"'{BUCKET}', 'number', '{REGIONS[0]}'"
    return (
        f"SELECT rows_uploaded FROM aws_s3.query_export_to_s3('SELECT {number}', {place})",  # noqa: S608
        f"SELECT aws_s3.table_import_from_s3('imported', '', '', {place})",
        f"SELECT n FROM imported WHERE n = {number}",  # noqa: S608
    )


def s3(team: Team) -> Iterator[str]:
    number = time.time_ns() % NS
    found = application.call(team.writer, *(("query", ["direct", one]) for one in through_s3(number)))
    if found[-1] != [[number]]:
        yield f"a row did not return from S3: {found}"


def verify(team: Team) -> Iterator[str]:
    for cluster in team.clusters:
        report = ctl(cluster, "verify", node=holder(cluster))
        if report.get("result") != "equal":
            yield f"verify in {name_of(cluster)}: {report}"


def backup(team: Team) -> Iterator[str]:
    plan = ctl(team.writer, "restore", "--to", "latest", "--dry-run", node=team.writer.primary())
    if "error" in plan:
        yield f"the present cannot be restored: {plan}"


def doctor(team: Team) -> Iterator[str]:
    for cluster in team.clusters:
        for node in cluster.lab.running("db"):
            script = 'report=$(failoverctl doctor 2>&1) || echo "$report" | grep -v " ok$"'
            if problems := cluster.lab.execute(node, "sh", "-c", script, timeout_s=300):
                yield f"doctor on {node} of {name_of(cluster)}: {problems}"


def stuck_alerts(team: Team) -> Iterator[str]:
    for cluster in team.clusters:
        for node in cluster.lab.running("db"):
            answer = cluster.lab.get(node, MONITOR_SOCKET, "/alerts") or {"alerts": ["no answer"]}
            yield from (f"{node} of {name_of(cluster)} still has the alert {one}" for one in answer["alerts"])
        pending = [m["name"] for m in ctl(cluster, "status")["members"] if m.get("pending_restart")]
        yield from (f"{node} of {name_of(cluster)} needs a restart" for node in pending)


def events(team: Team, may_fire: Collection[str]) -> Iterator[str]:
    for cluster in team.clusters:
        for event in received(cluster):
            with team.log_of("events").open("a") as log:
                print(json.dumps(event), file=log)
            if event.get("state") == "firing" and event["name"] not in may_fire:
                yield f"false alert {event['name']} of {event['node']}: {event['detail']}"
            if "FIRING" in event.get("from_alertmanager", "") and not may_fire:
                yield f"false alert of Prometheus: {event}"
            if event.get("NewStateValue") == "ALARM" and "no-primary" not in may_fire:
                yield f"false alarm {event['AlarmName']}"


def received(cluster: Cluster) -> Iterator[dict]:
    """Yield and delete what SNS has delivered."""
    sqs = client(cluster.lab, "sqs")
    queue = sqs.get_queue_url(QueueName=TOPIC)["QueueUrl"]
    while messages := sqs.receive_message(QueueUrl=queue, MaxNumberOfMessages=10).get("Messages"):
        for message in messages:
            sqs.delete_message(QueueUrl=queue, ReceiptHandle=message["ReceiptHandle"])
            body = message["Body"]
            yield json.loads(body) if body.startswith("{") else {"from_alertmanager": body}


def history(team: Team) -> Iterator[str]:
    for cluster in team.clusters:
        since = team.notes.done[f"{team.operation}: begin"]
        for change in ctl(cluster, "history")["changes"]:
            is_ours = (change.get("at") or since) >= since
            if is_ours and (change["kind"] == "unknown" or (change["by"] and not change["reason"])):
                yield f"the history of {name_of(cluster)} has no cause for {change}"
