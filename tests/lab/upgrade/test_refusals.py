"""A major upgrade that cannot work is refused while the cluster serves. These hosts have only one version."""

from __future__ import annotations

import json

import pytest

from rehearsal.cluster import Cluster
from tests.lab.conftest import SPEC

pytestmark = pytest.mark.lab


def test_an_order_through_a_standby_is_refused_with_the_name_of_each_unprepared_node(
    cluster: Cluster,
) -> None:
    before = cluster.wait_until_healthy(SPEC.nodes)
    order = ("failoverctl", "upgrade", "--yes", "--json")

    said = cluster.lab.execute(cluster.successor(), *order, check=False, timeout_s=120)

    assert json.loads(said)["error"] == "UpgradeRefused"
    assert all(f"{node} is not prepared" in said for node in cluster.nodes())
    after = cluster.wait_until_healthy(SPEC.nodes)
    assert (after["epoch"], after["upgrade"]) == (before["epoch"], None)
