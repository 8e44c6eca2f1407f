"""Backups of a cluster on hosts, as tests make and inspect them."""

from __future__ import annotations

import json
from typing import Any

from rehearsal.cluster import Cluster

BACKUP_S = 900  # one that is throttled for its clients takes up to 12 times as long


def backups(cluster: Cluster, node: str, *words: str) -> dict[str, Any]:
    """What `failoverctl backup` tells programs there, also where it refuses."""
    command = ("failoverctl", "backup", *words, "--json")
    found: dict[str, Any] = json.loads(cluster.lab.execute(node, *command, check=False, timeout_s=BACKUP_S))
    return found


def back_up_what_is_due(cluster: Cluster) -> Any:
    """As the timer would. Returns the last backup."""
    primary = cluster.primary()
    cluster.lab.execute(primary, "systemctl", "start", "failover-backup", timeout_s=BACKUP_S)
    return backups(cluster, primary, "status")["last_backup"]


def archive_all_wal(cluster: Cluster) -> None:
    cluster.as_superuser(cluster.primary(), "pgbackrest", "--stanza=primacy", "check", timeout_s=BACKUP_S)
