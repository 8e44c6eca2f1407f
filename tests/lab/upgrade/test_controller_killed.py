"""The controller dies at each step of one upgrade, and the playbook is run again each time."""

from __future__ import annotations

from pathlib import Path

import pytest

from rehearsal.errors import DeadEnd
from rehearsal.waiting import wait_for
from tests.lab.judgement import assert_all_there, assert_one_writer
from tests.lab.labs import copy_of, written_to

from .playbook import NEW, OLD, SPEC, UPGRADE, Controller, everywhere, paths, versions

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

BEFORE_THE_ORDER = (
    "Hold the PostgreSQL packages",
    "Stage the agent's settings",
    "Take a backup",
    "Permit the agents to upgrade",
)
AFTER_THE_ORDER = ("Record the system identifier", "Unload the units")
SETTING = {"work_mem": "7MB"}


def test_the_upgrade_is_completed_with_the_files_of_the_last_run(tmp_path: Path) -> None:
    with copy_of(SPEC) as cluster, written_to(cluster, SPEC) as run:
        controller = Controller(cluster, SPEC, tmp_path / "playbook.log")

        def upgrade() -> dict[str, object]:
            return (cluster.status() or {}).get("upgrade") or {}

        def is_done() -> bool:
            if (last := upgrade()).get("state") == "undone" and last["why"]:
                raise DeadEnd(f"the upgrade was undone: {last['why']}", hint="See the primary's journal.")
            return last.get("state") == "done"

        for task in BEFORE_THE_ORDER:
            controller.killed_at(task, NEW)
            assert versions(cluster) == everywhere(cluster, OLD), task

        controller.inventory["postgresql_settings"] = SETTING
        controller.killed_at("Order the upgrade", NEW, lambda: wait_for("the order", upgrade, 120))
        wait_for("the agents to upgrade alone", is_done, 300)
        for task in AFTER_THE_ORDER:
            controller.killed_at(task, NEW)
        controller.play(UPGRADE, NEW)

        assert versions(cluster) == everywhere(cluster, NEW)
        for node in cluster.nodes():
            assert cluster.query(node, "show work_mem") == SETTING["work_mem"]
            left = paths(
                cluster, node, "/var/lib/failover-agent/upgrade/* /etc/systemd/system/failover-upgrade*"
            )
            assert left == ["/var/lib/failover-agent/upgrade/old.json"]
        assert_all_there(run.recorder)
        assert_one_writer(run.recorder)
