"""The alerts on this host's pending updates, as `hosts.update.pending` last found them. Pure."""

from __future__ import annotations

from primacy.node.monitor.alerts.alert import Alert
from primacy.node.monitor.alerts.conditions import DAY_S, Finding, Findings, Json, Seen, needs
from primacy_base.common.units import duration

NAMED = 5  # packages in one alert


@needs("updates")
def security_updates_overdue(seen: Seen, due: Json, days: float) -> Findings:
    names = due.get("security")
    if not names or (age_s := seen.now - due["security_since"]) < days * DAY_S:
        return []
    more = f" and {len(names) - NAMED} more" if len(names) > NAMED else ""
    return [Finding(seen.me, f"{', '.join(names[:NAMED])}{more}; the oldest for {duration(age_s)}")]


@needs("updates")
def package_lists_outdated(seen: Seen, due: Json, days: float) -> Findings:
    age_s = seen.age_s(due["lists_refreshed_at"] or due["first_checked_at"]) if due else 0
    return [Finding(seen.me, f"not refreshed for {duration(age_s)}")] if age_s > days * DAY_S else []


ALERTS = (
    Alert(
        "security-updates-overdue",
        "warning",
        "Security updates have been pending for too long",
        "Run `primacy update`.",
        "other-symptoms",
        security_updates_overdue,
        threshold=7,
        unit="days",
    ),
    Alert(
        "package-lists-outdated",
        "warning",
        "The check for updates has not succeeded lately",
        "Read `journalctl -u primacy-updates` on the host.",
        "other-symptoms",
        package_lists_outdated,
        threshold=3,
        unit="days",
    ),
)
