"""Build the ports that reach the partner cluster, the witness, and a migration's source."""

from __future__ import annotations

from failover_agent.adapters.aws import client as aws
from failover_agent.adapters.aws.lease_store import DynamoLeaseStore, open_store
from failover_agent.adapters.http.peers import HttpPeers, client_context
from failover_agent.adapters.migration_source import MigrationSource
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.config import Config
from failover_agent.core.model import Member
from failover_agent.core.regions.partner import READ_S, REQUEST_S, qualified
from failover_agent.ports import Clock, witness


def partner_members(config: Config) -> tuple[Member, ...]:
    assert config.partner is not None
    counting = (m for m in config.partner.members if not m.replica)
    return tuple(
        Member(qualified(config.partner.cluster, m.name), m.address, m.az, m.instance_id) for m in counting
    )


def make_partner_peers(config: Config, clock: Clock) -> HttpPeers | None:
    """Reach the partner's agents, with threads that no vote or promise needs. They are never started."""
    if config.partner is None:
        return None
    context = client_context(config.tls.ca, config.tls.cert, config.tls.key)
    return HttpPeers(
        config.node,
        partner_members(config),
        port=config.peers.port,
        context=context,
        clock=clock,
        ask_s=READ_S,
        request_timeout_s=REQUEST_S,
    )


def open_source(
    config: Config, plan: PostgresPlan, credentials: aws.CredentialsAhead | None = None
) -> MigrationSource | None:
    """Reach a migration's source, with a client for DynamoDB that no renewal of the lease needs."""
    if config.source is None:
        return None
    table = config.store.model_dump()
    store = open_store(config.partition, **table, timeout_s=REQUEST_S, credentials=credentials)
    return MigrationSource(plan, config.source.system_identifier, store)


def open_witness(config: Config, credentials: aws.CredentialsAhead | None = None) -> DynamoLeaseStore | None:
    if config.partner is None or (table := config.partner.witness) is None:
        return None
    return open_store(
        witness.partition_key(config.cluster, config.partner.cluster),
        table=table.table,
        region=table.region,
        endpoint_url=table.endpoint_url,
        timeout_s=REQUEST_S,
        credentials=credentials,
    )
