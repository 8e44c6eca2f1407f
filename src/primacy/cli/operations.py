"""Refuses a command that the cluster's features rule out, before it reaches a node."""

from __future__ import annotations

from collections.abc import Mapping

from primacy.cli.connection import Cluster
from primacy.cli.errors import Failure
from primacy.inventory import features, matrix


def require(cluster: Cluster, operation: str, more: Mapping[str, str] | None = None) -> None:
    """Raise Failure with all refusals by what is built, and by `more`. A playbook adds the declared."""
    built = features.built(cluster.secrets_dir)
    if refusals := matrix.refusals(operation, {**built, **(more or {})}):
        first, *others = refusals
        hint = "\n".join((first.hint[:1].upper() + first.hint[1:], *map(str, others)))
        raise Failure(first.name, first.message.removesuffix("."), hint)
