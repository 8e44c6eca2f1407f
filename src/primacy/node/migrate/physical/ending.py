"""`finish` and `abort` of a physical migration. Both can be repeated."""

from __future__ import annotations

import contextlib

import psycopg

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.access.foreign import SLOT
from failover_agent.adapters.postgres.plan import MOVER
from failover_agent.config import Config
from failover_agent.errors import AgentError
from failover_agent.killpoints import crash_point
from failover_agent.plans import postgres_plan
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.physical import actions, first_backup, indexes, logical_slots, switch
from primacy.node.migrate.physical.move import Move
from primacy.node.migrate.physical.survey import Json
from primacy.node.upgrade.findings import one_line

_END_STREAMS = (
    "SELECT pg_terminate_backend(pid) FROM pg_stat_replication WHERE client_addr <<= ANY (%s::inet[])"
)


def finish(move: Move, *, is_dry_run: bool = False) -> Json:
    """End the pair on the primary. The source stays a standby, which keeps it from writing."""
    own = move.pairing()
    if own.is_attached:
        if own.state != "writer":
            hint = "Run `primacy migrate switch` first, or end the migration there with `abort`."
            raise MigrationFailed("Refused", "the clients are on the source", hint)
        if primaries := move.primaries():
            hint = "It may have commits that this cluster lacks. See `primacy explain SourcePromoted`."
            raise MigrationFailed("Refused", f"{primaries[0]} is a primary too", hint)
        if first_backup.is_awaited(move):
            hint = "It begins by itself. Repeat this when `primacy backup status` shows it."
            raise MigrationFailed("NotReady", "this cluster has no backup since the switch", hint)
    indexes.require_checked(move.control.cluster())
    if is_dry_run:
        return {}

    move.control.order("region", step="detach", as_writer=True)
    crash_point("move-detached")
    _drop_slots(move)  # the source is about to be shut down, so a slot that stays does no harm
    with move.session(move.config.node) as connection:
        indexes.forget_source(connection)
        if connection.execute("SELECT to_regrole(%s)", (MOVER,)).fetchone() != (None,):
            connection.execute(
                f"SET session_replication_role = replica; DROP OWNED BY {MOVER}; DROP ROLE {MOVER}"
            )
    return {}


def disconnect(config: Config, networks: list[str]) -> Json:
    """End the source's streams, which outlast the changes of pg_hba.conf and of the security group."""
    try:
        with session.connect(postgres_plan(config), MOVER) as connection:
            return {"ended": len(connection.execute(_END_STREAMS, (networks,)).fetchall())}
    except psycopg.Error as error:
        hint = "Repeat the command when `primacy status` shows a primary."
        raise MigrationFailed("NotReady", f"{config.node}: {one_line(error)}", hint) from None


def abort(move: Move, *, is_dry_run: bool = False) -> Json:
    """Keep this cluster from ever being promoted, and stop retaining WAL on the source."""
    if not move.has_begun():
        return {} if is_dry_run else _abort_before_the_copy(move)

    own = move.pairing()
    before = move.handover()
    is_handed = before is not None and before.follows_upon(own)
    if own.state != "standby" or (is_handed and not move.primaries()):
        hint = "Run `primacy migrate back` first, or end the migration here with `finish`."
        raise MigrationFailed("Refused", "the clients are on the target", hint)
    if is_dry_run:
        return {}

    if is_handed:  # the source was promoted by hand before a node was, and the agents wait for that reason
        move.record(before, "aborted", own.term + 1)
    elif before is None or before.state != "aborted":
        switch.rule_out_promotion(move, "canceled")
        actions.promotion(move)  # refuses while only this cluster has some commits, which a takeover can keep
    switch.rule_out_promotion(move, "aborted")
    with contextlib.suppress(AgentError):
        move.control.order("region", step="refresh")  # or else a poll under way might create the slot again
    left = _drop_slots(move)
    return {"slots_left": left, "action": actions.promotion(move), "notes": actions.cleanup(move)}


def _abort_before_the_copy(move: Move) -> Json:
    move.record(move.handover(), "aborted", 0)
    return {"slots_left": _drop_slots(move), "action": None}


def resume(move: Move) -> None:
    """Undo an abort."""
    before = move.handover()
    if before and before.state == "aborted":
        move.record(before, "canceled", before.term)


def _drop_slots(move: Move) -> list[str]:
    """Return the servers on which the slot may still exist."""
    left = []
    for name, server in move.addresses.items():
        try:
            with move.session(name) as connection:
                connection.execute(logical_slots.DROP, (SLOT,))
        except MigrationFailed:
            left.append(server.host)
    return left
