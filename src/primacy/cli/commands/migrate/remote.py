"""Calls `primacy-node migrate` on the target's primary, whichever node that is at the time."""

from __future__ import annotations

import contextlib
import json
import math
import time
from collections.abc import Sequence
from itertools import chain

from primacy.cli.cluster import lasting
from primacy.cli.cluster.choose import PATIENCE_S, choose
from primacy.cli.cluster.connection import Cluster, Host, Result
from primacy.cli.cluster.remote import NODE_PROGRAM, Json, Refused, answer_of
from primacy.cli.console.errors import Failure, Interrupted, Unreachable
from primacy.cli.console.text import progress
from primacy.node.migrate.errors import MigrationFailed
from primacy_base.common.wait import poll

PROGRAM = (NODE_PROGRAM, "migrate")
UNIT = "failover-migration.service"
ENABLE = ("sh", "-c", 'systemctl is-enabled -q "$0" || systemctl enable "$0" && systemctl start "$0"', UNIT)
BACKUP_UNIT = "failover-backup.service"
BACKUP_JOB = ("systemctl", "show", "--property=Job", "--value", BACKUP_UNIT)  # empty unless it runs
BACKUP_POLL_S = 3.0
CALL_S = 7200.0  # of a check, which is then followed further
ANSWER_S = 60.0
FAILOVER_S = 180.0
AGAIN_S = 1.0
# The errors of a node that is no longer the primary, or whose server is stopping or starting.
TRANSIENT = (
    *("NotPrimary", "ReadOnlySqlTransaction", "OperationalError", "ConnectionTimeout"),
    *("AdminShutdown", "CrashShutdown", "CannotConnectNow"),
)
LATER = "The cluster continues without this command. See `primacy migrate status`."


class Target:
    """The nodes that receive the data."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self._primary: Host | None = None

    def call(self, *args: str, options: Json | None = None) -> Json:
        """Run a command once. One with `options` checks the source, for as long as that advances.

        They may hold a password, so they travel on standard input.
        """
        argv = [*PROGRAM, *args]
        try:
            if options is None:
                done = self._run(argv)
            else:
                done = lasting.run(self.cluster, self._find_primary(), argv, CALL_S, json.dumps(options))
            return answer_of(done, "the migration")
        except Failure:
            self._primary = None
            raise

    def call_with_retry(self, *args: str) -> Json:
        """Run a command that does no harm twice, and repeat it while a failover may be in progress."""
        for attempt, _ in enumerate(chain([None], poll(FAILOVER_S, AGAIN_S))):  # timed from the first failure
            try:
                return self.call(*args)
            except (Unreachable, Refused) as failure:
                if isinstance(failure, Refused) and failure.name not in TRANSIENT:
                    raise
                if not attempt:
                    progress(f"Waiting for a primary: {failure.message}")
                last = failure
        raise last.with_hint(f"{self._see_status()} {LATER}")

    def start(self, options: Json) -> Json:
        try:
            return self.call("start", options=options)
        except Interrupted as lost:
            lost.hint = "The migration may have begun. See `primacy migrate status`."
            raise

    def request(self, verb: str, *options: str) -> Json:
        """Store a request, report its steps, and return its result. Raises Refused if it fails."""
        request_id = self.call_with_retry("request", verb, *options)["id"]
        step = ""
        with contextlib.suppress(Unreachable):
            _require_ok(self._run(ENABLE))  # the primary may have joined after `start`
        may_interrupt = verb == "abort"
        while not (state := self.call_with_retry("follow", request_id))["done"]:
            if state["step"] not in ("", step):
                progress(f"{time.strftime('%X')}  {(step := state['step'])}")
            if may_interrupt and self.call_with_retry("status")["phase"] in ("copying", "replicating"):
                with contextlib.suppress(Unreachable):  # the request then only waits longer
                    self._run(("systemctl", "restart", UNIT))  # a step can take hours
            may_interrupt = False
        if not state["result"]["ok"]:
            raise Refused(fields_of(state["result"]))
        return dict(state["result"])

    def back_up(self) -> None:
        """Run the backup timer's service now, and wait for its end. It ends if it stalls."""
        _require_ok(self._run(("systemctl", "start", "--no-block", BACKUP_UNIT)))
        for _ in poll(math.inf, BACKUP_POLL_S):
            has_ended = not self._run(BACKUP_JOB).stdout.strip()
            if has_ended or self.call_with_retry("status").get("is_backed_up"):  # it may go on to verify
                return

    def enable(self) -> None:
        """Start the service on every node, because any of them may become the primary."""
        self._require_on_all(ENABLE)

    def require_service(self) -> None:
        """Refuse what `enable` would. Changes nothing."""
        self._require_on_all(("systemctl", "cat", UNIT))

    def disable(self) -> None:
        for failure in self._on_all(("systemctl", "disable", "--now", UNIT)):
            progress(f"Could not disable {UNIT}, which is idle now: {failure}")

    def is_enabled(self) -> bool:
        """True if a node that answers has the service enabled, as from `start` until the end."""
        cluster = self.cluster
        argv = ("systemctl", "is-enabled", "-q", UNIT)
        answers = cluster.on_each(cluster.nodes, lambda node: cluster.run(node, argv), PATIENCE_S)
        return any(isinstance(outcome, Result) and outcome.ok for _, outcome in answers)

    def _require_on_all(self, argv: Sequence[str]) -> None:
        if failures := self._on_all(argv):
            hint = "Start every node. If the unit is missing, run `primacy apply`."
            raise Failure("RemoteCommandFailed", f"cannot enable {UNIT}: {'; '.join(failures)}", hint)

    def _on_all(self, argv: Sequence[str]) -> list[str]:
        cluster = self.cluster
        outcomes = cluster.on_each(cluster.nodes, lambda node: _require_ok(cluster.run(node, argv, ANSWER_S)))
        return sorted(outcome.message for _, outcome in outcomes if isinstance(outcome, Failure))

    def _run(self, argv: Sequence[str]) -> Result:
        return self.cluster.run(self._find_primary(), argv, ANSWER_S)

    def _see_status(self) -> str:
        is_next = any(host.group == "db_previous" for host in self.cluster.hosts)
        return f"See `primacy {'--next-generation ' * is_next}status`."

    def _find_primary(self) -> Host:
        if self._primary is None:
            choice = choose(self.cluster)
            if why := choice.why_not_primary:
                raise Unreachable(f"cluster {self.cluster.name}", why, self._see_status())
            self._primary = choice.node
        return self._primary


def fields_of(record: Json) -> Json:
    """Return a stored problem, or the stored result of a failed request, as the answer of an error."""
    error = MigrationFailed.of_record(record)
    return {**error.answer, **error.fields()}


def with_problem(state: Json) -> Json:
    """Return a status, as a failure if it has a problem."""
    return state | {"ok": False, **fields_of(state["problem"])} if state.get("problem") else state


def _require_ok(done: Result) -> None:
    if not done.ok:
        hint = "If the unit is missing, run `primacy apply`."
        raise Failure("RemoteCommandFailed", f"{done.host}: {done.error_line}", hint)
