"""Real troubles raise their alerts, and their remedies clear them. Routine operations raise none.

Only the thresholds of transaction ID age and of a slot's retained WAL are lowered.
"""

from __future__ import annotations

import time
from collections.abc import Collection
from contextlib import ExitStack

import pytest
from prometheus_client.parser import text_string_to_metric_families

from failover_agent.monitor.alerts.table import ALERTS
from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab.monitoring import troubles
from tests.lab.monitoring.troubles import Expected, ask

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

PATIENCE_S = 300.0


def roles(cluster: Cluster) -> tuple[str, str, str]:
    """The primary and the two standbys of the healthy cluster."""
    primary = str(cluster.wait_until_healthy(3)["holder"])
    first, second = sorted(cluster.nodes().keys() - {primary})
    return primary, first, second


def alerts(cluster: Cluster, node: str) -> list[Expected]:
    return [(alert["name"], alert["node"]) for alert in ask(cluster, node, "/alerts")["alerts"]]


def wait_until_raised(cluster: Cluster, node: str, expected: Collection[Expected]) -> None:
    began, missing = time.monotonic(), set(expected)

    def all_raised() -> bool:
        raised = set(alerts(cluster, node))
        for alert in missing & raised:
            print(f"{alert} shown {time.monotonic() - began:.0f} s after the last trouble was planted")
        missing.difference_update(raised)
        return raised >= set(expected)

    try:
        wait_for(f"the alerts {expected}", all_raised, PATIENCE_S, every_s=2)
    finally:
        print(*ask(cluster, node, "/alerts")["alerts"], sep="\n")


def wait_until_cleared(cluster: Cluster, node: str, names: Collection[str]) -> None:
    try:
        wait_for(
            f"{names} to clear", lambda: not set(dict(alerts(cluster, node))) & set(names), 600, every_s=2
        )
    finally:
        print("still raised:", alerts(cluster, node))


def metrics(cluster: Cluster, node: str) -> dict[tuple[str, ...], float]:
    read = "from failover_agent.monitor.client import *; print(read_socket(SOCKET,'/metrics',30)[1].decode())"
    families = text_string_to_metric_families(cluster.lab.execute(node, troubles.PYTHON, "-c", read))
    return {(s.name, *s.labels.values()): s.value for family in families for s in family.samples}


def test_one_scrape_has_every_source_and_any_node_knows_the_backups(cluster: Cluster) -> None:
    primary, standby, _ = roles(cluster)
    cluster.lab.execute(primary, "systemctl", "start", "failover-backup", timeout_s=PATIENCE_S)

    wait_for("the last backup", lambda: ask(cluster, standby, "/backups")["last"], PATIENCE_S, every_s=2)
    backups, scraped = ask(cluster, standby, "/backups"), metrics(cluster, primary)

    assert (backups["enabled"], backups["node"], backups["failures"]) == (True, primary, 0)
    assert backups["restorable"]["earliest"] <= backups["last"]["ended"] <= backups["restorable"]["latest"]
    assert scraped["primacy_backup_last_timestamp_seconds",] == backups["last"]["ended"]
    assert scraped["primacy_agent_up",] == scraped["primacy_serving",] == 1
    assert scraped["primacy_slot_active", f"primacy_{standby}"] == 1
    assert scraped["primacy_pool_certificate_expiry_timestamp_seconds",] > time.time()
    assert scraped["primacy_volume_free_bytes", "data"] > 0


def test_a_switchover_an_agent_restart_and_a_delayed_standby_raise_nothing(cluster: Cluster) -> None:
    primary, successor, delayed = roles(cluster)
    since = time.time()

    cluster.switch_over(successor)
    cluster.wait_until_healthy(3)
    with troubles.replay_delay(cluster, delayed):
        for node in (successor, primary):
            cluster.lab.execute(node, "systemctl", "restart", "failover-agent", timeout_s=120)
        cluster.wait_until_healthy(3)

        def far_behind() -> bool:
            postgres = ask(cluster, delayed, "/database")["nodes"][delayed]["postgres"]
            return bool(postgres and postgres["replay_lag_s"] > 40)

        wait_for("a lag above the threshold", far_behind, PATIENCE_S, every_s=2)
        troubles.wait_until_nothing_is_pending(cluster)

    assert troubles.raised_since(cluster, since) == []


def test_nine_troubles_at_once_each_raise_their_alert_on_another_node(cluster: Cluster) -> None:
    primary, lagging, full = roles(cluster)

    with troubles.lowered_thresholds(cluster, primary):
        with ExitStack() as stack:
            planted = (
                troubles.old_transaction_ids(cluster, primary),
                troubles.long_lock(cluster, primary),
                troubles.failed_logins(cluster, primary),
                troubles.lag(cluster, lagging),
                troubles.stale_slot(cluster, primary),
                troubles.expiring_certificate(cluster, lagging),
                troubles.failed_backup(cluster, primary),
                troubles.full_disk(cluster, full),
                troubles.dead_nat_instance(cluster),
            )
            expected = [stack.enter_context(trouble) for trouble in planted]

            wait_until_raised(cluster, lagging, expected)
            assert alerts(cluster, full).count(("nat-instance-dead", "")) == 1
            assert metrics(cluster, primary)["primacy_alert", "slot-stale"] == 1

        # These two take minutes to clear; the last test waits for them.
        wait_until_cleared(cluster, lagging, dict(expected).keys() - {"failed-logins", "nat-instance-dead"})


def test_a_lost_standby_and_a_missing_primary_raise_alerts_and_in_the_end_none_is_left(
    cluster: Cluster,
) -> None:
    primary, gone, left = roles(cluster)

    with troubles.standby_gone(cluster, gone) as down, troubles.no_primary(cluster, primary) as headless:
        expected = [down, headless, ("agent-down", primary), ("failover-paused", "")]
        for node in (left, primary):
            wait_until_raised(cluster, node, expected)
        assert ask(cluster, left, "/alerts")["silent"] == [gone]
        assert [alerts(cluster, primary).count(alert) for alert in expected] == [1, 1, 1, 1]
        scraped = metrics(cluster, primary)
        assert (scraped["primacy_agent_up",], scraped["primacy_alert", "agent-down"]) == (0, 1)

    cluster.wait_until_healthy(3)
    wait_until_cleared(cluster, left, ALERTS)
