"""DynamoDB checks: the table, permissions, the lease, and this node's data compared with the lease."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TypeVar

from failover_agent.adapters.aws.clock_skew import SERVER_CLOCK
from failover_agent.adapters.aws.lease_store import DynamoLeaseStore
from failover_agent.adapters.linux.state_files import TokenFile
from failover_agent.config import Config
from failover_agent.core.model import LeaseItem, ServerState, Unknown
from failover_agent.core.monitoring import diagnostics
from failover_agent.errors import AgentError, StoreSlow, StoreUnreachable
from failover_agent.plans import member
from primacy.node.ctl.doctor.checks import Finding, attempt, errors_among, once
from primacy.node.ctl.doctor.cloud import API_TIMEOUT_S, client
from primacy.node.ctl.doctor.host import RUNS, Host
from primacy.node.ctl.doctor.inspect_aws import prove_may_write
from primacy.node.ctl.doctor.unprotected_commits import outside
from primacy.node.monitor.alerts.service import SLOW_STORE_S

T = TypeVar("T")

TIMED_READS = 4


class Store:
    def __init__(self, config: Config, host: Host) -> None:
        self._config = config
        self._host = host
        self._client = client("dynamodb", config.store.region, config.store.endpoint_url)
        self._store = DynamoLeaseStore(
            self._client,
            table=config.store.table,
            cluster=config.partition,
            request_timeout_s=API_TIMEOUT_S,
        )
        self._read = once(lambda: _answered(self._store.read()))

    def reached(self) -> Finding:
        """Check that DynamoDB responds promptly, and that the table exists and is a Primacy lease table."""
        self._read()
        table = f"table {self._config.store.table} in {self._config.store.region}"
        limit_s = min(SLOW_STORE_S, self._config.timing().request_timeout_s)
        return Finding(f"{table} answers", slowness(table, self._store.read, limit_s))

    def permissions(self) -> Finding:
        query = attempt(lambda: _answered(self._store.records("member#")))
        write = attempt(prove_may_write, self._client, self._config.store.table, self._config.partition)
        errors = errors_among((query, write))
        return Finding("dynamodb:GetItem, PutItem, Query" if not errors else "", errors)

    def lease(self) -> Finding:
        item = self._read()
        fresh = self._host.has_no_data() and TokenFile(self._config.secrets.bootstrap_token).present()
        errors = diagnostics.lease_present(self._config.partition, item, fresh)
        if item is None:
            return Finding("no lease yet: a new cluster" if not errors else "", errors)
        holder = item.holder.name if item.holder else "nobody"
        found = f"held by {holder}, epoch {item.epoch}, system {item.system_identifier or 'not made yet'}"
        found += "" if item.clients else f"; generation {self._config.generation} does not have the clients"
        found += f"; {item.pairing.state} in term {item.pairing.term}" if item.pairing else ""
        members = [member(part) for part in self._config.members]
        return Finding(found, (*errors, *diagnostics.holder_is_ours(item, members)))

    def data_directory(self) -> Finding:
        """Check that the data directory is absent, or is complete and has the lease's system identifier."""
        where = str(self._config.postgres.data_dir)
        server = self._host.server()
        if server.state is ServerState.ABSENT:
            return Finding(f"{where}: none, this node will clone")
        found = (
            f"{where}: system {server.system_identifier}, timeline {server.timeline}, {server.state.value}"
        )
        return Finding(found, diagnostics.data_is_ours(where, server.system_identifier, self.item_or_none()))

    def promise(self) -> Finding:
        """Report the commits and tables that a failover can lose even in a synchronous mode (S8)."""
        item = self.item_or_none()
        if item is None or item.mode == "async":
            return Finding("mode async: no commit waits for a standby" if item is not None else "no lease")
        if self._host.server().state not in RUNS:
            return Finding("PostgreSQL does not run here")
        found = outside(self._host.plan)
        summary = f"mode {item.mode}; {found.unlogged} unlogged and {found.temporary} temporary relations"
        if found.not_seen:
            summary += f"; not looked into: {', '.join(found.not_seen)}"
        return Finding(summary, diagnostics.unprotected_commits(item.mode, found.settings))

    def clock_ahead_s(self) -> float:
        """Return how far DynamoDB's clock is ahead of this node's. Raises AgentError."""
        self._read()
        return SERVER_CLOCK.measured_offset_s or 0.0

    def item_or_none(self) -> LeaseItem | None:
        item = attempt(self._read)
        return None if isinstance(item, AgentError) else item  # the `store` check reports an error


def slowness(
    table: str, read: Callable[[], object], limit_s: float, now: Callable[[], float] = time.monotonic
) -> tuple[AgentError, ...]:
    """Report a store whose every read is slow. One proves nothing: other checks compete for the CPU."""
    times_s = []
    for _ in range(TIMED_READS):
        began = now()
        read()
        times_s.append(now() - began)
        if times_s[-1] <= limit_s:
            return ()

    value = f"the fastest of {TIMED_READS} reads took {min(times_s):.2f} s"
    return (StoreSlow.about(table, value=value, expected=f"at most {limit_s:g} s", hint=StoreSlow.remedy),)


def _answered(answer: T | Unknown) -> T:
    """Return the answer, or raise the error behind an Unknown."""
    if isinstance(answer, Unknown):
        raise answer.cause or StoreUnreachable.about(
            "the lease item",
            value=answer.why,
            expected="a format that this agent can read",
            hint="If a newer agent wrote it, run `primacy upgrade-agent`.",
        )
    return answer
