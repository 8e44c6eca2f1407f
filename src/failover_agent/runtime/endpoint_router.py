"""Route reader and pooler endpoints, and bind their virtual IPs (`core.network.endpoints`).

Runs on its own thread. The holder's report assigns the addresses, each node binds its own and reports that,
and only then is a route pointed at it (R1). The next candidate binds in advance, so one route change
suffices. Sessions stay on a healthy node when the routes leave it (R3).

A generation without the clients moves no route (T1). Its nodes keep a pooler's address, and both generations
forward packets to each other's poolers, so that pooled sessions survive a switch.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial

from failover_agent.core.facts.node import i_am_primary, i_am_the_standby_leader
from failover_agent.core.failover.revocation import i_suspect_myself
from failover_agent.core.model import (
    Endpoint,
    EndpointRoutes,
    PeerReport,
    Server,
    Unknown,
    ZoneRoute,
)
from failover_agent.core.network import endpoints as routing
from failover_agent.core.network import forwarding
from failover_agent.core.network.endpoints import NOT_KNOWN
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError
from failover_agent.runtime.context import AgentContext
from failover_agent.runtime.endpoints import RETRY_S
from failover_agent.runtime.routes import NOT_READ, Routes, Target

ROUND_S = 1.0  # how soon a peer's report is noticed; timeouts wake the thread exactly when due
ZONES_S = 600.0  # between two reads of which zone uses which route table
ZONES_RETRY_S = 10.0
EDGE_S = 0.001  # added to a deadline, so that rounding cannot wake the thread before it
HICCUP_S = 0.5  # scheduling delay to tolerate on a busy host
FORWARDING = "forwarding the packets of other nodes' sessions"


class EndpointRouter:
    """Routes the reader and pooler endpoints as the holder, and binds their addresses on every node.

    It owns what is known of the peers' fitness, and the plans made from it. `Routes` owns the tables.

    Threads: its own thread calls `round` and `pause_s`, and `begin` runs before that starts. It has no lock.
    Reports read `plans`, `here`, `pooler` and `forwards`, which are replaced as a whole. The peer listener
    calls `expect_news`, and a worker stores the zones. The workers that change routes only read.
    """

    def __init__(self, context: AgentContext, routes: Routes, seen: Callable[[], Snapshot | None]) -> None:
        """`seen` returns the snapshot of this node's last decision."""
        settings = context.settings
        self._context = context
        self._seen = seen
        self._routes = routes
        endpoints = () if settings.me.replica else settings.endpoints  # S11
        self.endpoints = tuple(x for x in endpoints if x.leads_to != "primary")

        self.plans: tuple[EndpointRoutes, ...] = ()  # while this node holds the lease
        self.here: tuple[str, ...] | None = None  # their addresses bound on this node; None: not checked yet
        self.pooler: bool | None = None  # True if the local pooler is healthy; None: absent or unused
        self.forwards = True  # False once the kernel has refused to forward packets

        self._azs = {m.name: m.az for m in (settings.me, *settings.others)}
        self._patience_s = routing.patience_s(settings.timings)
        self._interfaces = {context.me: settings.interface_id}  # as last reported by each node
        self._tables: dict[str, Mapping[str, str]] = {}  # address → table → interface, for this round
        self._zones: Mapping[str, str] = {}  # route table → the one zone that uses it
        self._zones_at = 0.0  # when to read them next
        self._holder = ""  # the last other node that was seen to hold the lease
        self._expects_news = False
        self._reset(0, context.ports.clock.now())

    def _reset(self, epoch: int, now: float) -> None:
        """Reset what is known of the peers. It is valid for one epoch, and not across a suspension (N7)."""
        self._epoch = epoch
        self._began = now
        self._round_ended = now
        self._fitness: dict[tuple[str, str], routing.Fitness] = {}  # by kind of endpoint and node
        self._sessions: dict[tuple[str, str], routing.Fitness] = {}  # the same, for keeping its sessions
        self._lacking: set[tuple[str, str]] = set()  # (address, node) pairs last reported as not bound
        self._lags: dict[str, int] = {}
        self._ends: dict[float, int] = {}  # this primary's end of WAL, by observation time
        self._settled = True  # every route points where it should
        self._turn: int | None = None  # the lease's turn, as last seen (T1)
        self._failed: dict[tuple[str, str], int] = {}  # (address, node without sessions) → routes to it
        self._unrouted: set[tuple[str, str]] = set()  # those of them whose routes could not be moved
        self._context.connection_reset.unrouted_readers = frozenset()
        self._followed_at = now  # when a standby last seemed to follow this primary
        self._spared: frozenset[str] = frozenset()  # the standbys that keep their routes and sessions (S13)
        self.plans = ()

    def expect_news(self) -> None:
        """Fetch the holder's report at once: its plans have changed."""
        self._expects_news = True
        self._context.endpoints_waker.set()

    def begin(self) -> None:
        """Find the addresses that the previous run bound, so that the first report includes them.

        Without such endpoints no round runs, so stop the previous run's forwarding here.
        """
        with suppress(AgentError):  # the first round, if there is one, reports the error
            if self.endpoints:
                self.here = self._bound()
            else:
                self._context.ports.addresses.forward(())

    def round(self) -> None:
        """Bind the addresses that the holder assigns or, as the holder, choose and move the routes."""
        if self._expects_news and self._holder:
            self._expects_news = False
            self._context.ask(self._holder)

        keeper = self._context.keeper
        now = self._context.ports.clock.now()
        epoch = keeper.gate.epoch_as_primary() or keeper.leading_epoch()
        reports = {h.report.name: h for h in self._context.peer_reports()}
        self._interfaces |= {n: h.report.interface_id for n, h in reports.items() if h.report.interface_id}
        if any(x.leads_to == "pool" for x in self.endpoints):
            self.pooler = self._context.ports.pooler.is_healthy()

        try:
            self.here = self._bound()
        except AgentError as error:
            self._context.journal.problem("listing the endpoints' virtual IPs", error)
            return
        self._context.journal.resolved("listing the endpoints' virtual IPs")

        if not epoch:
            self._reset(0, now)
            self._bind_assigned(reports)
            return

        was_suspended = now - self._round_ended > ROUND_S + HICCUP_S
        if epoch != self._epoch or was_suspended:
            self._reset(epoch, now)  # after a suspension, missing reports say nothing about the peers
            self._recall_last_holder()
        self._route(epoch, now, reports)
        self._round_ended = self._context.ports.clock.now()

    def pause_s(self) -> float:
        """Return the time until the next poll, or until a routed node would time out if that is sooner."""
        now = self._context.ports.clock.now()
        routed_nodes = {zone.node for plan in self.plans for zone in plan.zones}
        pause_s = ROUND_S if self._settled else RETRY_S

        for (_, node), fitness in self._fitness.items():
            if node not in routed_nodes:
                continue
            for at in (fitness.fit_at, fitness.last_contact_at):
                left_s = at + self._patience_s - now
                if left_s > 0:
                    pause_s = min(pause_s, left_s + EDGE_S)
        return pause_s

    # On every node

    def _owner(self, interface: str) -> str:
        """Return the node that owns the interface, or "" if it is foreign or its node has not reported."""
        return next((name for name, its in self._interfaces.items() if its == interface), "")

    def _bound(self) -> tuple[str, ...]:
        return tuple(sorted({x.vip for x in self.endpoints} & self._context.ports.addresses.bound()))

    def _bind_assigned(self, reports: Mapping[str, PeerReport]) -> None:
        """Bind and unbind addresses as the holder assigns them. Without a holder, change nothing."""
        holders = [h.report for h in reports.values() if h.report.holds_lease]
        holder = max(holders, key=lambda report: report.epoch, default=None)
        if holder is None:
            return

        self._holder = holder.name
        if holder.routes:
            self._remember(holder.routes)
            self._apply(holder.routes)

    def _remember(self, plans: tuple[EndpointRoutes, ...]) -> None:
        """Keep the holder's view of the tables, so that this node can take over without reading them."""
        for plan in plans:
            ours = (zone for zone in plan.zones if zone.node in self._interfaces)
            self._routes.assume(plan.vip, {zone.table_id: self._interfaces[zone.node] for zone in ours})
            if any(zone.az for zone in plan.zones):
                self._zones = {zone.table_id: zone.az for zone in plan.zones}
                self._zones_at = self._context.ports.clock.now() + ZONES_RETRY_S

    def _apply(self, plans: tuple[EndpointRoutes, ...]) -> None:
        """Forward packets and bind addresses as the holder says."""
        context = self._context
        settings = self._context.settings
        addresses = {m.name: m.address for m in (settings.me, *settings.others)}
        addresses |= context.generations.addresses()

        try:
            context.ports.addresses.forward(forwarding.plan(plans, self.endpoints, settings.me, addresses))
            context.journal.resolved(FORWARDING)
            self.forwards = True
        except AgentError as error:
            context.journal.problem(FORWARDING, error)
            self.forwards = False
        context.generations.keeps_sessions = self.forwards and bool(self.pooler)

        for plan in plans:
            if any(plan.vip == x.vip for x in self.endpoints):
                self._set_bound(plan.vip, wanted=context.me in plan.vip_holders)

    def _is_given_up(self, vip: str) -> bool:
        """True for a reader's address in a generation without the clients: its data may be stale."""
        is_reader = any(x.vip == vip and x.leads_to == "reader" for x in self.endpoints)
        return is_reader and not self._context.generations.has_clients()

    def _is_here(self, vip: str) -> bool:
        return vip in (self.here or ())

    def _has_sessions_to_keep(self, vip: str) -> bool:
        """True if connections use `vip` here, and can continue after the routes have left (R3)."""
        if not self.forwards or self._is_given_up(vip):
            return False
        return self._context.ports.addresses.is_in_use(vip)

    def _set_bound(self, vip: str, *, wanted: bool) -> None:
        """Bind `vip`, or unbind it once no connection uses it. A failure is retried next round."""
        if wanted == self._is_here(vip):
            return

        addresses = self._context.ports.addresses
        journal = self._context.journal
        where = f"{'binding' if wanted else 'unbinding'} {vip}"
        try:
            if wanted:
                addresses.bind(vip)
            elif self._has_sessions_to_keep(vip):
                return
            else:
                addresses.unbind(vip)
            self.here = self._bound()
        except AgentError as error:
            journal.problem(where, error)
            return

        journal.resolved(where)
        journal.event("address-bound" if wanted else "address-unbound", vip=vip)

    # On the lease holder

    def _recall_last_holder(self) -> None:
        """Count its silence from its last heartbeat, and not only from the takeover."""
        name = self._holder
        self._holder = ""
        if not name:
            return

        fitness = routing.Fitness(last_contact_at=self._context.sealer.last_contact_at(name))
        for kind in {x.leads_to for x in self.endpoints}:
            self._fitness[kind, name] = fitness
            self._sessions[kind, name] = fitness

    def _route(self, epoch: int, now: float, reports: Mapping[str, PeerReport]) -> None:
        """Judge the nodes, choose each table's target, move the routes, and publish the result."""
        moment = routing.Moment(now, self._patience_s, self._began + routing.SETTLING_S)
        self._update_fitness(now, reports)
        self._spared = self._spare_while_in_doubt(now, reports)

        if now >= self._zones_at and self._routes.failure is None:  # not while reading the tables fails
            self._routes.in_background("read-zones", self._read_zones)
        self._notice_turn()
        self._recall_routes()

        choices = self._choose(moment)
        self._correct_routes(choices, epoch)
        self._repeat_routes(choices, epoch)

        self._publish(moment, choices)
        self._apply(self.plans)
        self._reset_connections()

    def _correct_routes(self, choices: Mapping[Target, routing.Choice], epoch: int) -> None:
        """Move the routes that point to the wrong node, and log those that moved."""
        misrouted = self._misrouted(choices)
        self._settled = not misrouted
        if not misrouted:
            return

        self._move(misrouted, choices, epoch)

        left = self._misrouted(choices)
        for endpoint, table in misrouted:
            choice = choices[endpoint.vip, table]
            if (endpoint, table) not in left:
                values = {"endpoint": endpoint.name, "table": table, "to": choice.node}
                self._context.journal.event("endpoint-led", **values, because=choice.because)
        self._settled = not left

    def _repeat_routes(self, choices: Mapping[Target, routing.Choice], epoch: int) -> None:
        """Set routes again while no read can show whether a deposed holder has moved them."""
        due = []
        for endpoint in self.endpoints:
            for table, _ in self._tables_with_choice(endpoint, choices):
                if not choices[endpoint.vip, table].node:
                    continue
                if self._routes.take_repeat(endpoint.vip, table):
                    due.append((endpoint, table))

        if due:
            self._move(due, choices, epoch)

    def _notice_turn(self) -> None:
        """Forget the routes on taking the clients: the other generation may have moved them unseen."""
        held_lease = self._context.keeper.held_lease()
        if held_lease is None:
            return

        is_new_turn = self._turn not in (None, held_lease.item.turn)
        if held_lease.item.clients and is_new_turn:
            for vip in (x.vip for x in self.endpoints):
                self._routes.assume(vip, dict.fromkeys(self._routes.targets(vip), NOT_KNOWN))
        self._turn = held_lease.item.turn

    def _reset_connections(self) -> None:
        """Have a failed node's clients reset, as soon as their answers may reach a live host (R2)."""
        before = self._failed
        self._failed = forwarding.failed(self.plans, self._azs.keys() - {self._context.me})
        vips_by_node = forwarding.newly_left(before, self._failed)

        unrouted = set() if self._settled else {key for key, routes in self._failed.items() if routes}
        for vip, node in unrouted - self._unrouted:
            vips_by_node[node] = vips_by_node.get(node, frozenset()) | {vip}
        self._unrouted = unrouted
        self._context.connection_reset.unrouted_readers = frozenset(vip for vip, _ in unrouted)

        for node, vips in sorted(vips_by_node.items()):
            self._context.connection_reset.mark_failed(node, vips)
            self._context.routes_waker.set()

    def _update_fitness(self, now: float, reports: Mapping[str, PeerReport]) -> None:
        """Update which nodes can take new clients, and which can keep their sessions."""
        context = self._context
        self._record_wal_end(now)
        for name, peer in reports.items():
            self._judge_peer(name, peer)

        refusing = context.ports.peers.refusing()
        for key in (key for key in self._fitness if key[1] in refusing):
            self._fitness[key] = routing.excuse(
                self._fitness[key], now, self._patience_s, context.settings.timings
            )
            self._sessions[key] = forwarding.excuse(self._sessions_of(*key), now, self._patience_s)

        why_no_pool = routing.why_no_pool(self.pooler)
        self._fitness["pool", context.me] = routing.remember(
            self._fitness_of("pool", context.me), why_no_pool, now, self._patience_s
        )

    def _spare_while_in_doubt(self, now: float, reports: Mapping[str, PeerReport]) -> frozenset[str]:
        """Return the standbys that seem cut off, while all do and they may replace this primary (S13)."""
        seen = self._seen()
        if seen is None:
            return frozenset()

        cut_off = frozenset(m.name for m in seen.others if self._seems_cut_off(reports.get(m.name), now))
        servers = (peer.report.server for name, peer in reports.items() if name not in cut_off)
        if any(isinstance(server, Server) and server.streaming for server in servers):
            self._followed_at = now
            return frozenset()
        return cut_off if i_suspect_myself(seen, now - self._followed_at) else frozenset()

    def _seems_cut_off(self, peer: PeerReport | None, now: float) -> bool:
        if peer is None or now - peer.at > self._context.settings.timings.suspect_after_s:
            return True
        return routing.seems_cut_off(peer.report, now - self._last_contact_at(peer), self._patience_s)

    def _last_contact_at(self, peer: PeerReport) -> float:
        """Heartbeat replies are more frequent than reports, and a missing one triggers a poll at once."""
        return max(peer.at, self._context.keeper.heartbeat_sent_at(peer.report.name))

    def _record_wal_end(self, now: float) -> None:
        """Keep this node's recent ends of WAL, against which the peers' lag is measured."""
        seen = self._seen()
        if seen is None or not isinstance(seen.server, Server):
            return

        if i_am_primary(seen) or i_am_the_standby_leader(seen):
            since = now - 2 * self._patience_s
            self._ends = {at: end for at, end in self._ends.items() if at >= since}
            self._ends[seen.now] = seen.server.received_lsn

    def _judge_peer(self, name: str, peer: PeerReport) -> None:
        context = self._context
        self._lags[name] = routing.lag_of(peer.report.server, self._ends, peer.at)

        bound = peer.report.bound_vips
        if bound is not None:
            self._lacking -= {(vip, name) for vip in bound}
            self._lacking |= {(x.vip, name) for x in self.endpoints if x.vip not in bound}

        at = self._last_contact_at(peer)
        for kind in {x.leads_to for x in self.endpoints}:
            why_not = routing.why_not(kind, peer.report, self._lags[name], context.settings.lag_limit_bytes)
            self._fitness[kind, name] = routing.remember(
                self._fitness_of(kind, name), why_not, at, self._patience_s
            )

            why_no_sessions = forwarding.why_no_sessions(kind, peer.report)
            self._sessions[kind, name] = routing.remember(
                self._sessions_of(kind, name), why_no_sessions, at, self._patience_s
            )

    def _fitness_of(self, kind: str, name: str) -> routing.Fitness:
        return self._fitness.get((kind, name), routing.Fitness(last_contact_at=self._began))

    def _sessions_of(self, kind: str, name: str) -> routing.Fitness:
        return self._sessions.get((kind, name), routing.Fitness(last_contact_at=self._began))

    def _keeps_sessions(self, endpoint: Endpoint, c: routing.Candidate, moment: routing.Moment) -> bool:
        if c.is_primary:
            is_healthy = endpoint.leads_to == "reader" or moment.is_fit(c.fitness)
            return self.forwards and is_healthy and self._is_here(endpoint.vip)
        if c.name in self._spared:
            return any(c.name in plan.keep_sessions for plan in self.plans if plan.vip == endpoint.vip)
        sessions = self._sessions_of(endpoint.leads_to, c.name)
        return c.has_address and forwarding.keeps_sessions(sessions, moment)

    def _recall_routes(self) -> None:
        """Take the routes as last known. Only an agent that knows none waits for its first read to end."""
        for endpoint in self.endpoints:
            targets = self._routes.targets(endpoint.vip)
            waits = self._routes.failure is NOT_READ and NOT_KNOWN in targets.values()
            self._tables[endpoint.vip] = {} if waits else targets

    def _read_zones(self) -> None:
        context = self._context
        now = self._context.ports.clock.now()
        zones = context.ports.routes.zones()
        self._zones_at = now + (ZONES_RETRY_S if isinstance(zones, Unknown) else ZONES_S)
        if isinstance(zones, Unknown):
            context.journal.problem("reading the zones of the route tables", zones)
            return

        context.journal.resolved("reading the zones of the route tables")
        self._zones = zones

    def _choose(self, moment: routing.Moment) -> dict[Target, routing.Choice]:
        choices = {}
        for endpoint in self.endpoints:
            candidates = self._candidates(endpoint)
            for table, interface in self._tables.get(endpoint.vip, {}).items():
                if not self._context.keeper.clients.are_ours():
                    choice = routing.Choice("", "another generation has the clients")
                elif self._may_be_unreported(interface, moment):
                    choice = routing.Choice("", "the route may point to a node that has not reported yet")
                elif self._owner(interface) in self._spared:
                    choice = routing.Choice(self._owner(interface), routing.MAY_BE_MY_FAULT)
                else:
                    az = self._zones.get(table, "")
                    leads_to = self._owner(interface)
                    choice = routing.choose(endpoint, az, leads_to, candidates, moment)
                choices[endpoint.vip, table] = choice
        return choices

    def _may_be_unreported(self, interface: str, moment: routing.Moment) -> bool:
        """True if the agent has just started and the interface may belong to a node yet to report."""
        is_known = not interface or bool(self._owner(interface))
        has_just_started = moment.now < moment.settles_until
        all_have_reported = self._azs.keys() == self._interfaces.keys()
        return not is_known and has_just_started and not all_have_reported

    def _candidates(self, endpoint: Endpoint) -> list[routing.Candidate]:
        me = self._context.me
        found = []
        leads = self._context.keeper.leading_epoch() != 0
        for name, az in self._azs.items():
            # This node binds on demand. A node yet to report may have the address, but is not yet eligible.
            has_address = name == me or (endpoint.vip, name) not in self._lacking
            fitness = self._fitness_of(endpoint.leads_to, name)
            lag = self._lags.get(name, 0)
            found.append(routing.Candidate(name, az, fitness, name == me, has_address, lag, leads))
        return found

    def _tables_with_choice(
        self, endpoint: Endpoint, choices: Mapping[Target, routing.Choice]
    ) -> list[tuple[str, str]]:
        """Return the endpoint's tables and targets. One first seen after a move waits for the next round."""
        tables = sorted(self._tables.get(endpoint.vip, {}).items())
        return [(table, interface) for table, interface in tables if (endpoint.vip, table) in choices]

    def _misrouted(self, choices: Mapping[Target, routing.Choice]) -> list[tuple[Endpoint, str]]:
        """Return the tables that point to the wrong node. Without an eligible node, a route is kept."""
        return [
            (endpoint, table)
            for endpoint in self.endpoints
            for table, interface in self._tables_with_choice(endpoint, choices)
            if choices[endpoint.vip, table].node not in ("", self._owner(interface))
        ]

    def _move(
        self, misrouted: list[tuple[Endpoint, str]], choices: Mapping[Target, routing.Choice], epoch: int
    ) -> None:
        """Change the routes in parallel, each only to a node that has the address."""
        changes = []
        for endpoint, table in misrouted:
            node = choices[endpoint.vip, table].node
            if node == self._context.me:
                self._set_bound(endpoint.vip, wanted=True)
            is_bound = partial(self._has_address, endpoint.vip, node)
            to = self._interfaces[node]
            changes.append(partial(self._routes.point, table, endpoint, to, epoch, is_bound))

        self._context.workers.all(changes)
        self._context.routes_waker.set()  # it sends the tickle ACKs again (R2)
        self._recall_routes()

    def _has_address(self, vip: str, node: str) -> bool:
        if node == self._context.me:
            return vip in self._context.ports.addresses.bound()
        peer = self._context.ports.peers.reports().get(node)
        return isinstance(peer, PeerReport) and vip in (peer.report.bound_vips or ())

    def _publish(self, moment: routing.Moment, choices: Mapping[Target, routing.Choice]) -> None:
        """Publish in this node's report which nodes should bind each address, and each zone's target."""
        self.plans = tuple(self._plan(endpoint, moment, choices) for endpoint in self.endpoints)

    def _plan(
        self, endpoint: Endpoint, moment: routing.Moment, choices: Mapping[Target, routing.Choice]
    ) -> EndpointRoutes:
        zones = []
        wanted = set()  # the nodes that need the address
        for table, interface in self._tables_with_choice(endpoint, choices):
            choice = choices[endpoint.vip, table]
            leads_to = self._owner(interface)
            instead = f"wanted: {choice.node}" if choice.node else routing.NO_TARGET
            because = choice.because if choice.node == leads_to else instead
            zones.append(ZoneRoute(table, self._zones.get(table, ""), leads_to, because))
            wanted |= {choice.node, leads_to}

        candidates = self._candidates(endpoint)
        routes_are_unknown = not zones or NOT_KNOWN in self._tables[endpoint.vip].values()
        if routes_are_unknown:  # no node loses the address
            wanted |= {c.name for c in candidates if c.has_address and not c.is_primary}
            if self._is_here(endpoint.vip):
                wanted.add(self._context.me)

        holders = routing.address_holders(endpoint, candidates, wanted, moment)
        keep = tuple(c.name for c in candidates if self._keeps_sessions(endpoint, c, moment))
        if self._is_given_up(endpoint.vip):  # bound only until the routes have left
            holders = tuple(sorted({zone.node for zone in zones} - {""}))
            keep = ()
        elif endpoint.leads_to == "pool":
            keep += self._context.generations.poolers()
        return EndpointRoutes(endpoint.vip, holders, tuple(zones), keep)
