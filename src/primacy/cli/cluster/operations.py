"""Refuses a command that the cluster's features or another run rule out, before it reaches a node."""

from __future__ import annotations

import contextlib
import os
import threading
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Protocol

from primacy.cli.cluster.connection import Cluster
from primacy.cli.console.errors import Failure, reported
from primacy_base.inventory import derived, features, matrix


class Lockable(Protocol):
    """A `Cluster`, or its settings if it may have no node."""

    @property
    def name(self) -> str: ...

    @property
    def region(self) -> str: ...

    @property
    def store_table(self) -> str: ...

    @property
    def secrets_dir(self) -> Path: ...


def require(cluster: Cluster, operation: str, more: Mapping[str, str] | None = None) -> None:
    """Raise Failure with all refusals by what is built, and by `more`. A playbook adds the declared."""
    built = features.built(cluster.secrets_dir)
    if refusals := matrix.refusals(operation, {**built, **(more or {})}):
        first, *others = refusals
        hint = "\n".join((first.hint[:1].upper() + first.hint[1:], *map(str, others)))
        raise Failure(first.name, first.message.removesuffix("."), hint)


@contextlib.contextmanager
def locked(cluster: Lockable, command: str, hint: str) -> Iterator[Callable[[], bool]]:
    """Hold and renew the playbook lock. This process is terminated if another takes it.

    Yields a function that tells whether that has happened. Refuses a cluster that is too old.
    """
    from primacy.controller import aws, lock_keeper  # slow to import
    from primacy_base.common import processes

    table, process = cluster.store_table, processes.name(os.getpid())
    request = lock_keeper.Request(cluster.region, table, cluster.name, command, process, deletes_lock=True)
    with reported(), aws.failing_as("AwsCallFailed", hint):
        lock = lock_keeper.lock_for(request)
        generation = derived.recorded_generation(cluster.secrets_dir)
        state, message = lock_keeper.take(lock, generation, may_be_later=True)
        if state != "held":
            why = message.partition(": ")[2].partition(" HINT: ")[0] or f"there is no table {table}"
            raise Failure("ClusterLocked" if state == "taken" else "LockUnavailable", why, hint)
        done = threading.Event()
        keeper = threading.Thread(
            target=lock_keeper.keep, args=(lock, request, done.is_set), name="lock-keeper", daemon=True
        )
        keeper.start()

        def is_lost() -> bool:
            with contextlib.suppress(*aws.ERRORS):  # an outage of DynamoDB must not stop a repair
                return lock.renew() is not None
            return False

        try:
            yield is_lost
        finally:
            done.set()
            keeper.join()  # or it would take the next holder for a rival
            with contextlib.suppress(*aws.ERRORS):  # then the lock expires
                lock.release()
