"""The members and the PostgreSQL plan of a configuration, for the agent and for the node's other programs."""

from __future__ import annotations

from failover_agent.adapters.postgres import PostgresPlan
from failover_agent.config import Config, MemberPart, SourcePart
from failover_agent.core.model import Member
from failover_agent.core.regions.terms import parity_of


def member(part: MemberPart) -> Member:
    return Member(part.name, part.address, part.az, part.instance_id, part.replica)


def others(config: Config) -> tuple[Member, ...]:
    """Return the other members that count: no replica is among them (S11)."""
    return tuple(member(m) for m in config.counting if m.name != config.node)


def replicas(config: Config) -> tuple[Member, ...]:
    """Return the replicas, except this node."""
    return tuple(member(m) for m in config.members if m.replica and m.name != config.node)


def _partners(config: Config) -> dict[str, str]:
    if config.source:
        return {name: server.host for name, server in config.source.by_name().items()}
    return config.partner.addresses() if config.partner else {}


def _foreign(source: SourcePart) -> dict[str, str]:
    tls = f"sslmode={source.sslmode}"
    if source.sslrootcert:
        tls += f" sslrootcert={source.sslrootcert}"
    return {name: f"hostaddr={one.address} port={one.port} {tls}" for name, one in source.by_name().items()}


def postgres_plan(config: Config) -> PostgresPlan:
    part = config.postgres
    return PostgresPlan(
        node=config.node,
        version=part.version,
        bin_dir=part.bin_dir,
        data_dir=part.data_dir,
        config_file=part.config_file,
        agent_config_file=part.agent_config_file,
        user=part.user,
        socket_dir=part.socket_dir,
        port=part.port,
        replication_port=part.replication_port,
        members={m.name: m.address for m in config.counting},
        cluster=config.cluster,
        partners=_partners(config),
        foreign=_foreign(config.source) if config.source else {},
        timeline_parity=parity_of(config.cluster, config.partner_name) if config.partner_name else None,
        replicas=tuple(m.name for m in config.members if m.replica),
        tls_ca=config.tls.ca,
        client_cert=config.tls.replication_cert,
        replication_secret=config.secrets.replication,
        rewind_secret=config.secrets.rewind,
        run_dir=config.run_dir,
        state_dir=config.state_dir,
    )
