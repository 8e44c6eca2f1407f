"""What `failoverctl resume` advises when the holder does not answer."""

from __future__ import annotations

from unittest.mock import Mock

import pytest

from failover_agent.core.requests import OperatorRequest
from failover_agent.runtime.commands.pause import Pause


@pytest.mark.parametrize(("ttl_s", "most_s"), [(6.0, 30), (45.0, 45)])
def test_the_wait_for_the_lease_allows_for_a_planned_restart(ttl_s: float, most_s: int) -> None:
    asked = Mock(switchover_request=OperatorRequest("resume", {}))
    asked.context.settings.timings.ttl_s = ttl_s

    assert f"at most {most_s} s" in Pause.when_silent(Mock(), asked)
