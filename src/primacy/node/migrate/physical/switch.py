"""`switch` and `back` of a physical migration (X10). Either may be killed after any line, and repeated.

    begin: "switching" ──▶ complete: the source is fenced ──▶ "handed" ──▶ the agents promote a node
                 └──▶ a timeout, or `back`: "canceled" ──▶ the operator may promote the source

Both arrows out of "switching" are conditional writes of one item, so only one is ever taken.
"""

from __future__ import annotations

import contextlib
import math
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from itertools import chain

import psycopg

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.data_dir.on_disk import REQUIRED
from failover_agent.adapters.postgres.plan import MOVER
from failover_agent.core.model import Fork, Unknown
from failover_agent.core.regions.partner import qualified
from failover_agent.core.regions.source import NAME, Handover, SourceServer, State
from failover_agent.errors import AgentError
from failover_agent.killpoints import crash_point
from primacy.node.indexes.status import is_checking_indexes, refuse_unchecked_indexes
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.physical import (
    actions,
    fence,
    first_backup,
    indexes,
    logical_slots,
    patroni,
    restart,
)
from primacy.node.migrate.physical.logical_slots import LogicalSlot
from primacy.node.migrate.physical.move import START, Move, answering
from primacy.node.migrate.physical.survey import STANDBYS, UNLOGGED, Json
from primacy.node.primary_change import PrimaryChange
from primacy.node.upgrade.findings import one_line
from primacy.node.writer_check import WriterCheck
from primacy_base.common.cluster_status import ClusterStatus
from primacy_base.common.database_names import CONNECTABLE
from primacy_base.common.units import size
from primacy_base.common.wait import poll, wait_until

EVERY_S = 0.1
PROMOTION_S = 0.05  # between two looks at this cluster, while clients wait
RESTART_S = 10.0  # for the source's primary, after which all servers are asked again
CATCH_UP_S = 15.0  # for a burst of WAL to be replayed before the switch is refused
SERVES_S = 180.0
FOLLOWS_S = 30.0  # Patroni and PostgreSQL try again every 10 and 5 s
NOTHING_CHANGED = "Nothing was changed."
CHECKPOINT_BYTES = 256  # its record, and the header of a page
NOT_CLEAN = (
    "The source's primary was not shut down cleanly. Sessions with synchronous_commit = off may have lost"
    " their last commits there."
)
_SHUTDOWN_AT = (
    "SELECT (redo_lsn - '0/0')::bigint FROM pg_control_checkpoint() WHERE redo_lsn = checkpoint_lsn"
)
_REPMGRD = (
    "SELECT 1 FROM pg_stat_activity WHERE backend_type = 'client backend' AND application_name ~ '^repmgr'"
)
_SETTINGS = "SELECT " + ", ".join(f"current_setting('{name}')::int" for name in REQUIRED.values())


def open_databases(move: Move) -> Json:
    """Log in to each database on this node. A standby streams even if it lacks a database's locale.

    Returns the unlogged tables, which the source may have gained since `start`.
    """
    name = "postgres"
    unlogged = []
    try:
        with session.connect(move.plan, MOVER) as connection:
            names = [row[0] for row in connection.execute(CONNECTABLE)]
        for name in names:
            with session.connect(move.plan, MOVER, database=name) as connection:
                unlogged += [f"{name}.{table}" for (table,) in connection.execute(UNLOGGED)]
    except psycopg.Error as error:
        message = f"{move.config.node} cannot open the database {name}: {one_line(error)}"
        hint = f"{NOTHING_CHANGED} See `primacy migrate status`. For a missing locale, repeat `start --from`."
        raise MigrationFailed("NotReady", message, hint) from None
    return {"unlogged": unlogged}


def begin(move: Move, *, is_dry_run: bool = False) -> Json:
    """Check that both sides are ready, and return the operator's action and the `token` for `complete`."""
    own = move.pairing()
    before = move.handover()
    if own.state != "standby" or (before and before.follows_upon(own)):
        return {"token": "", "action": None}
    if before and before.state == "aborted":
        raise MigrationFailed("NoMigration", "the migration was aborted", START)

    notes = indexes.verify(move.plan)["notes"] if move.primaries() else []  # first: it may take hours
    servers = move.servers()
    primary = next((one for one in answering(servers) if one.is_primary), None)
    action = None
    if primary:  # or else an earlier run has got further, and clients are waiting
        _require_ready(move, servers, primary)
        action = actions.demotion(move, primary.name)
        notes += [*logical_slots.lost(_slots_to_move(move)[1]), first_backup.gap(move)]
    if is_dry_run:
        return {"token": "", "action": action, "notes": notes}

    notes += _checkpoint(move, primary.name) if primary else []
    begun = move.record(before, "switching", own.term + 1)
    if begun is None:
        raise _busy()
    crash_point("move-begun")
    return {"token": begun.token, "action": action, "notes": notes}


def _require_ready(move: Move, servers: fence.Seen, primary: SourceServer) -> None:
    for why, remedy in _obstacles(move, servers, primary):
        raise MigrationFailed("NotReady", why, f"{NOTHING_CHANGED} {remedy}")


def _obstacles(move: Move, servers: fence.Seen, primary: SourceServer) -> Iterator[tuple[str, str]]:
    for name, one in servers.items():
        if isinstance(one, Unknown):
            remedy = "Start it. If it is gone for good, repeat `primacy migrate start` without it."
            yield f"{name} does not answer, so it could not be fenced ({one.why})", remedy
        elif one.is_primary and one is not primary:
            yield f"both {primary.name} and {name} are primaries", "Repair the source first."
        elif one.promoter:
            remedy = "`primacy migrate check --physical --from SOURCE` shows how to remove a setting."
            yield f"as a standby, {name} could become a primary by {one.promoter}", remedy

    for name in fence.astray(answering(servers), move.names(servers)):
        remedy = "Its primary_conninfo must name only the server that it follows, as --from does."
        yield f"{name} would not follow this cluster through {primary.name}", remedy
    for address in _unlisted(move):
        remedy = "Repeat `primacy migrate start` with it in --from, or with --ignore standbys."
        yield f"the standby at {address} is not listed, so it could not be fenced", remedy

    yield from _managers(move, primary.name)

    status = move.control.cluster()
    if status["paused"]:
        yield "failover is paused in this cluster", "Run `primacy resume`."
    streaming = [m["name"] for m in status["members"] if m["state"] == "streaming" and not m.get("replica")]
    if status["holder"] not in streaming or len(streaming) < min(fence.COPIES, len(move.plan.members)):
        yield "too few nodes of this cluster stream", "Wait for `primacy migrate status --wait`."
    if obstacle := move.control.order("region", step="refresh").get("obstacle"):
        yield obstacle["why"], f"In this cluster, {obstacle['remedy']}."

    yield from _higher_settings(move, streaming)
    if not wait_until(lambda: _is_caught_up(move, primary.name, status["holder"]), CATCH_UP_S, 0.5):
        why = f"{status['holder']} has more than {size(move.config.lag_limit_bytes)} of WAL left to replay"
        yield why, "Wait for `primacy migrate status --wait`, or for less load."
    yield from _of_logical_slots(move, primary.name)


def _managers(move: Move, primary: str) -> Iterator[tuple[str, str]]:
    config, _ = move.patroni(primary)
    if config and config.get("pause"):
        # With standby_cluster already set, `resume` alone would stop the primary without a checkpoint.
        remedy = "\n".join(actions.undo_demotion(move, primary))
        yield "Patroni is paused, and would demote no primary", remedy

    with move.session(primary) as connection:
        has_repmgrd = connection.execute(_REPMGRD).fetchone() is not None
    if has_repmgrd:
        yield "repmgrd could promote one of the source's standbys", "Stop and disable it on every server."


def _of_logical_slots(move: Move, primary: str) -> Iterator[tuple[str, str]]:
    if logical_slots.decodes(move, move.config.node):  # or else `start` was told to ignore the slots
        for name, why in _slots_to_move(move)[1].items():
            remedy = (
                "Let its consumer catch up, which on an idle source takes a few writes. Or raise the setting."
                " To do without the slot, drop it on every server of the source. Remove it from Patroni's"
                " `slots` first, or Patroni creates it again, and its consumer skips changes."
            )
            yield f"the logical slot {name} cannot move: {why}", remedy

    config, scope = move.patroni(primary)
    if config is not None and (
        changes := patroni.release_slots(config, logical_slots.names_on(move, primary))
    ):
        why = "Patroni would drop the logical slots, and skip changes when it creates them again"
        yield why, f"Run this, and repeat the command 10 s later:\n{patroni.edit_config(scope, changes)}"


def _slots_to_move(move: Move) -> tuple[list[LogicalSlot], dict[str, str]]:
    return _fit(move, logical_slots.of_source(move))


def _fit(move: Move, slots: list[LogicalSlot]) -> tuple[list[LogicalSlot], dict[str, str]]:
    """Return the source's logical slots that this node can take, and why it cannot take the others."""
    if not slots:
        return [], {}

    for node in answering(move.observe(move.config.node)):
        unfit = logical_slots.unfit(move, slots, node)
        return [slot for slot in slots if slot.name not in unfit], unfit
    raise MigrationFailed("NotReady", f"{move.config.node} does not answer", "Repeat the command.")


def _unlisted(move: Move) -> list[str]:
    """Return the standbys that the source has gained since `start`."""
    assert move.config.source is not None, "a Move has one"
    expected = {server.address for server in move.addresses.values()}
    expected |= {member.address for member in move.config.members}
    expected |= set(move.config.source.ignored_standbys)
    nodes = {qualified(move.config.cluster, member.name) for member in move.config.members}

    streams = []
    for name in move.addresses:
        with move.session(name) as connection:
            streams += connection.execute(STANDBYS).fetchall()
    return sorted({address for name, address in streams if name not in nodes} - expected)


def _higher_settings(move: Move, nodes: list[str]) -> Iterator[tuple[str, str]]:
    """A standby stops replaying at a primary's higher value, after which `back` would be impossible."""
    values = {}
    for name in (*nodes, *move.addresses):
        with move.session(name) as connection:
            values[name] = dict(
                zip(REQUIRED.values(), connection.execute(_SETTINGS).fetchone() or (), strict=True)
            )

    for setting in REQUIRED.values():
        ours = max(values[name][setting] for name in nodes)
        for name in move.addresses:
            if values[name][setting] < ours:
                why = f"{setting} is {ours} here, and only {values[name][setting]} on {name}"
                yield why, f"Set it to {ours} there, and restart that server."


def _is_caught_up(move: Move, primary: str, leader: str) -> bool:
    theirs, ours = move.observe(primary, leader).values()
    if isinstance(theirs, Unknown) or isinstance(ours, Unknown):
        return False
    return theirs.server.received_lsn - ours.server.replayed_lsn <= move.config.lag_limit_bytes


def _checkpoint(move: Move, primary: str) -> list[str]:
    """Shorten the source's shutdown, for which the clients wait. Patroni's demotion takes no checkpoint."""
    with move.session(primary) as connection:
        try:
            connection.execute("CHECKPOINT")
        except psycopg.errors.InsufficientPrivilege:  # before PostgreSQL 15
            return ["For a shorter pause, run CHECKPOINT on the source's primary first."]
    return []


def complete(move: Move, token: str, timeout_s: float) -> Json:
    """Wait for the fence, hand the term over, and return once this cluster serves."""
    begun = move.handover()
    wrote_at = fenced_at = None
    notes = []
    unfit: dict[str, str] = {}
    if token and begun and begun.token == token:
        end, wrote_at = _await_fence(move, begun, timeout_s)
        fenced_at = time.monotonic()
        crash_point("move-fenced")
        is_clean, found = _read_fenced(move, end)
        notes += [] if is_clean else [NOT_CLEAN]
        slots, unfit = _fit(move, found)
        if slots:
            logical_slots.install(move, slots, end)
            crash_point("move-slots-installed")
            end, _ = _await_fence(move, begun, timeout_s)
        move.record(begun, "handed", begun.term, end)
        crash_point("move-handed")

    with contextlib.suppress(AgentError):  # the standby leader also polls
        move.control.order("region", step="refresh")
    own = move.pairing()
    now = move.handover()
    if own.state == "standby" and not (now and now.follows_upon(own)):
        raise _busy()

    primary = _await_primary(move)
    crash_point("move-serves")
    reached_at = _await_clients(move, primary, notes.append)
    first_backup.start()
    notes += _settle_slots(move, primary, unfit)
    return {
        "primary": primary,
        "pause_s": _between(wrote_at, reached_at),
        "demotion_s": _between(wrote_at, fenced_at),
        "notes": [*notes, *_await_copies(move)],
    }


def _between(began: float | None, ended: float | None) -> float | None:
    return None if began is None or ended is None else round(ended - began, 2)


def _await_clients(move: Move, primary: str, note: Callable[[str], None]) -> float | None:
    """Return when the writer's address reached the primary, or None. Without another node: when it served."""
    served_at = time.monotonic()
    try:
        return served_at + (WriterCheck(move.control).run(primary, move.config.cluster) or 0.0)
    except AgentError as error:  # the switch is complete, so its last steps must follow
        note(f"{error.args[0]}. {error.hint}")
        return None


def _read_fenced(move: Move, end: Fork) -> tuple[bool, list[LogicalSlot]]:
    """Return whether the source's WAL ends with a shutdown checkpoint, and its logical slots.

    All commits were flushed before such a checkpoint. Clients wait, so all servers are asked at once.
    """

    def read(name: str) -> tuple[bool, list[LogicalSlot]]:
        with move.session(name) as connection:
            is_clean = any(end.lsn - at <= CHECKPOINT_BYTES for (at,) in connection.execute(_SHUTDOWN_AT))
            return is_clean, logical_slots.read(connection)

    with ThreadPoolExecutor(len(move.addresses)) as threads:
        are_clean, slots = zip(*threads.map(read, move.addresses), strict=True)
    return any(are_clean), logical_slots.most_advanced(chain.from_iterable(slots))


def _settle_slots(move: Move, primary: str, unfit: dict[str, str]) -> list[str]:
    """Drop the source's logical slots, and name those that have not arrived on the primary."""
    try:
        with move.session(primary) as connection:
            arrived = {slot.name for slot in logical_slots.read(connection)}
        missing = {slot.name for slot in logical_slots.of_source(move)} - arrived
    except MigrationFailed as error:
        return [f"The logical slots could not be compared: {error.args[0]}. Repeat this command."]

    logical_slots.drop_on_source(move, move.addresses)
    why = f"{primary} did not have it when it was promoted"
    return list(logical_slots.lost({name: unfit.get(name, why) for name in missing}))


def _await_fence(move: Move, begun: Handover, timeout_s: float) -> tuple[Fork, float | None]:
    """Return the end of the source's WAL, and when it last had a primary. A timeout cancels the switch."""
    wrote_at = None
    for left_s in poll(timeout_s, restart.ASK_S):
        servers, nodes = move.both_sides()  # a node that is seen too early only lacks WAL
        why = fence.why_not_fenced(servers, move.names(servers), move.plan.members)
        why = why or _why_patroni_would_promote(move, servers)
        if not why:
            end = fence.end_of(servers)
            why = fence.why_too_few_copies(nodes, end)
            if not why:
                return end, wrote_at
        if primary := next((one.name for one in answering(servers) if one.is_primary), ""):
            wrote_at = _await_demotion(move, begun, primary, left_s)
        else:
            time.sleep(EVERY_S)

    if move.record(begun, "canceled", begun.term) is None:
        raise _busy()
    crash_point("move-canceled")
    hint = "Run `primacy migrate switch --yes` again, or `primacy migrate back --yes` to write on the source."
    if primary:
        hint = f"It is too late to demote the source. {hint}"
    message = f"the switch was canceled after {timeout_s:g} s, and nothing was promoted: {why}"
    raise MigrationFailed("NotReady", message, hint)


def _why_patroni_would_promote(move: Move, servers: fence.Seen) -> str:
    """A server that was demoted by hand follows only until Patroni is resumed or started.

    Only those that follow the nodes are asked: the others may learn of the demotion a `loop_wait` later.
    """
    try:
        for one in answering(servers):
            if one.follows_us and fence.would_promote(move.patroni(one.name)[0]):
                return f"Patroni on {one.name} has no standby_cluster, so it would promote that server"
    except MigrationFailed as error:
        return str(error.args[0])
    return ""


def _await_demotion(move: Move, begun: Handover, primary: str, timeout_s: float) -> float:
    """Ask only the primary until it has restarted, which spares the source. Returns when it last was one."""
    wrote_at = time.monotonic()
    ends_at = wrote_at + timeout_s
    is_writing = True
    while is_writing and time.monotonic() < ends_at:
        seen_at, is_writing = restart.watch_primary(move, primary)
        wrote_at = seen_at or wrote_at
        if is_writing and _is_overtaken(move, begun):
            raise _busy()

    restart.await_role(move, primary, min(ends_at - time.monotonic(), RESTART_S))
    return wrote_at


def _is_overtaken(move: Move, begun: Handover) -> bool:
    try:
        return move.handover() != begun
    except MigrationFailed:  # the conditional write decides
        return False


def _await_primary(move: Move) -> str:
    ends_at = time.monotonic() + SERVES_S
    for _ in poll(math.inf, PROMOTION_S):
        if time.monotonic() > ends_at:
            break
        try:
            status = move.control.cluster()
        except AgentError:
            continue
        if status.get("clients") and any(member["state"] == "running" for member in status["members"]):
            return status["holder"]
        refuse_unchecked_indexes(status)
        if is_checking_indexes(status):
            ends_at = time.monotonic() + SERVES_S
    hint = (
        "Do not promote the source: the agents complete the switch. `primacy status` shows what they await."
    )
    raise MigrationFailed("NotReady", f"this cluster has the term, but no primary after {SERVES_S:g} s", hint)


def _await_copies(move: Move) -> list[str]:
    """Wait until a failover would lose nothing, and the source follows. Returns what has not happened."""
    notes = []
    for _ in poll(FOLLOWS_S, 2 * EVERY_S):
        with contextlib.suppress(AgentError):
            notes = list(_missing_copies(move, move.control.cluster()))
            if not notes:
                break
    return notes


def _missing_copies(move: Move, status: ClusterStatus) -> Iterator[str]:
    if status["sync"] and not status["sync"]["members"] and len(move.plan.members) > 1:
        yield "No standby acknowledges commits yet. See `primacy status`."

    # A WAL receiver also shows as streaming while it is being refused, and before it changes its timeline.
    timeline = max(member["timeline"] or 0 for member in status["members"])
    followers = (one.server for one in answering(move.servers()) if one.follows_us)
    if not any(server.streaming and server.timeline == timeline for server in followers):
        yield (
            "The source does not stream from this cluster yet, which `back` needs. Its log says why: it must"
            f" reach port {move.plan.replication_port} of the nodes with TLS, and log in with a password."
        )


def back(move: Move, *, loses_unlogged: bool = False) -> Json:
    """Stop writing here, or cancel a switch. Returns the operator's action only once that is safe."""
    own = move.pairing()
    before = move.handover()
    if before and before.follows_upon(own):
        _await_primary(move)
        own = move.pairing()
    if not own.is_attached:
        raise MigrationFailed("NoMigration", "the migration is finished", "The source no longer follows.")

    reindex = indexes.to_rebuild_on_source(move.plan)
    if own.state != "standby":
        _stop_writing(move, loses_unlogged=loses_unlogged)
        crash_point("move-returned")
    rule_out_promotion(move, "aborted" if before and before.state == "aborted" else "canceled")
    return {"action": actions.promotion(move), "reindex": reindex, "notes": actions.cleanup(move)}


def _stop_writing(move: Move, *, loses_unlogged: bool) -> None:
    """A slot that cannot be saved only makes its consumer fail visibly, and must not prevent `back`."""
    slots = None
    with contextlib.suppress(MigrationFailed, OSError):
        slots = logical_slots.save(move)

    words = {"step": "switchover", "to": NAME, "as_writer": True, "lose_unlogged_rows": loses_unlogged}
    PrimaryChange(move.control).change("region", words)
    if slots:
        with contextlib.suppress(OSError):
            logical_slots.save_again(move, slots)


def rule_out_promotion(move: Move, state: State) -> None:
    """Make sure that no switch which has begun can promote this standby cluster. Raises MigrationFailed."""
    before = move.handover()  # first: a switch that completes after this read also fails the write below
    own = move.pairing()
    if own.state != "standby" or (before and before.follows_upon(own)):
        raise _busy()
    if move.record(before, state, own.term + 1) is None:
        raise _busy()


def _busy() -> MigrationFailed:
    hint = "Do not promote or demote the source. See `primacy migrate status`, and then repeat the command."
    return MigrationFailed("Busy", "another `switch` or `back` has overtaken this command", hint)
