"""Leads the endpoints that do not simply follow the primary, and carries their addresses (`core.network.endpoints`).

On a thread of its own, beside the one that moves the primary's routes. The holder of the lease says in its
report who shall have which address; the others bind it and say so in theirs; only then a route leads to them
(R1). So a standby that may be next has the address already, and one change of a route moves its clients.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial

from failover_agent.core.model import (
    Endpoint,
    EndpointRoutes,
    PeerReport,
    Server,
    ServerState,
    Unknown,
    ZoneRoute,
)
from failover_agent.core.network import endpoints as e
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError
from failover_agent.runtime.context import AgentContext
from failover_agent.runtime.endpoints import RECONCILE_S, RETRY_S, Routes

ROUND_S = 1.0  # how soon the word of another node is heard; whoever falls silent is missed to the moment
ZONES_S = 600.0  # between two looks at which zone uses which route table
ZONES_RETRY_S = 10.0
EDGE_S = 0.001  # beyond a moment, so that no rounding lies before it
HICCUP_S = 0.5  # a thread of a busy machine may begin its round so late

Target = tuple[str, str]  # an endpoint's address, a route table


class EndpointRouter:
    def __init__(self, context: AgentContext, seen: Callable[[], Snapshot | None]) -> None:
        """`seen`: what the last decision of this node rested on."""
        settings = context.settings
        self._context, self._seen, self._routes = context, seen, Routes(context)
        self.endpoints = tuple(x for x in settings.endpoints if x.leads_to != "primary")
        self.told: tuple[EndpointRoutes, ...] = ()  # while this node holds the lease
        self.here: tuple[str, ...] | None = (
            None  # of their addresses this node has these; None: not looked yet
        )
        self.pooler: bool | None = None  # whether this node's is well; None: it has none, or nobody asks
        self._azs = {m.name: m.az for m in (settings.me, *settings.others)}
        self._patience_s = e.patience_s(settings.timings)
        self._interfaces = {context.me: settings.interface_id}  # of each node the one it told of last
        self._tables: dict[str, Mapping[str, str]] = {}  # address → table → interface, as last known
        self._zones: Mapping[str, str] = {}  # route table → the one zone that uses it
        self._zones_at = 0.0
        self._forget(0, context.ports.clock.now())

    def _forget(self, epoch: int, now: float) -> None:
        """What is remembered of the others counts for this epoch, and while this agent runs (N7)."""
        self._epoch, self._began, self._round_ended = epoch, now, now
        self._fitness: dict[tuple[str, str], e.Fitness] = {}  # by kind of endpoint and node
        self._lacking: set[tuple[str, str]] = set()  # address and node, where it said so last
        self._lags: dict[str, int] = {}
        self._ends: dict[float, int] = {}  # of this primary's WAL, by when it was looked at
        self._look_at, self._settled = now, True
        self.told = ()

    def begin(self) -> None:
        """What an earlier life of the agent bound shows in the first report of this one."""
        with suppress(AgentError):  # the first round tells of it
            self.here = self._bound() if self.endpoints else None

    def round(self) -> None:
        epoch, now = self._context.keeper.gate.epoch_as_primary(), self._context.ports.clock.now()
        reports = {h.report.name: h for h in self._context.fresh_heard()}
        self._interfaces |= {n: h.report.interface_id for n, h in reports.items() if h.report.interface_id}
        if any(x.leads_to == "pool" for x in self.endpoints):
            self.pooler = self._context.ports.pooler.is_well()
        try:
            self.here = self._bound()
        except AgentError as error:
            self._context.journal.problem("looking for the endpoints' addresses", error)
            return
        self._context.journal.resolved("looking for the endpoints' addresses")
        if not epoch:
            self._forget(0, now)
            self._carry(reports)
            return
        if epoch != self._epoch or now - self._round_ended > ROUND_S + HICCUP_S:
            self._forget(epoch, now)  # slept: that others were not heard meanwhile says nothing of them
        self._lead(epoch, now, reports)
        self._round_ended = self._context.ports.clock.now()

    def pause_s(self) -> float:
        """Until somebody who is led to would be missed, or there may be news."""
        now = self._context.ports.clock.now()
        led_to = {zone.node for led in self.told for zone in led.zones}
        missed = (f.fit_at + self._patience_s - now for (_, n), f in self._fitness.items() if n in led_to)
        return min([ROUND_S if self._settled else RETRY_S, *(s + EDGE_S for s in missed if s > 0)])

    # Of every node

    def _owner(self, interface: str) -> str:
        """The node whose interface it is; empty: none of ours, or of one that was not heard yet."""
        return next((name for name, its in self._interfaces.items() if its == interface), "")

    def _bound(self) -> tuple[str, ...]:
        return tuple(sorted({x.vip for x in self.endpoints} & self._context.ports.addresses.bound()))

    def _carry(self, reports: Mapping[str, PeerReport]) -> None:
        """Have what the holder wants this node to have. No word of one: everything stays as it is."""
        holders = [h.report for h in reports.values() if h.report.holds_lease]
        holder = max(holders, key=lambda report: report.epoch, default=None)
        known = {x.vip for x in self.endpoints}
        for led in holder.led if holder is not None else ():
            if led.vip in known:
                self._have(led.vip, wanted=self._context.me in led.endpoint_router)

    def _have(self, vip: str, *, wanted: bool) -> None:
        """What cannot be done is tried again in the next round; no route leads here before it is."""
        if wanted == (vip in (self.here or ())):
            return
        addresses, journal = self._context.ports.addresses, self._context.journal
        where = f"{'binding' if wanted else 'unbinding'} {vip}"
        try:
            (addresses.bind if wanted else addresses.unbind)(vip)
            self.here = self._bound()
        except AgentError as error:
            journal.problem(where, error)
            return
        journal.resolved(where)
        journal.event("address-bound" if wanted else "address-unbound", vip=vip)

    # Of the holder of the lease

    def _lead(self, epoch: int, now: float, reports: Mapping[str, PeerReport]) -> None:
        moment = e.Moment(now, self._patience_s, self._began + e.SETTLING_S)
        self._remember(now, reports)
        if now >= self._look_at:
            self._look()
            self._look_at = now + RECONCILE_S
        choices = self._choose(moment)
        self._settled = not (astray := self._astray(choices))
        if astray:
            self._move(astray, choices, epoch)
            left = self._astray(choices)
            for endpoint, table in astray:
                choice = choices[endpoint.vip, table]
                if (endpoint, table) not in left:
                    told = {"endpoint": endpoint.name, "table": table, "to": choice.node}
                    self._context.journal.event("endpoint-led", **told, because=choice.because)
            self._settled = not left
        self._tell(moment, choices)
        for led in self.told:
            self._have(led.vip, wanted=self._context.me in led.endpoint_router)

    def _remember(self, now: float, reports: Mapping[str, PeerReport]) -> None:
        context, seen = self._context, self._seen()
        if seen is not None and isinstance(seen.server, Server) and seen.state() is ServerState.PRIMARY:
            since = now - 2 * self._patience_s
            self._ends = {at: end for at, end in self._ends.items() if at >= since}
            self._ends[seen.now] = seen.server.received_lsn
        for name, heard in reports.items():
            self._lags[name] = e.lag_of(heard.report.server, self._ends, heard.at)
            if (has := heard.report.carries) is not None:
                self._lacking -= {(vip, name) for vip in has}
                self._lacking |= {(x.vip, name) for x in self.endpoints if x.vip not in has}
            # It answers pulses more often than questions, and would be asked at once if it did not.
            at = max(heard.at, context.keeper.heartbeat_sent_at(name))
            for kind in {x.leads_to for x in self.endpoints}:
                why_not = e.why_not(kind, heard.report, self._lags[name], context.settings.lag_limit_bytes)
                self._fitness[kind, name] = e.remember(
                    self._fitness_of(kind, name), why_not, at, self._patience_s
                )
        refusing = context.ports.peers.refusing()
        for key in (key for key in self._fitness if key[1] in refusing):
            self._fitness[key] = e.excuse(self._fitness[key], now, self._patience_s, context.settings.timings)
        mine = e.why_no_pool(self.pooler)
        self._fitness["pool", context.me] = e.remember(
            self._fitness_of("pool", context.me), mine, now, self._patience_s
        )

    def _fitness_of(self, kind: str, name: str) -> e.Fitness:
        return self._fitness.get((kind, name), e.Fitness(heard_at=self._began))

    def _look(self) -> None:
        """At all tables; what is not known now is as it was. And now and then at whose they are."""
        context = self._context
        context.workers.all([partial(self._routes.look, endpoint) for endpoint in self.endpoints])
        self._tables |= {v: seen for v, seen in self._routes.seen.items() if not isinstance(seen, Unknown)}
        now = context.ports.clock.now()
        if now < self._zones_at:
            return
        zones = context.ports.routes.zones()
        self._zones_at = now + (ZONES_RETRY_S if isinstance(zones, Unknown) else ZONES_S)
        if isinstance(zones, Unknown):
            context.journal.problem("reading the zones of the route tables", zones)
            return
        context.journal.resolved("reading the zones of the route tables")
        self._zones = zones

    def _choose(self, moment: e.Moment) -> dict[Target, e.Choice]:
        choices = {}
        for endpoint in self.endpoints:
            candidates = self._candidates(endpoint)
            for table, interface in self._tables.get(endpoint.vip, {}).items():
                if self._may_be_of_an_unheard(interface, moment):
                    choice = e.Choice("", "a node that was not heard yet may be led to")
                else:
                    az, leads_to = self._zones.get(table, ""), self._owner(interface)
                    choice = e.choose(endpoint, az, leads_to, candidates, moment)
                choices[endpoint.vip, table] = choice
        return choices

    def _may_be_of_an_unheard(self, interface: str, moment: e.Moment) -> bool:
        """For a moment after this agent's start it does not know whose interface is whose."""
        is_known = not interface or bool(self._owner(interface))
        return (
            not is_known and moment.now < moment.settles_until and self._azs.keys() != self._interfaces.keys()
        )

    def _candidates(self, endpoint: Endpoint) -> list[e.Candidate]:
        me, found = self._context.me, []
        for name, az in self._azs.items():
            # This node binds it when needed. Who has not said yet may have it, and is not known to be fit.
            has_address = name == me or (endpoint.vip, name) not in self._lacking
            fitness, lag = self._fitness_of(endpoint.leads_to, name), self._lags.get(name, 0)
            found.append(e.Candidate(name, az, fitness, name == me, has_address, lag))
        return found

    def _judged(self, endpoint: Endpoint, choices: Mapping[Target, e.Choice]) -> list[tuple[str, str]]:
        """Its tables, and where they lead. What is first seen after a move waits for the next round."""
        tables = sorted(self._tables.get(endpoint.vip, {}).items())
        return [(table, interface) for table, interface in tables if (endpoint.vip, table) in choices]

    def _astray(self, choices: Mapping[Target, e.Choice]) -> list[tuple[Endpoint, str]]:
        """The tables that lead elsewhere. Where nobody can be led to, a route stays as it is."""
        return [
            (endpoint, table)
            for endpoint in self.endpoints
            for table, interface in self._judged(endpoint, choices)
            if choices[endpoint.vip, table].node not in ("", self._owner(interface))
        ]

    def _move(
        self, astray: list[tuple[Endpoint, str]], choices: Mapping[Target, e.Choice], epoch: int
    ) -> None:
        """All at once, each only to a node that has the address; then look again."""
        changes = []
        for endpoint, table in astray:
            node = choices[endpoint.vip, table].node
            if node == self._context.me:
                self._have(endpoint.vip, wanted=True)
            is_bound = partial(self._has_address, endpoint.vip, node)
            to = self._interfaces[node]
            changes.append(partial(self._routes.point, table, endpoint, to, epoch, is_bound))
        self._context.workers.all(changes)
        self._look()

    def _has_address(self, vip: str, node: str) -> bool:
        if node == self._context.me:
            return vip in self._context.ports.addresses.bound()
        heard = self._context.ports.peers.reports().get(node)
        return isinstance(heard, PeerReport) and vip in (heard.report.carries or ())

    def _tell(self, moment: e.Moment, choices: Mapping[Target, e.Choice]) -> None:
        """Everybody, by this node's report: who is to have each address, and where each zone leads."""
        told = []
        for endpoint in self.endpoints:
            zones, wanted = [], set()
            for table, interface in self._judged(endpoint, choices):
                choice, leads_to = choices[endpoint.vip, table], self._owner(interface)
                because = choice.because if choice.node == leads_to else f"to be {choice.node or 'nobody'}"
                zones.append(ZoneRoute(table, self._zones.get(table, ""), leads_to, because))
                wanted |= {choice.node, leads_to}
            candidates = self._candidates(endpoint)
            if not zones:  # not known yet: nobody loses the address for that
                wanted = {c.name for c in candidates if c.has_address and not c.is_primary}
                wanted |= {self._context.me} if endpoint.vip in (self.here or ()) else set()
            endpoint_router = e.endpoint_router(endpoint, candidates, wanted, moment)
            told.append(EndpointRoutes(endpoint.vip, endpoint_router, tuple(zones)))
        self.told = tuple(told)
