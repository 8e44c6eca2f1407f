"""Choose the node that an endpoint is routed to, for each route table. Pure.

A `reader` endpoint goes to a healthy standby, preferably in the clients' zone, or to the primary if there is
none. A `pool` endpoint goes to a node with a healthy pooler.

A node becomes unfit when it has not been seen fit for as long as it takes to suspect a primary. The current
target stays until then, or until a better node has been fit continuously for CALM_S.

Invariant: only a node that has bound the address is chosen, and every target keeps it bound.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, replace

from failover_agent.core.lease.reads import open_without_agent_s
from failover_agent.core.model import Endpoint, LeadsTo, NodeReport, Server, ServerState, Timings, Unknown

CALM_S = 10.0  # a recovered node must be fit this long before it gets its zone back
SETTLING_S = 5.0  # time for running standbys to follow a new primary
NEVER = float("-inf")
LAGS = "it lags"
STALE = "its data is too old"
NOT_STREAMING = "it is not streaming"
DIFFERS = "its data differs"
NOT_KNOWN = "not known"  # in place of a route's interface
MAY_BE_MY_FAULT = "the primary has lost all its standbys, and its own network may be at fault"
NO_TARGET = "wanted: no node"  # the reason given for a route that stays because no node is eligible


@dataclass(frozen=True, slots=True)
class Fitness:
    """The holder's record of one node as a target for one kind of endpoint."""

    last_contact_at: float  # when it last answered anything
    fit_at: float = NEVER  # when it was last known to be fit
    since: float = NEVER  # fit since then, with no gap longer than the tolerated one
    why_not: str = ""  # why it is unfit, according to its last report
    answered_at: float = NEVER  # when its agent last answered, and not only its host


@dataclass(frozen=True, slots=True)
class Candidate:
    """A node as a possible target of one endpoint."""

    name: str
    az: str
    fitness: Fitness
    is_primary: bool = False
    has_address: bool = False
    lag_bytes: int = 0
    leads: bool = False  # it is the standby leader, which takes a primary's place in a standby cluster


@dataclass(frozen=True, slots=True)
class Moment:
    """The time of a decision, and how long a node may be silent."""

    now: float
    patience_s: float
    settles_until: float = NEVER  # the end of the grace period after a change of primary

    def is_fit(self, fitness: Fitness) -> bool:
        return self.now - fitness.fit_at <= self.patience_s

    def is_in_contact(self, fitness: Fitness) -> bool:
        return self.now - fitness.last_contact_at <= self.patience_s


@dataclass(frozen=True, slots=True)
class Choice:
    node: str  # empty: no node is eligible
    because: str


def patience_s(timings: Timings) -> float:
    """Return the suspicion timeout plus one request interval, so that a lost request moves no route."""
    return timings.shortest_suspect_after_s + timings.ask_s


def remember(before: Fitness, why_not: str | Unknown, last_contact_at: float, patience_s: float) -> Fitness:
    """Update a node's record with a response from `last_contact_at`. Unknown: it reported no state."""
    # The same response may be passed again after only the node's host answered.
    latest = max(before.last_contact_at, last_contact_at)
    answered_at = max(before.answered_at, last_contact_at)
    updated = replace(before, last_contact_at=latest, answered_at=answered_at)
    if isinstance(why_not, Unknown):
        return updated
    if why_not:
        return replace(updated, why_not=why_not)
    continues = last_contact_at - before.fit_at <= patience_s
    since = before.since if continues else last_contact_at
    return Fitness(latest, max(before.fit_at, last_contact_at), since, answered_at=answered_at)


def excuse(before: Fitness, now: float, patience_s: float, timings: Timings) -> Fitness:
    """Update the record when the host is up but its agent is not: an agent restart moves no route.

    Connected readers continue until the kernel closes the gate, and are moved then.
    """
    is_fit = now - before.fit_at <= patience_s
    is_open = now - before.answered_at <= open_without_agent_s(timings) - patience_s
    return replace(before, last_contact_at=now, fit_at=now) if is_fit and is_open else before


def why_not(kind: LeadsTo, report: NodeReport, lag_bytes: int, lag_limit_bytes: int) -> str | Unknown:
    """Return why a node cannot serve this kind of endpoint; empty if it can; Unknown if undecided."""
    if report.bound_vips is None or not report.interface_id:
        return "its agent cannot bind this virtual IP, or not yet"
    if report.drained:
        return "it is drained"
    if kind == "pool":
        return why_no_pool(report.pooler)
    return why_no_reader(report, lag_bytes, lag_limit_bytes)


def why_no_reader(report: NodeReport, lag_bytes: int, lag_limit_bytes: int) -> str | Unknown:
    """Return why a standby cannot serve readers; empty if it can."""
    server = report.server
    if isinstance(server, Unknown):
        return server
    if server.state is not ServerState.STANDBY:
        return f"its PostgreSQL is {server.state.value}"
    if report.health.hung:
        return "its storage is hung"
    if not report.reads_open:
        return "it does not accept readers"
    if report.differs:  # S12
        return DIFFERS
    if report.too_stale:
        return STALE
    if not server.streaming:
        return NOT_STREAMING
    if server.held or server.replay_waits:
        return "its replay is paused or delayed"
    return LAGS if lag_bytes > lag_limit_bytes else ""


def why_no_pool(pooler: bool | None) -> str:
    """Return why a node with this pooler state cannot serve a pool endpoint; empty if it can."""
    if pooler is None:
        return "it has no pooler"
    return "" if pooler else "its pooler is down"


def seems_cut_off(report: NodeReport, silent_s: float, patience_s: float) -> bool:
    """True if a standby is silent or not streaming, as all are when the primary's own network fails (S13).

    Half the patience is enough, so that the last to fall silent counts when the first has used up its own.
    """
    if silent_s >= patience_s / 2:
        return True
    server = report.server
    return isinstance(server, Server) and server.state is ServerState.STANDBY and not server.streaming


def choose(
    endpoint: Endpoint, az: str, leads_to: str, candidates: Collection[Candidate], moment: Moment
) -> Choice:
    """Choose the node for the clients in zone `az`. `leads_to` is their current target, if any."""
    allowed = [c for c in candidates if _may_serve(endpoint, c)]

    def rank(c: Candidate) -> tuple[bool, int, bool]:
        preference = endpoint.nodes.index(c.name) if c.name in endpoint.nodes else 0
        return _is_last_resort(endpoint, c), preference, c.az != az

    serving = next((c for c in allowed if c.name == leads_to), None)
    able = [c for c in allowed if c.has_address and _can(endpoint, c, moment)]
    able = [
        c for c in able if c is serving or c.fitness.why_not != STALE
    ]  # patience is no reason to move to it
    if serving is not None and serving not in able and _turns_to_a_new_primary(serving, moment):
        able.append(serving)
    if not able:
        return Choice("", _reasons(allowed, moment))

    if serving is not None and serving in able:
        calm = [c for c in able if rank(c) < rank(serving) and moment.now - c.fitness.since >= CALM_S]
        chosen = min([*calm, serving], key=rank)
    else:
        chosen = min(able, key=lambda c: (rank(c), c.lag_bytes, c.name))

    better = [c for c in allowed if rank(c) < rank(chosen)]
    reasons = (_what(endpoint, chosen, az), _reasons(better, moment))
    return Choice(chosen.name, "; ".join(filter(None, reasons)))


def _may_serve(endpoint: Endpoint, c: Candidate) -> bool:
    """True if the endpoint allows this node. The primary is always allowed, as the last resort."""
    return not endpoint.nodes or c.name in endpoint.nodes or c.is_primary


def _is_last_resort(endpoint: Endpoint, c: Candidate) -> bool:
    return c.is_primary and (endpoint.leads_to == "reader" or not _is_named(endpoint, c))


def _is_named(endpoint: Endpoint, c: Candidate) -> bool:
    return not endpoint.nodes or c.name in endpoint.nodes


def _can(endpoint: Endpoint, c: Candidate, moment: Moment) -> bool:
    return moment.is_fit(c.fitness) or (c.is_primary and endpoint.leads_to == "reader")


def _turns_to_a_new_primary(c: Candidate, moment: Moment) -> bool:
    return moment.now < moment.settles_until and c.has_address and moment.is_in_contact(c.fitness)


def _what(endpoint: Endpoint, chosen: Candidate, az: str) -> str:
    if chosen.is_primary and endpoint.leads_to == "reader":
        return "the standby leader" if chosen.leads else "the primary"
    kind = "standby" if endpoint.leads_to == "reader" else "pooler"
    return f"a {kind} of {'this' if chosen.az == az else 'another'} zone"


def _reasons(candidates: Iterable[Candidate], moment: Moment) -> str:
    return "; ".join(f"{c.name}: {_why_not(c, moment)}" for c in candidates)


def _why_not(c: Candidate, moment: Moment) -> str:
    if not moment.is_in_contact(c.fitness):
        return "it does not answer"
    if not moment.is_fit(c.fitness) or c.fitness.why_not == STALE:
        return c.fitness.why_not or "not known to be healthy yet"
    if not c.has_address:
        return "it has yet to bind the address"
    return f"not yet healthy for {CALM_S:g} s"


def address_holders(
    endpoint: Endpoint, candidates: Collection[Candidate], targets: Collection[str], moment: Moment
) -> tuple[str, ...]:
    """Return the nodes that must bind the address: current targets, and those that could be next."""

    def could_be_next(c: Candidate) -> bool:
        fits = moment.is_fit(c.fitness) or _turns_to_a_new_primary(c, moment)
        return fits and _may_serve(endpoint, c) and not c.is_primary

    return tuple(sorted(c.name for c in candidates if c.name in targets or could_be_next(c)))


def lag_of(server: Server | Unknown, primary_ends: Mapping[float, int], at: float) -> int:
    """Return a standby's replay lag, against the primary's WAL position at the time of its report."""
    earlier = [moment for moment in primary_ends if moment <= at]
    if isinstance(server, Unknown) or not earlier:
        return 0
    return max(0, primary_ends[max(earlier)] - server.replayed_lsn)
