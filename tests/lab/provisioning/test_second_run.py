"""`site.yml` is idempotent."""

from __future__ import annotations

from pathlib import Path

import pytest

from rehearsal.cluster import Cluster
from rehearsal.scenarios.steps import power_loss
from tests.lab.conftest import SPEC
from tests.lab.judgement import assert_safe
from tests.lab.labs import WHOLE, written_to

pytestmark = pytest.mark.lab


@pytest.mark.parametrize("after_a_failover", [False, True])
def test_a_second_run_of_the_playbooks_changes_nothing(
    cluster: Cluster, tmp_path: Path, after_a_failover: bool
) -> None:
    log = tmp_path / "second.log"
    if after_a_failover:
        with written_to(cluster, SPEC) as run:
            assert_safe(power_loss(run))
    cluster.wait_until_healthy(SPEC.nodes)
    before = cluster.primary()

    totals = cluster.play("site.yml", SPEC, print, log, *WHOLE)

    assert totals["changed"] == 0, changes(log)
    assert totals["failed"] == totals["unreachable"] == 0
    assert cluster.primary() == before


def changes(log: Path) -> str:
    """The tasks that changed something, each with its name."""
    lines, task = [], ""
    for line in log.read_text().splitlines():
        task = line if line.startswith("TASK [") else task
        if line.startswith(("changed:", "fatal:", "failed:")):
            lines += [task, line[:2000]]
    return "\n".join(lines)
