"""This node's record of the route tables, and the only code that reads or changes them (R1).

One DescribeRouteTables serves all endpoints. No change waits for it: it only finds routes that a deposed
holder's late call, or an operator, has moved. So it is frequent after a change, and rare otherwise.
A new holder that cannot read repeats its changes instead.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Collection, Mapping

from failover_agent.core.model import Endpoint, Unknown
from failover_agent.core.monitoring import diagnostics
from failover_agent.core.network.backoff import backoff_s, is_throttled
from failover_agent.core.network.endpoints import NOT_KNOWN
from failover_agent.errors import AgentError, RouteTableMissing
from failover_agent.runtime.context import AgentContext

RECONCILE_S = 3.0  # between two reads after a change
CHANGING_S = 60.0  # how long after a change that lasts
IDLE_S = 10.0  # between two reads of the holder otherwise; also the longest pause after a failed read
STANDBY_IDLE_S = 60.0  # a standby reads only for its status output, and to know that it can
THROTTLED_READ_S = 30.0  # the longest pause after a throttled read
THROTTLED_CHANGE_S = 4.0  # the same after a throttled change, for which clients wait

NOT_READ = Unknown("not read yet")
NEVER = float("-inf")

Target = tuple[str, str]  # an endpoint's address, a route table


class Routes:
    """The known target of each address in each route table, and when to read or change it next.

    Threads: both routers call it, and workers run its reads and changes in parallel.

    `_lock` guards changes of the targets, the deleted tables and the repeats, so that a slow read cannot
    overwrite a newer change. It is never held for an EC2 call. The other fields are single values,
    or entries that only one worker writes at a time.
    """

    def __init__(self, context: AgentContext) -> None:
        self._context = context
        self._lock = threading.Lock()
        self._targets: dict[Target, str] = {}
        self._changed: set[Target] = set()  # the routes that were set since the current read began
        self._throttled: dict[Target, tuple[int, float]] = {}  # changes: how often, and the next attempt
        self._read_at = NEVER
        self._retry_at = NEVER
        self._failures = 0
        self._changing_until = NEVER  # reads are frequent until then
        self._repeats = 0
        self._repeat_at = NEVER
        self._repeat_until = NEVER
        self._to_repeat: set[Target] = set()
        self._deleted: frozenset[str] = frozenset()  # missing from the last read, or from a change since
        self._running: set[str] = set()  # the names of the Describe calls in progress
        self.failure: Unknown | None = NOT_READ  # why the last read failed; None: it succeeded

    def targets(self, vip: str) -> dict[str, str]:
        """Map each existing table to the interface that was last read, set or reported."""
        tables = (table for table in self._context.ports.routes.table_ids() if table not in self._deleted)
        return {table: self._targets.get((vip, table), NOT_KNOWN) for table in tables}

    def assume(self, vip: str, targets: Mapping[str, str]) -> None:
        with self._lock:
            self._targets |= {(vip, table): interface for table, interface in targets.items()}
            self._changed |= {(vip, table) for table in targets}

    def expect_changes(self) -> None:
        self._changing_until = self._context.ports.clock.now() + CHANGING_S

    def take_over(self) -> None:
        """Begin the period in which the previous holder's calls may still take effect."""
        now = self._context.ports.clock.now()
        with self._lock:
            self._repeats = 0
            self._repeat_at = now + RECONCILE_S
            self._repeat_until = now + CHANGING_S
            self._to_repeat.clear()
            self._deleted = frozenset()  # a stale read must not keep a route from moving

    def take_repeat(self, vip: str, table: str) -> bool:
        """True, once per pause, if the route should be set again because no read can show a late change."""
        now = self._context.ports.clock.now()
        with self._lock:
            is_repeat_time = self._repeat_at <= now < self._repeat_until
            if self.failure and is_repeat_time:
                self._repeats += 1
                self._repeat_at = now + self._backoff_s(self._repeats + 3, IDLE_S)  # from 4 s
                self._to_repeat = set(self._targets)

            is_due = (vip, table) in self._to_repeat
            self._to_repeat.discard((vip, table))
        return is_due

    def in_background(self, name: str, describe: Callable[[], None]) -> None:
        """Start a Describe call unless the last of this name still runs: no route change may wait for it."""

        def run() -> None:
            try:
                describe()
            finally:
                self._running.discard(name)

        if name not in self._running:
            self._running.add(name)
            self._context.workers.start(name, run)

    def read_if_due(self) -> None:
        """Start a read. The primary's router is woken when it ends."""

        def read() -> None:
            self.read([endpoint.vip for endpoint in self._context.settings.endpoints])
            self._context.routes_waker.set()

        if self._context.ports.clock.now() >= self.read_due_at():
            self.in_background("read-routes", read)

    def read_due_at(self) -> float:
        if self._context.ports.clock.now() < self._changing_until:
            pause_s = RECONCILE_S
        else:
            keeper = self._context.keeper
            is_holder = keeper.gate.epoch_as_primary() or keeper.leading_epoch()
            pause_s = IDLE_S if is_holder else STANDBY_IDLE_S
        return max(self._retry_at, self._read_at + (RECONCILE_S if self._failures else pause_s))

    def read(self, vips: Collection[str]) -> None:
        """Read the tables. A failure keeps what is known: it does not imply a wrong route."""
        context = self._context
        where = "reading the route tables"
        with self._lock:
            self._changed.clear()

        found = context.ports.routes.read(vips)
        now = context.ports.clock.now()
        self._read_at = now
        if isinstance(found, Unknown):
            self.failure = found
            self._failures += 1
            most_s = THROTTLED_READ_S if is_throttled(found) else IDLE_S
            self._retry_at = now + self._backoff_s(self._failures + 3, most_s)  # from 4 s
            context.journal.problem(where, found)
            return

        configured = context.ports.routes.table_ids()
        shown = {
            (vip, table): to
            for vip, tables in found.items()
            for table, to in tables.items()
            if to != NOT_KNOWN
        }
        with self._lock:
            self._targets |= {target: to for target, to in shown.items() if target not in self._changed}
            self._deleted = frozenset(t for t in configured for tables in found.values() if t not in tables)

        if self._failures:  # changes may have failed, too
            self.expect_changes()
        self.failure = None
        self._failures = 0

        missing = sorted(self._deleted)
        if missing:
            context.journal.problem(where, diagnostics.table_missing(missing[0]))
        else:
            context.journal.resolved(where)

    def point(
        self, table: str, endpoint: Endpoint, interface: str, epoch: int, is_bound: Callable[[], bool]
    ) -> None:
        """Point one table to `interface`, if the lease is still ours right before the call."""
        context = self._context
        target = (endpoint.vip, table)
        where = f"routing {endpoint.name} in {table}"
        failures, retry_at = self._throttled.get(target, (0, NEVER))

        try:
            if context.ports.clock.now() < retry_at or not is_bound():
                return
            with context.keeper.gate.lock:  # last, after anything that can take time
                held_lease = context.keeper.uncontested_lease()
                has_clients = context.keeper.clients.are_ours()
            if held_lease is None or held_lease.epoch != epoch:
                return
            if not has_clients:
                return  # T1
            answer = context.ports.routes.point(table, endpoint.vip, interface)
        except AgentError as error:  # such as a deleted table: retries would use up the account's limit
            self._pause(target, failures + 1)
            context.journal.holders_problem(where, error)
            if isinstance(error, RouteTableMissing):
                self._omit_deleted(table)
            return

        self.expect_changes()
        self._throttled.pop(target, None)
        if is_throttled(answer):
            self._pause(target, failures + 1)
        if isinstance(answer, Unknown):
            context.journal.holders_problem(where, answer)
            return

        with self._lock:
            self._targets[target] = interface
            self._changed.add(target)
        context.connection_reset.record_route_change(endpoint.vip)
        context.journal.resolved(where)

    def _omit_deleted(self, table: str) -> None:
        """Omit the table until the next read, unless it is the last, without which all would seem routed."""
        others = set(self._context.ports.routes.table_ids()) - {table}
        with self._lock:
            if others - self._deleted:
                self._deleted |= {table}

    def _pause(self, target: Target, failures: int) -> None:
        pause_s = self._backoff_s(failures, THROTTLED_CHANGE_S)
        self._throttled[target] = (failures, self._context.ports.clock.now() + pause_s)

    def _backoff_s(self, failures: int, most_s: float) -> float:
        seed = f"{self._context.settings.me.instance_id} {self._context.ports.clock.now()}"
        return backoff_s(failures, most_s, seed)
