"""The clusters that `primacy init` writes come through seeded, overlapping faults without an anomaly."""

from __future__ import annotations

import pytest

from rehearsal.list_append.clusters import InitCluster
from rehearsal.list_append.scenarios import SCENARIOS, seeded
from tests.lab.labs import LAB, removed_afterwards
from tests.lab.verdicts import assert_no_anomaly

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]

MINUTES = 20


def assert_no_anomaly_under(seed: int, nodes: int) -> None:
    with removed_afterwards(LAB) as lab:
        assert_no_anomaly(InitCluster(nodes).start(lab), seeded(seed, MINUTES), f"seed-{seed}-on-{nodes}")


@pytest.mark.parametrize("nodes", [3, 2])
def test_no_client_sees_an_anomaly_under_a_seeds_faults(nodes: int) -> None:
    assert_no_anomaly_under(1, nodes)


@pytest.mark.parametrize("name", [name for name, scenario in SCENARIOS.items() if scenario.nodes == 2])
def test_the_order_of_booting_loses_no_commit_of_two_nodes(name: str) -> None:
    with removed_afterwards(LAB) as lab:
        assert_no_anomaly(InitCluster(nodes=2).start(lab), SCENARIOS[name], name)
