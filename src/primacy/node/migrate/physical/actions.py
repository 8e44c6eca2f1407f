"""The commands with which the operator demotes or promotes the source. Primacy has no access to its hosts."""

from __future__ import annotations

import shlex

from failover_agent.core.regions.partner import SLOT_OWNER
from failover_agent.core.regions.source import SourceServer, head
from failover_agent.core.replication.slots import slot_name
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.physical import fence, logical_slots, patroni
from primacy.node.migrate.physical.logical_slots import LogicalSlot
from primacy.node.migrate.physical.move import Move, answering
from primacy.node.migrate.physical.survey import Json
from primacy_base.common import quoting
from primacy_base.common.wait import poll

APPLICATION = "source"
REPLAY_S = 10.0
_START_IT: Json = {
    "on": "",
    "commands": [],
    "then": "Start the source's servers. If none becomes the primary, repeat this command for the next step.",
}
_SLOTS_NEXT = "Once it has a primary, repeat this command, which prints how Patroni gets its slots back."
_HAS_SIGNAL = "SELECT (pg_stat_file('standby.signal', true)).size IS NOT NULL"


def demotion(move: Move, name: str) -> Json:
    """Return what makes the source, whose primary is `name`, a standby of this cluster's primary."""
    config, scope = move.patroni(name)
    hosts = ",".join(move.plan.members.values())
    port = move.plan.replication_port
    slot = slot_name(SLOT_OWNER)
    signal = f"touch {shlex.quote(f'{_data_dir(move, name)}/standby.signal')}"
    if config is not None:
        # Only with a slot does Patroni look for the primary among several hosts.
        options = f"--host {hosts} --port {port} --primary-slot-name {slot} --force"
        fields = {"host": hosts, "port": port, "primary_slot_name": slot}
        # Left to itself, an older Patroni demotes by an immediate shutdown, which loses unflushed commits.
        older = [
            f"patronictl pause {shlex.quote(scope)} --wait",
            patroni.edit_config(scope, {f"standby_cluster.{key}": value for key, value in fields.items()}),
            signal,
            f"patronictl restart {shlex.quote(scope)} --role primary --force",
            f"patronictl resume {shlex.quote(scope)}",
        ]
        return {
            "on": "",
            "commands": [f"patronictl demote-cluster {shlex.quote(scope)} {options}"],
            "before_4_1": {"on": move.addresses[name].host, "commands": older},
        }

    login = f"user=replicator application_name={APPLICATION} sslmode=require target_session_attrs=read-write"
    conninfo = quoting.literal(f"host={hosts} port={port} {login}")
    psql = f"psql -p {move.addresses[name].port}"
    commands = [
        f'{psql} -c "ALTER SYSTEM SET primary_conninfo = {conninfo}"',
        f"{psql} -c \"ALTER SYSTEM SET primary_slot_name = '{slot}'\"",
        signal,
    ]
    then = "Then restart PostgreSQL there. To follow, it needs the password of replicator in ~/.pgpass."
    return {"on": move.addresses[name].host, "commands": commands, "then": then}


def _data_dir(move: Move, name: str) -> str:
    with move.session(name) as connection:
        (data_dir,) = connection.execute("SHOW data_directory").fetchone() or ("",)
    return str(data_dir)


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
            has_followed = handed_at is not None and handed_at.timeline == leader.end.timeline
            try:
                return _promotion_of(move, leader, has_followed=has_followed)
            except MigrationFailed:
                return _START_IT

    hint = (
        "A promotion would lose these commits. Start the source's server that has them, and repeat the"
        " command. If it is lost, stop the others for good, and run `primacy region takeover`."
    )
    raise MigrationFailed("NotReady", why, hint)


def _promotion_of(move: Move, leader: SourceServer, *, has_followed: bool) -> Json:
    """After a canceled switch, the source has not followed, so its own logical slots are current."""
    config, scope = move.patroni(leader.name)
    server = move.addresses[leader.name]
    permanent = patroni.permanent_slots(config or {})
    slots, lost = _returning_slots(move, leader) if has_followed else ([], {})
    present = {*logical_slots.names_on(move, leader.name), *(slot.name for slot in slots)}
    lost = dict.fromkeys(permanent.keys() - present, "this cluster does not have it") | lost

    directory = f"{_data_dir(move, leader.name)}/pg_replslot"
    copies = [_copy(slot.without_failover() if slot.name in permanent else slot, directory) for slot in slots]
    notes = list(logical_slots.lost(lost))
    if config is None:
        promote = f'psql -p {server.port} -c "SELECT pg_promote()"'
        if copies:
            then = f"Then restart PostgreSQL there, which loads these slots, and only then run: {promote}"
            return {"on": server.host, "commands": copies, "then": then, "notes": notes}
        return {"on": server.host, "commands": [promote], "notes": notes}

    # The slots are declared only afterwards. If one had not been loaded, Patroni would create it too late.
    promoting = patroni.edit_config(scope, {"standby_cluster": None})
    resume = [f"patronictl resume {shlex.quote(scope)}"] if config.get("pause") else []
    then = _SLOTS_NEXT if copies or patroni.resume_slots(config, present) else ""
    if not copies:
        return {"on": "", "commands": [promoting, *resume], "then": then, "notes": notes}

    releasing = patroni.release_slots(config, present)
    commands = [
        *([patroni.edit_config(scope, releasing)] if releasing else []),
        *copies,
        f"patronictl restart {shlex.quote(scope)} --role standby-leader --force",
        promoting,
        *resume,
    ]
    return {"on": server.host, "commands": commands, "then": then, "notes": notes}


def _returning_slots(move: Move, leader: SourceServer) -> tuple[list[LogicalSlot], dict[str, str]]:
    """Return this cluster's slots that the source can take, and why it cannot take the others."""
    logical_slots.drop_on_source(move, move.addresses)
    kept = logical_slots.names_on(move, leader.name)
    slots = [slot for slot in logical_slots.saved(move, leader.end.timeline) if slot.name not in kept]
    lost = logical_slots.unfit(move, slots, leader)
    return [slot for slot in slots if slot.name not in lost], lost


def _copy(slot: LogicalSlot, directory: str) -> str:
    """PostgreSQL does not start with a slot's directory that lacks its file, unless it is named *.tmp."""
    place = shlex.quote(f"{directory}/{slot.name}")
    write = f"echo {slot.as_base64()} | base64 -d >{place}.tmp/state"
    return f"mkdir -p {place}.tmp && {write} && mv -T {place}.tmp {place}"


def undo_demotion(move: Move, primary: str) -> list[str]:
    """Return the lines that undo a demotion that has only begun. A restart or a resume would complete it."""
    config, scope = move.patroni(primary)
    with move.session(primary) as connection:
        has_signal = connection.execute(_HAS_SIGNAL).fetchone() == (True,)

    commands = [f"rm {shlex.quote(f'{_data_dir(move, primary)}/standby.signal')}"] if has_signal else []
    if config and config.get("standby_cluster"):
        commands.append(patroni.edit_config(scope, {"standby_cluster": None}))
    if config and config.get("pause"):
        commands.append(f"patronictl resume {shlex.quote(scope)}")

    heading = f"Keep {move.addresses[primary].host} the primary. Run there, as its user postgres:"
    return [heading, *(f"  {command}" for command in commands)] if commands else []


def cleanup(move: Move) -> list[str]:
    """Return the lines that undo what a switch has left on a source that has its primary."""
    lines = []
    for name in move.primaries():
        lines += undo_demotion(move, name)
        config, scope = move.patroni(name)
        if changes := patroni.resume_slots(config or {}, logical_slots.names_on(move, name)):
            lines += [
                "Let Patroni manage its logical slots again:",
                f"  {patroni.edit_config(scope, changes)}",
            ]
    return lines
