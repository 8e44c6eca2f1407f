"""No planted value or password reaches CloudWatch, SNS, Prometheus, the page, a bundle or a playbook's log.

The cluster is built here, so that the log of its first playbook is searched too. The node's journal must have
the values, and each destination what remains of them, or a search would prove nothing.
"""

from __future__ import annotations

import inspect
import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from primacy.node.monitor.cloudwatch import names
from primacy_base.hosts import statement_statistics
from rehearsal.aws import client
from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.waiting import wait_for
from tests.lab.labs import LAB, fresh_lab
from tests.lab.monitor.test_prometheus import GET
from tests.lab.operator.command import environment, primacy
from tests.lab.operator.test_bundle import contents
from tests.support import planted

pytestmark = pytest.mark.lab

SOON_S = 240.0
NODE = "db1"
SPEC = ClusterSpec(
    nodes=1,
    monitoring=("cloudwatch", "prometheus"),
    settings={
        "log_min_duration_statement": "0",
        "log_parameter_max_length_on_error": "-1",
        "pgaudit.log": "ddl, role, write",
        "pgaudit.log_parameter": "on",
    },
    variables={"primacy_audit": True, "primacy_sizing": "auto", "monitor_thresholds": {"long-lock": 2}},
)
BLOCKER = "BEGIN; UPDATE cards SET number = 2 WHERE holder = 'PLANTED row'; SELECT pg_sleep(600), 'PLANTED'"
WAITER = "UPDATE cards SET number = 3 WHERE holder = 'PLANTED row'"
STATISTICS = "SELECT query FROM pg_stat_statements WHERE query !~ '/[*]'"  # it keeps a statement's comments


@dataclass
class Watched:
    cluster: Cluster
    place: Path
    topic: str
    queue: str
    pooler: str = ""

    def apply(self, pooler: str) -> None:
        given = json.dumps({"primacy_sns_topic": self.topic, "primacy_pooler": pooler})
        self.cluster.play("site.yml", SPEC, print, self.place / f"{pooler}.log", "--diff", "-v", "-e", given)
        self.pooler = pooler

    def cloudwatch(self, log: str) -> str:
        pages = client(self.cluster.lab, "logs").get_paginator("filter_log_events")
        found = pages.paginate(logGroupName=names.log_group("primacy", log))
        return "\n".join(event["message"] for page in found for event in page["events"])

    def published(self) -> str:
        """Return the topic's messages since the last call."""
        sqs, bodies = client(self.cluster.lab, "sqs"), []
        while found := sqs.receive_message(QueueUrl=self.queue, MaxNumberOfMessages=10).get("Messages"):
            for message in found:
                bodies.append(message["Body"])
                sqs.delete_message(QueueUrl=self.queue, ReceiptHandle=message["ReceiptHandle"])
        return "\n".join(bodies)

    def prometheus(self) -> str:
        """Return every series with its labels."""
        url = "http://127.0.0.1:9090/api/v1/series?match[]=%7B__name__%3D~%22.%2B%22%7D"
        series = json.loads(self.cluster.lab.execute("mon1", "python3", "-c", GET, url))["data"]
        return "\n".join(map(json.dumps, series))

    def passwords(self) -> set[str]:
        files = Path(environment(self.cluster)["PRIMACY_SECRETS_DIR"], "passwords").iterdir()
        return {file.read_text().strip() for file in files if file.is_file()}


@pytest.fixture(scope="module")
def watched(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Watched]:
    with fresh_lab(LAB) as lab:
        sns, sqs = client(lab, "sns"), client(lab, "sqs")
        topic, queue = sns.create_topic(Name="db")["TopicArn"], sqs.create_queue(QueueName="db")["QueueUrl"]
        arn = sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
        sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=arn, Attributes={"RawMessageDelivery": "true"})
        yield Watched(Cluster(lab), tmp_path_factory.mktemp("values"), topic, queue)


@contextmanager
def lock_wait(cluster: Cluster) -> Iterator[None]:
    sessions = "SELECT count(*) FROM pg_stat_activity WHERE wait_event IN ('PgSleep', 'transactionid')"
    try:
        for count, statement in enumerate((BLOCKER, WAITER), 1):
            cluster.lab.execute(
                cluster.app, "systemd-run", "--uid=root", "psql", "service=pool", "-Xc", statement
            )
            wait_for(statement, lambda: cluster.query(NODE, sessions) == str(count), SOON_S)  # noqa: B023
        yield
    finally:
        cluster.change("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'")


@pytest.mark.parametrize("pooler", ["pgpool", "pgbouncer"])
def test_no_planted_value_leaves_the_node(watched: Watched, pooler: str) -> None:
    cluster, page, bundle = watched.cluster, watched.place / "page.html", watched.place / f"{pooler}.tar.gz"
    watched.apply(pooler)
    before = watched.cloudwatch("postgresql").count(planted.LAST_IN_A_FILTERED_LOG)
    events = []

    def has_alerted() -> bool:
        events.append(watched.published())
        return any("long-lock" in line and "firing" in line for line in events[-1].splitlines())

    def has_forwarded() -> bool:
        log = watched.cloudwatch("postgresql")
        return log.count(planted.LAST_IN_A_FILTERED_LOG) > before and "still waiting for" in log

    cluster.change("DROP ROLE IF EXISTS clerk; CREATE ROLE clerk PASSWORD 'PLANTED password'")
    cluster.lab.execute(
        cluster.app, "python3", "-c", inspect.getsource(planted), "service=pool", timeout_s=SOON_S
    )
    with lock_wait(cluster):
        wait_for("the alert", has_alerted, SOON_S, every_s=3)
        wait_for("the log", has_forwarded, SOON_S, every_s=3)
        primacy(cluster, "page", "--html", str(page))
        primacy(cluster, "bundle", str(bundle), "--timeout", "150", "--lines", "50000")  # all are logged
        wait_for("the server's series", lambda: "pg_locks" in watched.prometheus(), SOON_S, every_s=5)

    left = {
        **{f"CloudWatch {log}": watched.cloudwatch(log) for log in names.LOGS},
        **{f"bundle {name}": text for name, text in contents(bundle).items()},
        "SNS": "\n".join([*events, watched.published()]),
        "Prometheus": watched.prometheus(),
        "page": page.read_text().replace("},", "},\n"),
        "playbook": (watched.place / f"{pooler}.log").read_text(),
        "pg_stat_statements": cluster.query(NODE, STATISTICS),
    }
    (watched.place / f"{pooler}.json").write_text(json.dumps(left))  # for whoever examines a failure
    passwords = watched.passwords()
    assert {name: found for name, text in left.items() if (found := planted.leaks(text))} == {}
    assert passwords
    assert [name for name, text in left.items() if any(password in text for password in passwords)] == []

    assert planted.leaks(cluster.journal(NODE, 0, "primacy-postgresql"))
    assert planted.leaks(cluster.journal(NODE, 0, f"primacy-{pooler}"))
    assert "AUDIT: SESSION" in left["CloudWatch postgresql"]
    assert "user=app" in left["CloudWatch pooler"]
    assert "user=app" in left[f"bundle {NODE}/logs/primacy-{pooler}.log"]
    assert planted.LAST_IN_A_FILTERED_LOG in left[f"bundle {NODE}/logs/primacy-postgresql.log"]
    assert "UPDATE cards SET number = ?" in left["page"]
    assert "cards" in left["pg_stat_statements"]


def test_apply_has_looked_for_passwords_in_the_statistics(watched: Watched) -> None:
    watched.cluster.lab.execute(NODE, "test", "-e", statement_statistics.DONE)
