"""The status calls a standby streaming only if its upstream has the WAL that it asks for."""

from __future__ import annotations

from dataclasses import replace

import pytest
from tests.support.world import World


@pytest.mark.parametrize(("gap_bytes", "state"), [(0, "streaming"), (1, "not streaming")])
def test_a_receiver_that_is_about_to_be_refused_is_not_shown_as_streaming(gap_bytes, state) -> None:
    world = World("db1", "db2")
    assert world.bring_up() == "db1"
    world.run(5)
    standby = world.nodes["db2"].agent
    (primary,) = standby.context.peer_reports()
    kept = replace(primary.report.kept, oldest_wal=standby.report().server.received_lsn + gap_bytes)

    standby.context.upstreams.learn([replace(primary, report=replace(primary.report, kept=kept))], None)

    assert standby.cluster()["members"][1]["state"] == state
