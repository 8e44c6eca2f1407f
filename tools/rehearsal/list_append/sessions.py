"""The application: a program whose sessions append, read and wait, each in its own thread.

Its argument has libpq's parameters by the name of each session. It prints each `Operation` as a line of JSON.
When its standard input is closed, it prints those that have no answer yet, and exits.
"""

from __future__ import annotations

import itertools
import json
import os
import sys
import threading
import time
import traceback
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from rehearsal.list_append import drivers
from rehearsal.list_append.drivers import Appender, Failed, Parameters, Psycopg
from rehearsal.list_append.history import POOL, READER, WRITER

KEY_S = 4  # then new lists begin, so that all stay short
LANES = 100  # keys at any one time
NODE_LANE = LANES - 1
RETRY_S = 0.3
KERNEL_KEEPALIVES = dict.fromkeys(("keepalives_idle", "keepalives_interval", "keepalives_count"), "")
ANY_SERVER = {"target_session_attrs": "any"}

STARTED_AT = time.time()
numbers = itertools.count(1)  # of requests and elements
unanswered: dict[str, dict[str, object]] = {}  # by session
output = threading.Lock()


@dataclass(frozen=True, slots=True)
class Session:
    name: str
    via: str
    parameters: Parameters

    def attempt(self, kind: str, call: Callable[[], str], **fields: object) -> dict[str, Any] | None:
        """Make and print one operation. Return its answer, or None if it failed."""
        operation = {"session": self.name, "via": self.via, "kind": kind, "began": time.time(), **fields}
        unanswered[self.name] = operation
        answer: dict[str, Any] | None = None
        try:
            answer = outcome = json.loads(call())
        except Failed as failure:
            outcome = {"error": " ".join(str(failure).split())[-160:] or "failed"}
        with output:
            _print(unanswered.pop(self.name) | outcome)
        if answer is None:
            time.sleep(RETRY_S)
        return answer

    def append(self, driver: Appender, lane: int, attempts: int = sys.maxsize) -> None:
        """Make one request, and retry it until it is acknowledged."""
        key = int((time.time() - STARTED_AT) / KEY_S) * LANES + lane
        request = next(numbers)
        for attempt in range(attempts):
            element = next(numbers)
            call = partial(driver.append, key, request, element)
            fields = {"key": key, "request": request, "element": element, "is_retry": attempt > 0}
            if self.attempt("append", call, **fields) is not None:
                return


Step = Callable[[], object]


def appending(driver: Callable[[Parameters], Appender], lane: int) -> Callable[[Session], Step]:
    return lambda session: partial(session.append, driver(session.parameters), lane)


def reading(session: Session) -> Step:
    return partial(session.attempt, "read", drivers.RecycledConnection(session.parameters).read)


def waiting(session: Session) -> Step:
    return partial(session.attempt, "wait", Psycopg(session.parameters).wait)


def terminated(lane: int) -> Callable[[Session], Step]:
    """Append beside a job that calls pg_terminate_backend() on the session whenever it is slow."""

    def start(session: Session) -> Step:
        name = session.parameters["application_name"]
        job = Psycopg({**session.parameters, "application_name": f"{name} job"})

        def terminate() -> None:
            try:
                job.terminate_if_slow(name)
            except Failed:
                time.sleep(RETRY_S)

        _repeat(terminate, pause_s=0.5)
        return appending(Psycopg, lane)(session)

    return start


def visiting(session: Session) -> Step:
    """Read at a node's own address, and append whenever that node is a primary."""
    driver = Psycopg(session.parameters)

    def step() -> None:
        answer = session.attempt("read", driver.read)
        if answer and answer["timeline"]:
            session.append(driver, NODE_LANE, attempts=1)

    return step


@dataclass(frozen=True, slots=True)
class Kind:
    via: str
    start: Callable[[Session], Step]
    pause_s: float = 0.4
    parameters: Parameters = field(default_factory=dict)  # override the service's; empty: libpq's default


# A session with a timeout has a lane of its own, so that it waits for its commit and not for another's lock.
KINDS = {
    "autocommit": Kind(WRITER, appending(Psycopg, lane=0), pause_s=0.2),
    "transaction": Kind(WRITER, appending(drivers.Transaction, lane=0)),
    "new-connection": Kind(WRITER, appending(drivers.NewConnection, lane=1), pause_s=1.5),
    "psycopg-cancel": Kind(WRITER, appending(drivers.CancelledTransaction, lane=2)),
    "asyncpg-timeout": Kind(WRITER, appending(drivers.Asyncpg, lane=3)),
    "jdbc-timeout": Kind(WRITER, appending(drivers.Jdbc, lane=4)),
    "commit-in-do": Kind(WRITER, appending(drivers.CommitInDo, lane=5)),
    "two-phase": Kind(WRITER, appending(drivers.TwoPhase, lane=6)),
    "terminated": Kind(WRITER, terminated(lane=7)),
    "waiting": Kind(WRITER, waiting, pause_s=0, parameters=KERNEL_KEEPALIVES),
    "writer-read": Kind(WRITER, reading, parameters=ANY_SERVER),
    "reader": Kind(READER, reading),
    "pool-transaction": Kind(POOL, appending(drivers.Transaction, lane=0)),
    "pool-cancel": Kind(POOL, appending(drivers.CancelledTransaction, lane=8)),
    "pool-waiting": Kind(POOL, waiting, pause_s=0, parameters=KERNEL_KEEPALIVES),
}


def kind_of(name: str) -> Kind:
    """Return the kind of a session. Any other name is that of a node."""
    return KINDS.get(name) or Kind(name, visiting, pause_s=0.5, parameters=ANY_SERVER)


def _repeat(step: Step, pause_s: float) -> None:
    def forever() -> None:
        while True:
            step()
            time.sleep(pause_s)

    threading.Thread(target=forever, daemon=True).start()


def _print(operation: dict[str, object]) -> None:
    print(json.dumps(operation | {"ended": time.time()}, separators=(",", ":")), flush=True)


def _exit_with(failure: threading.ExceptHookArgs) -> None:
    """A session that ended unnoticed would check nothing."""
    traceback.print_exception(failure.exc_value)
    os._exit(1)


def main(sessions: dict[str, Parameters]) -> None:
    threading.excepthook = _exit_with
    for name, parameters in sessions.items():
        kind = kind_of(name)
        own = {key: value for key, value in {**parameters, **kind.parameters}.items() if value}
        _repeat(kind.start(Session(name, kind.via, own)), kind.pause_s)

    sys.stdin.read()
    with output:
        for operation in list(unanswered.values()):
            _print(operation | {"error": "no answer"})
        os._exit(0)


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
