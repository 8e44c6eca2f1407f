"""Monitor this node's egress and repair that of other zones, on a separate thread (W1 to W4).

While healthy, this costs one connection to EC2 every few seconds, or none if the agent's own calls succeed.
EC2 resources are listed when a node loses egress, while a table is rerouted, and every few minutes.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace

from failover_agent import killpoints
from failover_agent.core.model import EgressState, PeerReport, Unknown
from failover_agent.core.network.egress_report import problems, zones
from failover_agent.core.network.nat import (
    TURN_S,
    EgressKind,
    Forget,
    Intention,
    Leave,
    Nat,
    NatsSeen,
    ReplaceRoute,
    Seen,
    changed_at,
    decide,
    well_since,
    with_the_gone,
)
from failover_agent.errors import AgentError
from failover_agent.journal import Journal
from failover_agent.ports import Clock, Egress, Peers, StateFiles
from failover_agent.runtime.egress.records import RepairRecords
from primacy_base.common.cluster_status import EgressStatus

TRY_S = 3.0  # between two probes while this node's egress works
ROUND_S = 1.0  # while it does not; also how soon a peer's report is noticed
CLOSED_AFTER = 3  # consecutive failed probes; a single one may be a lost packet or a suspended host
POLL_S = 300.0  # between two listings of EC2 resources
POLL_REPAIRED_S = 15.0  # the same while a table is rerouted
POLL_CLOSED_S = 2.0  # the same when a node has lost egress; doubles while no repair is possible
POLL_LONGEST_S = 30.0  # upper limit of that doubling
FIRST_TRY_S = 10.0  # after the agent starts: loading the EC2 API model would delay its first renewals
STATE_FILE = "nat-instances"  # state file that survives an agent restart

NOT_READ = Unknown("not read yet")


class EgressWatch:
    """Owns this node's egress state, and the last observation of the route tables and NAT instances.

    Only the thread that calls `round` changes anything. Other threads read the state for reports, status and
    routing. They need no lock, because `seen` and `shown` are immutable and replaced as a whole.
    """

    def __init__(
        self,
        me: str,
        egress: Egress,
        records: RepairRecords,
        *,
        kind: EgressKind,
        peers: Peers,
        clock: Clock,
        remembered: StateFiles,
        journal: Journal,
        repairs: Callable[[], bool] = lambda: True,
    ) -> None:
        self._repairs = repairs
        self._port = egress
        self._records = records
        self.kind = kind
        self._peers = peers
        self._clock = clock
        self._remembered = remembered
        self._journal = journal
        self._failed = 0  # consecutive failed probes
        self._failed_in_contact = 0  # the latest of those, after which a peer still answered
        self._try_at = clock.now() + FIRST_TRY_S
        self._next_check_at = self._try_at
        self._patience_s = POLL_CLOSED_S
        self._nats = self._recall()
        self._open_since = clock.now()
        self.seen = Seen(0.0, me, self._open_since, {me: NOT_READ}, NOT_READ, self._nats, NOT_READ)
        self.shown: NatsSeen | Unknown = NOT_READ  # the last result, however old, for status output
        self._shown_at = 0.0

    def pause_s(self) -> float:
        return ROUND_S

    def egress_state(self) -> EgressState:
        """Return this node's egress state."""
        own_egress = self.seen.ways[self.seen.me]
        if isinstance(own_egress, Unknown):
            return ""
        return "open" if own_egress else "closed"

    def reported(self) -> EgressState:
        """Return the state for its report. A node with a bad network knows nothing of its NAT (W1)."""
        state = self.egress_state()
        was_cut_off = state == "closed" and self._failed_in_contact < CLOSED_AFTER
        return "" if was_cut_off else state

    def problems(self) -> tuple[AgentError, ...]:
        return problems(self.seen, self.shown, is_witness=bool(self.reported())) if self.kind else ()

    def status(self) -> EgressStatus:
        """Return the egress section of `failoverctl status --json`."""
        status: EgressStatus = {"kind": self.kind, "zones": zones(self.seen, self.shown)}
        if status["zones"]:
            status["age_s"] = round(self._clock.now() - self._shown_at)
        return status

    def round(self) -> None:
        now = self._clock.now()
        ways = self._ways(self._try(now))
        if _closed(ways) != _closed(self.seen.ways):
            self._next_check_at = now
            self._patience_s = POLL_CLOSED_S
        self.seen = replace(self.seen, now=now, open_since=self._open_since, ways=ways)

        if self.kind == "nat-instances" and now >= self._next_check_at:
            self._observe()
            action = decide(self.seen) if self._repairs() else Leave("another generation has the clients")
            self._execute(action)
            self._next_check_at = self._clock.now() + self._until_next_check_s(action)
            self._remember(self.seen.nats)  # last: a hung disk would make the observations stale (W1)

    def _try(self, now: float) -> bool | Unknown:
        before = self.seen.ways[self.seen.me]
        if now < self._try_at:
            return before

        if self._port.is_open():
            if self._failed:
                self._failed = 0
                self._failed_in_contact = 0
                self._open_since = now
            self._try_at = now + TRY_S
            return True

        self._try_at = now + ROUND_S
        self._failed += 1
        if self._has_a_sound_network():
            self._failed_in_contact += 1
        else:
            self._failed_in_contact = 0
        return False if self._failed >= CLOSED_AFTER else before

    def _has_a_sound_network(self) -> bool:
        """True if a peer responds, and new connections to it work: open ones outlive many faults (W1)."""
        peers = [name for name, peer in self._peers.reports().items() if isinstance(peer, PeerReport)]
        if self._failed_in_contact >= CLOSED_AFTER:  # already shown for this outage
            return bool(peers)
        return any(map(self._port.connects_to, peers))

    def _ways(self, own_egress: bool | Unknown) -> dict[str, bool | Unknown]:
        """Return each node's egress state. A node with a bad network reports none."""
        ways = {self.seen.me: own_egress}
        for name, peer in self._peers.reports().items():
            reported = peer.report.egress if isinstance(peer, PeerReport) else ""
            if reported:
                ways[name] = reported == "open"
            else:
                ways[name] = Unknown("not reported")
        return ways

    def _observe(self) -> None:
        """Read the repair records and, if this node has egress, the route tables and NAT instances."""
        before = self.seen
        where = "checking the egress of each zone"
        has_egress = before.ways[before.me] is True
        repairs = self._records.read()
        found = self._port.observe() if has_egress else Unknown("this node has no egress")
        now = self._clock.now()

        latest = self.shown if isinstance(found, Unknown) else found
        if isinstance(latest, NatsSeen) and latest.tables and not isinstance(repairs, Unknown):
            # The repair of a deleted table would never end.
            repairs = {t.table_id: repairs[t.table_id] for t in latest.tables if t.table_id in repairs}

        if isinstance(repairs, Unknown) or isinstance(found, Unknown):
            self.seen = replace(before, now=now, tables=NOT_READ, repairs=repairs, well_since={})
            if has_egress:
                self._journal.problem(where, found if isinstance(found, Unknown) else repairs)
            return

        self._journal.resolved(where)
        found = with_the_gone(found, self._nats)
        self._shown_at = now
        self.shown = found
        self.seen = replace(
            before,
            now=now,
            tables=found.tables,
            nats=found.nats,
            repairs=repairs,
            changed_at=changed_at(before, repairs, now),
        )
        self.seen = replace(self.seen, well_since=well_since(self.seen))

    def _until_next_check_s(self, action: Intention) -> float:
        if not isinstance(action, Leave):
            return POLL_CLOSED_S
        if _closed(self.seen.ways) or isinstance(self.seen.tables, Unknown):
            self._patience_s = min(2 * self._patience_s, POLL_LONGEST_S)
            return self._patience_s
        return POLL_REPAIRED_S if self.seen.repairs else POLL_S

    # Effects

    def _execute(self, action: Intention) -> None:
        where = "repairing the egress of a zone"
        unsure = None
        try:
            if isinstance(action, ReplaceRoute):
                unsure = self._reroute(action)
            elif isinstance(action, Forget):
                unsure = _unsure(self._records.replace(action.repair.table_id, None))
                self._journal.event("way-out-settled", table=action.repair.table_id, because=action.because)
        except AgentError as error:
            self._journal.problem(where, error)
            return

        if unsure is not None:
            self._journal.problem(where, unsure)
        elif not isinstance(action, Leave):
            self._journal.resolved(where)

    def _reroute(self, action: ReplaceRoute) -> Unknown | None:
        """Record the repair, recheck the route, replace it once, and verify (W2, W3). Raises AgentError."""
        began = self._clock.now()
        table = action.table_id
        recorded = self._records.replace(table, replace(action.repair, at=int(self._clock.wall())))
        if recorded is not True:
            return _unsure(recorded)

        killpoints.crash_point("repair-noted-before-route")
        target = self._port.default_route_target(table)
        if target != action.away_from or self._clock.now() >= began + TURN_S / 2:
            return _unsure(target)  # the route has changed, or another node's turn may start first

        answer = self._port.replace_default_route(table, action.to)
        target = self._port.default_route_target(table)
        if target != action.to:
            why = target if isinstance(target, Unknown) else Unknown(f"{table} routes to {target}")
            return answer or why
        self._journal.event("way-out-led", table=table, to=action.to, because=action.because)
        return None

    # State that survives an agent restart

    def _recall(self) -> tuple[Nat, ...]:
        saved = self._remembered.load(STATE_FILE) or {}
        return tuple(Nat(str(name), interface) for interface, name in saved.items())

    def _remember(self, nats: tuple[Nat, ...]) -> None:
        if {n.interface_id for n in nats} != {n.interface_id for n in self._nats}:
            self._remembered.save(STATE_FILE, {nat.interface_id: nat.name for nat in nats})
        self._nats = nats


def _closed(ways: Mapping[str, bool | Unknown]) -> frozenset[str]:
    return frozenset(name for name, way in ways.items() if way is False)


def _unsure(answer: object) -> Unknown | None:
    return answer if isinstance(answer, Unknown) else None
