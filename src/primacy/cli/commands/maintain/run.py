"""One run of `primacy maintain`: its lock, its steps in order, and its record.

The steps are recorded as left before the first begins, so the next run repeats those of a run that died.
Each playbook takes the playbook lock itself, and so keeps it if this process dies. A second lock of the same
kind keeps other runs out between the playbooks.
"""

from __future__ import annotations

import contextlib
import os
import socket
import threading
import time
from collections.abc import Iterator, Sequence
from dataclasses import replace

import click

from failover_agent.adapters.aws.lease_store import DynamoLeaseStore
from failover_agent.core.lease.turns import partition_key
from failover_agent.errors import StoreUnreachable
from primacy.cli.cluster.connection import Cluster
from primacy.cli.cluster.terminal import operator
from primacy.cli.commands.maintain import due, steps
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import note, printable
from primacy.controller import applied, aws, playbook_lock
from primacy.controller.lock_keeper import RENEW_S, describe
from primacy.node import maintenance
from primacy_base.common import processes
from primacy_base.common.wait import call_with_retry, poll

STORE_S = 30.0
SETTLE_S = 30.0  # after a playbook, an agent may not have heard from every node yet
CHECK = "Check your AWS credentials, which need the permissions of `primacy iam-policy`."
STALE = "another inventory has been applied since this one"
UPDATE_IT = "Give this job the current inventory. To return to this one instead, run `primacy apply` with it."
AGAIN = (
    "Remove the cause. The next run in a window continues; `primacy maintain --now` does not wait for one."
)


class Run:
    """The maintenance of one cluster. No step begins at or after `closes_at`."""

    def __init__(self, cluster: Cluster, extra: Sequence[str], closes_at: float) -> None:
        self._cluster = cluster
        self._extra = extra
        self._closes_at = closes_at
        self.record = maintenance.Record()
        with self._store_errors():
            client = aws.client("dynamodb", cluster.region, aws.BRIEF)
            table = cluster.store_table
        self._dynamodb = client
        partition = partition_key(cluster.name, cluster.nodes[0].generation)
        self._store = DynamoLeaseStore(client, table=table, cluster=partition, request_timeout_s=STORE_S)
        process = processes.name(os.getpid())
        me = playbook_lock.Run(operator(), socket.gethostname(), "maintain", processes.scope(), process)
        self._of_playbooks = playbook_lock.Lock(client, table, cluster.name, me)
        self._lock = replace(self._of_playbooks, cluster=f"{cluster.name}#maintain")

    def show(self, opened_at: float) -> None:
        """Print what a run would do. Changes nothing."""
        self.read_record()
        with self._store_errors():
            other = self._other_playbook()
        found = due.steps(due.gather(self._cluster, refresh=False), self.record, time.time())
        lines = [f"Due: {step}: {why}" for step, why in found.items()] or ["Nothing is due."]
        lines += [f"Would refuse: {one}." for one in due.obstacles(self._cluster, _is_resumed(found))]
        if found.keys() & steps.UNATTENDED.keys() and self.has_stale_inventory():
            lines.append(f"Would refuse updates and certificates: {STALE}.")
        lines += [f"Would wait for {other}."] if other else []
        lines += ["This window's run is complete."] if self.record.completed_at >= opened_at else []
        click.echo("\n".join([*map(printable, lines), "Nothing was changed."]))

    def perform(self, opened_at: float) -> None:
        """Do what is due, unless a run has completed since `opened_at`. Raises Failure."""
        with self.turn() as is_ours:
            if is_ours and self.record.completed_at >= opened_at:
                click.echo("Nothing to do: this window's run is complete.")
            elif is_ours:
                self._perform_due()

    def read_record(self) -> None:
        with self._store_errors():
            self.record = maintenance.read(self._store)

    def has_stale_inventory(self) -> bool:
        cluster = self._cluster
        with self._store_errors():
            return applied.is_superseded(self._dynamodb, cluster.store_table, cluster.name, cluster.sources)

    @contextlib.contextmanager
    def turn(self, repeats_after_s: float = 0) -> Iterator[bool]:
        """Hold the lock, read the record, and report a failure. Yields False if another run is at work.

        The same failure twice in a row is reported only after `repeats_after_s`.
        """
        with self._store_errors(), self._locked() as other:
            if other := other or self._other_playbook():
                click.echo(printable(f"Nothing to do now: {other} is changing the cluster."))
                yield False
                return
            self.read_record()
            if self.record.has_open_run:
                self.report("failed", "the last run did not record its end")
            try:
                yield True
            except BaseException as error:
                is_known = repeats_after_s and self.record.ends_with(
                    _why(error), time.time() - repeats_after_s
                )
                with contextlib.suppress(Failure, StoreUnreachable, *aws.ERRORS):  # the next run reports it
                    if not is_known:
                        self.report("failed", _why(error))
                raise

    def _perform_due(self) -> None:
        found = due.steps(due.gather(self._cluster, refresh=True), self.record, time.time())
        self.record = replace(self.record, left=tuple(found))
        if not found:
            self.record = replace(self.record, completed_at=time.time())
            self.save()
            click.echo("Nothing is due.")
            return
        self._require_no_obstacle(_is_resumed(found))
        steps.require_possible(self._cluster, found)
        self.report("started", ". ".join(f"{step}: {why}" for step, why in found.items()))
        failures: list[str] = []
        why_left = "for the next window"
        for step in found:
            if time.time() >= self._closes_at:
                break
            if other := self._other_playbook():
                why_left = f"because {other} is changing the cluster"
                break
            try:
                self._require_no_obstacle(step == due.UPDATES and _is_resumed(found))
                self._perform(step)
            except Failure as failure:  # the other steps do not depend on this one
                note(f"{step}: {failure.name}. {failure.hint}")
                failures.append(f"{step}: {failure.name}: {failure.message}")
        if failures:
            raise Failure("MaintenanceFailed", "\n".join(failures), AGAIN)
        left = self.record.left
        summary = f"done: {', '.join(step for step in found if step not in left) or 'nothing'}"
        if not left:
            self.record = replace(self.record, completed_at=time.time())
        self.report("finished", f"{summary}; left {why_left}: {', '.join(left)}" if left else summary)

    def _perform(self, step: str) -> None:
        self._require_lock()
        if step in steps.UNATTENDED and self.has_stale_inventory():
            raise Failure("InventoryStale", f"not begun: {STALE}", UPDATE_IT)
        steps.perform(self._cluster, step, self._extra, self._closes_at)
        if step == due.UPDATES and time.time() >= self._closes_at:
            return  # the playbook may have left hosts out
        verified_at = time.time() if step == due.VERIFY else self.record.verified_at
        left = tuple(other for other in self.record.left if other != step)
        self.record = replace(self.record, left=left, verified_at=verified_at)
        self.save()

    def _require_no_obstacle(self, may_be_unhealthy: bool) -> None:
        for _ in poll(SETTLE_S, 3):
            if not (found := due.obstacles(self._cluster, may_be_unhealthy)):
                return
        raise Failure("MaintenanceRefused", ", ".join(found), f"{due.SEE_STATUS} {AGAIN}")

    def report(self, state: str, summary: str) -> None:
        self.record = self.record.with_event(time.time(), state, summary, operator())
        self.save()
        if state != "failed":  # a failure is printed with its hint
            click.echo(printable(f"Maintenance {state}. {summary[:1].upper()}{summary[1:]}."))

    def save(self) -> None:
        def write() -> None:
            self._require_lock()
            maintenance.write(self._store, self.record)

        call_with_retry(write, lambda error: isinstance(error, (StoreUnreachable, *aws.ERRORS)), STORE_S)

    def _require_lock(self) -> None:
        if self._lock.renew() is not None:
            raise Failure("LockLost", "another run of `primacy maintain` has taken over", due.SEE_STATUS)

    def _other_playbook(self) -> str:
        seen = self._of_playbooks.read()
        return describe(seen) if seen.excludes(self._of_playbooks.run) else ""

    @contextlib.contextmanager
    def _locked(self) -> Iterator[str]:
        """Hold the lock and yield an empty string, or yield who holds it."""
        if other := self._lock.take():
            yield describe(other)
            return
        ended = threading.Event()

        def renew() -> None:
            while not ended.wait(RENEW_S):
                with contextlib.suppress(*aws.ERRORS):
                    self._lock.renew()

        threading.Thread(target=renew, daemon=True).start()
        try:
            yield ""
        finally:
            ended.set()
            with contextlib.suppress(*aws.ERRORS):  # then it expires
                self._lock.release()

    @contextlib.contextmanager
    def _store_errors(self) -> Iterator[None]:
        try:
            yield
        except (StoreUnreachable, *aws.ERRORS) as error:
            why = getattr(error, "value", "") or error
            raise Failure(
                "AwsCallFailed", f"cannot use the table {self._cluster.store_table}: {why}", CHECK
            ) from error


def _why(error: BaseException) -> str:
    if isinstance(error, Failure):
        return f"{error.name}: {error.message}"
    return f"{type(error).__name__}: {error}" if isinstance(error, Exception) else "the run was interrupted"


def _is_resumed(found: dict[str, str]) -> bool:
    """True if update.yml first finishes a host, which may be what makes the cluster unhealthy."""
    return due.INTERRUPTED in found.get(due.UPDATES, "")
