"""Runs work that outlives the connection, and finds that work again.

The node's part is `primacy.node.long_work`. `run_job` has it run any program. `run` and `LastingRun` are for
commands that move themselves there, and that Ctrl-C ends.
"""

from __future__ import annotations

import contextlib
import uuid
from collections.abc import Callable, Sequence

from primacy.cli.cluster.connection import Cluster, Host, Result
from primacy.cli.cluster.remote import NODE_PROGRAM, Json, Refused, answer_of, release_missing
from primacy.cli.console.errors import Interrupted, Unreachable
from primacy_base.common import jobs
from primacy_base.common.jobs import AGAIN_S, RECONNECT_S, Job, Outcome
from primacy_base.common.wait import call_with_retry

SLACK_S = 60.0  # for connecting, and for the start of a program on a busy node


def run_job(
    cluster: Cluster,
    host: Host | str,
    job: Job,
    show: Callable[[list[str]], object],
    *,
    reconnect_s: float = RECONNECT_S,
    call_s: float = jobs.CALL_S,
) -> Outcome:
    """Run a job to its end, as `jobs.run` does. Raises Failure if the node is lost, not if the job fails."""

    def call(request: str) -> Json:
        return answer_of(cluster.run(host, (NODE_PROGRAM, "work"), call_s + SLACK_S, request), job.name)

    return jobs.run(job, call, lost=Unreachable, show=show, reconnect_s=reconnect_s, call_s=call_s)


def answer_of_job(outcome: Outcome) -> Json:
    """Return a job's answer. Raises Refused with its error."""
    if error := outcome.error:
        raise Refused(error)
    return outcome.answer


def require_jobs(cluster: Cluster, host: str) -> None:
    """Raises Failure if the host cannot run jobs. For a command that would change something before one."""
    if not cluster.run(host, ("test", "-x", NODE_PROGRAM)).ok:
        raise release_missing(host)


class LastingRun:
    """One run on one host. `variable` belongs in the command's environment, and `follow` continues it."""

    def __init__(self, cluster: Cluster, host: Host) -> None:
        self._cluster = cluster
        self._host = host
        run_id = uuid.uuid4().hex
        self.variable = f"PRIMACY_RUN_ID={run_id}"
        self.follow = ["failoverctl", "follow", f"--run={run_id}"]

    def find_again(self, lost: Unreachable) -> None:
        """Reconnect. Raises `lost` if the work had not begun, or the node has rebooted."""

        def is_there() -> bool:
            return self._cluster.run(self._host, [*self.follow, "--json"]).ok

        try:
            found = call_with_retry(is_there, _is_unreachable, RECONNECT_S, AGAIN_S)
        except Unreachable:
            name = self._host.name
            lost.hint = f"It may still be running. Follow it with `primacy follow --node {name}`."
            raise lost from None
        if not found:
            raise lost


def run(cluster: Cluster, host: Host, argv: Sequence[str], call_s: float, stdin: str = "") -> Result:
    """Send a command once, and wait for its result in as many calls of `call_s` as it takes."""
    lasting = LastingRun(cluster, host)
    try:
        return cluster.run(host, ["env", lasting.variable, *argv], call_s, stdin)
    except Interrupted as error:
        lost = error

    while True:  # the work ends when it stalls
        lasting.find_again(lost)
        with contextlib.suppress(Unreachable):
            return cluster.run(host, lasting.follow, call_s)


def _is_unreachable(error: Exception) -> bool:
    return isinstance(error, Unreachable)
