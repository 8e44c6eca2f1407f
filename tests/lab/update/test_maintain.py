"""`primacy maintain` before, across the end of and inside its window, and twice at once, while clients write.

The tests share one set of updates, and run in this order.
"""

from __future__ import annotations

import json
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from rehearsal.clients.recorder import Recorder
from rehearsal.cluster import ROOT, Cluster
from rehearsal.scenarios.steps import TestRun
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC
from tests.lab.labs import CONNECT_S
from tests.lab.monitor.test_events import WEBHOOK
from tests.lab.operator.command import primacy

from .updating import assert_nothing_lost, changed, drained, on, publish, versions

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

HOUR_S, SOON_S = 3600, 300.0
PLANNING_S = 540  # enough for update.yml to reach its first node
HOLD = "/run/hold-updates"
# The window is closed during a host's installation, however fast the lab is.
HOOK = f'DPkg::Pre-Invoke {{"touch {HOLD}.reached; while [ -e {HOLD} ]; do sleep 1; done";}};'


@dataclass
class Maintained:
    cluster: Cluster
    variables: Path  # a second inventory
    webhook: str

    def set_window(self, closes_in_s: float, lasts_s: int = 3 * HOUR_S) -> int:
        """Return the window's end."""
        closes_at = int(time.time() + closes_in_s) // 60 * 60
        opens, closes = time.gmtime(closes_at - lasts_s), time.gmtime(closes_at)
        window = f"{time.strftime('%a %H:%M', opens)}-{time.strftime('%H:%M', closes)}"
        given = {"primacy_maintenance_window": window, "primacy_webhook_url": self.webhook}
        self.variables.write_text(json.dumps({"all": {"vars": given}}))
        return closes_at

    def maintain(self, *words: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        sources = ("-i", str(ROOT / self.cluster.inventory), "-i", str(self.variables))
        words = ("maintain", *SPEC.extra_vars(), *words)
        return primacy(self.cluster, *sources, *words, check=check, timeout_s=2 * HOUR_S)

    def events(self) -> list[str]:
        posted = map(
            json.loads, self.cluster.lab.execute("nat-a", "cat", "/run/events", check=False).splitlines()
        )
        once = {event["id"]: event["state"] for event in posted}  # delivery is at least once
        return [state.partition("-")[2] for state in once.values() if state.startswith("maintenance-")]

    def reported(self, *states: str) -> dict[str, Any]:
        """Wait until the webhook has exactly these events, and return the record that `status` shows."""

        def record() -> dict[str, Any] | None:
            found = json.loads(primacy(self.cluster, "status", "--json").stdout)["maintenance"]["record"]
            return found if found and len(found["events"]) == len(states) else None

        wait_for(f"the events {states}", lambda: self.events() == list(states), SOON_S, every_s=2)
        return wait_for("the record", record, SOON_S, every_s=2)


@pytest.fixture(scope="module")
def maintained(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Maintained]:
    lab, place = cluster.lab, tmp_path_factory.mktemp("maintain")
    lab.execute("nat-a", "systemd-run", "python3", "-c", WEBHOOK)
    address = next(host["private_ip"] for host in lab.hosts() if host["name"] == "nat-a")
    made = Maintained(cluster, place / "window.yml", f"http://{address}:8080/")
    made.set_window(closes_in_s=24 * HOUR_S)
    cluster.play("site.yml", SPEC, print, place / "site.log", "-i", str(made.variables))
    publish(cluster)
    on(cluster, [*cluster.nodes()], "systemctl", "start", "primacy-updates")
    with Recorder(lab, cluster.app, cluster.nodes(), connect_s=CONNECT_S) as recorder:
        run, began = TestRun(cluster, recorder, SPEC.nodes, print, mode=cluster.mode()), time.time()
        yield made
        assert_nothing_lost(run, began)


# A reboot would end the webhook or the client.
SKIP = ("-e", "update_skip_hosts=nat-a,app")


def test_before_the_window_nothing_is_done(maintained: Maintained) -> None:
    before = versions(maintained.cluster)

    assert "Due: updates" in maintained.maintain("--dry-run").stdout
    maintained.maintain(*SKIP)

    assert versions(maintained.cluster) == before
    assert maintained.reported()["completed_at"] == 0


def test_in_the_window_a_paused_cluster_is_refused(maintained: Maintained) -> None:
    maintained.set_window(closes_in_s=2 * HOUR_S)
    primacy(maintained.cluster, "ctl", "pause")
    try:
        refused = maintained.maintain(*SKIP, check=False)
    finally:
        primacy(maintained.cluster, "ctl", "resume")

    assert (refused.returncode, "Error: MaintenanceRefused:" in refused.stderr) == (1, True)
    maintained.reported("failed")


def test_at_the_windows_end_the_host_in_progress_is_finished_and_no_other_is_begun(
    maintained: Maintained,
) -> None:
    cluster, nodes = maintained.cluster, [*maintained.cluster.nodes()]
    before, primary = versions(cluster), primary_of(cluster)
    on(cluster, nodes, "sh", "-c", f'touch {HOLD}; echo "$1" >/etc/apt/apt.conf.d/99hold', "-", HOOK)
    closes_at = maintained.set_window(closes_in_s=PLANNING_S)

    with ThreadPoolExecutor() as threads:
        running = threads.submit(maintained.maintain, *SKIP)
        try:
            is_held = ("sh", "-c", f"ls {HOLD}.reached 2>/dev/null || true")
            wait_for(
                "an installation", lambda: any(on(cluster, nodes, *is_held).values()), HOUR_S / 4, every_s=5
            )
            wait_for("the window's end", lambda: time.time() > closes_at, PLANNING_S)
        finally:
            on(cluster, nodes, "rm", HOLD, "/etc/apt/apt.conf.d/99hold")
        running.result()

    (updated,) = changed(before, versions(cluster))
    assert (primary_of(cluster), drained(cluster)) == (primary, set())
    assert updated != primary
    record = maintained.reported("failed", "started", "finished")
    assert (record["left"][:2], record["completed_at"]) == (["updates", "verify"], 0)


def test_of_two_runs_at_once_one_does_all_that_is_left_and_a_third_does_nothing(
    maintained: Maintained,
) -> None:
    cluster = maintained.cluster
    maintained.set_window(closes_in_s=2.5 * HOUR_S)
    before = json.loads(primacy(cluster, "status", "--json").stdout)
    renew = ("-e", "cluster_secrets_node_days=900")
    given = json.loads(maintained.variables.read_text())
    given["all"]["vars"]["cluster_secrets_renew_days"] = 830  # more than the certificates have
    maintained.variables.write_text(json.dumps(given))

    with ThreadPoolExecutor() as threads:
        both = [threads.submit(maintained.maintain, *SKIP, *renew) for _ in range(2)]
    outputs = [one.result().stdout for one in both] + [maintained.maintain(*SKIP).stdout]

    after = json.loads(primacy(cluster, "status", "--json").stdout)
    assert sorted("PLAY RECAP" in output for output in outputs) == [False, False, True]
    assert (len(set(versions(cluster).values())), after["epoch"]) == (1, before["epoch"] + 1)
    assert min(member["certificate_days_left"]["agent"] for member in after["members"]) > 890
    record = maintained.reported("failed", "started", "finished", "started", "finished")
    assert (record["left"], record["completed_at"] > 0, record["verified_at"] > 0) == ([], True, True)
    assert "Due: restore test" not in maintained.maintain("--dry-run").stdout


def primary_of(cluster: Cluster) -> str:
    return str(wait_for("a status", cluster.status, timeout_s=60)["holder"])
