"""The alerts on storage autoscaling, from the state that failover-storage leaves on each node."""

from __future__ import annotations

import time
from pathlib import Path

from primacy.node.monitor.alerts.alert import Alert
from primacy.node.monitor.alerts.conditions import Finding, Findings, Json, Seen, needs
from primacy.node.storage import settings
from primacy_base.common import records

TIMER_SILENT_S = 360.0  # longer than the service's timeout


def read(settings_file: Path = settings.PATH, state_file: Path = settings.STATE) -> Json:
    """Return the facts, which are empty without storage autoscaling."""
    if not settings_file.exists():
        return {}
    state = records.load_or_default(settings.State, state_file)
    is_silent = not state.ran_at or time.monotonic() - state.ran_at > TIMER_SILENT_S
    problems = {"timer": "failover-storage does not run"} if is_silent else state.problems
    return {"size_gib": state.size_gib, "max_gib": state.max_gib, "problems": problems}


@needs("storage")
def at_maximum(seen: Seen, storage: Json, _: float) -> Findings:
    if storage and 0 < storage["max_gib"] <= storage["size_gib"]:
        return [Finding(seen.me, f"it has {storage['size_gib']} GiB of at most {storage['max_gib']}")]
    return []


@needs("storage")
def cannot_grow(seen: Seen, storage: Json, _: float) -> Findings:
    problems = storage.get("problems", {})
    return [Finding(seen.me, why.replace("\n", " "), subject) for subject, why in problems.items()]


ALERTS = (
    Alert(
        "storage-at-maximum",
        "warning",
        "The data volume has reached its maximum size",
        "Raise primacy_data_volume_max_gib, and run `primacy apply` on the controller.",
        "free-disk-space",
        at_maximum,
    ),
    Alert(
        "storage-cannot-grow",
        "warning",
        "The data volume or its file system cannot grow",
        "Read `journalctl -u failover-storage` on the node.",
        "free-disk-space",
        cannot_grow,
        for_s=60,
    ),
)
