"""With the inventory's settings alone, a power loss is reported to SNS and to a webhook."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from rehearsal.aws import client
from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

SOON_S = 300.0
# On a NAT instance, whose security group admits every port.
WEBHOOK = """
from http.server import BaseHTTPRequestHandler, HTTPServer
class Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        with open("/run/events", "ab") as file:
            file.write(self.rfile.read(int(self.headers["Content-Length"])) + b"\\n")
        self.send_response(204)
        self.end_headers()
HTTPServer(("", 8080), Receiver).serve_forever()
"""


def test_the_loss_of_the_first_sender_is_reported_by_another(cluster: Cluster, tmp_path: Path) -> None:
    lab = cluster.lab
    sns, sqs = client(lab, "sns"), client(lab, "sqs")
    topic, queue = sns.create_topic(Name="db")["TopicArn"], sqs.create_queue(QueueName="db")["QueueUrl"]
    arn = sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=arn, Attributes={"RawMessageDelivery": "true"})
    lab.execute("nat-a", "systemd-run", "python3", "-c", WEBHOOK)
    address = next(host["private_ip"] for host in lab.hosts() if host["name"] == "nat-a")
    given = {"primacy_sns_topic": topic, "primacy_webhook_url": f"http://{address}:8080/hidden-token"}
    cluster.switch_over("db1")
    cluster.play("site.yml", SPEC, print, tmp_path / "site.log", "--diff", "-e", json.dumps(given))
    published = []

    def both_have(**fields: object) -> bool:
        for message in sqs.receive_message(QueueUrl=queue, MaxNumberOfMessages=10).get("Messages", []):
            published.append(json.loads(message["Body"]))
            sqs.delete_message(QueueUrl=queue, ReceiptHandle=message["ReceiptHandle"])
        posted = map(json.loads, lab.execute("nat-a", "cat", "/run/events", check=False).splitlines())
        return all(any(fields.items() <= e.items() for e in events) for events in (published, posted))

    wait_for("the test event", lambda: both_have(state="test"), SOON_S, every_s=2)
    lab.fault("crash", "db1")
    wait_for("the failover", lambda: both_have(state="primary-changed", old="db1"), SOON_S, every_s=2)
    wait_for("an alert", lambda: both_have(state="firing", node="db1"), SOON_S, every_s=2)
    lab.fault("start", "db1")
    wait_for("its end", lambda: both_have(state="resolved", node="db1"), SOON_S, every_s=2)

    assert "hidden-token" not in (tmp_path / "site.log").read_text()
