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
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import NamedTuple

from failover_agent.killpoints import crash_point
from primacy.node.migrate import (
    catalog,
    clients,
    comparison,
    keyless,
    moves,
    replication,
    role_copy,
    unreplicated,
    views,
)
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.replication import LAGGING, MARKER, Subscription
from primacy.node.migrate.server import Session, standbys_have_all
from primacy.node.migrate.state import Database, Difference
from primacy.node.migrate.work import Work, other

SMALL_LAG_S = 0.5
SLOT_WAIT_S = 60
FOREIGN_STANDBYS_S = 0.3  # they may be slow read replicas, which must not prevent a switch
VERIFY = "Run `primacy migrate verify`, then this command again."


class _Remainder(NamedTuple):
    """The work on one database that waits until its clients have stopped."""

    rest: unreplicated.Rest
    late_views: list[views.View]
    ambiguous_tables: list[catalog.Table]


def switch(work: Work, timeout_s: float) -> float:
    """Return for how many seconds the clients were stopped. After an error, call `settle`."""
    state = work.state
    gates = clients.gates(work)
    old_gate = gates[state.clients_on]
    new_gate = gates[other(state.clients_on)]

    # The sessions come first, so that a failover from here on breaks them. The stamp precedes the last
    # comparison, so that it shows every change which that may have missed.
    sessions = list(_sessions(work))
    stamp = comparison.stamp(work)
    compared_stamp = stamp()
    _refuse_if_unsafe(work)
    remainders = _prepare(work)

    # Step 1. The phase is recorded first, or after a crash nothing would admit the clients again.
    state.phase = "switching"
    moves.announce(work)
    work.save("switching")
    work.node.recorder.record(state, moves.ANNOUNCE_S)
    for session in sessions:
        session.run(f"SET statement_timeout = {round(timeout_s * 1000)}")
    stopped_at = time.monotonic()
    old_gate.close()
    crash_point("clients-stopped")

    # Steps 2 and 3.
    deadline = stopped_at + timeout_s
    _complete_copy(work, remainders, lambda: stamp() != compared_stamp, deadline)
    state.equal_at = time.time()  # restores to earlier times use the old side, and to later ones the new
    work.save("switching")
    _wait_for_standbys(work, deadline)
    crash_point("ready-before-give")

    # Step 4, the point of no return.
    old_gate.give()
    crash_point("given-before-open")

    # Step 5, which `settle` completes.
    if not state.options.generation:  # a failover of the source could lose the decision
        _record_turn(work)
    new_gate.open()
    pause_s = time.monotonic() - stopped_at
    crash_point("opened-before-reverse")
    return pause_s


def settle(work: Work) -> None:
    """End the phase `switching`: the old side's gate knows whether the switch took place."""
    state = work.state
    gates = clients.gates(work)

    is_reopened = gates[state.clients_on].reopen()
    if not is_reopened:
        gates[other(state.clients_on)].open()
        _record_turn(work)
    moves.conclude(work, state.clients_on)  # if the clients have stayed
    work.save(state.step)
    work.node.recorder.record(state)

    for database in state.databases:
        _replicate_from_clients(work, database)
    state.phase = "replicating"
    work.save()


def _replicate_from_clients(work: Work, database: Database) -> None:
    """Stop the changes towards the clients' side before the others start, or they would circle."""
    subscriber = work.subscriber.session(database.name)
    unreplicated.suspend_jobs(subscriber)

    Subscription(work.publisher.session(database.name)).disable()
    replication.drop_slots(subscriber, database.slot)
    crash_point("reversed-before-enable")

    if work.is_replicating:
        replication.survive_failover(work.publisher, database.name, database.slot)
        Subscription(subscriber).enable()


def _sessions(work: Work) -> Iterator[Session]:
    for server in work.servers:
        yield server.session()
        for database in work.state.names:
            yield server.session(database)


def _record_turn(work: Work) -> None:
    state = work.state
    state.clients_on = other(state.clients_on)
    state.turns += 1
    state.turned_at = time.time()
    moves.conclude(work, other(state.clients_on))
    work.save("reversing the replication")


def _refuse_if_unsafe(work: Work) -> None:
    """Refuse all that can be known while the clients write."""
    state = work.state
    if why := comparison.why_stale(work):
        raise MigrationFailed("MustCompare", why, VERIFY)
    assert state.comparison is not None, "or it would be stale"

    if not state.comparison.differences:
        work.save("comparing roles and schemas")
        _compare_definitions(work)
    _refuse_differences(work, state.comparison.differences)

    _refuse_prepared(work)
    _refuse_unstoppable(work)
    _refuse_subscriptions(work)
    _refuse_without_backup(work)


def _refuse_without_backup(work: Work) -> None:
    """`back` is exempt, because it may be urgent."""
    if work.subscriber is work.target and (why := work.node.recorder.why_not_backed_up()):
        hint = "The clients have not moved. The backup timer tries every 5 minutes; then run this again."
        raise MigrationFailed("NoBackupYet", f"the target could not be restored: {why}", hint)


def _compare_definitions(work: Work) -> None:
    """Replace the differences of a clean comparison with those that roles and schemas have now."""
    assert work.state.comparison is not None
    differences = tuple(comparison.definitions(work))
    work.state.comparison = replace(work.state.comparison, differences=differences)


def _refuse_unstoppable(work: Work) -> None:
    is_foreign = work.publisher is work.source and not work.state.options.generation
    if not is_foreign:
        return

    if roles := clients.unstoppable(work.source.session(), work.state.names):
        message = f"sessions of {', '.join(roles)} could come back to the source and write"
        hint = "Superusers and the migration's own role cannot be locked out. Stop these clients first."
        raise MigrationFailed("WritersNotStopped", message, hint)


def _refuse_subscriptions(work: Work) -> None:
    """A subscription's worker needs no CONNECT, so it would go on writing to the side without clients."""
    query = """SELECT subname FROM pg_subscription JOIN pg_database d ON d.oid = subdbid
                WHERE subenabled AND datname = ANY ($1) AND subname <> $2"""
    if names := work.publisher.session().column(query, work.state.names, replication.NAME):
        message = f"the subscription {names[0]} would go on writing to the {work.state.clients_on}"
        hint = (
            "Disable it first. Afterwards, create it on the other side with its slot and copy_data = false."
        )
        raise MigrationFailed("WritersNotStopped", message, hint)


def _refuse_differences(work: Work, differences: tuple[Difference, ...]) -> None:
    if differences:
        first, *others = differences
        more = f", and {len(others)} more differences" if others else ""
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


def _prepare(work: Work) -> dict[str, _Remainder]:
    """Do all that is possible while clients write, and return what to copy once they have stopped."""
    databases = work.state.databases
    remainders = {database.name: _copy_in_advance(work, database) for database in databases}

    work.save(f"waiting for open transactions on the {work.subscriber.side}, and for a small lag")
    if _reverses(work):
        for database in databases:
            _create_temporary_slot(work.subscriber.session(database.name), database)

    # Last, so that the lag is still small when the clients stop.
    for database in databases:
        comparison.catch_up(work, database, SMALL_LAG_S)
        database.grantees = clients.grantees(work.publisher.session(), database.name)

    if work.subscriber is work.target:
        role_copy.record_own_roles(work)
    return remainders


def _copy_in_advance(work: Work, database: Database) -> _Remainder:
    """Refresh the views whose tables are replicated, and set the sequences a first time."""
    old = work.publisher.session(database.name)
    new = work.subscriber.session(database.name)
    work.save(f'refreshing the materialized views of "{database.name}"')
    comparison.catch_up(work, database)

    populated = views.populated(old)
    early_views = [view for view in populated if not view.is_late]
    late_views = [view for view in populated if view.is_late]
    views.refresh(work.subscriber, database.name, early_views)
    return _Remainder(unreplicated.Rest(old, new), late_views, keyless.ambiguous(old))


def _create_temporary_slot(new: Session, database: Database) -> None:
    """Create the reverse slot before the pause, because that waits for transactions in all databases."""
    new.run(
        f"SET LOCAL statement_timeout = '{SLOT_WAIT_S}s';"
        f" SELECT pg_create_logical_replication_slot('{database.slot}_new', 'pgoutput', true)"
    )


def _complete_copy(
    work: Work, remainders: dict[str, _Remainder], has_changed: Callable[[], bool], deadline: float
) -> None:
    """Make the new side equal to the stopped one."""
    state = work.state

    # A marker follows the clients' last commit only if none of them can commit any more.
    clients.end_sessions(work.publisher.session(), state.names, state.options.generation, _left_s(deadline))
    _refuse_prepared(work)
    tokens = {name: replication.mark(work.publisher.session(name)) for name in state.names}

    if has_changed():  # this takes longer, but a change on both sides, or a REINDEX, is no reason to refuse
        _compare_definitions(work)
        assert state.comparison is not None
        _refuse_differences(work, state.comparison.differences)
    role_copy.pass_rotated_passwords(work)  # none that is set from now on is published

    for database in state.databases:
        _complete_database(work, database, remainders[database.name], tokens[database.name], deadline)


def _complete_database(
    work: Work, database: Database, remainder: _Remainder, token: int, deadline: float
) -> None:
    last = work.state.comparison
    assert last is not None
    old = work.publisher.session(database.name)
    new = work.subscriber.session(database.name)
    if catalog.shape(old) != last.shapes[str(old)]:
        raise MigrationFailed("MustCompare", f"the tables of {old} have just changed", VERIFY)

    remainder.rest.copy_sequences()  # while the last commit is on its way
    if not replication.arrives(new, token, _left_s(deadline)):
        raise MigrationFailed("Lagging", f"the last commit has not reached {new} in time", LAGGING)
    keyless.require_equal(old, new, remainder.ambiguous_tables, last.changed_rows)

    # These tables may reference replicated rows, and the views read them.
    remainder.rest.copy_tables()
    views.refresh(work.subscriber, database.name, remainder.late_views, max(_left_s(deadline), 0.01))

    new.run(f"UPDATE {MARKER} SET at = at")  # flushes the WAL, which the apply worker does not wait for
    if _reverses(work):
        _persist_reverse_slot(new, database)


def _persist_reverse_slot(new: Session, database: Database) -> None:
    """Start the reverse slot after all that the old side has sent.

    An advanced slot moves back in a crash, and would return those changes. A copy of it is written to disk.
    """
    temporary = f"{database.slot}_new"
    new.run("SELECT pg_replication_slot_advance($1, pg_current_wal_flush_lsn())", temporary)
    new.run("SELECT pg_copy_logical_replication_slot($1, $2, false)", temporary, database.slot)


def _wait_for_standbys(work: Work, deadline: float) -> None:
    """Wait until a failover on either side would keep what the switch rests on."""
    for server in (work.target, work.source):
        is_ours = server is work.target or work.state.options.generation
        wait_s = _left_s(deadline) if is_ours else FOREIGN_STANDBYS_S
        have_all = standbys_have_all(server.session(), wait_s)
        if is_ours and not have_all:
            message = f"a standby of the {server.side} has not caught up in time"
            program = work.node.program if server is work.target else "primacy --old-generation"
            hint = f"Run this again when `{program} status` shows little lag."
            raise MigrationFailed("Lagging", message, hint)


def _left_s(deadline: float) -> float:
    return deadline - time.monotonic()
