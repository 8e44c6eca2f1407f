"""Keep the routes of the primary's endpoints pointing at the lease holder, on a separate thread (R1).

Routes only help clients find the holder. ReplaceRoute is unconditional, so a deposed holder's late call can
still succeed. Its closed gate makes that harmless, and the holder repairs the route after its next read.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial

from failover_agent.core.model import Endpoint, Unknown
from failover_agent.core.monitoring import diagnostics
from failover_agent.core.network.backoff import is_throttled
from failover_agent.core.network.endpoints import NOT_KNOWN
from failover_agent.errors import AgentError
from failover_agent.runtime.context import AgentContext
from failover_agent.runtime.routes import IDLE_S, RECONCILE_S, Routes

RETRY_S = 0.5  # while serving, after a change that failed
CHECK_INTERFACE_S = 180.0  # between two reads of the source/destination check


class PrimaryRouter:
    def __init__(self, context: AgentContext) -> None:
        self._context = context
        self.routes = Routes(context)
        self._endpoints = [e for e in context.settings.endpoints if e.leads_to == "primary"]
        self._epoch = 0  # in which this node is primary, as of the last round
        self._holders_epoch = 0  # the latest in which another node was
        self._routed_epoch = 0
        self._turn = 0
        self._interface_at = 0.0
        self._drops_strangers = False

    def round(self) -> None:
        """Point the routes here if this node is serving or about to. Then read them, if that is due.

        Routes move during the promotion, as both take time. Clients are refused until the gate opens anyway.
        """
        self._notice_new_holder()
        self._reset_connections()  # if the routes moved before the gate opened, do not wait for the API
        self._repair()
        self.routes.read_if_due()

    def _notice_new_holder(self) -> None:
        epoch, held_lease = self._context.keeper.routing_epoch(), self._context.keeper.held_lease()
        if held_lease is not None and held_lease.item.turn != self._turn:
            # The other generation moves the routes too.
            self._turn, self._epoch = held_lease.item.turn, 0
            self.routes.expect_changes()
        if held_lease is not None and not held_lease.item.clients:
            self._routed_epoch = held_lease.epoch  # routing them later is no phase of this takeover
        theirs = max(
            (h.report.epoch for h in self._context.peer_reports() if h.report.holds_lease), default=0
        )
        if epoch != self._epoch or theirs > self._holders_epoch:
            self.routes.expect_changes()
        if epoch and epoch != self._epoch:
            self.routes.take_over()
            for vip in self._context.settings.vips():
                self.routes.assume(vip, dict.fromkeys(self.routes.targets(vip), NOT_KNOWN))
        self._epoch, self._holders_epoch = epoch, max(theirs, self._holders_epoch)

    def _repair(self) -> None:
        """Change every route that is not known to point here, or is due to be set again."""
        context, epoch = self._context, self._epoch
        if not epoch:
            return
        own_interface = context.settings.interface_id
        context.workers.all(
            [
                partial(
                    self.routes.point,
                    table,
                    endpoint,
                    own_interface,
                    epoch,
                    partial(self._is_bound, endpoint),
                )
                for endpoint in self._endpoints
                for table, target in sorted(self.routes.targets(endpoint.vip).items())
                if self.routes.take_repeat(endpoint.vip, table) or target != own_interface
            ]
        )
        self._reset_connections()
        if self.is_routed():
            context.generations.routed.set()
        if self.is_routed() and context.keeper.holds(epoch) and epoch != self._routed_epoch:
            self._routed_epoch = epoch
            context.journal.phase("routed", epoch)

    def is_routed(self) -> bool:
        """True if this node is primary, and EC2 has accepted or shown all its routes in this epoch."""
        epoch = self._context.keeper.routing_epoch()
        return bool(epoch) and epoch == self._epoch and not self._elsewhere()

    def _reset_connections(self) -> None:
        context = self._context
        epoch, own_interface = context.keeper.serving_epoch(), context.settings.interface_id
        is_routed = any(
            own_interface in self.routes.targets(endpoint.vip).values() for endpoint in self._endpoints
        )
        context.connection_reset.round(epoch, context.ports.clock.now(), is_routed=is_routed)

    def check_interface(self) -> None:
        """Check periodically, on standbys too, whether EC2 would drop packets sent to a virtual IP here."""
        if self._context.ports.clock.now() >= self._interface_at:
            self.routes.in_background("read-interface", self._read_interface)

    def _read_interface(self) -> None:
        now, own_interface = self._context.ports.clock.now(), self._context.settings.interface_id
        self._interface_at = now + CHECK_INTERFACE_S
        answer = self._context.ports.routes.source_dest_check_on(own_interface)
        where = "reading the source/destination check"
        if isinstance(answer, Unknown):
            self._interface_at = now + IDLE_S
            self._context.journal.problem(where, answer)
            return
        self._context.journal.resolved(where)
        if answer != self._drops_strangers:
            self._context.journal.event("source-dest-check", interface=own_interface, on=answer)
        self._drops_strangers = answer
        if answer:  # recheck soon, so that an operator's fix shows promptly
            self._interface_at = now + RECONCILE_S

    def problems(self) -> tuple[AgentError, ...]:
        return diagnostics.source_dest_check(self._context.settings.interface_id, on=self._drops_strangers)

    def pause_s(self) -> float:
        now = self._context.ports.clock.now()
        read_at = self.routes.read_due_at()  # past while a read runs
        due = [now + RECONCILE_S, read_at if read_at > now else now + RETRY_S]
        reset_at = self._context.connection_reset.due_at()
        if self._context.keeper.routing_epoch() and not self.is_routed():
            due.append(now + RETRY_S)
        if reset_at is not None:
            due.append(reset_at)
        return max(0.0, min(due) - now)

    def reaches_ec2(self) -> bool:
        """True if EC2 answered the last read, even by throttling it, and egress has not failed since."""
        failure = self.routes.failure
        return (
            failure is None or is_throttled(failure)
        ) and self._context.egress_watch.egress_state() != "closed"

    @property
    def seen(self) -> Mapping[str, Mapping[str, str] | Unknown]:
        """The primary's routes by address and table. The holder knows those that it set without a read."""
        failure = None if self.is_routed() else self.routes.failure
        return {
            vip: failure or {table: to for table, to in self.routes.targets(vip).items() if to != NOT_KNOWN}
            for vip in self._context.settings.vips()
        }

    def _elsewhere(self) -> list[tuple[Endpoint, str]]:
        return [
            (endpoint, table)
            for endpoint in self._endpoints
            for table, target in sorted(self.routes.targets(endpoint.vip).items())
            if target != self._context.settings.interface_id
        ]

    def _is_bound(self, endpoint: Endpoint) -> bool:
        return endpoint.vip in self._context.ports.addresses.bound()
