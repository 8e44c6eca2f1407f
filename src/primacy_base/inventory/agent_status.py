"""Interprets what `failoverctl` answered, for the tasks that restart an agent or wait for a healthy cluster.

A `result` is what Ansible registered for a command.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Mapping
from typing import Any, TypedDict

from ..common.cluster_status import ClusterStatus, job_of
from ..common.switchover_loss import SwitchoverLoss

Result = Mapping[str, Any]


class BeforeRestart(TypedDict):
    """The cluster just before a node's agent is restarted. Without an answer, the fields are empty."""

    state: str  # the node's, to which it must return
    job: str
    holder: str
    epoch: int


def before_restart(result: Result, node: str) -> BeforeRestart:
    """Read the result of `failoverctl status --json` on the member `node`."""
    if result.get("rc") != 0:
        return BeforeRestart(state="", job="", holder="", epoch=0)

    status: ClusterStatus = json.loads(result["stdout"])
    members = status.get("members", [])
    own = next((member for member in members if member["name"] == node), None)

    return BeforeRestart(
        state=own["state"] if own else "",
        job=job_of(own) if own else "",
        holder=status.get("holder", ""),
        epoch=status.get("epoch") or 0,
    )


def wait_command(wait: Mapping[str, Any]) -> list[str]:
    """Return the command that waits for `timeout_s`: for the `nodes` or else all, and perhaps `routed`."""
    argv = ["failoverctl", "wait", "--json", "--timeout", str(wait["timeout_s"])]
    if "nodes" in wait:
        argv += [f"--node={node}" for node in wait["nodes"]]
    else:
        argv.append("--healthy")

    if "routed" in wait:
        argv.append("--routed")
    return argv


def health_problem(result: Result) -> str:
    """Return why the wait failed; empty if it did not."""
    if result["rc"] == 0:
        return ""

    error = json.loads(result["stdout"] or "{}")
    return error.get("value") or result["stderr"] or f"exit status {result['rc']}"


def switchover_loss(dry_run: Result, status: Result) -> dict[str, object]:
    """Return what a switchover would lose. The status stands in for a dry run that was not answered."""
    checked = _json_of(dry_run)
    loss = SwitchoverLoss.of(checked if "standbys" in checked else _json_of(status))
    return {
        "slots": loss.slots_at_risk,
        "is_synchronizing": bool(loss.synchronizing and not loss.slots),
        "unlogged": loss.unlogged_loss(),
        "lines": loss.lines(),
    }


def _json_of(result: Result) -> dict[str, Any]:
    with contextlib.suppress(ValueError):
        return dict(json.loads(result.get("stdout", "")))
    return {}
