"""Interprets what `failoverctl` answered, for the tasks that restart an agent or wait for a healthy cluster.

A `result` is what Ansible registered for a command.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, TypedDict

from ..common.cluster_status import ClusterStatus, job_of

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
