"""The alerts on `primacy migrate`, from the file that failover-migration rewrites on the primary."""

from __future__ import annotations

import json
from pathlib import Path

from primacy.node.monitor.alerts.alert import Alert
from primacy.node.monitor.alerts.conditions import Finding, Findings, Json, Seen, needs
from primacy_base.common.units import duration, size

STATUS = Path("/run/failover-migration/status.json")
ENABLED = Path("/etc/systemd/system/multi-user.target.wants/failover-migration.service")
SILENT_S = 120.0
SHOWN = 300  # characters


def read(status: Path = STATUS, enabled: Path = ENABLED) -> Json:
    """Return the facts, which are empty on a standby and without a migration."""
    try:
        return dict(json.loads(status.read_text()))
    except FileNotFoundError:  # systemd removes the directory when the service stops
        return {"stopped": True} if enabled.is_symlink() and not status.parent.exists() else {}


@needs("migration")
def stalled(seen: Seen, migration: Json, _: float) -> Findings:
    if migration.get("stopped"):
        return [Finding(seen.me, "failover-migration is enabled, but does not run")]
    if (silent_s := seen.now - migration.get("at", seen.now)) > SILENT_S:
        return [Finding(seen.me, f"failover-migration has not reported for {duration(silent_s)}")]
    problem = migration.get("problem")
    return [Finding(seen.me, problem["message"][:SHOWN])] if problem else []


@needs("migration")
def slot_at_risk(seen: Seen, migration: Json, percent: float) -> Findings:
    """PostgreSQL invalidates a slot when its lag exceeds max_slot_wal_keep_size."""
    left, behind = migration.get("safe_wal_bytes"), migration.get("lag_bytes") or 0
    if left is None or 100 * left >= percent * (left + behind):
        return []
    return [Finding(seen.me, f"it is {size(behind)} behind, and is lost after {size(max(left, 0))} more WAL")]


ALERTS = (
    Alert(
        "migration-stalled",
        "warning",
        "A migration has a problem, or its service does not run",
        "Run `primacy migrate status`.",
        "a-migration-is-stalled",
        stalled,
        for_s=60,
    ),
    Alert(
        "migration-slot-at-risk",
        "warning",
        "A migration's replication slot has little of max_slot_wal_keep_size left",
        "Give the side that serves the clients more room: a larger volume, or a higher limit if you set one.",
        "a-migration-is-stalled",
        slot_at_risk,
        for_s=10,
        threshold=25,
        unit="%",
    ),
)
