"""The alert on primacy-ldap-sync, which leaves a file for as long as its runs have problems."""

from __future__ import annotations

from pathlib import Path

from primacy.node.monitor.alerts.alert import Alert
from primacy.node.monitor.alerts.conditions import Finding, Findings, Seen, needs

PROBLEM_FILE = Path("/run/primacy-ldap-sync/problem")
SHOWN = 300  # characters


def read(path: Path = PROBLEM_FILE) -> str | None:
    """Return the problems, an empty string if there are none, or None if that is unknown."""
    try:
        return path.read_text(errors="replace")[:SHOWN] or None  # empty while it is being written
    except FileNotFoundError:
        return ""
    except OSError:
        return None


@needs("ldap_sync")
def failing(seen: Seen, problems: str, _: float) -> Findings:
    return [Finding(seen.me, problems)] if problems else []


ALERTS = (
    Alert(
        "ldap-sync-failing",
        "warning",
        "Roles do not follow the LDAP groups",
        "Read `journalctl -u primacy-ldap-sync` on the node.",
        "other-symptoms",
        failing,
        for_s=60,
    ),
)
