"""site.yml adds Prometheus to a running cluster, and it reports what the monitors cannot.

The tests run in this order on one cluster. nat-a stands in for the user's own Prometheus and webhook.
"""

from __future__ import annotations

import json
import re
import socket
import subprocess
import time
import urllib.request
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import pytest
import yaml

from rehearsal.aws import client
from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC
from tests.lab.monitor import dashboards

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

SOON_S = 300.0
ROOT = Path(__file__).parents[3]
NODES = ("db1", "db2", "db3")
HOSTS = (*NODES, "app1", "mon1", "nat-a", "nat-b", "nat-c")
TARGETS = {("node", host) for host in HOSTS} | {(job, n) for job in ("primacy", "postgres") for n in NODES}
RECEIVER = """
from http.server import BaseHTTPRequestHandler, HTTPServer
class Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        with open("/run" + self.path, "ab") as file:
            file.write(self.rfile.read(int(self.headers["Content-Length"])).strip() + b"\\n")
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"ok")
HTTPServer(("", 8080), Receiver).serve_forever()
"""
GET = """
import sys, urllib.request, urllib.error
try: print(urllib.request.urlopen(sys.argv[1]).read().decode())
except urllib.error.HTTPError as error: print(error.read().decode())
"""
# Prints the HTTP status, or 0 if the handshake is refused. Arguments: URL, and a certificate without suffix.
STATUS = """
import ssl, sys, urllib.request, urllib.error
tls = ssl.create_default_context(cafile="/etc/primacy-exporters/ca.crt")
if sys.argv[2:]: tls.load_cert_chain(sys.argv[2] + ".crt", sys.argv[2] + ".key")
try: print(urllib.request.urlopen(sys.argv[1], context=tls, timeout=20).status)
except urllib.error.HTTPError as error: print(error.code)
except OSError: print(0)
"""


@dataclass(frozen=True)
class Watched:
    cluster: Cluster
    settings: dict[str, object]
    log: Path
    queue: str

    def play(self, playbook: str, **changed: object) -> dict[str, int]:
        given = json.dumps(self.settings | changed)
        return self.cluster.play(playbook, SPEC, print, self.log, "--diff", "-e", given)

    def get(self, path: str, host: str = "mon1") -> str:
        return self.cluster.lab.execute(host, "python3", "-c", GET, f"http://127.0.0.1:9090{path}")

    def query(self, query: str, host: str = "mon1") -> list[dict[str, str]]:
        answer = json.loads(self.get(f"/api/v1/query?{urlencode({'query': query})}", host))
        return [series["metric"] for series in answer["data"]["result"]]

    def up(self, host: str = "mon1") -> set[tuple[str, str]]:
        return {(one["job"], one["node"]) for one in self.query('up{cluster="primacy"} == 1', host)}

    def posted(self, path: str) -> list[Any]:
        lines = self.cluster.lab.execute("nat-a", "cat", f"/run/{path}", check=False).splitlines()
        return [json.loads(line) for line in lines]

    def paged(self) -> list[tuple[str, str]]:
        """Alertmanager's notifications at the webhook, which also receives the monitors' events."""
        ours = [post for post in self.posted("hidden-hook") if "commonLabels" in post]
        return [(post["commonLabels"]["name"], post["status"]) for post in ours]


def address(cluster: Cluster, name: str) -> str:
    return next(host["private_ip"] for host in cluster.lab.hosts() if host["name"] == name)


def soon(what: str, condition: Callable[[], object]) -> None:
    wait_for(what, lambda: bool(condition()), SOON_S, every_s=3)


@pytest.fixture(scope="module")
def watched(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Watched:
    sns, sqs = client(cluster.lab, "sns"), client(cluster.lab, "sqs")
    topic, queue = sns.create_topic(Name="db")["TopicArn"], sqs.create_queue(QueueName="db")["QueueUrl"]
    arn = sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=arn, Attributes={"RawMessageDelivery": "true"})
    cluster.lab.execute("nat-a", "systemd-run", "python3", "-c", RECEIVER)
    own = address(cluster, "nat-a")
    settings: dict[str, object] = {
        "primacy_monitoring": "prometheus",
        "primacy_prometheus_cidrs": [f"{own}/32"],
        "primacy_sns_topic": topic,
        "primacy_webhook_url": f"http://{own}:8080/hidden-hook",
        "primacy_slack_url": f"http://{own}:8080/hidden-slack",
    }
    watched = Watched(cluster, settings, tmp_path_factory.mktemp("prometheus") / "play.log", queue)
    watched.play("site.yml")
    return watched


def test_every_host_is_scraped_and_the_urls_stay_secret(watched: Watched) -> None:
    assert watched.up() == TARGETS
    soon("the exporters' logins", lambda: {one["node"] for one in watched.query("pg_up == 1")} == set(NODES))
    assert "hidden-" not in watched.log.read_text()
    assert "hidden-" not in watched.cluster.lab.execute(
        "mon1", "python3", "-c", GET, "http://127.0.0.1:9093/api/v2/status"
    )


def test_nothing_listens_on_all_addresses_or_ever_did(watched: Watched) -> None:
    lab = watched.cluster.lab
    for host in ("mon1", "db1", "nat-b"):
        started = lab.execute(host, "journalctl", "--unit=prometheus*", "--grep=Listening on")
        allowed = {f"{address(watched.cluster, host)}:{port}" for port in (9100, 9187)}
        assert {*re.findall(r'address="?([^\s"]+)', started)} <= {
            *allowed,
            "127.0.0.1:9090",
            "127.0.0.1:9093",
        }
        assert ":9100" in started
    assert lab.execute("mon1", "ss", "-Hltun", "sport = 9094") == ""


def test_the_scrapers_certificate_reads_metrics_and_nothing_else(watched: Watched) -> None:
    def status(port: int, path: str, *certificate: str) -> int:
        url = f"https://{address(watched.cluster, 'db1')}:{port}{path}"
        return int(watched.cluster.lab.execute("db3", "python3", "-c", STATUS, url, *certificate))

    copy_exported(watched, "db3")  # a node reaches the agents' port, and this one shares mon1's subnet
    scraper = "/run/own/primacy/client"

    assert [status(port, "/metrics", scraper) for port in (8011, 9100, 9187)] == [200, 200, 200]
    assert [status(port, "/metrics") for port in (8011, 9100, 9187)] == [0, 0, 0]
    assert status(9100, "/metrics", "/etc/failover-monitor/node") == 0
    assert [status(8011, path, scraper) for path in ("/load", "/alerts")] == [403, 403]
    assert status(8009, "/status", scraper) == 403


def copy_exported(watched: Watched, host: str) -> None:
    lab = watched.cluster.lab
    folder = Path(lab.environment()["PRIMACY_SECRETS_DIR"], "prometheus")
    assert list(folder.glob("grafana/dashboards/*.json"))
    lab.execute(host, "mkdir", "-p", "/run/own/primacy")
    for file in filter(Path.is_file, folder.iterdir()):
        write(watched, host, f"/run/own/primacy/{file.name}", file.read_text())


def write(watched: Watched, host: str, path: str, text: str) -> None:
    watched.cluster.lab.execute(host, "sh", "-c", 'printf %s "$2" >"$1"', "sh", path, text)


def test_a_prometheus_of_ones_own_scrapes_with_the_exported_files(watched: Watched) -> None:
    lab = watched.cluster.lab
    copy_exported(watched, "nat-a")
    manual = (ROOT / "docs/how-to/monitoring.md").read_text()
    lines = re.findall(r"^    ((?:scrape_config|rule)_files: .*)", manual, re.MULTILINE)
    write(watched, "nat-a", "/run/own/prometheus.yml", "\n".join(lines))
    lab.execute("nat-a", "systemctl", "mask", "prometheus")
    lab.execute(
        "nat-a", "apt-get", "install", "-y", "--no-install-recommends", "prometheus", timeout_s=SOON_S
    )
    flags = ("--config.file=/run/own/prometheus.yml", "--web.listen-address=127.0.0.1:9090")
    lab.execute(
        "nat-a", "systemd-run", "--unit=own", "prometheus", *flags, "--storage.tsdb.path=/run/own/data"
    )
    soon("its start", lambda: "Server is ready" in lab.execute("nat-a", "journalctl", "--unit=own"))

    soon("its scrapes", lambda: watched.up("nat-a") == TARGETS)
    assert "PrimacyAllNodesUnreachable" in watched.get("/api/v1/rules", "nat-a")
    lab.execute("nat-a", "systemctl", "stop", "own")


def test_every_metric_of_the_rules_and_dashboards_exists(watched: Watched) -> None:
    groups = yaml.safe_load((ROOT / "roles/prometheus/files/rules.yml").read_text())["groups"]
    queries = " ".join(rule["expr"] for group in groups for rule in group["rules"])
    named = set(re.findall(r"\b(?:primacy|node|pg)_\w+", queries)) - dashboards.ONLY_IN_A_PAIR
    # The timer waits ten minutes. On a node the monitor exports the result, elsewhere node_exporter does.
    hosts, metric = {"db1", "nat-b"}, "primacy_updates_lists_timestamp_seconds"
    for host in hosts:
        watched.cluster.lab.execute(host, "systemctl", "start", "primacy-updates", timeout_s=SOON_S)
    soon("the checks for updates", lambda: {one["node"] for one in watched.query(metric)} >= hosts)
    # After a boot, the primary exports nothing about backups until this timer has run, within five minutes.
    primary = watched.cluster.primary()
    watched.cluster.lab.execute(primary, "systemctl", "start", "failover-backup", timeout_s=SOON_S)
    soon("the last backup", lambda: watched.query("primacy_backup_last_timestamp_seconds"))

    assert named
    assert named - set(json.loads(watched.get("/api/v1/label/__name__/values"))["data"]) == set()
    soon("two scrapes", lambda: len(watched.query("count_over_time(up[1m]) > 2")) == len(TARGETS))
    assert watched.query('node_filesystem_avail_bytes{mountpoint="/", node="mon1"}')
    assert dashboards.problems(watched.get) == []


def test_the_command_tunnels_to_prometheus(watched: Watched) -> None:
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]

    def answers() -> bool:
        try:
            with urllib.request.urlopen(
                f"http://127.0.0.1:{port}/api/v1/query?query=pg_up", timeout=10
            ) as got:
                return len(json.load(got)["data"]["result"]) == len(NODES)
        except OSError:
            assert tunnel.poll() is None
            return False

    command = ["primacy", "-i", watched.cluster.inventory, "prometheus", "--port", str(port)]
    with subprocess.Popen(command, cwd=ROOT, env=watched.cluster.lab.environment()) as tunnel:
        try:
            soon("an answer through the tunnel", answers)
        finally:
            tunnel.terminate()


def test_a_second_run_changes_nothing(watched: Watched) -> None:
    assert watched.play("site.yml", site_whole=True)["changed"] == 0


def test_a_switchover_raises_no_alert(watched: Watched) -> None:
    cluster, began = watched.cluster, time.time()
    new = next(node for node in NODES if node != cluster.primary())
    cluster.switch_over(new)
    cluster.wait_until_healthy(len(NODES))

    # Longer than any of the rules waits that a switchover could start.
    soon(
        "90 s of samples", lambda: watched.query(f'min_over_time(primacy_serving{{node="{new}"}}[90s]) == 1')
    )
    fired = f'max_over_time(ALERTS{{alertstate="firing"}}[{int(time.time() - began)}s])'
    assert watched.query(fired) == []
    assert watched.paged() == []


def test_a_lost_node_is_left_to_the_monitors_and_another_host_is_reported(watched: Watched) -> None:
    cluster = watched.cluster
    standby = next(node for node in NODES if node != cluster.primary())
    cluster.lab.fault("crash", standby)
    firing = 'ALERTS{name="host-unreachable", alertstate="firing"}'
    soon("the node's alert", lambda: watched.query(firing))
    cluster.lab.execute("app1", "systemctl", "stop", "prometheus-node-exporter")
    soon("the other host's notification", watched.paged)

    posts = watched.posted("hidden-hook")
    assert [one["labels"]["node"] for post in posts for one in post.get("alerts", ())] == ["app1"]
    assert any((post.get("state"), post.get("node")) == ("firing", standby) for post in posts)
    cluster.lab.execute("app1", "systemctl", "start", "prometheus-node-exporter")
    cluster.lab.fault("start", standby)
    soon("the exporters after a boot", lambda: watched.up() == TARGETS)


def test_the_loss_of_all_nodes_reaches_the_webhook_slack_and_sns(watched: Watched) -> None:
    lab, sqs = watched.cluster.lab, client(watched.cluster.lab, "sqs")
    title = "[primacy] CRITICAL: No database node's monitor answers Prometheus"
    for node in NODES:
        lab.fault("crash", node)

    def published() -> bool:
        found = sqs.receive_message(QueueUrl=watched.queue, MaxNumberOfMessages=10, VisibilityTimeout=600)
        return any(one["Body"].splitlines()[0] == title for one in found.get("Messages", ()))

    # The limit, which Prometheus's own timers decide: scrape, evaluation, `for` and group_wait.
    wait_for("the webhook", lambda: ("all-nodes-unreachable", "firing") in watched.paged(), 120, every_s=2)
    slack = partial(watched.posted, "hidden-slack")
    soon(
        "Slack", lambda: any(one["title"] == title for post in slack() for one in post.get("attachments", ()))
    )
    soon("SNS", published)
    for node in NODES:
        lab.fault("start", node)
    soon("its end", lambda: ("all-nodes-unreachable", "resolved") in watched.paged())
    watched.cluster.wait_until_healthy(len(NODES))


def test_a_mon1_that_does_not_answer_fails_no_playbook(watched: Watched) -> None:
    lab = watched.cluster.lab
    lab.fault("pause", "mon1")
    try:
        watched.play("internal/prometheus.yml")
    finally:
        lab.fault("resume", "mon1")

    assert "mon1 does not answer SSH" in watched.log.read_text()


def test_switching_off_stops_everything_and_keeps_the_samples(watched: Watched) -> None:
    lab = watched.cluster.lab
    watched.play("site.yml", primacy_monitoring=[], primacy_prometheus_cidrs=[])

    for host in HOSTS:
        assert lab.execute(host, "ss", "-Hltn", "sport >= 9090 and sport <= 9187") == ""
    assert lab.execute("mon1", "ls", "/var/lib/prometheus/metrics2/wal")
    assert f"--instance-ids {lab.instance_id('mon1')}" in " ".join(watched.log.read_text().split())
