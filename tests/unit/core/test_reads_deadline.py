"""A standby admits readers without a gap, also while its profile differs from the primary's (G6)."""

import pytest
from tests.unit.core.test_rules import ITEM, NOW, following

from failover_agent.core.lease.reads import reads_until
from failover_agent.core.model import LeaseSeen
from failover_agent.core.timings import PROFILES


@pytest.mark.parametrize("primary", PROFILES)
@pytest.mark.parametrize("standby", PROFILES)
def test_the_gate_stays_open_until_the_next_read_of_the_lease(standby, primary):
    own, ttl_s = PROFILES[standby], PROFILES[primary].ttl_s
    seen = following.but(timings=own, lease=LeaseSeen(ITEM.but(ttl_s=ttl_s), NOW, NOW))

    assert own.poll_s + own.request_timeout_s < reads_until(seen) - NOW < max(own.ttl_s, ttl_s)
