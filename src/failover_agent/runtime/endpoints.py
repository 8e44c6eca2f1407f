"""Keep the routes of the primary's endpoints pointing at the lease holder, on a separate thread (R1).

Routes only help clients find the holder. ReplaceRoute is unconditional, so a deposed holder's late call can
still succeed. Its closed gate makes that harmless, and the holder repairs the route in its next round.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial

from failover_agent.core.model import Endpoint, Unknown
from failover_agent.core.monitoring import diagnostics
from failover_agent.errors import AgentError
from failover_agent.runtime.context import AgentContext

RECONCILE_S = 3.0  # while serving, between two checks of the route tables
RETRY_S = 0.5  # while serving, after a comparison or a change that failed
CHECK_INTERFACE_S = 180.0  # between two reads of the source/destination check
LOOK_S = 10.0  # while not serving, to know whether this node can reach the EC2 API


class Routes:
    """The route tables as this node last read them, and the only code that changes them (R1)."""

    def __init__(self, context: AgentContext) -> None:
        self._context = context
        self.seen: dict[str, Mapping[str, str] | Unknown] = {}  # vip → what the tables showed last

    def look(self, endpoint: Endpoint) -> None:
        found = self._context.ports.routes.targets(endpoint.vip)
        self.seen[endpoint.vip] = found
        where = f"reading the routes of {endpoint.name}"
        if isinstance(found, Unknown):
            self._context.journal.problem(where, found)
        else:
            self._context.journal.resolved(where)

    def point(
        self, table: str, endpoint: Endpoint, interface: str, epoch: int, is_bound: Callable[[], bool]
    ) -> None:
        """Point one table to `interface`, if the lease is still ours right before the call."""
        context = self._context
        where = f"routing {endpoint.name} in {table}"
        try:
            if not is_bound():
                return
            mine = context.keeper.alone()  # last, after anything that can take time
            if mine is None or mine.epoch != epoch:
                return
            answer = context.ports.routes.point(table, endpoint.vip, interface)
        except AgentError as error:
            context.journal.problem(where, error)
            return
        if isinstance(answer, Unknown):
            context.journal.problem(where, answer)
        else:
            context.journal.resolved(where)


class PrimaryRouter:
    def __init__(self, context: AgentContext) -> None:
        self._context = context
        self._routes = Routes(context)
        self._endpoints = [e for e in context.settings.endpoints if e.leads_to == "primary"]
        self._routed_epoch = 0
        self._settled = True
        self._interface_at = 0.0
        self._drops_strangers = False

    def round(self) -> None:
        """Read the routes, and repair them if this node is serving or about to.

        Routes move during the promotion, as both take time. Clients are refused until the gate opens anyway.
        """
        self._tickle()  # if the routes moved before the gate opened, do not wait for the API
        epoch = self._context.keeper.gate.epoch_as_primary()
        settled = [self._reconcile(endpoint, epoch) for endpoint in self._endpoints]
        self._tickle()
        self._settled = all(settled)
        if epoch and self._settled and self._context.keeper.holds(epoch) and epoch != self._routed_epoch:
            self._routed_epoch = epoch
            self._context.journal.phase("routed", epoch)

    def _tickle(self) -> None:
        context = self._context
        epoch, mine = context.keeper.serving_epoch(), context.settings.interface_id
        if not epoch or not context.connection_reset.are_awaited(epoch):
            return
        if any(not isinstance(tables, Unknown) and mine in tables.values() for tables in self.seen.values()):
            context.connection_reset.round(epoch, context.ports.clock.now())

    def look_at_interface(self) -> None:
        """Check periodically, on standbys too, whether EC2 would drop packets sent to a virtual IP here."""
        now, mine = self._context.ports.clock.now(), self._context.settings.interface_id
        if now < self._interface_at:
            return
        self._interface_at = now + CHECK_INTERFACE_S
        answer = self._context.ports.routes.source_dest_check_on(mine)
        where = "reading the source/destination check"
        if isinstance(answer, Unknown):
            self._interface_at = now + LOOK_S
            self._context.journal.problem(where, answer)
            return
        self._context.journal.resolved(where)
        if answer != self._drops_strangers:
            self._context.journal.event("source-dest-check", interface=mine, on=answer)
        self._drops_strangers = answer
        if answer:  # recheck soon, so that an operator's fix shows promptly
            self._interface_at = now + RECONCILE_S

    def problems(self) -> tuple[AgentError, ...]:
        return diagnostics.source_dest_check(self._context.settings.interface_id, on=self._drops_strangers)

    def pause_s(self) -> float:
        if not self._context.keeper.gate.epoch_as_primary():
            return LOOK_S
        pause_s = RECONCILE_S if self._settled else RETRY_S
        due_at = self._context.connection_reset.due_at(self._context.keeper.serving_epoch())
        if due_at is None or not self._settled:
            return pause_s
        return min(pause_s, max(0.0, due_at - self._context.ports.clock.now()))

    def reaches_ec2(self) -> bool:
        return bool(self.seen) and not any(isinstance(t, Unknown) for t in self.seen.values())

    @property
    def seen(self) -> Mapping[str, Mapping[str, str] | Unknown]:
        return self._routes.seen

    def _reconcile(self, endpoint: Endpoint, epoch: int) -> bool:
        """Repair the endpoint's routes. True if all point here, or if this node is not the primary."""
        self._routes.look(endpoint)
        if not epoch:
            return True
        astray = self._tables_elsewhere(endpoint)
        if astray is None:
            return False
        if not astray:
            return True
        mine, is_bound = self._context.settings.interface_id, partial(self._is_bound, endpoint)
        point = self._routes.point
        self._context.workers.all(
            [partial(point, table, endpoint, mine, epoch, is_bound) for table in astray]
        )
        self._routes.look(endpoint)
        return self._tables_elsewhere(endpoint) == []

    def _tables_elsewhere(self, endpoint: Endpoint) -> list[str] | None:
        """Return the tables that point elsewhere, or None if they could not be read."""
        found = self.seen[endpoint.vip]
        if isinstance(found, Unknown):
            return None
        mine = self._context.settings.interface_id
        return sorted(table for table, target in found.items() if target != mine)

    def _is_bound(self, endpoint: Endpoint) -> bool:
        return endpoint.vip in self._context.ports.addresses.bound()
