"""Derive the gate's plan from the configuration. Separate from `wiring`, which takes a second to import."""

from __future__ import annotations

import pwd

from failover_agent.adapters.linux.gate_table import GatePlan
from failover_agent.config import Config
from failover_agent.errors import ConfigRefused


def postgres_uid(config: Config) -> int:
    """Raises ConfigRefused where PostgreSQL's user does not exist."""
    try:
        return pwd.getpwnam(config.postgres.user).pw_uid
    except KeyError as error:
        raise ConfigRefused(
            f"postgres.user = {config.postgres.user!r}: there is no such user",
            hint="Install PostgreSQL first.",
            object="postgres.user",
            value=config.postgres.user,
            expected="a user of this host",
        ) from error


def gate_plan(config: Config) -> GatePlan:
    """Raises ConfigRefused where PostgreSQL's user does not exist."""
    partners = config.partner.members if config.partner else ()
    sources = config.source.servers if config.source else ()
    nodes = (*config.members, *config.other_members, *partners)
    return GatePlan(
        port=config.postgres.port,
        replication_port=config.postgres.replication_port,
        members=(*(node.address for node in nodes), *(server.address for server in sources)),
        replication_uids=(0, postgres_uid(config)),
        vips=tuple(e.vip for e in config.endpoints),
    )
