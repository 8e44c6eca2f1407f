"""Steps of a point-in-time recovery to either side of a major upgrade."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from rehearsal import aws
from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.waiting import wait_for
from tests.lab.backups import BACKUP_S, backups
from tests.lab.labs import inventory_of

SOURCE = "primacy"


def wait_for_backup_of(cluster: Cluster, version: int) -> dict[str, Any]:
    """Return `backup status` once this version has a backup. Nothing here starts one."""

    def status() -> dict[str, Any]:
        return backups(cluster, cluster.primary(), "status")

    def has_one() -> bool:
        listed = backups(cluster, cluster.primary(), "list").get("backups", ())
        return any(backup["major_version"] == str(version) for backup in listed)

    wait_for(f"a backup of PostgreSQL {version}", has_one, BACKUP_S)
    return status()


def tear_down(cluster: Cluster, spec: ClusterSpec, place: Path, name: str = SOURCE) -> None:
    """Leave only the bucket: the lab has one host of each name."""
    ours = {"tag:primacy:cluster": name, "tag:primacy:role": "db"}
    found = aws.client(cluster.lab).describe_volumes(
        Filters=[{"Name": k, "Values": [v]} for k, v in ours.items()]
    )
    volumes = [one["VolumeId"] for one in found["Volumes"] if one["Attachments"][0]["Device"] == "/dev/sdf"]
    given = {"teardown_confirm": name, "teardown_final_snapshot": False, "teardown_data_volumes": volumes}
    cluster.play("teardown.yml", spec, print, place / "teardown.log", "-e", json.dumps(given))


def restore_into_new_cluster(
    source: Cluster, name: str, version: int, target: str, place: Path, *words: str
) -> Cluster:
    """Run restore.yml for one node of this version, with its log in `place`. Raises BuildFailed."""
    place.mkdir(parents=True, exist_ok=True)
    new = Cluster(source.lab, inventory=inventory_of(name, place))
    given = {"restore_cluster": SOURCE, "restore_to": target, "postgresql_version": version}
    given |= {"primacy_secrets_dir": str(place / "secrets"), "primacy_pgdg": True}
    spec = ClusterSpec(nodes=1, pooler="pgbouncer", backup=name == SOURCE)
    new.play("restore.yml", spec, print, place / "restore.log", "-e", json.dumps(given), *words)
    return new
