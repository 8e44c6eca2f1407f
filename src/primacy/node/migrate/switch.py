"""Moves the clients to the other side. `switch` and `back` are the same steps in opposite directions.

| step                                                   | after a crash, `settle`     |
|--------------------------------------------------------|-----------------------------|
| 1. Record the phase `switching`; stop the clients.     | admits them on the old side |
| 2. Wait for the last commit, and copy the rest.        | the same                    |
| 3. Create the reverse slots; wait for the standbys.    | the same, and drops those   |
| 4. The old side gives the clients up, in one write.    | continues                   |
| 5. Admit them on the new side; reverse the direction.  | continues                   |
"""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import replace
from typing import NamedTuple

from failover_agent.killpoints import crash_point
from primacy.node.migrate import (
    catalog,
    clients,
    comparison,
    keyless,
    replication,
    role_copy,
    unreplicated,
    views,
)
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.replication import LAGGING, MARKER, Subscription
from primacy.node.migrate.server import standbys_have_all
from primacy.node.migrate.state import Difference
from primacy.node.migrate.work import Work, other

SMALL_LAG_S = 0.5
SLOT_WAIT_S = 60
FOREIGN_STANDBYS_S = 0.3  # they may be slow read replicas, which must not prevent a switch
VERIFY = "Run `primacy migrate verify`, then this command again."


class _Left(NamedTuple):
    """The work on one database that waits until its clients have stopped."""

    rest: unreplicated.Rest
    late_views: list[views.View]
    ambiguous: list[catalog.Table]


def switch(work: Work, timeout_s: float) -> float:
    """Return for how many seconds the clients were stopped. After an error, call `settle`."""
    state, gates = work.state, clients.gates(work)
    for server in (work.source, work.target):  # from here on, a failover breaks these sessions
        for database in ("", *state.names):
            server.session(database)
    stamp = comparison.stamp(work)
    compared = stamp()
    _refuse_if_unsafe(work)
    left = _prepare(work)
    state.phase = "switching"
    work.save("switching")
    for server in (work.source, work.target):
        for database in ("", *state.names):
            server.session(database).run(f"SET statement_timeout = {round(timeout_s * 1000)}")
    began = time.monotonic()
    gates[state.clients_on].close()
    crash_point("clients-stopped")
    _complete_copy(work, left, lambda: stamp() != compared, began + timeout_s)
    crash_point("ready-before-give")
    gates[state.clients_on].give()
    crash_point("given-before-open")
    new = other(state.clients_on)
    if not state.options.generation:  # a failover of the source could lose the decision
        _record_turn(work)
    gates[new].open()
    pause_s = time.monotonic() - began
    crash_point("opened-before-reverse")
    return pause_s


def settle(work: Work) -> None:
    """End the phase `switching`: the old side's gate knows whether the switch took place."""
    state, gates = work.state, clients.gates(work)
    if not gates[state.clients_on].reopen():
        gates[other(state.clients_on)].open()
        _record_turn(work)
    for database in state.databases:
        unreplicated.suspend_jobs(work.subscriber.session(database.name))
        # In this order, or the changes would circle.
        Subscription(work.publisher.session(database.name)).disable()
        replication.drop_slots(work.subscriber.session(database.name), database.slot)
        crash_point("reversed-before-enable")
        if work.is_replicating:
            replication.survive_failover(work.publisher, database.name, database.slot)
            Subscription(work.subscriber.session(database.name)).enable()
    state.phase = "replicating"
    work.save()


def _record_turn(work: Work) -> None:
    state = work.state
    state.clients_on, state.turns, state.turned_at = other(state.clients_on), state.turns + 1, time.time()
    work.save("reversing the replication")


def _refuse_if_unsafe(work: Work) -> None:
    state = work.state
    if why := comparison.why_stale(work):
        raise MigrationFailed("MustCompare", why, VERIFY)
    assert state.comparison is not None, "or it would be stale"
    if not state.comparison.differences:
        work.save("comparing roles and schemas")
        found = tuple(comparison.definitions(work))
        state.comparison = replace(state.comparison, differences=found)
    _refuse_differences(work, state.comparison.differences)
    _refuse_prepared(work)
    is_foreign = work.publisher is work.source and not state.options.generation
    if is_foreign and (roles := clients.unstoppable(work.source.session(), state.names)):
        message = f"sessions of {', '.join(roles)} could come back to the source and write"
        hint = "Superusers and the migration's own role cannot be locked out. Stop these clients first."
        raise MigrationFailed("WritersNotStopped", message, hint)


def _refuse_differences(work: Work, found: tuple[Difference, ...]) -> None:
    if found:
        first = found[0]
        more = f", and {len(found) - 1} more differences" if found[1:] else ""
        raise MigrationFailed("Differs", f"{first.object} {first.value}{more}", hint_for_differences(work))


def hint_for_differences(work: Work) -> str:
    if work.state.clients_on == "source":
        return "`primacy migrate start` copies again what differs. Or repair it by hand, and verify again."
    return "Repair it on the source by hand, and verify again; or stay with `finish --no-verify`."


def _refuse_prepared(work: Work) -> None:
    query = "SELECT gid FROM pg_prepared_xacts WHERE database = ANY ($1)"
    if gid := work.publisher.session().value(query, work.state.names):
        hint = "It could commit after the switch. Commit it or roll it back, and run this again."
        raise MigrationFailed("PreparedTransaction", f"the transaction {gid!r} is prepared", hint)


def _reverses(work: Work) -> bool:
    return work.state.options.reverse or work.subscriber is work.source


def _prepare(work: Work) -> dict[str, _Left]:
    """Do all that is possible while clients write, and return what to copy once they have stopped."""
    left = {}
    for database in work.state.databases:
        old, new = (server.session(database.name) for server in (work.publisher, work.subscriber))
        work.save(f'refreshing the materialized views of "{database.name}"')
        comparison.catch_up(work, database)
        populated = views.populated(old)
        views.refresh(work.subscriber, database.name, [view for view in populated if not view.is_late])
        late = [view for view in populated if view.is_late]
        left[database.name] = _Left(unreplicated.Rest(old, new), late, keyless.ambiguous(old))
    work.save(f"waiting for open transactions on the {work.subscriber.side}, and for a small lag")
    for database in work.state.databases if _reverses(work) else ():
        work.subscriber.session(database.name).run(
            f"SET LOCAL statement_timeout = '{SLOT_WAIT_S}s';"
            f" SELECT pg_create_logical_replication_slot('{database.slot}_new', 'pgoutput', true)"
        )
    for database in work.state.databases:
        comparison.catch_up(work, database, SMALL_LAG_S)
        database.grantees = clients.grantees(work.publisher.session(), database.name)
    if work.subscriber is work.target:
        role_copy.record_own_roles(work)
    return left


def _complete_copy(work: Work, left: dict[str, _Left], has_changed: Callable[[], bool], end: float) -> None:
    """Make the new side equal to the stopped one, and durable."""
    state = work.state
    assert state.comparison is not None
    clients.end_sessions(
        work.publisher.session(), state.names, state.options.generation, end - time.monotonic()
    )
    _refuse_prepared(work)
    tokens = {name: replication.mark(work.publisher.session(name)) for name in state.names}
    if has_changed():  # this takes longer, but a change on both sides, or a REINDEX, is no reason to refuse
        state.comparison = replace(state.comparison, differences=tuple(comparison.definitions(work)))
        _refuse_differences(work, state.comparison.differences)
    role_copy.pass_rotated_passwords(work)  # none that is set from now on is published
    for database in state.databases:
        old, new = (server.session(database.name) for server in (work.publisher, work.subscriber))
        rest, late_views, ambiguous = left[database.name]
        if catalog.shape(old) != state.comparison.shapes[str(old)]:
            raise MigrationFailed("MustCompare", f"the tables of {old} have just changed", VERIFY)
        rest.copy_sequences()
        if not replication.arrives(new, tokens[database.name], end - time.monotonic()):
            raise MigrationFailed("Lagging", f"the last commit has not reached {new} in time", LAGGING)
        keyless.require_equal(old, new, ambiguous, state.comparison.changed_rows)
        rest.copy_tables()
        views.refresh(work.subscriber, database.name, late_views, max(end - time.monotonic(), 0.01))
        new.run(f"UPDATE {MARKER} SET at = at")  # flushes the WAL, which the apply worker does not wait for
        if _reverses(work):
            # Creating the slot now would wait for transactions in other databases. An advanced slot moves
            # back in a crash and would return what the old side has sent; a copy of it is written to disk.
            prepared = f"{database.slot}_new"
            new.run("SELECT pg_replication_slot_advance($1, pg_current_wal_flush_lsn())", prepared)
            new.run("SELECT pg_copy_logical_replication_slot($1, $2, false)", prepared, database.slot)
    for server in (work.target, work.source):
        is_ours = server is work.target or state.options.generation
        wait_s = end - time.monotonic() if is_ours else FOREIGN_STANDBYS_S
        if not standbys_have_all(server.session(), wait_s) and is_ours:
            hint = "Run this again when `primacy ctl status` shows little lag."
            raise MigrationFailed(
                "Lagging", f"a standby of the {server.side} has not caught up in time", hint
            )
