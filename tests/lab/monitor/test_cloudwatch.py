"""With the inventory's settings alone, metrics and logs reach CloudWatch, and its alarms see a dead cluster.

The tests run in this order: the last one deletes the cluster.
"""

from __future__ import annotations

import json
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from primacy.node.monitor.cloudwatch import names
from rehearsal.aws import client
from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

SOON_S = 300.0
NODES = ("db1", "db2", "db3")


class Account:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.name = cluster, wait_for("the status", cluster.status, SOON_S)["cluster"]
        self.cloudwatch, self.logs, self._sqs, sns = (
            client(cluster.lab, service) for service in ("cloudwatch", "logs", "sqs", "sns")
        )
        topic = sns.create_topic(Name="db")["TopicArn"]
        self._queue = self._sqs.create_queue(QueueName="db")["QueueUrl"]
        queue = self._sqs.get_queue_attributes(QueueUrl=self._queue, AttributeNames=["QueueArn"])
        arn, raw = queue["Attributes"]["QueueArn"], {"RawMessageDelivery": "true"}
        sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=arn, Attributes=raw)
        self._given = {"primacy_monitoring": ["cloudwatch"], "primacy_sns_topic": topic}
        self._published: list[dict[str, Any]] = []

    def play(self, playbook: str, **more: object) -> None:
        with tempfile.TemporaryDirectory() as folder:
            given = json.dumps(self._given | more)
            self.cluster.play(playbook, SPEC, lambda _: None, Path(folder, "log"), "-e", given)

    def alarms(self) -> dict[str, str]:
        found = self.cloudwatch.describe_alarms()["MetricAlarms"]
        return {a["AlarmName"].removeprefix(f"primacy-{self.name}-"): a["StateValue"] for a in found}

    def has_fired(self, alarm: str) -> bool:
        history = self.cloudwatch.describe_alarm_history(
            AlarmName=f"primacy-{self.name}-{alarm}", HistoryItemType="StateUpdate"
        )["AlarmHistoryItems"]
        assert history
        return any(json.loads(item["HistoryData"])["newState"]["stateValue"] == "ALARM" for item in history)

    def published(self) -> list[dict[str, Any]]:
        """Return all messages of the topic so far."""
        while found := self._sqs.receive_message(QueueUrl=self._queue, MaxNumberOfMessages=10).get(
            "Messages"
        ):
            for message in found:
                self._published.append(json.loads(message["Body"]))
                self._sqs.delete_message(QueueUrl=self._queue, ReceiptHandle=message["ReceiptHandle"])
        return list(self._published)

    def paged(self) -> list[str]:
        """Return the alarms that have published the state ALARM."""
        return [one["AlarmName"] for one in self.published() if one.get("NewStateValue") == "ALARM"]

    def values(self, metric: str, node: str = "", since: float = 0) -> list[float]:
        points = self.cloudwatch.get_metric_statistics(
            Namespace=names.NAMESPACE,
            MetricName=metric,
            Dimensions=names.dimensions(metric, self.name, node),
            StartTime=int(since or time.time() - 600),
            EndTime=int(time.time() + 60),
            Period=10 if metric == "Serving" else 60,
            Statistics=["Maximum"],
        )["Datapoints"]
        return [point["Maximum"] for point in points]

    def lines(self, log: str, node: str) -> list[str]:
        asked = {
            "logGroupName": names.log_group(self.name, log),
            "logStreamName": node,
            "startFromHead": True,
        }
        found: list[str] = []
        while (page := self.logs.get_log_events(**asked))["events"]:
            found += [event["message"] for event in page["events"]]
            asked["nextToken"] = page["nextForwardToken"]
        return found

    def log(self, series: int, count: int) -> Callable[[], bool]:
        """Let PostgreSQL log numbered lines that pass the filter, and return a test of their arrival."""
        node, start = self.cluster.primary(), f"duration: {series}."
        loop = f"for n in 1..{count} loop raise log '{start}% ms', n; end loop"
        self.cluster.change(f"set log_error_verbosity = terse; do $$ begin {loop}; end $$")
        wanted = {f"{n + 1} ms" for n in range(count)}
        return lambda: wanted <= {one.rpartition(start)[2] for one in self.lines("postgresql", node)}


@pytest.fixture(scope="module")
def account(cluster: Cluster) -> Account:
    made = Account(cluster)
    made.play("site.yml")
    return made


def test_every_metric_and_log_of_every_node_arrive(account: Account) -> None:
    primary = account.cluster.primary()
    series = [(metric, "") for metric in names.OF_CLUSTER]
    series += [(m, node) for m in names.OF_NODE for node in NODES if (m, node) != ("ReplayLag", primary)]

    for metric, node in series:
        wait_for(f"{metric} {node}", lambda: account.values(metric, node), SOON_S, every_s=5)  # noqa: B023  # called at once

    assert all(account.lines(log, node) for log in set(names.LOGS) - {"pooler"} for node in NODES)
    assert len(account.cloudwatch.list_dashboards()["DashboardEntries"]) == 1
    # A new alarm has the state INSUFFICIENT_DATA until it is first evaluated.
    evaluated = {"no-primary": "OK", "all-nodes-silent": "OK"}
    wait_for("the alarms", lambda: evaluated.items() <= account.alarms().items(), SOON_S, every_s=5)


def test_neither_the_first_run_nor_a_switchover_raises_an_alarm(account: Account) -> None:
    account.cluster.switch_over(account.cluster.successor())
    since = time.time()
    wait_for("a minute's data", lambda: len(account.values("Serving", since=since)) > 6, SOON_S, every_s=5)

    assert not any(map(account.has_fired, ("no-primary", "all-nodes-silent", "critical-alerts")))
    assert account.paged() == []


def test_no_line_of_a_flood_is_lost_in_an_outage_with_a_restart(account: Account) -> None:
    lab, node = account.cluster.lab, account.cluster.primary()
    show_pid = ("systemctl", "show", "failover-monitor", "--value", "-pMainPID")
    began = time.time()
    lab.fault("api", "empty-bucket", "PutLogEvents", "on")
    arrived = account.log(1, 30_000)
    wait_for(
        "a refused batch",
        lambda: "PutLogEvents" in account.cluster.journal(node, began, "failover-monitor"),
        SOON_S,
        every_s=2,
    )
    lab.execute(node, "systemctl", "restart", "failover-monitor", timeout_s=SOON_S)
    pid = lab.execute(node, *show_pid)
    assert not arrived()
    lab.fault("api", "empty-bucket", "PutLogEvents", "off")

    wait_for("every line", arrived, SOON_S, every_s=10)
    assert lab.execute(node, *show_pid) == pid  # its unit's MemoryMax has not killed it


def test_the_loss_of_all_nodes_is_reported_once_and_ends_when_they_return(account: Account) -> None:
    lab, began = account.cluster.lab, time.monotonic()
    for node in NODES:
        lab.fault("crash", node)

    wait_for("a notification", account.paged, SOON_S, every_s=2)
    print(f"notified after {time.monotonic() - began:.0f} s")
    wait_for("no-primary", lambda: account.alarms()["no-primary"] == "ALARM", SOON_S, every_s=2)
    for node in NODES:
        lab.fault("start", node)
    account.cluster.wait_until_healthy(len(NODES))

    wait_for("its end", lambda: account.alarms()["no-primary"] == "OK", SOON_S, every_s=2)
    wait_for("lines of the new boot", account.log(2, 3), SOON_S, every_s=5)
    assert account.paged() == [f"primacy-{account.name}-all-nodes-silent"]


def test_teardown_leaves_nothing_and_sends_no_notification(account: Account) -> None:
    before = account.paged()

    account.play(
        "teardown.yml", teardown_confirm=account.name, teardown_final_snapshot=False, teardown_logs=True
    )

    assert account.alarms() == {}
    assert account.cloudwatch.list_dashboards()["DashboardEntries"] == []
    assert account.logs.describe_log_groups()["logGroups"] == []
    assert account.paged() == before
