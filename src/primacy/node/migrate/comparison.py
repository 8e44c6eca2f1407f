"""Compares the two sides while clients write.

For each table, a SHARE lock on the publisher waits for its writers. Under that lock, one session takes a
snapshot and another writes the marker. The subscriber is held at that marker while it takes its snapshot.
Both snapshots then contain the same transactions on this table, and the sums of their row hashes must agree.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from primacy.node.migrate import (
    catalog,
    databases,
    keyless,
    omitted,
    owners_code,
    rehearsal,
    replication,
    role_copy,
    roles,
    schema,
)
from primacy.node.migrate.definitions import differences, reading
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.owners_code import Checksum
from primacy.node.migrate.replication import LAGGING, Subscription
from primacy.node.migrate.server import LOCK_WAIT_MS, POLL_S, Server, Session, Side
from primacy.node.migrate.state import Comparison, Database, Difference
from primacy.node.migrate.work import Work
from primacy_base.common.progress import Activity
from primacy_base.common.progress import poll as poll_while_advancing
from primacy_base.common.wait import poll

FRESH_S = 3600.0
CATCH_UP_S = 60.0
STALLED_S = 3600.0  # in which the apply worker does nothing
LOCK_TRIES_S = 30.0
_HELD = """
    SELECT true FROM pg_locks
     WHERE locktype = 'advisory' AND NOT granted AND (classid::bigint << 32 | objid::bigint) = $1"""
# An autovacuum worker yields only to a request that has waited for deadlock_timeout.
_LOCK_WAIT_MS = f"""
    SELECT CASE WHEN EXISTS (SELECT FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE relation = $1
                                AND datname = current_database() AND usesysid IS NULL)
           THEN least(setting::int, 1000) + {2 * LOCK_WAIT_MS} ELSE {LOCK_WAIT_MS} END
      FROM pg_settings WHERE name = 'deadlock_timeout'"""


def compare(work: Work, accept_definitions: bool) -> Comparison:
    """Compare roles, schemas and all replicated rows, and record the result."""
    # Read first, so that a failover or a change during the comparison makes it stale.
    identities = work.identities()
    shapes = work.shapes()
    changed_rows = _changed_rows(work)

    work.save("comparing roles and schemas")
    role_copy.pass_rotated_passwords(work)
    all_differences = list(definitions(work, accept_definitions))

    for database in work.state.databases:
        own = [difference for difference in all_differences if difference.database == database.name]
        if any(difference.repair == "database" for difference in own):  # all its rows must be copied again
            continue
        catch_up(work, database)
        skipped_tables = {difference.table for difference in own}
        all_differences += _rows(work, database, skipped_tables, accept_definitions)
        for server in work.servers:
            server.close_session(database.name, "snapshot")

    work.state.comparison = Comparison(time.time(), identities, shapes, tuple(all_differences), changed_rows)
    work.save()
    return work.state.comparison


def _changed_rows(work: Work) -> dict[str, int]:
    """Return the counts of both sides, because `back` may rest on this comparison too."""
    counts: dict[str, int] = {}
    for server in work.servers:
        for database in work.state.names:
            counts |= keyless.changed_rows(server.session(database))
    return counts


def why_stale(work: Work) -> str:
    """Return why the last comparison no longer shows that the sides are equal, or ""."""
    last = work.state.comparison
    if last is None:
        return "the two sides have not been compared"

    for side, identity in work.identities().items():
        if last.identities[side] != identity:
            return f"the {side} has had a failover since the last comparison, which may have lost rows"
    for place, shape in work.shapes().items():
        if last.shapes.get(place) != shape:
            return f"the tables of {place} have been altered since the last comparison"
    if work.state.clients_on == "source" and time.time() - last.at > FRESH_S:  # `back` may be urgent
        return "the last comparison is more than an hour old"
    return ""


def definitions(work: Work, accept: bool = False) -> Iterator[Difference]:
    """Yield every difference that can be found without reading rows."""
    if any(database.accepted is None for database in work.state.databases):
        _adopt(work)

    yield from role_copy.differences(work)
    yield from _late_databases(work)
    for database in work.state.databases:
        require_slot(work, database)
        yield from databases.differences(work, database.name)
        yield from _objects(work, database, accept)
        yield from _not_replicated(work, database)


def _late_databases(work: Work) -> Iterator[Difference]:
    """Yield the databases that should move, but have been created or filled since the start."""
    options = work.state.options
    if options.databases:
        return

    is_left_behind = work.publisher is work.source or options.generation  # or they are the cluster's own
    for name in catalog.databases(work.publisher):
        must_move = is_left_behind and name not in work.state.names
        if must_move and catalog.has_objects(work.publisher.session(name)):
            yield Difference(name, "the database", "was not there when the migration began", "database")


def _not_replicated(work: Work, database: Database) -> Iterator[Difference]:
    publisher = work.publisher.session(database.name)
    if publisher.value(catalog.HAS_LARGE_OBJECTS):
        yield Difference(database.name, "large objects", "are not replicated", "manual")

    published = replication.published(publisher)
    states = Subscription(work.subscriber.session(database.name)).tables()
    for table in catalog.replicated(publisher):
        if table.quoted not in published or states.get(table.quoted) != "r":
            yield Difference(database.name, f"table {table}", "is not replicated", "table", table.quoted)


def _objects(work: Work, database: Database, accept: bool) -> Iterator[Difference]:
    """Yield the objects that differ. With `accept`, the operator accepts those that both sides have."""
    assert database.accepted is not None
    unequal = differences.between(work.source.session(database.name), work.target.session(database.name))
    if accept:
        database.accepted |= {one.key: one.digest for one in unequal if one.aspect != differences.EXISTENCE}

    unaccepted = [one for one in unequal if database.accepted.get(one.key) != one.digest]
    for first, sentence in differences.summaries(unaccepted):
        is_dumped = first.kind not in ("built_in", "uncertain")
        yield Difference(database.name, first.object, sentence, "database" if is_dumped else "manual")


def _adopt(work: Work) -> None:
    """Continue the move of a release that compared dumps: add what it omitted, and learn what to expect."""
    work.save("rehearsing the copy, to learn how the target prints the source's definitions")
    role_copy.copy(work, (), {"comment", "label", "privilege"})

    adopted = [database for database in work.state.databases if database.accepted is None]
    with rehearsal.on_scratch(work, work.target) as dry:
        for database in adopted:
            omitted.extension_owners(work.source.session(database.name), work.target.session(database.name))
            trial = Database(database.name, database.slot)
            schema.copy(dry, trial, lambda: None)
            database.accepted = trial.accepted
    work.save()


def stamp(work: Work) -> Callable[[], object]:
    """Return a quick function whose result changes with every definition, role and setting of both sides."""
    names = work.state.names
    oldest = min(server.session().version for server in work.servers)
    queries = {server: reading.stamp_query(server.session(), oldest) for server in work.servers}

    def of_server(server: Server) -> object:
        return (
            roles.read(server.session(), names),
            server.session().column("SELECT datname FROM pg_database ORDER BY 1"),
            [databases.properties(work, server.session(), name) for name in names],
            [server.session(name).value(queries[server]) for name in names],
        )

    return lambda: [of_server(server) for server in work.servers]


def require_slot(work: Work, database: Database) -> replication.Slot:
    """Return the publisher's slot. Raises MigrationFailed if it is lost."""
    slot = replication.slot(work.publisher.session(), database.slot)
    if not slot.is_lost:
        return slot

    message = (
        f'the replication slot of "{database.name}" on the {work.state.clients_on} is lost,'
        " by a failover or because it fell behind by more than max_slot_wal_keep_size"
    )
    if work.state.clients_on == "source":
        raise MigrationFailed("MustCopyAgain", message, "Run `primacy migrate start` to copy it again.")
    hint = "The target has all data, but the source no longer follows. Run `primacy migrate finish`."
    raise MigrationFailed("ReverseSlotLost", message, hint)


def catch_up(work: Work, database: Database, within_s: float = 5.0) -> None:
    """Wait until a marker arrives within `within_s`."""
    publisher = work.publisher.session(database.name)
    subscriber = work.subscriber.session(database.name)
    for _ in poll(CATCH_UP_S):
        token = replication.mark(publisher)
        if replication.arrives(subscriber, token, within_s):
            return
    raise MigrationFailed("Lagging", f"{subscriber} stays more than {within_s:g} s behind", LAGGING)


def _rows(work: Work, database: Database, skipped_tables: set[str], accept: bool) -> Iterator[Difference]:
    tables = catalog.replicated(work.publisher.session(database.name))
    reported_at = 0.0
    for number, table in enumerate(tables, 1):
        if table.quoted in skipped_tables:
            continue
        if time.monotonic() - reported_at > 1:
            work.save(f'comparing {table}, table {number} of {len(tables)} in "{database.name}"')
            reported_at = time.monotonic()
        yield from _table(work, database, table, accept)


def _table(work: Work, database: Database, table: catalog.Table, accept: bool) -> Iterator[Difference]:
    checksums, is_exact = _checksums(work, database, table)
    there = checksums["source"]
    here = checksums["target"]
    if there == here:
        return
    if here.has_rows_of(there):
        yield from _generated_values(database, table, accept)
        return

    if not is_exact:  # a writer may explain the difference
        hint = "End the long transaction that writes to it, or wait for it, and run this again."
        message = f'{table} in "{database.name}" could not be locked within {LOCK_TRIES_S:g} s'
        raise MigrationFailed("TableBusy", message, hint)

    if there.rows == here.rows:
        value = f"has {here.rows} rows on both sides, but their contents differ"
    else:
        value = f"has {there.rows} rows on the source and {here.rows} on the target"
    yield Difference(database.name, f"table {table}", value, "table", table.quoted)


def _generated_values(database: Database, table: catalog.Table, accept: bool) -> Iterator[Difference]:
    assert database.accepted is not None
    key = f"table {table}: generated values"
    if accept:
        database.accepted[key] = ""
    if key not in database.accepted:
        value = f"has equal rows, but other values in the generated {', '.join(table.generated)}"
        yield Difference(database.name, f"table {table}", value, "manual")


def _checksums(work: Work, database: Database, table: catalog.Table) -> tuple[dict[Side, Checksum], bool]:
    """Return each side's checksum, and whether the publisher's table could be locked."""
    publisher = work.publisher.session(database.name)
    subscriber = work.subscriber.session(database.name)
    old_reader = work.publisher.session(database.name, "snapshot")
    new_reader = work.subscriber.session(database.name, "snapshot")
    # The lock keeps TRUNCATE out, which would show the snapshot an empty table.
    begin = f"BEGIN ISOLATION LEVEL REPEATABLE READ; LOCK TABLE ONLY {table.quoted} IN ACCESS SHARE MODE"

    # The token is locked before it is written, so that the apply worker cannot pass it.
    token = replication.new_token()
    subscriber.run("SELECT pg_advisory_lock($1::bigint)", token)
    old_reader.run(begin)
    is_exact = _mark_with_snapshot(publisher, old_reader, table, token)

    with ThreadPoolExecutor(1) as pool:
        old_checksum = pool.submit(owners_code.checksum, old_reader, table)
        _wait_until_held(subscriber, token)
        new_reader.run(f"{begin}; SELECT 1")  # the query takes the snapshot
        subscriber.run("SELECT pg_advisory_unlock($1::bigint)", token)
        new_checksum = owners_code.checksum(new_reader, table)
        checksums = {new_reader.side: new_checksum, old_reader.side: old_checksum.result()}

    for reader in (old_reader, new_reader):
        reader.run("COMMIT")
    return checksums, is_exact


def _mark_with_snapshot(publisher: Session, reader: Session, table: catalog.Table, token: int) -> bool:
    """Take the reader's snapshot and write the marker. True if no writer of the table came between them."""
    wait_ms = LOCK_WAIT_MS
    for left_s in poll(LOCK_TRIES_S, 0.3):
        try:
            with publisher.transaction():
                publisher.run(
                    "SET LOCAL idle_in_transaction_session_timeout = '2s';"  # if this node dies
                    f" SET LOCAL lock_timeout = {wait_ms}; LOCK TABLE ONLY {table.quoted} IN SHARE MODE"
                )
                reader.run("SELECT 1")
                replication.mark(publisher, token)
            return True
        except MigrationFailed as error:
            if error.name not in ("LockNotAvailable", "DeadlockDetected"):
                raise

        is_last_chance = 3 < left_s < 5  # a longer wait blocks the table's writers, so it is tried rarely
        wait_ms = publisher.value(_LOCK_WAIT_MS, table.oid) if is_last_chance else LOCK_WAIT_MS

    reader.run("SELECT 1")
    replication.mark(publisher, token)
    return False


def _wait_until_held(subscriber: Session, token: int) -> None:
    """Wait for the marker, for long if the apply worker keeps running: a transaction may be large."""
    subscription = Subscription(subscriber)
    worker = subscription.worker()
    began_at = time.monotonic()
    applying = Activity(lambda: [worker] if worker else [])

    for _ in poll_while_advancing(applying, stalled_s=STALLED_S, every_s=POLL_S):
        if subscriber.value(_HELD, token):
            return
        is_late = time.monotonic() - began_at > CATCH_UP_S
        if is_late and (worker is None or subscription.worker() != worker):
            break

    subscriber.run("SELECT pg_advisory_unlock_all()")
    raise MigrationFailed("Lagging", f"{subscriber} has stopped applying changes", LAGGING)
