"""Refuses a cluster whose agents are older than the previous release, the only one that this one upgrades.

The lease names the version of the agent that wrote it last, also while the cluster is stopped. That is
checked with the playbook lock. Each node's own version is checked before a playbook configures the node.
"""

from __future__ import annotations

import re

from ..common.errors import Failure

PREVIOUS = "0.4.0"
PREVIOUS_COMMIT = "96dd655c"
_APPLY_PREVIOUS = f"install Primacy {PREVIOUS} (commit {PREVIOUS_COMMIT}), and apply the inventory with it"


def cluster_refusal(cluster: str, version: str) -> Failure | None:
    """Return the refusal of a cluster whose lease an agent of this version has written."""
    hint = (
        f"{_APPLY_PREVIOUS}. Then return to this release, and repeat the command. {PREVIOUS} can also start"
        " the cluster, repair it, or tear it down."
    )
    return _refusal(f"the cluster '{cluster}'", version, hint)


def node_refusal(node: str, version: str) -> Failure | None:
    """Return the refusal of a node that has this version installed. It may have been down for an upgrade."""
    hint = (
        f"if no node is newer than {PREVIOUS}, {_APPLY_PREVIOUS}. Otherwise stop the instance of {node}, and"
        f" run `primacy replace {node}`."
    )
    return _refusal(node, version, hint)


def _refusal(subject: str, version: str, hint: str) -> Failure | None:
    """An unknown version is not refused: a new cluster has none, and `recreate-lease` writes none."""
    numbers = _numbers(version)
    if not numbers or numbers >= _numbers(PREVIOUS):
        return None

    message = f"{subject} has Primacy {version}, and this release upgrades only from {PREVIOUS}."
    return Failure("AgentsTooOld", message, hint)


def _numbers(version: str) -> tuple[int, ...]:
    """Parse the start of a version such as 0.4.0+3f9a1c0b27de."""
    match = re.match(r"(\d+)\.(\d+)\.(\d+)", version)
    return tuple(map(int, match.groups())) if match else ()
