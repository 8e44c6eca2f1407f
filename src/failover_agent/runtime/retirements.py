"""Keep retired instances apart from the nodes that replaced them (L9).

An old instance has its successor's name and a valid certificate, and may not know that it is retired. This
node's configuration names either of the two, depending on whether a playbook has updated it yet:

- the old one: the member counts as unreachable, and its requests are refused;
- the new one: only its address may use the name, and a stream that the old one has kept is terminated.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping

from failover_agent.core.failover.seals import Seal, Sealed
from failover_agent.core.lease.promises import Promise
from failover_agent.core.lease.relay import RouteChange
from failover_agent.core.model import (
    LeaseItem,
    Member,
    NodeReport,
    PeerReport,
    Retired,
    ServerState,
    Unknown,
    Version,
    WriteOutcome,
)
from failover_agent.core.requests import OperatorRequest
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError
from failover_agent.journal import Journal
from failover_agent.ports import Peers, Postgres
from primacy_base.common.threads import Workers

WHERE = "terminating the streams of retired instances"


class Retirements:
    """Knows the lease's retired instances, and terminates their replication connections.

    The loop calls `learn` and `round`, which starts one worker at a time. Any thread may call the queries.
    There is no lock: each field is replaced as a whole.
    """

    def __init__(
        self, members: Iterable[Member], postgres: Postgres, workers: Workers, journal: Journal
    ) -> None:
        self._members = {member.name: member for member in members}
        self._postgres = postgres
        self._workers = workers
        self._journal = journal
        self._retired: tuple[Retired, ...] = ()
        self._checked: frozenset[str] = frozenset()  # names under which no other host streams from here
        self._is_checking = False

    def learn(self, item: LeaseItem) -> None:
        self._retired = item.retired

    def is_retired(self, name: str) -> bool:
        """True if the instance that this node's configuration has for `name` is retired."""
        if not self._retired or name not in self._members:
            return False
        return Retired(name, self._members[name].instance_id) in self._retired

    def admits(self, name: str, address: str) -> bool:
        """True unless a request from `address`, with the certificate of `name`, may be an old instance's."""
        if name not in self._replaced():
            return True
        return not self.is_retired(name) and address == self._members[name].address

    def may_have_old_stream(self, name: str) -> bool:
        """True if a retired instance may be streaming from this node as `name`."""
        return self.is_retired(name) or name in self._replaced() - self._checked

    def _replaced(self) -> frozenset[str]:
        return frozenset(old.name for old in self._retired if old.name in self._members)

    def round(self, seen: Snapshot) -> None:
        """Look for old streams until none is found. They cannot return: the gate admits only members (G2)."""
        names = self._replaced() - self._checked
        is_running = seen.state() in (ServerState.PRIMARY, ServerState.STANDBY)
        if names and is_running and not self._is_checking:
            self._is_checking = True
            self._workers.start("old-streams", lambda: self._end_old_streams(names))

    def _end_old_streams(self, names: frozenset[str]) -> None:
        addresses = {name: self._members[name].address for name in names}
        try:
            if count := self._postgres.end_other_streams(addresses):
                self._journal.event("old-streams-ended", count=count)
            else:
                self._checked |= names
            self._journal.resolved(WHERE)
        except AgentError as error:
            self._journal.problem(WHERE, error)
        finally:
            self._is_checking = False


class PeersWithoutRetired:
    """Implements `ports.Peers`. A member whose instance is retired counts as unreachable.

    Its acknowledgements of the holder (F6) are harmless. They count only while the lease lists its
    data in the sync set, or it as an early claimant, and the new node can claim by neither (S5, P1).
    """

    def __init__(self, peers: Peers, retirements: Retirements) -> None:
        self._peers = peers
        self._retirements = retirements

    def _refusal(self, name: str) -> Unknown | None:
        if self._retirements.is_retired(name):
            return Unknown(f"{name}: its instance is retired; `primacy replace {name}` builds the new one")
        return None

    def reports(self) -> Mapping[str, PeerReport | Unknown]:
        return {name: self._refusal(name) or report for name, report in self._peers.reports().items()}

    def refusing(self) -> frozenset[str]:
        return frozenset(name for name in self._peers.refusing() if not self._refusal(name))

    def ask(self, name: str) -> PeerReport | Unknown:
        return self._refusal(name) or self._peers.ask(name)

    def ask_rejoin(self, name: str) -> bool | Unknown:
        return self._refusal(name) or self._peers.ask_rejoin(name)

    def ask_vote(self, name: str, seal: Seal) -> str | Unknown:
        return self._refusal(name) or self._peers.ask_vote(name, seal)

    def ask_seal(self, name: str, seal: Seal) -> Sealed | Unknown:
        return self._refusal(name) or self._peers.ask_seal(name, seal)

    def ask_promise(self, name: str, promise: Promise) -> str | Unknown:
        return self._refusal(name) or self._peers.ask_promise(name, promise)

    def relay_write(self, name: str, item: LeaseItem, only_if: Version) -> WriteOutcome:
        return self._refusal(name) or self._peers.relay_write(name, item, only_if)

    def relay_targets(self, name: str, vip: str) -> Mapping[str, str] | Unknown:
        return self._refusal(name) or self._peers.relay_targets(name, vip)

    def relay_point(self, name: str, change: RouteChange) -> Unknown | None:
        return self._refusal(name) or self._peers.relay_point(name, change)

    def forward(
        self, name: str, request: OperatorRequest, within_s: float, *, again: bool
    ) -> Mapping[str, object] | Unknown:
        return self._refusal(name) or self._peers.forward(name, request, within_s, again=again)

    def announce_epoch(self, epoch: Callable[[], int], on_ack: Callable[[NodeReport, float], None]) -> None:
        self._peers.announce_epoch(epoch, on_ack)

    def wake(self, name: str) -> None:
        self._peers.wake(name)

    def ask_every(self, seconds: float) -> None:
        self._peers.ask_every(seconds)
