"""A cluster under Pacemaker is upgraded while clients write, and fails over afterwards."""

from __future__ import annotations

from pathlib import Path

import pytest

from rehearsal.scenarios.steps import power_loss
from tests.lab.clusters import PACEMAKER
from tests.lab.judgement import assert_all_there, assert_one_writer, assert_safe
from tests.lab.labs import copy_of, written_to

from .playbook import NEW, UPGRADE, Controller, everywhere, versions

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]


def test_nothing_is_lost_in_the_upgrade_or_a_later_power_loss(tmp_path: Path) -> None:
    with copy_of(PACEMAKER) as cluster, written_to(cluster, PACEMAKER) as run:
        controller = Controller(cluster, PACEMAKER, tmp_path / "playbook.log")
        assert controller.refusals(UPGRADE, NEW) == {"NoFallback"}

        controller.play(UPGRADE, NEW, upgrade_without_backup=True)

        print(cluster.wait_until_healthy(3)["upgrade"])
        assert versions(cluster) == everywhere(cluster, NEW)
        assert_safe(power_loss(run))
        assert_all_there(run.recorder)
        assert_one_writer(run.recorder)
