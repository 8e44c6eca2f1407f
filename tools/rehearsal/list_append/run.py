"""One run: start the clients, let a scenario inject its faults, and collect the history."""

from __future__ import annotations

import contextlib
import json
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from functools import cached_property, partial
from pathlib import Path
from typing import IO, Literal

from rehearsal.cluster import Cluster, Say
from rehearsal.errors import BuildFailed, DeadEnd, RehearsalError
from rehearsal.list_append import recovery, sessions
from rehearsal.list_append.application import NAME, Application, application_of
from rehearsal.list_append.faults import Faults, cure_of, with_names
from rehearsal.list_append.history import Anomaly, Event, History
from rehearsal.list_append.logical import LAST_ELEMENT, Follower
from rehearsal.list_append.patience import STALLED_S, comes_true
from rehearsal.list_append.plain_server import PlainServer, plain_server
from rehearsal.list_append.recorder import Sessions, sessions_for
from rehearsal.list_append.report import clock
from rehearsal.list_append.schedule import Fault, draw_round

UNITS = ("failover-agent", "primacy-postgresql")


class Stuck(Exception):
    """The cluster did not recover, so further faults would show nothing."""


@dataclass(frozen=True, slots=True)
class Scenario:
    faults: Callable[[Run], None]
    sessions: Sequence[str] = tuple(sessions.KINDS)  # besides one at each node's own address
    followers: Sequence[Callable[[Run], Follower]] = ()
    nodes: int = 0  # 0: any number
    all_go_down: bool = False  # then no node remembers the connections that it would have to reset


class Run:
    def __init__(
        self,
        application: Application,
        clients: Sessions,
        directory: Path,
        stack: contextlib.ExitStack,
        say: Say,
    ) -> None:
        self.application = application
        self.cluster = application.cluster
        self.sessions = clients
        self.directory = directory
        self.faults = Faults(self.cluster, clients.primary, self.record)
        self.roles: dict[str, str] = {}
        self._stack = stack
        self._say = say
        self._log: IO[str] = stack.enter_context((directory / "steps.log").open("w", buffering=1))
        self._events: list[Event] = []
        self._observed: list[Anomaly] = []
        self._followers: dict[Follower, contextlib.ExitStack] = {}
        self._given_up_slots: set[str] = set()  # each is reported once

    # What a scenario can do

    def play(self, steps: str) -> None:
        """Perform steps that are separated by semicolons. docs/development/fault-tests.md lists them."""
        for step in filter(None, map(str.strip, steps.split(";"))):
            self._perform(with_names(step, self.roles | {"NOW": self.sessions.primary()}))

    def play_rounds(self, seed: int, minutes: float, first: int = 1) -> None:
        """Begin rounds of the seed's faults until the time is over; at least one."""
        until = time.monotonic() + 60 * minutes
        number = first
        while number == first or time.monotonic() < until:
            self.record("round", str(number))
            drawn = draw_round(seed, number)
            has_failed = threading.Event()
            with ThreadPoolExecutor(len(drawn.faults)) as threads:
                try:
                    list(threads.map(partial(self._hold, has_failed), drawn.faults))
                finally:
                    has_failed.set()
            self.faults.cure_all()
            if drawn.awaits_recovery:
                self.recover()
            number += 1

    def recover(self) -> None:
        """Cure all faults, and wait until the cluster is as safe as before. Raises Stuck."""
        self.faults.cure_all()
        began = time.monotonic()
        if problems := recovery.Recovery(self.cluster, self.sessions).wait():
            self.observe("no-recovery", "; ".join(problems))
            raise Stuck
        nodes_s = time.monotonic() - began
        self.await_slots(list(self.cluster.nodes()))
        self.record("recovered", f"nodes after {nodes_s:.0f} s, slots after {time.monotonic() - began:.0f} s")

    def await_slots(self, nodes: Sequence[str]) -> None:
        """Wait until these nodes have the followers' slots."""
        slots = {follower.slot for follower in self._followers if follower.slot} - self._given_up_slots
        if not slots:
            return

        primary = self.sessions.primary()
        lost = recovery.lacks_slots(self.cluster, primary, slots) or set()
        for slot in sorted(lost):
            self.observe("lost-slot", f"{slot} is gone or invalid on the primary {primary}")
        lacking = recovery.wait_for_slots(self.cluster, nodes, slots - lost)
        for slot, without in lacking.items():
            self.observe("unprotected-slot", f"{slot} does not reach {', '.join(without)}")
        self._given_up_slots |= lost | lacking.keys()

    def start(self, follower: Follower) -> None:
        stack = contextlib.ExitStack()
        stack.callback(_if_possible, follower.remove, self._say)
        stack.enter_context(follower)
        self._followers[follower] = stack
        self._given_up_slots.discard(follower.slot)
        self._stack.push(stack)

    def remove(self, follower: Follower) -> None:
        """End a follower without judging it."""
        self._followers.pop(follower).close()

    @cached_property
    def plain_server(self) -> PlainServer:
        return self._stack.enter_context(plain_server(self.application, self.directory / "plain-server.log"))

    def record(self, kind: Literal["round", "fault", "cure", "refused", "recovered"], text: str) -> None:
        self._events.append(Event(time.time(), kind, text))
        self._tell(f"{kind} {text}")

    def observe(self, kind: str, evidence: str) -> None:
        self._observed.append(Anomaly(kind, time.time(), evidence))
        self._tell(f"{kind}: {evidence}")

    def _tell(self, text: str) -> None:
        line = f"{clock(time.time())} [{self.sessions.primary()}] {text}"
        print(line, file=self._log)
        self._say(line)

    def _perform(self, step: str) -> None:
        match step.split():
            case ["sleep", seconds]:
                time.sleep(float(seconds))
            case ["roles"]:
                self.roles = self._current_roles()
            case ["recover"]:
                self.recover()
            case ["answers"]:
                recovery.wait_for_answers(self.sessions)
            case ["commit"]:
                self._await_commit()
            case ["failover", seconds]:
                self._await_failover(float(seconds))
            case ["failover"]:
                if not self._await_failover(STALLED_S):
                    self.observe("no-failover", f"no other node than {self.roles['P']} has committed")
            case _:
                self.faults.apply(step)

    def _await_failover(self, seconds: float) -> bool:
        return comes_true(lambda: self.sessions.primary() != self.roles["P"], stalled_s=seconds, every_s=0.1)

    def _await_commit(self) -> None:
        since = time.time()
        if not comes_true(lambda: "autocommit" not in self.sessions.failing_since(since), every_s=0.1):
            self.observe("no-commit", self.sessions.last_error("autocommit"))

    def _current_roles(self) -> dict[str, str]:
        primary = self.sessions.primary()
        standbys = sorted(self.cluster.nodes().keys() - {primary})
        zones = {host["name"]: host["az"] for host in self.cluster.lab.hosts()}
        far = next(zones[node] for node in (primary, *standbys) if zones[node] != zones[self.cluster.app])
        return {"P": primary, "S1": standbys[0], "S2": standbys[-1], "FAR": far}

    def _hold(self, has_failed: threading.Event, fault: Fault) -> None:
        """The roles are those at the fault's own start, so that it can hit the round's new primary."""
        if has_failed.wait(fault.starts_s):
            return
        step = with_names(fault.step, self._current_roles())
        self.faults.attempt(step)
        if cure := cure_of(step):
            has_failed.wait(fault.lasts_s)
            self.faults.attempt(cure, is_cure=True)

    # The start and the end

    def begin(self, scenario: Scenario) -> None:
        clients = self.sessions
        if not comes_true(lambda: not clients.failing_since(0), lambda: [len(clients.failing_since(0))]):
            errors = "; ".join(f"{name}: {clients.last_error(name)}" for name in clients.failing_since(0))
            raise DeadEnd(f"sessions fail before any fault: {errors}", hint="Check ./run ctl status.")

        self.play("roles")
        for follower in scenario.followers:
            self.start(follower(self))
        self.recover()

    def check_archive(self) -> None:
        """A cluster without backups answers with an error, which has no gaps."""
        status = ("failoverctl", "backup", "status", "--json")
        answer = self.cluster.lab.execute(self.cluster.primary(), *status, check=False, timeout_s=STALLED_S)
        for gap in json.loads(answer).get("gaps", ()):
            self.observe("archive-gap", f"the archive lacks {gap['first_wal']} to {gap['last_wal']}")

    def history(self) -> History:
        """Return the history, once the sessions have ended and the followers have what they will get."""
        application = self.application
        application.end_transactions()
        last_rows = {follower: follower.end_source() for follower in self._followers}
        application.sql(f"select {NAME}.append(-1, {LAST_ELEMENT}, {LAST_ELEMENT})")
        for follower, last_row in last_rows.items():
            self._await_row(follower, last_row)

        lists = application.json("json_object_agg(key, elements)", "lists")
        applied = application.json("json_object_agg(request, element)", "requests")
        return History(
            self.sessions.names,
            self.sessions.operations,
            {int(key): elements for key, elements in lists.items()},
            {int(request): element for request, element in applied.items()},
            [follower.copy() for follower in self._followers],
            self._events,
            self._observed,
        )

    def _await_row(self, follower: Follower, row: int) -> None:
        if follower.slot and recovery.lacks_slots(self.cluster, self.cluster.primary(), [follower.slot]):
            return
        comes_true(lambda: row in follower.received(), lambda: [len(follower.received())], every_s=1)


def perform(cluster: Cluster, scenario: Scenario, directory: Path, say: Say) -> History:
    """Run a scenario on a healthy cluster. The operations, steps and journals are kept in `directory`."""
    directory.mkdir(parents=True, exist_ok=True)
    with contextlib.ExitStack() as stack:
        application = stack.enter_context(application_of(cluster))
        application.create_objects()
        stack.callback(_if_possible, application.drop_objects, say)
        file = stack.enter_context((directory / "operations.jsonl").open("w"))
        clients = Sessions(application, sessions_for(application, scenario.sessions), file)
        run = Run(application, clients, directory, stack, say)

        with _journals_kept(cluster, directory), clients, contextlib.suppress(Stuck):
            try:
                run.begin(scenario)
                scenario.faults(run)
                run.play("recover; answers")
                run.check_archive()
            finally:
                run.faults.cure_all()
        return replace(run.history(), can_reset=not scenario.all_go_down)


def _if_possible(clean_up: Callable[[], None], say: Say) -> None:
    """A broken cluster must not hide the history that shows how it broke."""
    try:
        clean_up()
    except RehearsalError as error:
        say(f"the clients' objects stay in the cluster: {error.args[0]}")


@contextlib.contextmanager
def _journals_kept(cluster: Cluster, directory: Path) -> Iterator[None]:
    units = (f"--unit={unit}" for unit in UNITS)
    command = ("journalctl", *units, "--output=short-precise", f"--since=@{time.time():.0f}")
    try:
        yield
    finally:
        for node in cluster.lab.running("db"):
            with contextlib.suppress(BuildFailed):
                (directory / f"{node}.log").write_text(cluster.lab.execute(node, *command, timeout_s=120))
