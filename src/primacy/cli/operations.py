"""Refuses a command that the cluster's features or another run rule out, before it reaches a node."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable, Iterator, Mapping

from primacy.cli.connection import Cluster
from primacy.cli.errors import Failure, reported
from primacy.inventory import features, matrix


def require(cluster: Cluster, operation: str, more: Mapping[str, str] | None = None) -> None:
    """Raise Failure with all refusals by what is built, and by `more`. A playbook adds the declared."""
    built = features.built(cluster.secrets_dir)
    if refusals := matrix.refusals(operation, {**built, **(more or {})}):
        first, *others = refusals
        hint = "\n".join((first.hint[:1].upper() + first.hint[1:], *map(str, others)))
        raise Failure(first.name, first.message.removesuffix("."), hint)


@contextlib.contextmanager
def locked(cluster: Cluster, command: str, hint: str) -> Iterator[Callable[[], None]]:
    """Hold the playbook lock. Yields a function that renews it, and ends this process if another takes it."""
    from primacy.controller import aws, lock_keeper, processes  # slow to import

    table, process = cluster.store_table, processes.name(os.getpid())
    request = lock_keeper.Request(cluster.region, table, cluster.name, command, process, deletes_lock=True)
    with reported(), aws.failing_as("AwsCallFailed", hint):
        state, message = lock_keeper.take(lock := lock_keeper.lock_for(request))
        if state != "held":
            why = message.partition(": ")[2].partition(" HINT: ")[0] or f"there is no table {table}"
            raise Failure("ClusterLocked" if state == "taken" else "LockUnavailable", why, hint)
        try:
            yield lambda: lock_keeper.keep(lock, request)
        finally:
            with contextlib.suppress(*aws.ERRORS):  # then the lock expires
                lock.release()
