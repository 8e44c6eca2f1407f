"""Which node an endpoint leads to, for each route table. Pure.

An endpoint leads to the primary, or to a standby that is well (`reader`): of the clients' own zone before
another's, and to the primary where no standby is. Or to a node whose pooler is well (`pool`).

Silence is not a no: a node is unfit when nothing has shown it fit for as long as a dead primary is missed.
Whoever serves stays until then, or until a better node has been fit for CALM_S without a break.

Invariant: nobody is chosen who does not have the address, and whoever is led to is a carrier of it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, replace

from failover_agent.core.lease.reads import open_without_agent_s
from failover_agent.core.model import Endpoint, LeadsTo, NodeReport, Server, ServerState, Timings, Unknown

CALM_S = 10.0  # who comes back has to be fit for so long before it gets its zone back
SETTLING_S = 5.0  # after a change of primary every standby that runs may take to turn to the new one
NEVER = float("-inf")


@dataclass(frozen=True, slots=True)
class Fitness:
    """What the holder remembers of one node as the target of one kind of endpoint."""

    heard_at: float  # when it last answered anything
    fit_at: float = NEVER  # when it was last known to be fit
    since: float = NEVER  # no break in between was longer than a silence that is borne
    why_not: str = ""  # as it was last heard
    answered_at: float = NEVER  # when its agent last did, and not only its host


@dataclass(frozen=True, slots=True)
class Candidate:
    """A node of the cluster as one endpoint may lead to it."""

    name: str
    az: str
    fitness: Fitness
    is_primary: bool = False
    has_address: bool = False
    lag_bytes: int = 0


@dataclass(frozen=True, slots=True)
class Moment:
    """When it is judged, and what counts as silence then."""

    now: float
    patience_s: float
    settles_until: float = NEVER  # a change of primary is that fresh

    def is_fit(self, fitness: Fitness) -> bool:
        return self.now - fitness.fit_at <= self.patience_s

    def is_heard(self, fitness: Fitness) -> bool:
        return self.now - fitness.heard_at <= self.patience_s


@dataclass(frozen=True, slots=True)
class Choice:
    node: str  # empty: nobody can be led to
    because: str


def patience_s(timings: Timings) -> float:
    """As long as a dead primary is missed, and one question more: one that is lost moves nobody."""
    return timings.shortest_suspect_after_s + timings.ask_s


def remember(before: Fitness, why_not: str | Unknown, heard_at: float, patience_s: float) -> Fitness:
    """The memory of a node after it was heard at `heard_at`. Unknown: it answered, and could not tell."""
    # The same answer may be told of again, after its host was all that was heard.
    latest, answered_at = max(before.heard_at, heard_at), max(before.answered_at, heard_at)
    heard = replace(before, heard_at=latest, answered_at=answered_at)
    if isinstance(why_not, Unknown):
        return heard
    if why_not:
        return replace(heard, why_not=why_not)
    goes_on = heard_at - before.fit_at <= patience_s
    since = before.since if goes_on else heard_at
    return Fitness(latest, max(before.fit_at, heard_at), since, answered_at=answered_at)


def excuse(before: Fitness, now: float, patience_s: float, timings: Timings) -> Fitness:
    """The same where its host lives and its agent does not run: a restart is no reason to move anybody.

    Readers who are there go on until the kernel shuts the gate, and are moved then.
    """
    is_fit = now - before.fit_at <= patience_s
    is_open = now - before.answered_at <= open_without_agent_s(timings) - patience_s
    return replace(before, heard_at=now, fit_at=now) if is_fit and is_open else before


def why_not(kind: LeadsTo, report: NodeReport, lag_bytes: int, lag_limit_bytes: int) -> str | Unknown:
    """Why no client of such an endpoint is led to a node; empty: they may be. Unknown: neither."""
    if report.carries is None or not report.interface_id:
        return "its agent carries no address for others, or not yet"
    if kind == "pool":
        return why_no_pool(report.pooler)
    return why_no_reader(report, lag_bytes, lag_limit_bytes)


def why_no_reader(report: NodeReport, lag_bytes: int, lag_limit_bytes: int) -> str | Unknown:
    """Why clients that read are not led to a standby; empty: they may be."""
    server = report.server
    if isinstance(server, Unknown):
        return server
    if server.state is not ServerState.STANDBY:
        return f"its PostgreSQL is {server.state.value}"
    if report.health.hung:
        return "its storage hangs"
    if not report.reads_open:
        return "it takes no readers"
    if not server.streaming:
        return "it does not stream"
    if server.held or server.replay_waits:
        return "its replay is paused or told to wait"
    return "it lags" if lag_bytes > lag_limit_bytes else ""


def why_no_pool(pooler: bool | None) -> str:
    """Why clients of a pooler are not led to a node that says this of its own; empty: they may be."""
    return "it has no pooler" if pooler is None else "" if pooler else "its pooler is down"


def choose(
    endpoint: Endpoint, az: str, leads_to: str, candidates: Collection[Candidate], moment: Moment
) -> Choice:
    """The node for the clients of zone `az`, who are led to `leads_to` at present (empty: to nobody)."""
    allowed = [c for c in candidates if _may_serve(endpoint, c)]

    def rank(c: Candidate) -> tuple[bool, int, bool]:
        order = endpoint.nodes.index(c.name) if c.name in endpoint.nodes else 0
        return _is_last_resort(endpoint, c), order, c.az != az

    able = [c for c in allowed if c.has_address and _can(endpoint, c, moment)]
    serving = next((c for c in allowed if c.name == leads_to), None)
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
    """The primary always may: it is there when nobody else is."""
    return not endpoint.nodes or c.name in endpoint.nodes or c.is_primary


def _is_last_resort(endpoint: Endpoint, c: Candidate) -> bool:
    return c.is_primary and (endpoint.leads_to == "reader" or not _is_named(endpoint, c))


def _is_named(endpoint: Endpoint, c: Candidate) -> bool:
    return not endpoint.nodes or c.name in endpoint.nodes


def _can(endpoint: Endpoint, c: Candidate, moment: Moment) -> bool:
    return moment.is_fit(c.fitness) or (c.is_primary and endpoint.leads_to == "reader")


def _turns_to_a_new_primary(c: Candidate, moment: Moment) -> bool:
    return moment.now < moment.settles_until and c.has_address and moment.is_heard(c.fitness)


def _what(endpoint: Endpoint, chosen: Candidate, az: str) -> str:
    if chosen.is_primary and endpoint.leads_to == "reader":
        return "the primary"
    kind = "standby" if endpoint.leads_to == "reader" else "pooler"
    return f"a {kind} of {'this' if chosen.az == az else 'another'} zone"


def _reasons(candidates: Iterable[Candidate], moment: Moment) -> str:
    return "; ".join(f"{c.name}: {_why_not(c, moment)}" for c in candidates)


def _why_not(c: Candidate, moment: Moment) -> str:
    if not moment.is_heard(c.fitness):
        return "it does not answer"
    if not moment.is_fit(c.fitness):
        return c.fitness.why_not or "not known to be fit yet"
    if not c.has_address:
        return "it has yet to bind the address"
    return f"fit, and served from after {CALM_S:g} s of that"


def endpoint_router(
    endpoint: Endpoint, candidates: Collection[Candidate], led_to: Collection[str], moment: Moment
) -> tuple[str, ...]:
    """Who shall have the address: whoever is led to, and every other node that could be next."""

    def could_be_next(c: Candidate) -> bool:
        fits = moment.is_fit(c.fitness) or _turns_to_a_new_primary(c, moment)
        return fits and _may_serve(endpoint, c) and not c.is_primary

    return tuple(sorted(c.name for c in candidates if c.name in led_to or could_be_next(c)))


def lag_of(server: Server | Unknown, primary_ends: Mapping[float, int], at: float) -> int:
    """How far a standby's replay was behind when it answered: by the primary's WAL of then, not of now."""
    known = [moment for moment in primary_ends if moment <= at]
    if isinstance(server, Unknown) or not known:
        return 0
    return max(0, primary_ends[max(known)] - server.replayed_lsn)
