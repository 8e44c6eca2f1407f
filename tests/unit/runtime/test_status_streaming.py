"""The status calls a standby streaming only if its upstream has the WAL that it asks for."""

from __future__ import annotations

from dataclasses import replace

import pytest
from tests.support.world import World

from failover_agent.runtime.status import cluster_status


@pytest.mark.parametrize(("gap_bytes", "state"), [(0, "streaming"), (1, "not streaming")])
def test_a_receiver_that_is_about_to_be_refused_is_not_shown_as_streaming(gap_bytes, state) -> None:
    world = World("db1", "db2")
    assert world.bring_up() == "db1"
    primary = world.nodes["db1"].agent
    world.run(5)
    received_lsn = world.nodes["db2"].agent.report().server.received_lsn
    report = primary.report()
    report = replace(report, kept=replace(report.kept, oldest_wal=received_lsn + gap_bytes))

    status = cluster_status(primary.context, primary.observer, primary.router, report, "", ())

    assert status["members"][1]["state"] == state
