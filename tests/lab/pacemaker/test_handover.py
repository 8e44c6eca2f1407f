"""A running cluster is handed to Pacemaker, which then replaces a lost primary."""

from dataclasses import replace

import pytest

from rehearsal.scenarios.steps import power_loss
from tests.lab.conftest import SPEC
from tests.lab.judgement import assert_safe
from tests.lab.labs import written_to

from .looks import wait_until_agreed

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

PACEMAKER = replace(SPEC, stack="pacemaker")


def test_pacemaker_takes_the_cluster_over_and_promotes_a_standby_after_a_power_loss(cluster, tmp_path):
    before = cluster.wait_until_healthy(SPEC.nodes)

    cluster.play("change_stack.yml", PACEMAKER, print, tmp_path / "change.log")

    assert wait_until_agreed(cluster) == before["holder"]
    assert cluster.wait_until_healthy(SPEC.nodes)["stack"] == "pacemaker"
    with written_to(cluster, PACEMAKER) as run:
        assert_safe(power_loss(run))
    assert wait_until_agreed(cluster) != before["holder"]
