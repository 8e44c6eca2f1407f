"""Runs a timer's job of `primacy-node` at once, so that a playbook sees its failure."""

from __future__ import annotations

import json
import time
from pathlib import Path

from ..common import programs
from . import system

PROGRAM = "/opt/failover-agent/current/venv/bin/primacy-node"
RESULTS = Path("/var/lib/primacy-rotation/results.json")  # of the timer's last run, only on the primary
RESULTS_AGE_MAX_S = 300.0
HINT = "fix that, then repeat the command."


def check_storage() -> None:
    """Verify that EC2 lets this node grow its data volume. Changes nothing. Raises Failure."""
    system.must("HostProgramFailed", HINT, PROGRAM, "storage", "--check")


def rotate_due(dry: bool = False) -> dict[str, bool]:
    """Create the login roles on the primary, and rotate the passwords that are due. Raises Failure.

    The timer does the same every minute. So with `dry`, that is due only if the timer fails at it.
    """
    if dry:
        return system.unchanged(is_due=_is_timer_failing())
    done = programs.run(
        ("runuser", "-u", "postgres", "--", PROGRAM, "rotate", "due"), timeout_s=system.STALLED_S
    )
    answer = json.loads(system.checked("HostProgramFailed", HINT, "primacy-node rotate due", done))
    return {"changed": answer["changed"]}


def _is_timer_failing() -> bool:
    try:
        results = json.loads(RESULTS.read_text())
    except FileNotFoundError:
        return False
    is_old = time.time() - results.get("ran_at", 0) > RESULTS_AGE_MAX_S
    return is_old or any(role.get("why") for role in results.get("roles", {}).values())
