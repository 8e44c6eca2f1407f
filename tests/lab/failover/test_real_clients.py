"""What drivers, readers and logical replication were given survives the faults, whatever their defaults."""

from __future__ import annotations

import pytest

from rehearsal.cluster import Cluster
from rehearsal.list_append.scenarios import SCENARIOS, by_hand
from tests.lab.verdicts import assert_no_anomaly

pytestmark = pytest.mark.lab

# The new primary loses its power while the old one is still being rewound.
SHORT = "isolate P; failover; heal P; roles; commit; api late-routes 3; sleep 5; crash P; failover 10"


def test_no_client_sees_an_anomaly_in_a_revocation_and_a_power_loss(cluster: Cluster) -> None:
    assert_no_anomaly(cluster, by_hand(SHORT), "short")


@pytest.mark.parametrize("name", [name for name, scenario in SCENARIOS.items() if scenario.nodes != 2])
def test_no_client_sees_an_anomaly_in_a_directed_scenario(cluster: Cluster, name: str) -> None:
    assert_no_anomaly(cluster, SCENARIOS[name], name)
