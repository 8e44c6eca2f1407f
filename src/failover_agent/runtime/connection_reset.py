"""Reset the stale connections of a failed node's clients (R2). No safety rule depends on this.

That node may be this one: the resets that it sent when it stopped serving are lost if it was cut off, and a
host that loses power sends none.

Other threads only say which node has failed. The primary's router sends every tickle ACK.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass

from failover_agent.core.facts.node import i_am_primary
from failover_agent.core.model import Endpoint, Member, Unknown
from failover_agent.core.network import connection_reset
from failover_agent.core.network.connection_reset import Connection, SynCopies
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError
from failover_agent.journal import Journal
from failover_agent.ports import Clients, StateFiles

LISTING = "listing client connections"
TICKLING = "resetting connections to a failed node"
COPYING = "telling the other nodes of new connections"
KEPT_S = 60.0  # a series, after it last began
STATE_FILE = "clients"  # in state_dir: it is for the next boot
SAVE_EVERY_S = 3.0
SAVING = "saving the list of client connections"


class NoClients:
    """Null `ports.Clients`, used where there is no TCP."""

    def connected(self, vips: frozenset[str]) -> list[Connection]:  # noqa: ARG002  # unused
        return []

    def copy_syns(self, plan: SynCopies) -> None: ...

    def opened_at(self, node: str) -> list[Connection]:  # noqa: ARG002  # unused
        return []

    def send_tickle_acks(self, connections: tuple[Connection, ...]) -> None: ...

    def server_at(self, address: str, port: int) -> str | Unknown:  # noqa: ARG002  # unused
        return ""


@dataclass(slots=True)
class _Series:
    connections: tuple[Connection, ...]
    due: list[float]
    kept_until: float  # for another change of its routes

    def repeat_by(self, moment: float) -> None:
        if not self.due or self.due[0] > moment:
            self.due.insert(0, moment)

    def is_at(self, vips: Collection[str]) -> bool:
        return any(one.vip in vips for one in self.connections)


class SavedClients:
    """Keeps the primary's own connections on disk, for the case that it is the primary again after a reboot.

    Threads: the primary's router calls `is_due`, and one worker at a time `save`.
    """

    def __init__(self, state_files: StateFiles, boot_id: str, journal: Journal) -> None:
        self._state_files = state_files
        self._boot_id = boot_id
        self._journal = journal
        self._next_at = 0.0

        saved: Mapping[str, object] = {}
        with suppress(AgentError):  # the agent must start without it
            saved = state_files.load(STATE_FILE) or {}
        lines = saved.get("connections")
        self._lines = tuple(map(str, lines)) if isinstance(lines, list) else ()
        self.of_earlier_boot = self._lines if saved.get("boot_id") != boot_id else ()

    def is_due(self, lines: tuple[str, ...], now: float) -> bool:
        return lines != self._lines and now >= self._next_at

    def save(self, lines: tuple[str, ...], now: float) -> None:
        self._next_at = now + SAVE_EVERY_S
        try:
            self._state_files.save(STATE_FILE, {"boot_id": self._boot_id, "connections": list(lines)})
        except AgentError as error:
            self._journal.problem(SAVING, error)
            return
        self._lines = lines
        self._journal.resolved(SAVING)


class ConnectionReset:
    """Remembers the nodes' client connections, and resets them once their node has failed.

    Threads: the loop calls `update`, the endpoint router `mark_failed`, the peer listener `reported`, and
    workers `record_route_change`. The primary's router calls the rest, and alone uses `_series`. There is no
    lock: the others hand over through single assignments and the queues `_failed` and `_changed`.
    """

    def __init__(
        self,
        clients: Clients,
        me: Member,
        others: tuple[Member, ...],
        endpoints: tuple[Endpoint, ...],
        journal: Journal,
        wake_peer: Callable[[str], None],
    ) -> None:
        self.own: tuple[str, ...] = ()  # this node's connections, while it serves as the primary
        self.unrouted_readers: frozenset[str] = frozenset()  # addresses whose routes stay on a failed node
        self._me = me.name
        self._clients = clients
        self._journal = journal
        self._wake_peer = wake_peer
        self._addresses = {member.name: member.address for member in others}
        self._vips = frozenset(e.vip for e in endpoints)
        self._writers = frozenset(e.vip for e in endpoints if e.leads_to == "primary")
        self._copies = SynCopies(me.address, tuple(self._addresses.values()), tuple(sorted(self._vips)))
        self._reported: dict[str, tuple[str, ...]] = {}  # each node's connections, as it last reported them
        # The same for each node that has served since this one did. Its successor may never have had a route.
        self._primaries: dict[str, tuple[str, ...]] = {}
        self._failed: deque[tuple[str, frozenset[str]]] = deque()  # a node, and addresses that have left it
        self._changed: deque[str] = deque()  # addresses whose routes were set
        self._series: list[_Series] = []

    def reported(self) -> tuple[str, ...]:
        """Return the client connections for this node's report."""
        try:
            found = self._clients.connected(self._vips)
        except AgentError as error:
            self._journal.problem(LISTING, error)
            return ()
        self._journal.resolved(LISTING)
        return connection_reset.encode(found)

    def update(self, seen: Snapshot) -> None:
        for report in (peer.report for peer in seen.peer_reports):
            self._reported[report.name] = report.clients
            if report.serving and seen.held_lease is None:
                self._primaries = self._primaries | {report.name: report.clients}

        # The rule `fence` is about to destroy the connections. A switchover should not wait for the list.
        is_fenced = seen.held_lease is None
        if i_am_primary(seen) and (seen.serving_epoch or is_fenced) and seen.switchover_request is None:
            self.own = self.reported()
        if self.own and not seen.serving_epoch:
            self.record_own_lost(self.own)
            self.own = ()

    def record_own_lost(self, lines: tuple[str, ...]) -> None:
        """Record connections that this node had as the primary, to reset them when it serves again."""
        self._primaries = self._primaries | {self._me: lines}

    def share_new_connections(self) -> None:
        """Have the kernels tell each other of connections that are newer than any report."""
        try:
            self._clients.copy_syns(self._copies)
            self._journal.resolved(COPYING)
        except AgentError as error:
            self._journal.problem(COPYING, error)

    def mark_failed(self, node: str, vips: frozenset[str]) -> None:
        """Record that the sessions of `node` at these reader or pool addresses are over (R3)."""
        self._failed.append((node, vips))

    def record_route_change(self, vip: str) -> None:
        """Record that EC2 has accepted a route of `vip`. Before a repair, the ACKs were sent in vain."""
        self._changed.append(vip)

    def round(self, epoch: int, now: float, *, is_routed: bool) -> None:
        """Send the tickle ACKs that are due, while this node serves in `epoch`; 0: it does not.

        `is_routed`: every route of the writer's addresses points here. Until then, a client's answer arrives
        only if another node passes it on, which that may begin to do at any time.
        """
        self._repeat_after_route_changes(now)
        if not epoch:
            return

        primaries = self._primaries
        self._primaries = {}
        for node, lines in primaries.items():
            self._begin(node, lines, self._vips if node == self._me else self._writers, epoch, now)

        while self._failed:
            node, vips = self._failed.popleft()
            had_connections = self._begin(node, self._reported.get(node, ()), vips, epoch, now)
            if had_connections:
                for name in self._addresses.keys() - {node}:  # they still pass packets on to it
                    self._wake_peer(name)

        unrouted = self.unrouted_readers if is_routed else self.unrouted_readers | self._writers
        for series in self._series:
            if series.due and series.due[0] <= now:
                series.due = [moment for moment in series.due if moment > now]
                self._reset_connections(series.connections)
            if unrouted and series.is_at(unrouted):
                series.repeat_by(now + connection_reset.UNROUTED_EVERY_S)
                series.kept_until = now + KEPT_S
        self._series = [series for series in self._series if now < series.kept_until]

    def _repeat_after_route_changes(self, now: float) -> None:
        vips = set()
        while self._changed:
            vips.add(self._changed.popleft())

        for series in self._series:
            if vips and series.is_at(vips):
                series.due = [now + s for s in connection_reset.AFTER_S]
                series.kept_until = now + KEPT_S

    def _begin(self, node: str, lines: tuple[str, ...], vips: frozenset[str], epoch: int, now: float) -> bool:
        """Send the first tickle ACKs for one node's connections. False if it had none."""
        found = set(connection_reset.understood(lines, vips))
        self._start(found, now)  # first: listing the others takes a moment

        newest = self._opened_at(node, vips)
        self._start(newest - found, now)
        found |= newest

        if found:
            self._journal.event("clients-tickled", count=len(found), epoch=epoch, of=node)
        return bool(found)

    def _opened_at(self, node: str, vips: frozenset[str]) -> set[Connection]:
        """Return the connections that another node's kernel has announced."""
        if node == self._me:
            return set()
        try:
            return {one for one in self._clients.opened_at(self._addresses[node]) if one.vip in vips}
        except AgentError as error:
            self._journal.problem(COPYING, error)
            return set()

    def _start(self, connections: set[Connection], now: float) -> None:
        if connections:
            due = [now + s for s in connection_reset.AFTER_S[1:]]
            series = _Series(tuple(sorted(connections)), due, now + KEPT_S)
            self._series.append(series)
            self._reset_connections(series.connections)

    def _reset_connections(self, connections: tuple[Connection, ...]) -> None:
        try:
            self._clients.send_tickle_acks(connections)
            self._journal.resolved(TICKLING)
        except AgentError as error:
            self._journal.problem(TICKLING, error)

    def due_at(self) -> float | None:
        return min((series.due[0] for series in self._series if series.due), default=None)
