"""The loop of failover-migration.service: on the primary, it advances the migration and serves requests."""

from __future__ import annotations

import contextlib
import json
import threading
import time
from dataclasses import asdict
from typing import Any

from primacy.node.migrate import clients, comparison, copying, ending, moves, progress, replication, switch
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.replication import Subscription
from primacy.node.migrate.state import Database, Store
from primacy.node.migrate.work import Node, Work
from primacy_base.common import logfmt
from primacy_base.common.files import write_durably

ROUND_S = 0.2
WATCH_S = 2.0
RETRY_S = 2.0
LONGEST_RETRY_S = 60.0
FAILING_S = 12.0
STATUS_FILE = "status.json"
RESULT_FILE = "result.json"
Json = dict[str, Any]


class Service:
    """Owns the migration's work while this node is the primary, and the figures for the monitor.

    The thread that calls `run` changes every field. A second one writes the status file. It needs no lock,
    because it only reads, and `_work` and `_figures` are replaced as a whole.
    """

    def __init__(self, node: Node) -> None:
        self._node = node
        self._target = node.target()
        self._work: Work | None = None
        self._due_at = 0.0
        self._retry_s = RETRY_S
        self._watched_at = 0.0
        self._figures: Json = {}
        self._faults: dict[str, tuple[int, float, float]] = {}  # errors; the first and last recent fault

    def run(self, stop: threading.Event) -> None:
        threading.Thread(target=self._report, args=(stop,), daemon=True).start()
        while not stop.is_set():
            try:
                self.run_round()
            except MigrationFailed as error:  # of this node's own server, which may be restarting
                _log("unavailable", why=error.message)
                self.close()
            stop.wait(ROUND_S if self._work else 1.0)
        self.close()

    def close(self) -> None:
        """Close the sessions, and forget the state. The next round reads it again."""
        if self._work:
            self._work.close()
        else:
            self._target.close()
        self._work = None
        self._due_at = 0.0

    def run_round(self) -> None:
        """Advance the migration if that is due, and serve a waiting request. Raises MigrationFailed."""
        store = Store(self._target)
        if self._work is None:
            state = store.load() if store.is_primary() else None
            if state is None:
                self.close()
                return
            self._work = Work(self._node, self._target, state)
            moves.begin(self._work)
        work = self._work
        self._node.recorder.record(work.state)

        request, _ = store.request_and_result()
        is_aborting = bool(request and request["verb"] == "abort")
        is_due = time.monotonic() >= self._due_at and not is_aborting
        must_settle_first = bool(request) and work.state.phase == "switching"
        if is_due or must_settle_first:
            self._advance(work)

        if request is not None:
            self._answer(store, work, request)

    def _answer(self, store: Store, work: Work, request: Json) -> None:
        """Serve a request, and store its result. A migration that has ended leaves that in a file instead."""
        _log("request", verb=request["verb"])
        try:
            result = {"ok": True, "id": request["id"]} | self._serve(work, request)
        except MigrationFailed as error:
            result = {"ok": False, "id": request["id"]} | error.problem()
        _log("result", **{key: value for key, value in result.items() if key != "differences"})

        work.close()  # ends whatever a failed step still holds
        self._due_at = 0.0
        self._retry_s = RETRY_S

        if result["ok"] and work.state.phase == "ending":
            self._write(RESULT_FILE, result)
            store.drop()
            self.close()
        else:
            work.save()
            store.answer(result)

    def _advance(self, work: Work) -> None:
        """Do the phase's own work. A failure is recorded as the problem, and retried."""
        state = work.state
        problem = None
        try:
            if state.phase == "switching":
                switch.settle(work)
                self._watched_at = 0.0
            if state.phase != "ending" and self._is_watch_due(work):
                self._watched_at = time.monotonic()
                problem = self._watch(work)
            if state.phase == "copying":
                copying.advance(work)
            self._retry_s = RETRY_S
            self._due_at = time.monotonic() + RETRY_S if problem else 0.0
        except MigrationFailed as error:
            problem = error.problem()
            work.close()
            self._due_at = time.monotonic() + self._retry_s
            if any(database.stage == "new" for database in state.databases):  # each try dumps the schema
                self._retry_s = min(self._retry_s * 2, LONGEST_RETRY_S)

        if problem != state.problem:
            if problem:
                _log("problem", **problem)
            else:
                _log("problem-solved")
            state.problem = problem
            work.save(state.step)

    def _is_watch_due(self, work: Work) -> bool:
        return bool(work.state.problem) or time.monotonic() > self._watched_at + WATCH_S

    def _watch(self, work: Work) -> dict[str, str] | None:
        """Keep the subscriber closed, write a marker, and return what keeps changes from arriving."""
        state = work.state
        begun = [database for database in state.databases if database.stage != "new"]
        if begun and not state.options.generation:
            _keep_closed(work, [database.name for database in begun])

        if not work.is_replicating or not begun:
            self._figures = {}
            return None

        slots = [comparison.require_slot(work, database) for database in begun]
        lags = [progress.lag_s(work, database) or 0.0 for database in begun]
        for database in begun:  # it also moves the slot on in an idle database
            publisher = work.publisher.session(database.name)
            replication.mark(publisher)
            for table in replication.unpublish_keyless(publisher):
                _log("unpublished", database=database.name, table=table)
        replication.hasten_synchronization(work.publisher.session())

        safe = [slot.safe_wal_bytes for slot in slots if slot.safe_wal_bytes is not None]
        self._figures = {
            "lag_bytes": max(slot.lag_bytes or 0 for slot in slots),
            "lag_s": max(lags),
            "safe_wal_bytes": min(safe, default=None),
        }

        failing = [one for one, lag_s in zip(begun, lags, strict=True) if self._is_failing(work, one, lag_s)]
        return _failing(work, failing[0]) if failing else None

    def _is_failing(self, work: Work, database: Database, lag_s: float) -> bool:
        """True if faults have kept coming for FAILING_S. PostgreSQL retries every few seconds."""
        subscription = Subscription(work.subscriber.session(database.name))
        now = time.monotonic()
        errors = subscription.errors()

        counted, first_at, last_at = self._faults.get(database.name, (errors, 0.0, 0.0))
        has_fault = errors > counted or (lag_s and not subscription.worker())
        if has_fault:
            if now - last_at >= FAILING_S:  # a new series of faults
                first_at = now
            last_at = now
        self._faults[database.name] = (errors, first_at, last_at)

        has_lasted = last_at - first_at >= FAILING_S
        is_recent = now - last_at < FAILING_S
        return has_lasted and is_recent

    def _serve(self, work: Work, request: Json) -> Json:
        verb = request["verb"]
        if verb in ("finish", "abort"):
            return _end(work, request)
        if verb == "again" and work.state.phase in ("copying", "replicating"):
            self._faults.clear()
            return {"notes": copying.again(work) or ["Nothing needs to be copied again."]}

        _require_replicating(work, verb)
        if verb == "verify":
            return _verify(work, request["waive"])
        return self._switch(work, "target" if verb == "switch" else "source", request["timeout_s"])

    def _switch(self, work: Work, to: str, timeout_s: float) -> Json:
        if work.state.clients_on == to:  # also the answer after a crash
            return {"notes": [f"The clients are on the {to}."]}
        pause_s = None
        failure = None
        try:
            pause_s = round(switch.switch(work, timeout_s), 3)
        except MigrationFailed as error:
            failure = error

        work.close()
        if work.state.phase == "switching":
            self._advance(work)

        if failure:
            is_unsettled = work.state.phase == "switching"
            if is_unsettled:
                failure.message += "; the clients may be stopped until both sides answer"
            if is_unsettled or work.state.clients_on != to:
                raise failure

        problem = work.state.problem
        notes = [f"{problem['message']}. {problem['hint']}"] if problem else []
        return {"pause_s": pause_s, "notes": notes}

    def _report(self, stop: threading.Event) -> None:
        """Keep the monitor's file fresh, also during a step that takes hours."""
        while not stop.wait(WATCH_S):
            if work := self._work:
                empty = dict.fromkeys(("lag_bytes", "lag_s", "safe_wal_bytes"))
                summary = {"at": time.time(), "phase": work.state.phase, "problem": work.state.problem}
                self._write(STATUS_FILE, empty | self._figures | summary)
            else:
                (self._node.run_dir / STATUS_FILE).unlink(missing_ok=True)

    def _write(self, file: str, content: Json) -> None:
        with contextlib.suppress(OSError):  # the monitor reports a file that has grown old
            write_durably(self._node.run_dir / file, json.dumps(content), mode=0o644)


def _keep_closed(work: Work, databases: list[str]) -> None:
    """Close the subscriber again after a GRANT, or after a failover that has lost the REVOKE."""
    admitted = clients.ConnectGate(work, work.subscriber.side).admitted(databases)
    if not admitted:
        return

    # Clients may have written. That is recorded first, because the lock-out removes the evidence.
    _log("reopened", side=work.subscriber.side, roles=admitted)
    work.state.comparison = None
    work.save(work.state.step)
    clients.lock_out(work, databases)


def _failing(work: Work, database: Database) -> dict[str, str]:
    side = work.subscriber.side
    hint = "The source's log has the error. Remove the cause there; PostgreSQL retries by itself."
    if side == "target":
        hint = (
            f"`{work.node.program} logs` has the error. Remove its cause on the target; or on the source, and"
            " then run `primacy migrate start` to copy the database again."
        )

    states = Subscription(work.subscriber.session(database.name)).tables()
    begun = sorted(table for table, state in states.items() if state == "d")
    what = f"copy {' or '.join(begun[:3])}" if begun else "apply changes"
    message = f'database "{database.name}" on the {side} fails to {what}'
    return {"code": "ReplicationFailing", "message": message, "hint": hint, "database": database.name}


def _verify(work: Work, accept_definitions: bool) -> Json:
    differences = comparison.compare(work, accept_definitions).differences
    if not differences:
        return {"differences": []}
    error = MigrationFailed("Differs", "the two sides differ", switch.hint_for_differences(work))
    return {"ok": False, "differences": [asdict(one) for one in differences]} | error.problem()


def _end(work: Work, request: Json) -> Json:
    source_is_gone = request["source_is_gone"]
    compares = not (request["waive"] or source_is_gone)
    keeps_copies = request.get("keep_copy", False)  # earlier releases' requests lack it
    _require_ending(work, request["verb"], source_is_gone)

    notes: list[str] = []
    if request["verb"] == "finish" and compares:
        notes += ending.require_equal(work)
    notes += moves.end(work)
    notes += ending.end(work, source_is_gone, compares, keeps_copies)
    return {"notes": notes}


def _require_replicating(work: Work, verb: str) -> None:
    state = work.state
    if state.phase != "replicating":
        why = f": {state.problem['message']}" if state.problem else ""
        hint = "`primacy migrate status` shows the progress."
        raise MigrationFailed("NotReady", f"the migration is still {state.phase}{why}", hint)
    if not work.is_replicating and verb != "switch":
        hint = "Run `primacy migrate finish`."
        raise MigrationFailed("NotReversed", "changes do not flow back, as `start` was asked", hint)


def _require_ending(work: Work, verb: str, source_is_gone: bool) -> None:
    state = work.state
    if state.phase == "switching" and not source_is_gone:
        hint = "Wait until both sides answer. If the source is lost for good, add --source-is-gone."
        raise MigrationFailed("NotReady", "a switch was interrupted", hint)
    if verb == "finish" and state.clients_on == "source":
        hint = "Run `primacy migrate switch` first, or `primacy migrate abort` to give up."
        raise MigrationFailed("Refused", "the clients are still on the source", hint)
    if verb == "abort" and state.clients_on == "target":
        hint = "Run `primacy migrate back` first, or `primacy migrate finish` to stay."
        raise MigrationFailed("Refused", "the clients are on the target", hint)


def _log(event: str, **fields: object) -> None:
    print(logfmt.line(event, fields), flush=True)
