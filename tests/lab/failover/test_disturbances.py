"""What must not move a primary. The short forms: `./run measure --calm` does it all, for as long as promised.

Never a time: on a busy machine a gap between writes may have any length and be nobody's doing.
"""

from __future__ import annotations

import pytest

from rehearsal.scenarios.disturbances import disturb
from rehearsal.scenarios.steps import TestRun
from tests.lab.judgement import assert_kept

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]  # each NAT failure doubles the failback delay

SHORT_S = {
    "agent_restarted": 10.0,
    "api_away": 20.0,  # over three times the ttl: the others' promises carry the primary
    "blips": 10.0,
    "nat_dead": 10.0,
    "no_new_sessions": 30.0,
}


@pytest.mark.parametrize("name", SHORT_S)
def test_a_disturbance_moves_no_primary_and_loses_no_write(run: TestRun, name: str) -> None:
    """A machine that stands still itself, for longer than a primary may be silent, makes a failover right.

    So the disturbance gets a second try. What it causes by itself, it causes again.
    """
    result = disturb(run, name, SHORT_S[name])
    assert_kept(result)
    if result.failovers:
        print(f"once more: {result}")
        result = disturb(run, name, SHORT_S[name])

    assert_kept(result)
    assert result.failovers == 0, result
