"""Reads the check of indexes from the cluster's status, for the commands that wait for a primary."""

from __future__ import annotations

from failover_agent.errors import IndexesUnchecked
from primacy_base.common.cluster_status import ClusterStatus


def refuse_unchecked_indexes(status: ClusterStatus) -> None:
    """Raise IndexesUnchecked if the check has failed, because waiting for the primary would not end."""
    for problem in status.get("problems", ()):
        if problem["error"] == IndexesUnchecked.__name__:
            raise IndexesUnchecked(f"no client is admitted: {problem['message']}", hint=problem["remedy"])


def is_checking_indexes(status: ClusterStatus) -> bool:
    """True while a primary is at it. That grows with the data, and the agent ends it if it stalls."""
    return any(member["state"].startswith("indexes") for member in status["members"])
