"""Addresses one generation of a blue/green upgrade in a playbook."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any

from primacy.cli.cluster.connection import Cluster, Host
from primacy.cli.cluster.remote import PYTHON
from primacy.cli.console.errors import Failure

AGENT_CONFIG = """
import json, yaml
print(json.dumps(yaml.safe_load(open("/etc/failover-agent/agent.yml"))["postgres"]))
"""


def as_group_db(number: int, version: int) -> tuple[str, dict[str, object]]:
    """Return the inventory source and the variables that make the next generation a playbook's group db."""
    variables = {"check_allows_two_generations": True, "postgresql_version": version}
    own = {"generation_number": number, "postgresql_adopt_host": "", "restore_cluster": ""}
    return f"generation={number},", {**variables, **own}


def postgres_settings(cluster: Cluster, nodes: Sequence[Host]) -> dict[str, Any]:
    """Return the agent's settings for PostgreSQL, from the first of `nodes` that answers."""
    argv = [*PYTHON, "-c", AGENT_CONFIG]
    for _, outcome in cluster.on_each(nodes, lambda node: cluster.run(node, argv)):
        if not isinstance(outcome, Failure) and outcome.ok:
            return dict(json.loads(outcome.stdout))
    hint = "Check that the instances are running."
    names = ", ".join(node.name for node in nodes)
    raise Failure("RemoteCommandFailed", f"none of {names} reports its PostgreSQL version", hint)
