"""Relay the holder's DynamoDB and EC2 calls through peers when it cannot reach AWS itself (P4, R1).

`RelayedStore` and `RelayedRoutes` wrap the real ports and try them first. `Relay` is the peer's side. It uses
only its own direct ports, so no call is relayed twice.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from functools import partial

from failover_agent.core.lease.promises import is_silence
from failover_agent.core.lease.relay import RouteChange, why_not_point, why_not_relay
from failover_agent.core.model import (
    Absent,
    LeaseItem,
    NodeReport,
    PeerReport,
    Refused,
    Unknown,
    Version,
    WriteOutcome,
)
from failover_agent.core.network.backoff import is_throttled
from failover_agent.core.network.endpoints import NOT_KNOWN
from failover_agent.core.snapshot import HeldLease
from failover_agent.errors import AgentError, PeerRefused, RenewedThroughPeer
from failover_agent.journal import Journal
from failover_agent.ports import Clock, LeaseStore, Peers, RouteTables
from primacy_base.common.threads import Workers

RENEWING = "reaching DynamoDB directly"


class RelayedStore:
    """A `ports.LeaseStore` that retries the holder's unanswered write once through each peer."""

    def __init__(self, own: LeaseStore, peers: Peers, workers: Workers, journal: Journal) -> None:
        self._own = own
        self._peers = peers
        self._workers = workers
        self._journal = journal
        self.through = ""  # the peer that relayed the last write; empty: none was needed

    def read(self) -> LeaseItem | Unknown | None:
        return self._own.read()

    def put_record(self, key: str, value: Mapping[str, str]) -> Unknown | None:
        return self._own.put_record(key, value)

    def replace_record(
        self, key: str, value: Mapping[str, str], *, before: Mapping[str, str] | None
    ) -> bool | Unknown:
        return self._own.replace_record(key, value, before=before)

    def records(self, prefix: str) -> Mapping[str, Mapping[str, str]] | Unknown:
        return self._own.records(prefix)

    def write(self, item: LeaseItem, *, only_if: Absent | Version) -> WriteOutcome:
        outcome = self._own.write(item, only_if=only_if)
        if not isinstance(outcome, Unknown):
            self._record_direct_write()
            return outcome
        if not is_silence(outcome):
            return outcome
        if isinstance(only_if, Absent) or only_if.epoch != item.epoch:
            return outcome  # a claim is never relayed

        relayed = self._through_peers(item, only_if, outcome)
        return outcome if relayed is None else relayed

    def _through_peers(self, item: LeaseItem, only_if: Version, own: Unknown) -> WriteOutcome | None:
        """Send the same write through all peers in parallel, as time is short. None: outcome unknown."""
        answers: dict[str, WriteOutcome] = {}
        older = _who(self._peers, lambda report: report.ready_slots is None)

        def ask(name: str) -> None:
            sent = item.but(have_all_wal=None) if name in older else item  # 0.4.0 refuses an unknown field
            answers[name] = self._peers.relay_write(name, sent, only_if)

        names = _who(self._peers, lambda report: report.reads_store)
        self._workers.all([partial(ask, name) for name in names])

        outcomes = {name: answers[name] for name in names if name in answers}
        for name, outcome in outcomes.items():
            if not isinstance(outcome, Unknown):
                self._record_relay(name, isinstance(outcome, Refused), own)
                return outcome

        # An error that DynamoDB itself gave shows that it is available, which rules out promises (P3).
        errors = (o for o in outcomes.values() if isinstance(o, Unknown) and not is_silence(o))
        return next(errors, None)

    def _record_relay(self, name: str, refused: bool, own: Unknown) -> None:
        if self.through != name and not refused:
            self.through = name
            self._journal.event("renewed-through", peer=name)
        self._journal.holders_problem(RENEWING, _renewed_through(name, own))

    def _record_direct_write(self) -> None:
        self.through = ""
        self._journal.resolved(RENEWING)


class RelayedRoutes:
    """A `ports.RouteTables` that retries an unanswered call once through each peer that reaches EC2.

    A throttled call is not relayed: the peers share the account's limit.
    """

    def __init__(
        self,
        own: RouteTables,
        peers: Peers,
        clock: Clock,
        held_lease: Callable[[], HeldLease | None],
        journal: Journal,
    ) -> None:
        self._own = own
        self._peers = peers
        self._clock = clock
        self._held_lease = held_lease
        self._journal = journal

    def table_ids(self) -> tuple[str, ...]:
        return self._own.table_ids()

    def read(self, vips: Collection[str]) -> Mapping[str, Mapping[str, str]] | Unknown:
        shown = self._own.read(vips)
        is_unanswered = isinstance(shown, Unknown) and not is_throttled(shown)
        if not is_unanswered or self._held_lease() is None:
            return shown

        for name in _who(self._peers, lambda report: report.reaches_ec2):
            answer = self._read_through(name, vips)
            if answer is not None:
                return answer
        return shown

    def _read_through(self, name: str, vips: Collection[str]) -> dict[str, Mapping[str, str]] | None:
        found: dict[str, Mapping[str, str]] = {}
        for vip in vips:
            answer = self._peers.relay_targets(name, vip)
            if isinstance(answer, Unknown):
                return None
            # The peer's configuration may lack a table that exists.
            found[vip] = {table: answer.get(table, NOT_KNOWN) for table in self.table_ids()}
        return found

    def zones(self) -> Mapping[str, str] | Unknown:
        return self._own.zones()

    def source_dest_check_on(self, interface_id: str) -> bool | Unknown:
        return self._own.source_dest_check_on(interface_id)

    def point(self, table_id: str, vip: str, interface_id: str) -> Unknown | None:
        answer = self._own.point(table_id, vip, interface_id)
        if answer is None or is_throttled(answer):
            return answer

        for name in _who(self._peers, lambda report: report.reaches_ec2):
            held_lease = self._held_lease()  # checked before each call: a former holder must not ask (R1)
            if held_lease is None:
                return answer
            within_s = held_lease.valid_until - self._clock.now()
            change = RouteChange(table_id, vip, interface_id, held_lease.epoch, within_s)
            if self._peers.relay_point(name, change) is None:
                self._journal.event("routed-through", peer=name, table=table_id)
                return None
        return answer


class Relay:
    """Makes calls on behalf of a peer, which is identified by the name in its certificate."""

    def __init__(self, store: LeaseStore, routes: RouteTables, vips: frozenset[str], clock: Clock) -> None:
        self._store = store
        self._routes = routes
        self._vips = vips
        self._clock = clock

    def write(self, asker: str, item: LeaseItem, only_if: Version) -> WriteOutcome:
        """Send the peer's conditional write once, unchanged (P4). Raises PeerRefused."""
        if why := why_not_relay(asker, item, only_if):
            raise PeerRefused(f"not relayed: {why}", hint="A node may only write its own lease.")
        return self._store.write(item, only_if=only_if)

    def targets(self, vip: str) -> Mapping[str, str] | Unknown:
        """Read the routes of `vip`. Raises PeerRefused."""
        self._check(vip)
        shown = self._routes.read([vip])
        return shown if isinstance(shown, Unknown) else shown[vip]

    def point(self, asker: str, change: RouteChange) -> Unknown | None:
        """Check the lease and the time limit, then change the route once. Raises AgentError."""
        began = self._clock.now()
        self._check(change.vip)

        item = self._store.read()
        waited_s = self._clock.now() - began
        lease_item = item if isinstance(item, LeaseItem) else None
        if why := why_not_point(asker, change, waited_s, lease_item):
            raise PeerRefused(f"route not changed: {why}", hint="The lease holder will update the route.")

        return self._routes.point(change.table_id, change.vip, change.interface_id)

    def _check(self, vip: str) -> None:
        if vip not in self._vips:
            raise PeerRefused(
                f"{vip} is not an endpoint of this cluster", hint="Run `primacy apply` on the controller."
            )


def _who(peers: Peers, reaches: Callable[[NodeReport], bool]) -> list[str]:
    reports = {name: h.report for name, h in sorted(peers.reports().items()) if isinstance(h, PeerReport)}
    return [name for name, report in reports.items() if reaches(report)]


def _renewed_through(name: str, own: Unknown) -> AgentError:
    why = own.cause.value if own.cause else "no answer"
    return RenewedThroughPeer.about(
        "this node's connection to DynamoDB",
        value=f"{why}; the lease is renewed through {name}",
        expected="a response from DynamoDB",
        hint="The primary keeps running. Check this node's path to DynamoDB: gateway endpoint, NAT instance,"
        " security groups, credentials.",
    )
