"""The health check that precedes each step of a fault test."""

from __future__ import annotations

from typing import Any

import pytest

from rehearsal.cluster import is_healthy

HEALTHY: dict[str, Any] = {
    "holder": "db1",
    "sync": {"members": ["db2"]},
    "members": [{"state": "streaming"}, {"state": "running"}, {"state": "streaming"}],
    "endpoints": [{"leads_to": "primary", "target": "db1"}, {"leads_to": "reader", "target": "db2"}],
}
ALONE = [{"state": "running"}]


@pytest.mark.parametrize(
    ("changed", "nodes", "healthy"),
    [
        ({}, 3, True),
        ({}, 4, False),
        ({"members": [*HEALTHY["members"][:2], {"state": "stopped"}]}, 3, False),
        ({"endpoints": [{"leads_to": "primary", "target": "db2"}]}, 3, False),
        ({"sync": {"members": []}}, 3, False),
        ({"sync": None}, 3, True),
        ({"members": ALONE, "sync": {"members": []}}, 1, True),
    ],
)
def test_a_cluster_is_healthy_when_its_primary_serves_and_can_be_replaced(
    changed: dict[str, Any], nodes: int, healthy: bool
) -> None:
    assert is_healthy(HEALTHY | changed, nodes) is healthy
