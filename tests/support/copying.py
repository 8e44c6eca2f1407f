"""A standby that loses its data, so that its agent has to copy the primary."""

from __future__ import annotations

from rehearsal.cluster import Cluster


def lose_data(cluster: Cluster, standby: str) -> None:
    place = cluster.query(standby, "SHOW data_directory")
    assert place.startswith("/srv/"), place
    cluster.lab.execute(standby, "systemctl", "stop", "failover-agent", "primacy-postgresql", timeout_s=120)
    cluster.lab.execute(standby, "rm", "-r", place)
    cluster.lab.execute(standby, "systemctl", "start", "failover-agent", timeout_s=120)
