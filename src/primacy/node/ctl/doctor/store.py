"""DynamoDB checks: the table, permissions, the lease, and this node's data compared with the lease."""

from __future__ import annotations

import threading
from typing import TypeVar

from failover_agent.adapters.aws.clock_skew import SERVER_CLOCK
from failover_agent.adapters.aws.lease_store import DynamoLeaseStore
from failover_agent.adapters.linux.state_files import TokenFile
from failover_agent.config import Config
from failover_agent.core.model import LeaseItem, ServerState, Unknown
from failover_agent.core.monitoring import diagnostics
from failover_agent.core.monitoring.diagnostics import Errors
from failover_agent.errors import AgentError, StoreUnreachable
from failover_agent.plans import member
from primacy.node.ctl.doctor.checks import Finding
from primacy.node.ctl.doctor.cloud import API_TIMEOUT_S, client, every
from primacy.node.ctl.doctor.host import RUNS, Host
from primacy.node.ctl.doctor.inspect_aws import prove_may_write
from primacy.node.ctl.doctor.unprotected_commits import outside

T = TypeVar("T")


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
        self._lock = threading.Lock()
        self._seen: LeaseItem | Unknown | None = Unknown("not asked yet")

    def reached(self) -> Finding:
        """Check that DynamoDB responds, and that the table exists and is a Primacy lease table."""
        self._read()
        return Finding(f"table {self._config.store.table} in {self._config.store.region} answers")

    def rights(self) -> Finding:
        errors = every((self._may_query, self._may_write))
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
        told = f"mode {item.mode}; {found.unlogged} unlogged and {found.temporary} temporary relations"
        if found.not_seen:
            told += f"; not looked into: {', '.join(found.not_seen)}"
        return Finding(told, diagnostics.unprotected_commits(item.mode, found.settings))

    def clock_ahead_s(self) -> float:
        """Return how far DynamoDB's clock is ahead of this node's. Raises AgentError."""
        self._read()
        return SERVER_CLOCK.heard_s or 0.0

    def item_or_none(self) -> LeaseItem | None:
        try:
            return self._read()
        except AgentError:  # the `store` check reports it
            return None

    def _read(self) -> LeaseItem | None:
        """Read the lease, once for all checks. Raises AgentError."""
        with self._lock:
            if isinstance(self._seen, Unknown):
                self._seen = self._store.read()
            return _known(self._seen)

    def _may_query(self) -> Errors:
        _known(self._store.notes("member#"))
        return ()

    def _may_write(self) -> Errors:
        prove_may_write(self._client, self._config.store.table, self._config.partition)
        return ()


def _known(answer: T | Unknown) -> T:
    """Return the answer, or raise the error behind an Unknown."""
    if isinstance(answer, Unknown):
        raise answer.cause or StoreUnreachable.about(
            "the lease item",
            value=answer.why,
            expected="a format that this agent can read",
            hint="If a newer agent wrote it, run playbooks/upgrade_agent.yml.",
        )
    return answer
