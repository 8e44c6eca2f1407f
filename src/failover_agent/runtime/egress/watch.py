"""Watches this node's way out, and repairs the ones of other zones, on a thread of its own (W1 to W4).

All is well: one connection to EC2 every few seconds, and none where its own calls are answered. EC2's objects
are listed when somebody does not get out, while a table is led elsewhere, and every few minutes.
"""

from __future__ import annotations

from collections.abc import Mapping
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
from failover_agent.ports import Clock, Egress, Peers, StateFiles
from failover_agent.runtime.egress.records import RepairNotes
from failover_agent.runtime.journal import Journal

TRY_S = 3.0  # between two tries of this node's own way while it is open
ROUND_S = 1.0  # while it is not; also how soon the word of another is heard
CLOSED_AFTER = 3  # tries in a row that failed; one may be a packet lost, or a host that slept
LOOK_S = 300.0  # between two looks at EC2's objects
LOOK_REPAIRED_S = 15.0  # the same while a table is led elsewhere
LOOK_CLOSED_S = 2.0  # the same when somebody no longer gets out; doubles while nothing can be done, up to
LOOK_PATIENT_S = 30.0  # this
FIRST_TRY_S = 10.0  # after the start of an agent: loading EC2's model would delay its first renewals
KNOWN = "nat-instances"  # key of the note that outlives this life of the agent

NOT_READ = Unknown("not read yet")


class NoEgress:
    """Implements `ports.Egress` where nobody watches it."""

    def is_open(self) -> bool:
        return True

    def look(self) -> NatsSeen | Unknown:
        return NOT_READ

    def leads_to(self, table_id: str) -> str | Unknown:  # noqa: ARG002  # the port's
        return NOT_READ

    def lead(self, table_id: str, interface_id: str) -> Unknown | None:  # noqa: ARG002  # the port's
        return NOT_READ


class EgressWatch:
    def __init__(
        self,
        me: str,
        way_out: Egress,
        notes: RepairNotes,
        *,
        kind: EgressKind,
        peers: Peers,
        clock: Clock,
        remembered: StateFiles,
        journal: Journal,
    ) -> None:
        self._port = way_out
        self._notes = notes
        self.kind = kind
        self._peers = peers
        self._clock = clock
        self._remembered = remembered
        self._journal = journal
        self._failed = 0  # tries since the last one that did not
        self._try_at = self._look_at = clock.now() + FIRST_TRY_S
        self._patience_s = LOOK_CLOSED_S
        self._known = self._recall()
        self._open_since = clock.now()
        self.seen = Seen(0.0, me, self._open_since, {me: NOT_READ}, NOT_READ, self._known, NOT_READ)
        self.shown: NatsSeen | Unknown = NOT_READ  # the last answer, however old: for people

    def pause_s(self) -> float:
        return ROUND_S

    def told(self) -> EgressState:
        """What this node says of its own way (`NodeReport.way_out`)."""
        mine = self.seen.ways[self.seen.me]
        return "" if isinstance(mine, Unknown) else "open" if mine else "closed"

    def problems(self) -> tuple[AgentError, ...]:
        return problems(self.seen, self.shown) if self.kind else ()

    def status(self) -> dict[str, object]:
        """For `failoverctl status --json`."""
        return {"kind": self.kind, "zones": zones(self.seen, self.shown)}

    def round(self) -> None:
        now = self._clock.now()
        ways = self._ways(self._try(now))
        if _closed(ways) != _closed(self.seen.ways):
            self._look_at, self._patience_s = now, LOOK_CLOSED_S
        self.seen = replace(self.seen, now=now, open_since=self._open_since, ways=ways)
        if self.kind == "nat-instances" and now >= self._look_at:
            self._look()
            wish = decide(self.seen)
            self._carry_out(wish)
            self._look_at = self._clock.now() + self._until_next_look_s(wish)
            self._remember(self.seen.nats)  # last: after a disk that hung, what was seen is old (W1)

    def _try(self, now: float) -> bool | Unknown:
        before = self.seen.ways[self.seen.me]
        if now < self._try_at:
            return before
        if self._port.is_open():
            if self._failed:
                self._failed, self._open_since = 0, now
            self._try_at = now + TRY_S
            return True
        self._try_at = now + ROUND_S
        self._failed += 1
        return False if self._failed >= CLOSED_AFTER else before

    def _ways(self, mine: bool | Unknown) -> dict[str, bool | Unknown]:
        """An agent of an older version says nothing of its way."""
        ways = {self.seen.me: mine}
        for name, heard in self._peers.reports().items():
            told = heard.report.way_out if isinstance(heard, PeerReport) else ""
            ways[name] = told == "open" if told else Unknown("it does not say")
        return ways

    def _look(self) -> None:
        """Who does not get out still reads the notes: they tell people who repaired what."""
        before, where = self.seen, "looking at the way out of each zone"
        repairs = self._notes.read()
        found = self._port.look() if before.ways[before.me] is True else Unknown("this node does not get out")
        now = self._clock.now()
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
        where = "repairing the way out of a zone"
        try:
            unsure = self._lead(wish) if isinstance(wish, ReplaceRoute) else None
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

    def _lead(self, wish: ReplaceRoute) -> Unknown | None:
        """Note it, compare, change once, look again (W2, W3). Raises AgentError."""
        began, table = self._clock.now(), wish.table_id
        noted = self._notes.replace(table, replace(wish.repair, at=int(self._clock.wall())))
        if noted is not True:
            return _unsure(noted)
        killpoints.crash_point("repair-noted-before-route")
        stands = self._port.leads_to(table)
        if stands != wish.away_from or self._clock.now() >= began + TURN_S / 2:
            return _unsure(stands)  # somebody changed it, or it may be another's turn before this lands
        answer = self._port.lead(table, wish.to)
        stands = self._port.leads_to(table)
        if stands != wish.to:
            return answer or (
                stands if isinstance(stands, Unknown) else Unknown(f"{table} leads to {stands}")
            )
        self._journal.event("way-out-led", table=table, to=wish.to, because=wish.because)
        return None

    # What outlives this life of the agent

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
