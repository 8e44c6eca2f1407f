"""Runs a timer's job of `primacy-node` at once, so that a playbook sees its failure."""

from __future__ import annotations

import json

from ..common import programs
from . import system

PROGRAM = "/opt/failover-agent/current/venv/bin/primacy-node"
HINT = "fix that, then repeat the command."


def check_storage() -> None:
    """Verify that EC2 lets this node grow its data volume. Changes nothing. Raises Failure."""
    system.must("HostProgramFailed", HINT, PROGRAM, "storage", "--check")


def rotate_due(dry: bool = False) -> dict[str, bool]:
    """Create the login roles on the primary, and rotate the passwords that are due. Raises Failure.

    With `dry` nothing is due, because the timer does the same every minute.
    """
    if dry:
        return {"changed": False}
    done = programs.run(
        ("runuser", "-u", "postgres", "--", PROGRAM, "rotate", "due"), timeout_s=system.STALLED_S
    )
    answer = json.loads(system.checked("HostProgramFailed", HINT, "primacy-node rotate due", done))
    return {"changed": answer["changed"]}
