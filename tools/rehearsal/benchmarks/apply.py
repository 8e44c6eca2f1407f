"""`./run measure --apply`: how long `primacy apply` takes with plain Ansible, beside the last release.

Each version builds the cluster that its own `primacy init --pooler pgpool` writes, in a new lab.
"""

from __future__ import annotations

import sys
import time

from rehearsal.cluster import ROOT, Cluster
from rehearsal.controller import Controller
from rehearsal.demos.demo import refuse_if_running
from rehearsal.errors import BuildFailed
from rehearsal.lab import Lab
from rehearsal.release import LAST, VERSIONS, Release

SETTING = "log_min_duration_statement"
BACKUP_S = 600.0
# As shares of the last release's unchanged run.
UNCHANGED_GOAL = 0.5
SETTING_GOAL = 0.1


def report(lab_name: str) -> None:
    lab = Lab(lab_name)
    refuse_if_running(lab)
    release = Release(LAST)
    release.install()

    then = _measure(Controller(release.place, lab), has_parts=False)
    now = _measure(Controller(ROOT, lab), has_parts=True)

    print(f"| run | {VERSIONS[LAST]}, s | today, s | ratio | goal |\n|---|---|---|---|---|")
    for run, floor_s, goal in (
        ("first build", then["first build"], ""),
        ("unchanged", then["unchanged"], UNCHANGED_GOAL),
        ("one setting", then["unchanged"], SETTING_GOAL),
    ):
        print(f"| {run} | {floor_s:.0f} | {now[run]:.0f} | {now[run] / floor_s:.2f} | {goal} |")


def _measure(controller: Controller, *, has_parts: bool) -> dict[str, float]:
    """Return the seconds of each run. `has_parts`: this version has `apply --only`."""
    lab = controller.lab
    cluster = Cluster(lab)
    lab.up(sys.stderr)
    try:
        controller.init("--pooler=pgpool")
        times_s = {"first build": _apply_s(controller)}
        # Otherwise the timer would take the first backup during a measurement.
        lab.execute(cluster.primary(), "systemctl", "start", "failover-backup", timeout_s=BACKUP_S)
        times_s["unchanged"] = _apply_s(controller)
        if has_parts:
            times_s["one setting"] = _change_setting_s(controller, cluster)
    finally:
        lab.down()
    return times_s


def _apply_s(controller: Controller, *options: str) -> float:
    began = time.monotonic()
    controller.apply(*options)
    return time.monotonic() - began


def _change_setting_s(controller: Controller, cluster: Cluster) -> float:
    (controller.variables / "tuning.yml").write_text(f"postgresql_settings:\n  {SETTING}: 250ms\n")
    took_s = _apply_s(controller, "--only=settings")

    values = {node: cluster.query(node, f"show {SETTING}") for node in cluster.nodes()}
    if set(values.values()) != {"250ms"}:
        raise BuildFailed(f"{SETTING} did not reach every node: {values}", hint="See the output above.")
    return took_s
