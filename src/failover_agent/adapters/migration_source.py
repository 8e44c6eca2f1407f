"""Answers for the source of a physical migration, from DynamoDB and from SQL on its servers (X10)."""

from __future__ import annotations

from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor

import psycopg

from failover_agent.adapters.bounded import CallTimedOut, TimeoutPool
from failover_agent.adapters.postgres.access import foreign
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.model import Fork, Unknown
from failover_agent.core.regions import source
from failover_agent.core.regions.partner import REQUEST_S, PartnerAnswer
from failover_agent.core.regions.source import Handover, SourceServer
from failover_agent.errors import AgentError
from failover_agent.ports import LeaseStore


def read_handover(store: LeaseStore) -> Handover | Unknown | None:
    """Read consistently. None: there is no such record."""
    records = store.records(source.KEY)
    if isinstance(records, Unknown):
        return records
    try:
        return Handover.of(records[source.KEY]) if source.KEY in records else None
    except (KeyError, ValueError):
        return Unknown(f"the item {source.KEY} cannot be read: {dict(records[source.KEY])}")


class MigrationSource:
    """Every call returns in time, whatever the servers do."""

    def __init__(self, plan: PostgresPlan, system_identifier: str, store: LeaseStore) -> None:
        self._plan = plan
        self._system_identifier = system_identifier
        self._store = store
        # One for each server, so that one that hangs leaves the others their threads.
        self._pools = {name: TimeoutPool("source", most=4) for name in (*plan.foreign, *plan.members)}

    def answer(self) -> PartnerAnswer | Unknown:
        """Return what a partner would answer. That needs no server, so neither does the write permission."""
        item = self._store.read()
        if isinstance(item, Unknown):
            return item
        handover = read_handover(self._store)
        if isinstance(handover, Unknown):
            return handover
        if handover and handover.state == "aborted":
            return Unknown("the migration was aborted")

        needs = None
        if item and item.is_paired and item.holder and item.holder.name == self._plan.node:
            needs = Fork(item.timeline, item.lsn)
        found = self.observe(self._plan.foreign, needs).values()
        servers = [one for one in found if isinstance(one, SourceServer)]
        return source.answer(self._plan.cluster, self._system_identifier, item, handover, servers)

    def observe(self, names: Iterable[str], needs: Fork | None = None) -> dict[str, SourceServer | Unknown]:
        """Ask these servers or members at once. With `needs`, their slot retains the WAL from there."""
        wanted = list(names)
        with ThreadPoolExecutor(len(wanted)) as threads:
            return dict(
                zip(wanted, threads.map(lambda name: self._in_time(name, needs), wanted), strict=True)
            )

    def _in_time(self, name: str, needs: Fork | None) -> SourceServer | Unknown:
        try:
            return self._pools[name].call(lambda: self._observe(name, needs), REQUEST_S)
        except (psycopg.Error, AgentError, CallTimedOut, ValueError) as error:  # the last: a damaged history
            return Unknown(" ".join(str(error.args[0]).split()))

    def _observe(self, name: str, needs: Fork | None) -> SourceServer | Unknown:
        with foreign.connected(self._plan, name) as connection:
            found = foreign.observe(self._plan, name, connection)
            if found.server.system_identifier != self._system_identifier:
                return Unknown(f"it has another system identifier, {found.server.system_identifier}")
            if needs:  # a position on another timeline may lie beyond a fork, to which a rewind must go back
                foreign.keep_slot(connection, needs.lsn if needs.timeline == found.server.timeline else 0)
            return found
