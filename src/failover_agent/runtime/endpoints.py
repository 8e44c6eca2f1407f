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
from failover_agent.runtime.connection_reset import SavedClients
from failover_agent.runtime.context import AgentContext
from failover_agent.runtime.routes import IDLE_S, RECONCILE_S, Routes

RETRY_S = 0.5  # while serving, after a change that failed
CHECK_INTERFACE_S = 180.0  # between two reads of the source/destination check


class PrimaryRouter:
    """Points the primary's routes at this node while it is the primary. It creates the shared `Routes`.

    Threads: the router's thread calls `round`, `check_interface` and `pause_s`, and a worker reads the
    interface's setting. Any thread may call the queries. It has no lock: each field is replaced as a whole.
    """

    def __init__(self, context: AgentContext) -> None:
        self._context = context
        self.routes = Routes(context)
        self._endpoints = [e for e in context.settings.endpoints if e.leads_to == "primary"]
        self._epoch = 0  # the epoch in which this node is primary, as of the last round
        self._holders_epoch = 0  # the latest epoch in which another node was the holder
        self._routed_epoch = 0  # the last epoch whose phase `routed` was logged or skipped
        self._turn = 0  # the lease's turn, as last seen (T1)
        self._interface_at = 0.0  # when to read the source/destination check next
        self._drops_strangers = False  # that check is on
        self._saved_clients = SavedClients(
            context.ports.state_files, context.settings.boot_id, context.journal
        )
        context.connection_reset.record_own_lost(self._saved_clients.of_earlier_boot)

    def round(self) -> None:
        """Point the routes here if this node is serving or about to. Then read them, if that is due.

        Routes move during the promotion, as both take time. Clients are refused until the gate opens anyway.
        """
        self._notice_new_holder()
        if self._has_a_route():
            self._context.forwarder.record_route_here()
        self._reset_connections()  # another node may pass the clients on, so do not wait for the API
        self._repair()
        self.routes.read_if_due()
        self._save_clients()

    def _notice_new_holder(self) -> None:
        epoch = self._context.keeper.routing_epoch()
        held_lease = self._context.keeper.held_lease()
        if held_lease is not None and held_lease.item.turn != self._turn:
            # The other generation moves the routes too.
            self._turn = held_lease.item.turn
            self._epoch = 0
            self.routes.expect_changes()
        if held_lease is not None and not held_lease.item.clients:
            self._routed_epoch = held_lease.epoch  # routing them later is no phase of this takeover

        holders = [peer.report for peer in self._context.peer_reports() if peer.report.holds_lease]
        theirs = max((report.epoch for report in holders), default=0)
        has_changed = epoch != self._epoch
        if has_changed or theirs > self._holders_epoch:
            self.routes.expect_changes()
        if epoch and has_changed:
            self.routes.take_over()
            for vip in self._context.settings.vips():
                self.routes.assume(vip, dict.fromkeys(self.routes.targets(vip), NOT_KNOWN))

        self._epoch = epoch
        self._holders_epoch = max(theirs, self._holders_epoch)

    def _repair(self) -> None:
        """Change every route that is not known to point here, or is due to be set again."""
        context = self._context
        epoch = self._epoch
        if not epoch:
            return

        own_interface = context.settings.interface_id
        changes = []
        for endpoint in self._endpoints:
            is_bound = partial(self._is_bound, endpoint)
            for table, target in sorted(self.routes.targets(endpoint.vip).items()):
                is_repeat_due = self.routes.take_repeat(endpoint.vip, table)
                if is_repeat_due or target != own_interface:
                    changes.append(
                        partial(self.routes.point, table, endpoint, own_interface, epoch, is_bound)
                    )
        context.workers.all(changes)

        self._reset_connections()
        if self.is_routed():
            context.generations.routed.set()

        is_routed_as_holder = self.is_routed() and context.keeper.holds(epoch)
        if is_routed_as_holder and epoch != self._routed_epoch:
            self._routed_epoch = epoch
            context.journal.phase("routed", epoch)

    def is_routed(self) -> bool:
        """True if this node is primary, and EC2 has accepted or shown all its routes in this epoch."""
        epoch = self._context.keeper.routing_epoch()
        return bool(epoch) and epoch == self._epoch and not self._elsewhere()

    def _reset_connections(self) -> None:
        context = self._context
        context.connection_reset.round(
            self._clients_epoch(), context.ports.clock.now(), is_routed=self.is_routed()
        )

    def _clients_epoch(self) -> int:
        """Return the epoch in which this primary admits clients, or 0."""
        keeper = self._context.keeper
        return keeper.serving_epoch() if keeper.gate.admits_writers() else 0

    def _save_clients(self) -> None:
        """Save this primary's connections, unless that would use up the spare files of a full root volume."""
        context = self._context
        lines = context.connection_reset.own
        now = context.ports.clock.now()
        is_writable = not context.health_monitor.health.write_fault
        if context.keeper.serving_epoch() and is_writable and self._saved_clients.is_due(lines, now):
            self.routes.in_background("save-clients", partial(self._saved_clients.save, lines, now))

    def _has_a_route(self) -> bool:
        """True if any route of the primary's endpoints is known to point here."""
        own_interface = self._context.settings.interface_id
        return any(
            own_interface in self.routes.targets(endpoint.vip).values() for endpoint in self._endpoints
        )

    def check_interface(self) -> None:
        """Check periodically, on standbys too, whether EC2 would drop packets sent to a virtual IP here."""
        if self._context.ports.clock.now() >= self._interface_at:
            self.routes.in_background("read-interface", self._read_interface)

    def _read_interface(self) -> None:
        now = self._context.ports.clock.now()
        own_interface = self._context.settings.interface_id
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
        reset_at = self._context.connection_reset.due_at() if self._clients_epoch() else None
        if self._context.keeper.routing_epoch() and not self.is_routed():
            due.append(now + RETRY_S)
        if reset_at is not None:
            due.append(reset_at)
        return max(0.0, min(due) - now)

    def reaches_ec2(self) -> bool:
        """True if EC2 answered the last read, even by throttling it, and egress has not failed since."""
        failure = self.routes.failure
        has_answered = failure is None or is_throttled(failure)
        return has_answered and self._context.egress_watch.egress_state() != "closed"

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
