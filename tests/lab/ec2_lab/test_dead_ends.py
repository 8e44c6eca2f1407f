"""Waits on a real cluster end early when their condition can no longer come true."""

from __future__ import annotations

import pytest

from rehearsal.cluster import Cluster
from rehearsal.errors import DeadEnd
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC

pytestmark = pytest.mark.lab

CONFIG = "/etc/failover-agent/agent.yml"
RESTART = "systemctl restart --no-block failover-agent"


def test_a_mistyped_command_is_not_retried(cluster: Cluster) -> None:
    with pytest.raises(DeadEnd, match="Usage: failoverctl"):
        cluster.order("db1", "config", "--mode", "fast")
    with pytest.raises(DeadEnd, match="no member has that name"):
        cluster.switch_over("db9")


def test_the_wait_for_a_healthy_cluster_ends_when_an_agent_keeps_crashing(cluster: Cluster) -> None:
    cluster.wait_until_healthy(SPEC.nodes)
    lab, standby = cluster.lab, cluster.successor()

    lab.execute(standby, "sh", "-ec", f"mv {CONFIG} {CONFIG}.kept; {RESTART}")
    try:
        wait_for("the agent to stop", lambda: not cluster.status_of(standby), 60)
        wait_for("its peers to notice", lambda: cluster.alarms(standby) is None, 60)
        with pytest.raises(DeadEnd, match=f"(?s)on {standby}, the agent has crashed.*{CONFIG}") as end:
            cluster.wait_until_healthy(SPEC.nodes)
        print(end.value)
    finally:
        lab.execute(standby, "sh", "-ec", f"mv {CONFIG}.kept {CONFIG}; {RESTART}")

    cluster.wait_until_healthy(SPEC.nodes)  # the earlier crashes do not count
