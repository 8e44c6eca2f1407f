"""The alert on password rotations, from the results that failover-rotation leaves on the primary."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from primacy.node.monitor.alerts.alert import Alert
from primacy.node.monitor.alerts.conditions import HOUR_S, Finding, Findings, Json, Seen, needs
from primacy.node.rotation import settings
from primacy_base.common import records
from primacy_base.common.units import duration

TIMER_SILENT_S = 1200.0  # longer than the service's timeout


class Rotations:
    def __init__(self, settings_file: Path = settings.PATH, results_file: Path = settings.RESULTS) -> None:
        self._settings_file, self._results_file = settings_file, results_file
        self._expected_since: float | None = None

    def read(self, agent: Mapping[str, float] | None, now: float) -> Json | None:
        """Return the facts: empty on a standby and without rotation, None while the agent is silent."""
        if not self._settings_file.exists() or (agent is not None and not _rotates(agent)):
            self._expected_since = None
            return {}
        if agent is None:
            return None
        self._expected_since = self._expected_since or now
        results = records.load_or_default(settings.Results, self._results_file)
        failing = {name: (each.failing_since, each.why) for name, each in results.roles.items() if each.why}
        return {"silent_s": now - max(results.ran_at, self._expected_since), "failing": failing}


def _rotates(agent: Mapping[str, float]) -> bool:
    """True on the primary, and on a standby leader, which copies the partner's passwords."""
    leads = agent.get("primacy_lease_held") and agent.get("primacy_postgres_standby")
    return bool(agent["primacy_serving"] or leads)


@needs("rotations")
def rotation_overdue(seen: Seen, rotations: Json, hours: float) -> Findings:
    if rotations.get("silent_s", 0) > TIMER_SILENT_S:
        return [Finding(seen.me, f"failover-rotation has not run for {duration(rotations['silent_s'])}")]
    return [
        Finding(seen.me, f"the role {name}, for {duration(seen.now - since)}: {why}", name)
        for name, (since, why) in rotations.get("failing", {}).items()
        if seen.age_s(since) > hours * HOUR_S
    ]


ALERTS = (
    Alert(
        "rotation-overdue",
        "warning",
        "A password rotation is overdue or keeps failing",
        "Read `journalctl -u failover-rotation` on the primary, and check failover-rotation.timer.",
        "other-symptoms",
        rotation_overdue,
        threshold=6,
        unit="h",
    ),
)
