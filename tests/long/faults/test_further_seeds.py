"""The test of `test_overlapping_faults.py` with other seeds."""

from __future__ import annotations

import pytest

from .test_overlapping_faults import assert_no_anomaly_under

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]


@pytest.mark.parametrize("seed", [2, 3])
@pytest.mark.parametrize("nodes", [3, 2])
def test_no_client_sees_an_anomaly_under_a_seeds_faults(nodes: int, seed: int) -> None:
    assert_no_anomaly_under(seed, nodes)
