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
    decide,
    noted_at,
    well_since,
    with_the_gone,
)
from failover_agent.errors import AgentError
from failover_agent.journal import Journal
from failover_agent.ports import Clock, Egress, Peers, StateFiles
from failover_agent.runtime.egress.records import RepairRecords

TRY_S = 3.0  # between two probes while this node's egress works
ROUND_S = 1.0  # while it does not; also how soon a peer's report is noticed
CLOSED_AFTER = 3  # consecutive failed probes; a single one may be a lost packet or a suspended host
LOOK_S = 300.0  # between two listings of EC2 resources
LOOK_REPAIRED_S = 15.0  # the same while a table is rerouted
LOOK_CLOSED_S = 2.0  # the same when a node has lost egress; doubles while no repair is possible
LOOK_PATIENT_S = 30.0  # upper limit of that doubling
FIRST_TRY_S = 10.0  # after the agent starts: loading the EC2 API model would delay its first renewals
KNOWN = "nat-instances"  # state file that survives an agent restart

NOT_READ = Unknown("not read yet")


class EgressWatch:
    def __init__(
        self,
        me: str,
        way_out: Egress,
        notes: RepairRecords,
        *,
        kind: EgressKind,
        peers: Peers,
        clock: Clock,
        remembered: StateFiles,
        journal: Journal,
        repairs: Callable[[], bool] = lambda: True,
    ) -> None:
        self._repairs = repairs
        self._port = way_out
        self._notes = notes
        self.kind = kind
        self._peers = peers
        self._clock = clock
        self._remembered = remembered
        self._journal = journal
        self._failed = 0  # consecutive failed probes
        self._failed_in_contact = 0  # the latest of those, after which a peer still answered
        self._try_at = self._look_at = clock.now() + FIRST_TRY_S
        self._patience_s = LOOK_CLOSED_S
        self._known = self._recall()
        self._open_since = clock.now()
        self.seen = Seen(0.0, me, self._open_since, {me: NOT_READ}, NOT_READ, self._known, NOT_READ)
        self.shown: NatsSeen | Unknown = NOT_READ  # the last result, however old, for status output

    def pause_s(self) -> float:
        return ROUND_S

    def told(self) -> EgressState:
        """Return this node's egress state."""
        mine = self.seen.ways[self.seen.me]
        return "" if isinstance(mine, Unknown) else "open" if mine else "closed"

    def reported(self) -> EgressState:
        """Return the state for its report. A node that was cut off knows nothing about its NAT (W1)."""
        state = self.told()
        return "" if state == "closed" and self._failed_in_contact < CLOSED_AFTER else state

    def problems(self) -> tuple[AgentError, ...]:
        return problems(self.seen, self.shown) if self.kind else ()

    def status(self) -> dict[str, object]:
        """Return the egress section of `failoverctl status --json`."""
        return {"kind": self.kind, "zones": zones(self.seen, self.shown)}

    def round(self) -> None:
        now = self._clock.now()
        ways = self._ways(self._try(now))
        if _closed(ways) != _closed(self.seen.ways):
            self._look_at, self._patience_s = now, LOOK_CLOSED_S
        self.seen = replace(self.seen, now=now, open_since=self._open_since, ways=ways)
        if self.kind == "nat-instances" and now >= self._look_at:
            self._look()
            wish = decide(self.seen) if self._repairs() else Leave("another generation has the clients")
            self._carry_out(wish)
            self._look_at = self._clock.now() + self._until_next_look_s(wish)
            self._remember(self.seen.nats)  # last: a hung disk would make the observations stale (W1)

    def _try(self, now: float) -> bool | Unknown:
        before = self.seen.ways[self.seen.me]
        if now < self._try_at:
            return before
        if self._port.is_open():
            if self._failed:
                self._failed, self._failed_in_contact, self._open_since = 0, 0, now
            self._try_at = now + TRY_S
            return True
        self._try_at = now + ROUND_S
        self._failed += 1
        in_contact = any(isinstance(heard, PeerReport) for heard in self._peers.reports().values())
        self._failed_in_contact = self._failed_in_contact + 1 if in_contact else 0
        return False if self._failed >= CLOSED_AFTER else before

    def _ways(self, mine: bool | Unknown) -> dict[str, bool | Unknown]:
        """Return each node's egress state. Older agents do not report one."""
        ways = {self.seen.me: mine}
        for name, heard in self._peers.reports().items():
            told = heard.report.way_out if isinstance(heard, PeerReport) else ""
            ways[name] = told == "open" if told else Unknown("not reported")
        return ways

    def _look(self) -> None:
        """Read the repair records and, if this node has egress, the route tables and NAT instances."""
        before, where = self.seen, "checking the egress of each zone"
        repairs = self._notes.read()
        found = self._port.look() if before.ways[before.me] is True else Unknown("this node has no egress")
        now = self._clock.now()
        latest = self.shown if isinstance(found, Unknown) else found
        if isinstance(latest, NatsSeen) and latest.tables and not isinstance(repairs, Unknown):
            # The repair of a deleted table would never end.
            repairs = {t.table_id: repairs[t.table_id] for t in latest.tables if t.table_id in repairs}
        if isinstance(repairs, Unknown) or isinstance(found, Unknown):
            self.seen = replace(before, now=now, tables=NOT_READ, repairs=repairs, well_since={})
            if before.ways[before.me] is True:
                self._journal.problem(where, found if isinstance(found, Unknown) else repairs)
            return
        self._journal.resolved(where)
        self.shown = found = with_the_gone(found, self._known)
        self.seen = replace(
            before,
            now=now,
            tables=found.tables,
            nats=found.nats,
            repairs=repairs,
            noted_at=noted_at(before, repairs, now),
        )
        self.seen = replace(self.seen, well_since=well_since(self.seen))

    def _until_next_look_s(self, wish: Intention) -> float:
        if not isinstance(wish, Leave):
            return LOOK_CLOSED_S
        if _closed(self.seen.ways) or isinstance(self.seen.tables, Unknown):
            self._patience_s = min(2 * self._patience_s, LOOK_PATIENT_S)
            return self._patience_s
        return LOOK_REPAIRED_S if self.seen.repairs else LOOK_S

    # Effects

    def _carry_out(self, wish: Intention) -> None:
        where = "repairing the egress of a zone"
        try:
            unsure = self._reroute(wish) if isinstance(wish, ReplaceRoute) else None
            if isinstance(wish, Forget):
                unsure = _unsure(self._notes.replace(wish.repair.table_id, None))
                self._journal.event("way-out-settled", table=wish.repair.table_id, because=wish.because)
        except AgentError as error:
            self._journal.problem(where, error)
            return
        if unsure is not None:
            self._journal.problem(where, unsure)
        elif not isinstance(wish, Leave):
            self._journal.resolved(where)

    def _reroute(self, wish: ReplaceRoute) -> Unknown | None:
        """Record the repair, recheck the route, replace it once, and verify (W2, W3). Raises AgentError."""
        began, table = self._clock.now(), wish.table_id
        noted = self._notes.replace(table, replace(wish.repair, at=int(self._clock.wall())))
        if noted is not True:
            return _unsure(noted)
        killpoints.crash_point("repair-noted-before-route")
        stands = self._port.default_route_target(table)
        if stands != wish.away_from or self._clock.now() >= began + TURN_S / 2:
            return _unsure(stands)  # the route has changed, or another node's turn may start first
        answer = self._port.replace_default_route(table, wish.to)
        stands = self._port.default_route_target(table)
        if stands != wish.to:
            why = stands if isinstance(stands, Unknown) else Unknown(f"{table} routes to {stands}")
            return answer or why
        self._journal.event("way-out-led", table=table, to=wish.to, because=wish.because)
        return None

    # State that survives an agent restart

    def _recall(self) -> tuple[Nat, ...]:
        note = self._remembered.load(KNOWN) or {}
        return tuple(Nat(str(name), interface) for interface, name in note.items())

    def _remember(self, nats: tuple[Nat, ...]) -> None:
        if {n.interface_id for n in nats} != {n.interface_id for n in self._known}:
            self._remembered.save(KNOWN, {nat.interface_id: nat.name for nat in nats})
        self._known = nats


def _closed(ways: Mapping[str, bool | Unknown]) -> frozenset[str]:
    return frozenset(name for name, way in ways.items() if way is False)


def _unsure(answer: object) -> Unknown | None:
    return answer if isinstance(answer, Unknown) else None
