"""What is due on a host shows in `status` and in the metrics, until it is done."""

from __future__ import annotations

import json
from typing import Any

import pytest

from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC
from tests.lab.failover.test_surroundings import reboot

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

SOON_S = 90.0
APT_S = 300.0
LIBRARY, KERNEL = "libssl3t64", "linux-image-cloud-amd64"


def test_a_security_update_shows_until_it_is_installed_and_the_host_has_rebooted(cluster: Cluster) -> None:
    cluster.wait_until_healthy(SPEC.nodes)
    lab, node, (nat, *_) = cluster.lab, cluster.successor(), cluster.lab.running("nat")
    lab.call("publish-updates", timeout_s=APT_S)

    due = checked(cluster, node)
    assert {LIBRARY, KERNEL, "libpq5"} <= set(due["security"])
    assert any(name.startswith("postgresql-") for name in due["security"]), "although it is held"
    assert (due["reboot"], due["restart"]) == ([], [])
    assert "security updates pending" in lab.execute(node, "failoverctl", "status")

    lab.execute(nat, "systemctl", "is-active", "primacy-updates.timer")
    lab.execute(nat, "systemctl", "start", "primacy-updates", timeout_s=APT_S)
    metrics = lab.execute(nat, "cat", "/var/lib/primacy-updates/updates.prom").splitlines()
    assert (
        int(dict(line.split() for line in metrics if line[0] != "#")["primacy_updates_security_pending"]) > 0
    )

    lab.execute(node, "sh", "-c", f"apt-get update && apt-get install -y {LIBRARY} {KERNEL}", timeout_s=APT_S)
    after = checked(cluster, node)
    assert not {LIBRARY, KERNEL} & set(after["security"])
    assert after["security_since"] == due["security_since"]
    assert len(after["reboot"]) == 2, "by the newer kernel and by the flag file"
    assert "primacy-postgresql.service" in after["restart"]

    reboot(lab, [node])
    wait_for("no reboot to be due", lambda: shown(cluster, node).get("reboot") == [], SOON_S)


def checked(cluster: Cluster, node: str) -> dict[str, Any]:
    """Run the check on `node`, and return its result once the primary's status shows it."""
    before = shown(cluster, node).get("checked_at", 0)
    cluster.lab.execute(node, "systemctl", "start", "primacy-updates", timeout_s=APT_S)

    def newer() -> dict[str, Any] | None:
        due = shown(cluster, node)
        return due if due.get("checked_at", 0) > before else None

    return wait_for(f"the check of {node}", newer, SOON_S, every_s=2)


def shown(cluster: Cluster, node: str) -> dict[str, Any]:
    status = json.loads(cluster.lab.execute(cluster.primary(), "failoverctl", "status", "--json"))
    return next(member["updates"] or {} for member in status["members"] if member["name"] == node)
