"""One cluster that `primacy stop` or `primacy start` works on, and how they reach its nodes."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

from primacy.cli.cluster import pair
from primacy.cli.cluster.connection import Cluster
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import progress
from primacy_base.common import errors
from primacy_base.common.progress import poll as progress_poll
from primacy_base.common.wait import call_with_retry
from primacy_base.hosts import healthy

if TYPE_CHECKING:
    from primacy.controller.power import Power, Stop

ORDER_S = 120.0
REPEAT_S = 15.0
COMMAND_S = 240.0  # longer than the monitor's TimeoutStartSec
AGAIN = "Remove the cause, then run `primacy stop --yes` or `primacy start`; in a pair, with --partner."


@dataclass(slots=True)
class Side:
    """The cluster, or one of a pair, with the record of its stop."""

    cluster: Cluster
    power: Power
    record: Stop
    is_going_down: bool = False  # `stop` may have had EC2 stop the primary
    why_not_archived: str = ""
    not_started: list[errors.Failure] = field(default_factory=list)  # of hosts that `start` does without

    @property
    def nodes(self) -> list[str]:
        """The instance IDs of the database nodes, without the read replicas."""
        instances = self.record.instances
        return [one for one in self.record.ids("db") if not instances[one][0].startswith("read")]

    def save(self, **changes: Any) -> None:
        self.record = replace(self.record, **changes)
        self.power.record(self.record)

    def switch(self, ids: Sequence[str], *, on: bool) -> None:
        if ids:
            names = ", ".join(self.record.instances[one][0] for one in ids)
            progress(f"{'Starting' if on else 'Stopping'} {names} of {self.cluster.name}")
            self.power.switch(ids, on=on)


class Waiting:
    """Says what a loop waits for whenever that changes, but at most every REPEAT_S."""

    def __init__(self, heading: str, quiet_s: float = 0) -> None:
        self._heading = heading
        self._printed: list[str] = []
        self._next_at = time.monotonic() + quiet_s

    def tell(self, awaited: list[str]) -> None:
        if awaited != self._printed and time.monotonic() >= self._next_at:
            progress(f"{self._heading}: {', '.join(awaited)}")
            self._printed = awaited
            self._next_at = time.monotonic() + REPEAT_S


def await_healthy(cluster: Cluster, timeout_s: float, hint: str, nodes: Sequence[str] | None = None) -> Any:
    """Return the status, once one primary is routed and all standbys, or `nodes`, stream.

    Progress extends the wait.
    """
    waiting = Waiting("  still waiting", quiet_s=REPEAT_S)
    read = healthy.Progress(lambda _timeout_s: pair.status_of(cluster), nodes, {})
    for _ in progress_poll(lambda: read.record["at"], stalled_s=timeout_s, every_s=2):
        try:
            status = read(timeout_s)
            problems = list(healthy.problems(status, nodes, True)) if status else [healthy.NO_ANSWER]
        except Failure as failure:
            problems = [failure.message]
        if not problems:
            return status
        waiting.tell(problems)
    raise Failure("ClusterNotWhole", f"{cluster.name} is not healthy: {', '.join(problems)}", hint)


def running_nodes(side: Side) -> list[str]:
    side.cluster.reload()  # the autoscaler may have started a replica
    return [name for name, role in side.power.running().values() if role == "db"]


def primary_node(side: Side) -> list[str]:
    return [side.record.primary]


def run_on_each(
    side: Side, hosts: Callable[[Side], list[str]], *argv: str, timeout_s: float | None = None
) -> None:
    """Run a command that does no harm twice. It is repeated while a host boots or an agent is busy.

    A host that fails holds up no other.
    """
    done: set[str] = set()

    def attempt() -> None:
        failures = []
        remaining = [host for host in hosts(side) if host not in done]
        for host in remaining:
            try:
                run_once(side, host, argv)
                done.add(host)
            except Failure as failure:
                failures.append(failure)
        if failures:
            raise Failure(failures[0].name, "; ".join(one.message for one in failures), failures[0].hint)

    call_with_retry(attempt, is_failure, ORDER_S if timeout_s is None else timeout_s, 2)


def run_once(side: Side, host: str, argv: Sequence[str]) -> None:
    done = side.cluster.run(host, argv, COMMAND_S)
    if not done.ok:
        raise Failure("RemoteCommandFailed", f"{host}: {done.stderr.strip()}", AGAIN)


def is_failure(error: Exception) -> bool:
    return isinstance(error, Failure)
