"""Calls `primacy.node.migrate` on the target's primary, whichever node that is at the time."""

from __future__ import annotations

import contextlib
import json
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from primacy.cli.choose import choose, promptly
from primacy.cli.connection import Cluster, Host, Result
from primacy.cli.errors import Failure, Interrupted, Unreachable

Json = dict[str, Any]
Say = Callable[[str], None]

PROGRAM = ("/opt/failover-agent/current/venv/bin/python", "-I", "-m", "failover_agent.migration")
UNIT = "failover-migration.service"
ENABLE = ("sh", "-c", 'systemctl is-enabled -q "$0" || systemctl enable "$0" && systemctl start "$0"', UNIT)
CHECK_S = 7200.0  # it restores the schema of every database
ANSWER_S = 60.0
FAILOVER_S = 180.0
AGAIN_S = 1.0
# The codes of a node that is no longer the primary, or whose server is stopping or starting.
TRANSIENT = (
    *("NotPrimary", "ReadOnlySqlTransaction", "OperationalError", "ConnectionTimeout"),
    *("AdminShutdown", "CrashShutdown", "CannotConnectNow"),
)
LATER = "The cluster continues without this command. See `primacy migrate status`."


class Refused(Failure):
    """The answer of a node that is not `ok`."""

    def __init__(self, answer: Mapping[str, Any]) -> None:
        super().__init__(answer["message"], hint=answer["hint"])
        self.answer = dict(answer)


class Target:
    """The nodes that receive the data."""

    def __init__(self, cluster: Cluster, say: Say) -> None:
        self.cluster, self._say = cluster, say
        self._primary: Host | None = None

    def ask(self, *words: str, given: Json | None = None, timeout_s: float = ANSWER_S) -> Json:
        """Run a command once. `given` may hold a password, so it travels on standard input."""
        try:
            stdin = "" if given is None else json.dumps(given)
            return _answer(self._run([*PROGRAM, *words], timeout_s, stdin))
        except Failure:
            self._primary = None
            raise

    def insist(self, *words: str) -> Json:
        """Run a command that does no harm twice, and repeat it while a failover may be in progress."""
        end: float | None = None
        while True:
            try:
                return self.ask(*words)
            except (Unreachable, Refused) as failure:
                if isinstance(failure, Refused) and failure.answer["code"] not in TRANSIENT:
                    raise
                if end is None:
                    end = time.monotonic() + FAILOVER_S
                    self._say(f"Waiting for a primary: {failure.message}")
                if time.monotonic() >= end:
                    raise Failure(failure.message, hint=f"See `primacy ctl status`. {LATER}") from None
            time.sleep(AGAIN_S)

    def start(self, options: Json) -> Json:
        try:
            return self.ask("start", given=options, timeout_s=CHECK_S)
        except Interrupted as lost:
            lost.hint = "The migration may have begun. See `primacy migrate status`."
            raise

    def request(self, verb: str, *options: str) -> Json:
        """Store a request, report its steps, and return its result. Raises Refused if it fails."""
        request_id, step = self.insist("request", verb, *options)["id"], ""
        with contextlib.suppress(Unreachable):
            _require_ok(self._run(ENABLE))  # the primary may have joined after `start`
        may_interrupt = verb == "abort"
        while not (seen := self.insist("follow", request_id))["done"]:
            if seen["step"] not in ("", step):
                self._say(f"{time.strftime('%X')}  {(step := seen['step'])}")
            if may_interrupt and self.insist("status")["phase"] in ("copying", "replicating"):
                with contextlib.suppress(Unreachable):  # the request then only waits longer
                    self._run(("systemctl", "restart", UNIT))  # a step can take hours
            may_interrupt = False
        if not seen["result"]["ok"]:
            raise Refused(seen["result"])
        return dict(seen["result"])

    def enable(self) -> None:
        """Start the service on every node, because any of them may become the primary."""
        if failures := self._on_all(ENABLE):
            hint = "Start every node. If the unit is missing, run site.yml."
            raise Failure(f"cannot enable {UNIT}: {'; '.join(failures)}", hint=hint)

    def disable(self) -> None:
        for failure in self._on_all(("systemctl", "disable", "--now", UNIT)):
            self._say(f"Could not disable {UNIT}, which is idle now: {failure}")

    def is_enabled(self) -> bool:
        """True if a node that answers has the service enabled, as from `start` until the end."""
        argv = ("systemctl", "is-enabled", "-q", UNIT)
        answers = promptly(self.cluster, self.cluster.nodes, lambda node: self.cluster.run(node, argv))
        return any(isinstance(outcome, Result) and outcome.ok for _, outcome in answers)

    def _on_all(self, argv: Sequence[str]) -> list[str]:
        cluster = self.cluster
        outcomes = cluster.on_each(cluster.nodes, lambda node: _require_ok(cluster.run(node, argv, ANSWER_S)))
        return sorted(outcome.message for _, outcome in outcomes if isinstance(outcome, Failure))

    def _run(self, argv: Sequence[str], timeout_s: float = ANSWER_S, stdin: str = "") -> Result:
        if self._primary is None:
            choice = choose(self.cluster)
            if why := choice.why_not_primary:
                raise Unreachable(f"cluster {self.cluster.name}", why, hint="See `primacy ctl status`.")
            self._primary = choice.node
        return self.cluster.run(self._primary, argv, timeout_s, stdin)


def _require_ok(done: Result) -> None:
    if not done.ok:
        raise Failure(f"{done.host}: {_last_line(done)}", hint="If the unit is missing, run site.yml.")


def _answer(done: Result) -> Json:
    try:
        answer = dict(json.loads(done.stdout))
    except ValueError:
        hint = "If its agent is older than this command, run site.yml."
        raise Failure(f"{done.host} cannot run the migration: {_last_line(done)}", hint=hint) from None
    if not answer["ok"]:
        raise Refused(answer)
    return answer


def _last_line(done: Result) -> str:
    return (done.stderr.strip().splitlines() or [f"exit status {done.status}"])[-1]
