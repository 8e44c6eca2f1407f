"""Interprets what `failoverctl` answered, for the tasks that restart an agent or wait for a healthy cluster.

The agent may be of any release. A `result` is what Ansible registered for a command.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Mapping
from typing import Any, TypedDict

from ..common.cluster_status import ClusterStatus, job_of
from ..common.switchover_loss import SwitchoverLoss

Result = Mapping[str, Any]
NO_SUCH_COMMAND = 2  # the exit status of a release without `failoverctl wait`


class BeforeRestart(TypedDict):
    """The cluster just before a node's agent is restarted. Without an answer, the fields are empty."""

    state: str  # the node's, to which it must return
    job: str
    holder: str
    epoch: int
    standby: str  # a streaming one, or else the host itself
    pauses: bool  # whether failover must be paused for the restart


def before_restart(result: Result, node: str, host: str) -> BeforeRestart:
    """Read the result of `failoverctl status --json` on `host`, whose agent is the member `node`."""
    if result.get("rc") != 0:
        return BeforeRestart(state="", job="", holder="", epoch=0, standby=host, pauses=False)

    status: ClusterStatus = json.loads(result["stdout"])
    members = status.get("members", [])
    own = next((member for member in members if member["name"] == node), None)
    standby = next((member["name"] for member in members if member["state"] == "streaming"), host)
    state = own["state"] if own else ""

    return BeforeRestart(
        state=state,
        job=job_of(own) if own else "",
        holder=status.get("holder", ""),
        epoch=status.get("epoch") or 0,
        standby=standby,
        pauses=state == "running" and standby != host and _could_fail_over(status),
    )


def _could_fail_over(status: ClusterStatus) -> bool:
    """True if a restart of the primary's agent could cost it the lease."""
    extends_its_lease = "restart_ttl_s" in status  # L8; older releases cannot
    pacemaker_waits = status.get("stack") == "pacemaker"  # for 20 s or more
    return not (extends_its_lease or pacemaker_waits or status["paused"])


def has_kept_lease(before: BeforeRestart, after: ClusterStatus) -> bool:
    """True if the lease has not moved. During a pause, its holder may have claimed it in a new epoch."""
    is_same_epoch = after["epoch"] == before["epoch"]
    return after["holder"] == before["holder"] and (is_same_epoch or before["pauses"])


def may_have_paused(result: Result) -> bool:
    """False if `failoverctl pause --json` found an operator's pause, which must stay."""
    return result["rc"] != 0 or bool(json.loads(result["stdout"])["changed"])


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


def health_problem(result: Result, fallback: Result) -> str:
    """Return why the wait failed; empty if it did not. `fallback` is from the program `wait_healthy`."""
    if result["rc"] == 0:
        return ""
    if result["rc"] == NO_SUCH_COMMAND:
        if "problems" in fallback.get("result", {}):
            return str(fallback["result"]["problems"])
        return fallback.get("msg") or "no answer"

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
