"""Interprets what `failoverctl` answered, for the tasks that restart an agent.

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
