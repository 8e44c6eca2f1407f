"""Failover does not depend on the monitors, and the monitors admit only each other."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from rehearsal.cluster import Cluster
from rehearsal.scenarios.monitors import power_loss_monitors_disk_full, power_loss_monitors_stopped
from rehearsal.scenarios.steps import TestRun, power_loss
from tests.lab.judgement import assert_safe

pytestmark = pytest.mark.lab

ASK = """
import ssl, sys, urllib.error, urllib.request
context = ssl.create_default_context(cafile="/etc/failover-monitor/ca.crt")
context.verify_flags &= ~ssl.VERIFY_X509_STRICT
context.load_cert_chain(sys.argv[1] + "/node.crt", sys.argv[1] + "/node.key")
try:
    print(urllib.request.urlopen(sys.argv[2], context=context, timeout=20).status)
except urllib.error.HTTPError as refused:
    print(refused.code)
"""


@pytest.fixture
def frozen_monitors(cluster: Cluster) -> Iterator[None]:
    """Worse than stopped ones: their connections and sessions stay open."""

    def signal(name: str) -> None:
        for node in cluster.nodes():
            cluster.lab.execute(node, "systemctl", "kill", "-s", name, "failover-monitor")

    signal("STOP")
    yield
    signal("CONT")


@pytest.mark.usefixtures("frozen_monitors")
def test_a_failover_succeeds_while_every_monitor_is_frozen(run: TestRun) -> None:
    assert_safe(power_loss(run))


def test_a_failover_succeeds_while_no_monitor_runs(run: TestRun) -> None:
    assert_safe(power_loss_monitors_stopped(run))


def test_a_failover_succeeds_while_no_monitor_can_write(run: TestRun) -> None:
    assert_safe(power_loss_monitors_disk_full(run))


@pytest.mark.parametrize(
    ("keys", "port", "expected"),
    [
        ("/etc/failover-monitor", 8011, "200"),
        ("/etc/primacy/tls", 8011, "403"),
        ("/etc/failover-monitor", 8009, "403"),
    ],
)
def test_a_monitors_certificate_opens_only_monitors(
    cluster: Cluster, keys: str, port: int, expected: str
) -> None:
    url = f"https://{cluster.nodes()['db2']}:{port}/status"

    assert cluster.lab.execute("db1", "python3", "-c", ASK, keys, url).strip() == expected
