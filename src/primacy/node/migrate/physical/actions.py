"""The commands with which the operator demotes or promotes the source. Primacy has no access to its hosts."""

from __future__ import annotations

import contextlib
import shlex

from failover_agent.core.regions.partner import SLOT_OWNER
from failover_agent.core.regions.source import head
from failover_agent.core.replication.slots import slot_name
from primacy.common import quoting
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.physical.move import Move, answering
from primacy.node.migrate.physical.survey import Json

APPLICATION = "source"


def demotion(move: Move, name: str) -> Json:
    """Return what makes the source, whose primary is `name`, a standby of this cluster's primary."""
    patroni, scope = move.patroni(name)
    hosts = ",".join(move.plan.members.values())
    port = move.plan.replication_port
    slot = slot_name(SLOT_OWNER)
    if patroni is not None:
        # Only with a slot does Patroni look for the primary among several hosts.
        options = f"--host {hosts} --port {port} --primary-slot-name {slot} --force"
        return {"on": "", "commands": [f"patronictl demote-cluster {shlex.quote(scope)} {options}"]}

    with move.session(name) as connection:
        (data_dir,) = connection.execute("SHOW data_directory").fetchone() or ("",)
    login = f"user=replicator application_name={APPLICATION} sslmode=require target_session_attrs=read-write"
    conninfo = quoting.literal(f"host={hosts} port={port} {login}")
    psql = f"psql -p {move.addresses[name].port}"
    commands = [
        f'{psql} -c "ALTER SYSTEM SET primary_conninfo = {conninfo}"',
        f"{psql} -c \"ALTER SYSTEM SET primary_slot_name = '{slot}'\"",
        f"touch {shlex.quote(f'{data_dir}/standby.signal')}",
    ]
    then = "Then restart PostgreSQL there. To follow, it needs the password of replicator in ~/.pgpass."
    return {"on": move.addresses[name].host, "commands": commands, "then": then}


def promotion(move: Move) -> Json | None:
    """Return what makes the source write again; None if it has a primary."""
    servers = answering(move.servers())
    if any(one.is_primary for one in servers):
        return None

    if leader := head(servers):
        with contextlib.suppress(MigrationFailed):
            patroni, scope = move.patroni(leader.name)
            if patroni is not None:
                return {"on": "", "commands": [f"patronictl promote-cluster {shlex.quote(scope)} --force"]}
            server = move.addresses[leader.name]
            return {"on": server.host, "commands": [f'psql -p {server.port} -c "SELECT pg_promote()"']}
    then = "Start the source's servers. If none becomes the primary, repeat this command for the next step."
    return {"on": "", "commands": [], "then": then}
