"""A failover needs no DescribeRouteTables, whose rate limit the whole account shares."""

from __future__ import annotations

import pytest

from rehearsal.scenarios.faults import throttled_power_loss
from rehearsal.scenarios.steps import TestRun
from tests.lab.conftest import SPEC
from tests.lab.judgement import assert_safe

pytestmark = pytest.mark.lab


def test_clients_write_again_after_a_power_loss_while_no_route_table_can_be_read(run: TestRun) -> None:
    step = throttled_power_loss(run)

    assert_safe(step)
    assert run.recorder.acked_since(step.began_at + step.phases["opened"])
    reads = [call for call in run.cluster.lab.history(10_000) if call["action"] == "DescribeRouteTables"]
    assert "RequestLimitExceeded" in {call["code"] for call in reads}
    run.cluster.wait_until_healthy(SPEC.nodes)
