"""The commands with which the operator demotes or promotes the source. Primacy has no access to its hosts."""

from __future__ import annotations

import shlex

from failover_agent.core.regions.partner import SLOT_OWNER
from failover_agent.core.regions.source import head
from failover_agent.core.replication.slots import slot_name
from primacy.common import quoting
from primacy.common.wait import poll
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.physical import fence
from primacy.node.migrate.physical.move import Move, answering
from primacy.node.migrate.physical.survey import Json

APPLICATION = "source"
REPLAY_S = 10.0
_START_IT: Json = {
    "on": "",
    "commands": [],
    "then": "Start the source's servers. If none becomes the primary, repeat this command for the next step.",
}


def demotion(move: Move, name: str) -> Json:
    """Return what makes the source, whose primary is `name`, a standby of this cluster's primary."""
    patroni, scope = move.patroni(name)
    hosts = ",".join(move.plan.members.values())
    port = move.plan.replication_port
    slot = slot_name(SLOT_OWNER)
    if patroni is not None:
        # Only with a slot does Patroni look for the primary among several hosts.
        options = f"--host {hosts} --port {port} --primary-slot-name {slot} --force"
        fields = {"host": hosts, "port": port, "primary_slot_name": slot}
        sets = " ".join(f"--set standby_cluster.{key}={value}" for key, value in fields.items())
        command = f"patronictl demote-cluster {shlex.quote(scope)} {options}"
        return {"on": "", "commands": [command], "then": _for_older_patroni(scope, sets)}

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


def _for_older_patroni(scope: str, sets: str) -> str:
    """Return the change of the configuration that is all that demote-cluster and promote-cluster make."""
    return f"Before Patroni 4.1, run this instead: patronictl edit-config {shlex.quote(scope)} --force {sets}"


def promotion(move: Move) -> Json | None:
    """Return what makes the source write again; None if it has a primary.

    Raises MigrationFailed if that would lose commits, as when the server that had them all has failed since.
    """
    handed_at = move.pairing().handed_at
    why = ""
    for _ in poll(REPLAY_S, 0.5):  # a server that has just started shows only what it has replayed
        servers = answering(move.servers())
        if any(one.is_primary for one in servers):
            return None
        leader = head(servers)
        if leader is None:
            return _START_IT

        others = (*servers, *answering(move.observe(*move.plan.members)))
        if not (why := fence.why_not_promotable(leader, others, handed_at)):
            return _promotion_of(move, leader.name)

    hint = (
        "A promotion would lose these commits. Start the source's server that has them, and repeat the"
        " command. If it is lost, stop the others for good, and run `primacy region takeover`."
    )
    raise MigrationFailed("NotReady", why, hint)


def _promotion_of(move: Move, name: str) -> Json:
    try:
        patroni, scope = move.patroni(name)
    except MigrationFailed:
        return _START_IT

    if patroni is not None:
        command = f"patronictl promote-cluster {shlex.quote(scope)} --force"
        then = _for_older_patroni(scope, "--set standby_cluster=null")
        return {"on": "", "commands": [command], "then": then}
    server = move.addresses[name]
    return {"on": server.host, "commands": [f'psql -p {server.port} -c "SELECT pg_promote()"']}
