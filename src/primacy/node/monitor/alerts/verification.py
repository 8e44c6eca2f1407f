"""The alerts on corruption: a marked node, a checksum failure, and a damaged backup."""

from __future__ import annotations

from failover_agent.core.replication.reinit import SINGLE_COPY, remedy_for_damage
from primacy.node.backup import damage
from primacy.node.monitor.alerts.alert import Alert
from primacy.node.monitor.alerts.conditions import Finding, Findings, Json, Seen, needs
from primacy.node.verify.findings import CHECKSUM_FAILURE
from primacy_base.common import records
from primacy_base.common.cluster_status import ClusterStatus

MARKING_S = 30.0  # the alert waits this long for the mark, so that its notification can name the relation


def mark_of(name: str, status: ClusterStatus) -> str:
    return next((member.get("differs") or "" for member in status["members"] if member["name"] == name), "")


def _of_mark(seen: Seen, status: ClusterStatus, *, of_checksums: bool) -> Findings:
    why = mark_of(seen.me, status)
    if not why or why.startswith(CHECKSUM_FAILURE) != of_checksums:
        return []
    states = {member["name"]: member["state"] for member in status["members"] if not member.get("replica")}
    remedy = remedy_for_damage(
        seen.me, is_primary=states.get(seen.me) == "running", is_alone=len(states) == 1
    )
    return [Finding(seen.me, f"{why}. {remedy}")]


@needs("status")
def data_differs(seen: Seen, status: ClusterStatus, _: float) -> Findings:
    return _of_mark(seen, status, of_checksums=False)


def checksum_failure(seen: Seen, _: float) -> Findings:
    suspected = seen.suspicion
    if suspected.databases and seen.now - suspected.since >= MARKING_S:
        where = "".join(f", at block {block} of {path}" for path, block in suspected.pages[:1])
        remedy = "The node is not marked yet: run `primacy verify`, and check failover-checksums.path."
        return [Finding(seen.me, f"{suspected}{where}. {remedy}")]
    return None if seen.status is None else _of_mark(seen, seen.status, of_checksums=True)


@needs("backups")
def backup_damaged(seen: Seen, backups: Json, _: float) -> Findings:
    if found := backups.get("damage"):
        return [Finding(seen.me, str(records.from_json(damage.Damage, found)))]
    return None if backups and not backups.get("looked_at") else []


ALERTS = (
    Alert(
        "checksum-failure",
        "critical",
        "A node has a corrupt page",
        "Run `primacy verify` to find all damage. If another node is sound, rebuild this one with"
        f" `primacy reinit NODE`. If it is the primary, switch over first. {SINGLE_COPY}",
        "a-page-or-a-backup-is-corrupt",
        checksum_failure,
    ),
    Alert(
        "backup-damaged",
        "critical",
        "The last backup contains corrupt pages",
        damage.REMEDY,
        "a-page-or-a-backup-is-corrupt",
        backup_damaged,
    ),
    Alert(
        "data-differs",
        "critical",
        "A node's data differs from that of the other nodes",
        "Rebuild the node with `primacy reinit NODE`. If it is the primary, switch over first."
        f" {SINGLE_COPY}",
        "data-differs",
        data_differs,
    ),
)
