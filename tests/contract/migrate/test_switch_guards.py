"""The clients move only to a side that has all their data, and never do both sides admit them."""

from __future__ import annotations

from dataclasses import dataclass, field, replace

import psycopg
import pytest

from failover_agent import killpoints
from primacy.node.migrate import clients, commands, comparison, keyless, replication, switch, unreplicated
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.replication import Subscription
from primacy.node.migrate.server import standbys_have_all

from .servers import PATIENCE_S, Move, until
from .stepped import EXTENSIONS_TABLE, FOREIGN_SLOTS, refusal_of, slots

pytestmark = [pytest.mark.needs("root"), pytest.mark.guard]

WRITE = "INSERT INTO ledger DEFAULT VALUES RETURNING id"
PREPARE = "BEGIN; INSERT INTO ledger DEFAULT VALUES; PREPARE TRANSACTION 'order'"
REWRITE = "ALTER TABLE items ALTER price TYPE int USING price * 100"  # which is not replicated
IS_SUBSCRIBING = "SELECT subenabled FROM pg_subscription"
HAS_OWN_GRANT = "SELECT array_to_string(datacl, ' ') ~ 'mover=' FROM pg_database WHERE datname = 'shop'"
BRIEF_S = 0.05


def in_the_pause(action):
    """Run this once the switch has closed the old side."""
    killpoints.arm("clients-stopped", action)


def assert_refused(move, code):
    assert move.refusal("switch") == code
    assert (move.writable(), slots(move.target)) == (["source"], set())
    assert (move.state.phase, move.state.clients_on) == ("replicating", "source")
    assert not move.source.value(HAS_OWN_GRANT)


def test_all_data_moves_there_and_back_and_only_the_databases_clients_are_stopped(verified):
    move = verified
    contents = "SELECT nextval('ledger_id_seq'), * FROM entries, cache, cached, trapped"
    move.source.sql(f"{WRITE}; INSERT INTO cache VALUES (7); UPDATE trapped SET n = 2", user="app")
    in_the_pause(lambda: client.execute(f"{WRITE}; COMMIT; BEGIN READ WRITE; {WRITE}"))

    with move.source.connect() as client, move.source.connect(database="postgres") as neighbour:
        move.succeed("switch")
        with pytest.raises(psycopg.OperationalError):
            client.execute("COMMIT")
        neighbour.execute("SELECT")

    assert move.writable() == ["target"]
    assert (move.target.admits("billing"), slots(move.source)) == (True, FOREIGN_SLOTS)
    assert not move.target.value("SELECT has_database_privilege('auditor', 'shop', 'CONNECT')")
    assert move.target.sql("SELECT id FROM ledger ORDER BY 1") == [(1,), (2,)]
    assert move.target.sql(contents, user="app") == [(4, 1, 7, 1, 2)]

    move.target.sql(f"{WRITE}; UPDATE cache SET n = 8", user="app")
    move.succeed("back")

    assert (move.writable(), slots(move.target)) == (["source"], set())
    assert move.source.sql("SELECT id FROM ledger ORDER BY 1") == [(1,), (2,), (5,)]
    assert move.source.sql(contents, user="app") == [(6, 3, 8, 1, 2)]


def test_after_a_crash_at_any_step_one_side_gets_the_clients_and_every_row(verified):
    move = verified
    written = []
    for point, verb, old, new, is_open in (
        ("ready-before-give", "switch", move.source, move.target, False),
        ("given-before-open", "back", move.target, move.source, False),
        ("opened-before-reverse", "switch", move.source, move.target, True),
        ("reversed-before-enable", "back", move.target, move.source, True),
    ):
        written += old.sql(WRITE, user="app")
        request = move.request(verb)
        move.crash_at(point)
        assert move.writable() == ([new.role] if is_open else []), point

        assert move.result(request)["ok"], point
        assert (move.writable(), new.sql("SELECT id FROM ledger ORDER BY 1")) == ([new.role], written)
        assert (move.state.clients_on, slots(old) - FOREIGN_SLOTS) == (new.role, set())
        assert (old.value(IS_SUBSCRIBING), new.value(IS_SUBSCRIBING)) == (True, False)


def test_only_a_recent_comparison_of_the_same_servers_and_tables_counts(verified):
    move = verified
    last = move.state.comparison
    for outdated in (
        None,
        replace(last, at=last.at - comparison.FRESH_S),
        replace(last, identities=last.identities | {"source": "1/2"}),
        replace(last, identities=last.identities | {"target": "1/2"}),
    ):
        with move.work() as work:
            work.state.comparison = outdated
        assert_refused(move, "MustCompare")

    with move.work() as work:
        work.state.comparison = last
        assert not comparison.why_stale(work)
        move.source.sql(REWRITE)
        assert comparison.why_stale(work)


def test_a_definition_that_has_changed_since_the_comparison_stops_the_switch_before_any_client(verified):
    verified.source.sql("GRANT SELECT ON ledger TO PUBLIC")

    with verified.source.connect() as client:
        assert_refused(verified, "Differs")
        client.execute("SELECT")


def test_writers_that_cannot_be_stopped_refuse_the_switch(verified):
    move = verified
    with move.source.connect() as client:
        with move.source.connect("postgres"):
            assert_refused(move, "WritersNotStopped")

        move.source.sql(PREPARE, user="app")
        assert_refused(move, "PreparedTransaction")
        client.execute("SELECT")

    move.source.sql("CREATE ROLE heir LOGIN IN ROLE mover")
    with move.work() as work:
        assert refusal_of(clients.ConnectGate(work, "source").close) == "WritersNotStopped"


def test_an_enabled_subscription_of_the_users_refuses_the_switch(verified):
    without_publisher = "CONNECTION 'host=/nowhere' PUBLICATION feed WITH (connect = false)"
    verified.source.sql(f"CREATE SUBSCRIPTION feed {without_publisher}; ALTER SUBSCRIPTION feed ENABLE")
    assert_refused(verified, "WritersNotStopped")

    verified.source.sql("ALTER SUBSCRIPTION feed DISABLE")
    verified.succeed("switch")


def test_a_superuser_who_connects_in_the_pause_is_awaited_and_not_signaled(verified):
    with verified.work() as work:

        def end_sessions(timeout_s):
            clients.end_sessions(work.source.session(), ["shop"], generation=False, timeout_s=timeout_s)

        with verified.source.connect("postgres"):
            assert refusal_of(end_sessions, BRIEF_S) == "WritersNotStopped"

        end_sessions(PATIENCE_S)


@pytest.mark.parametrize(
    ("change", "code"),
    [
        ("ALTER ROLE app CREATEDB", "Differs"),
        (REWRITE, "MustCompare"),
        (PREPARE, "PreparedTransaction"),
        ("DELETE FROM amounts WHERE n::text = '1.00'", "Differs"),  # the target deletes 1.0
    ],
)
def test_a_change_at_the_last_moment_returns_the_clients_to_the_source(verified, change, code):
    in_the_pause(lambda: verified.source.sql(change))

    assert_refused(verified, code)


def test_a_last_commit_that_does_not_arrive_returns_the_clients_to_the_source(verified, monkeypatch):
    move = verified
    arrives = replication.arrives

    def stop_replicating():
        move.target.sql("ALTER SUBSCRIPTION primacy_migration DISABLE")
        until(lambda: not move.target.value("SELECT pid FROM pg_stat_subscription"))
        move.source.sql(WRITE)
        monkeypatch.setattr(replication, "arrives", lambda *args: arrives(*args[:2], BRIEF_S))

    in_the_pause(stop_replicating)

    assert_refused(move, "Lagging")
    until(lambda: move.target.sql("TABLE ledger"), "replication continues")


def test_the_targets_standby_serves_no_request_and_must_have_the_last_commit(verified, server, monkeypatch):
    move = verified
    move.target.sql("ALTER SYSTEM SET wal_sender_timeout = 0")  # or a slow machine drops the standby
    move.target.sql("SELECT pg_reload_conf()")
    standby = server(move.target.version, "standby", upstream=move.target)
    streaming = "SELECT FROM pg_stat_replication WHERE state = 'streaming' AND application_name !~ 'backup'"
    until(lambda: move.target.sql(streaming))
    assert refusal_of(commands.request, Move(move.source, standby).node, "abort") == "NotPrimary"
    monkeypatch.setattr(switch, "standbys_have_all", lambda session, _: standbys_have_all(session, BRIEF_S))

    with standby.not_receiving():
        assert (move.refusal("switch"), move.writable()) == ("Lagging", ["source"])

    assert slots(move.target) == {"standby"}


def test_a_deposed_primary_cannot_complete_a_switch_that_its_successor_has_canceled(verified):
    with verified.work() as deposed_work, verified.work() as successors_work:
        deposed = clients.ConnectGate(deposed_work, "source")
        deposed.close()
        assert clients.ConnectGate(successors_work, "source").reopen()

        assert (refusal_of(deposed.give), verified.writable()) == ("Overtaken", ["source"])


def test_a_source_that_has_lost_the_switch_in_a_failover_is_closed_again(switched):
    move = switched
    move.source.sql("UPDATE primacy_migration.turn SET clients_on = 'source', turns = 0")
    with move.work() as work:
        assert not clients.ConnectGate(work, "source").reopen()
    move.source.sql("GRANT CONNECT ON DATABASE shop TO app")

    with move.source.connect() as client:
        assert move.refusal("back") == "MustCompare"
        with pytest.raises(psycopg.OperationalError):
            client.execute(WRITE)
    assert move.writable() == ["target"]


def test_the_clients_do_not_return_to_a_source_that_no_longer_follows(switched):
    move = switched
    move.change_options(reverse=False)
    assert move.refusal("back") == "NotReversed"

    move.change_options(reverse=True)
    with move.work() as work:
        Subscription(work.source.session("shop")).disable()
        replication.drop_slots(work.target.session("shop"), work.state.databases[0].slot)
    assert (move.refusal("back"), move.writable()) == ("ReverseSlotLost", ["target"])


@dataclass
class Gate:
    """A generation's gate, which is taken over before it can give the clients up."""

    side: str
    calls: list[str] = field(default_factory=list)

    def close(self):
        self.calls.append(f"close {self.side}")

    def give(self):
        raise MigrationFailed("Overtaken", "the primary has changed")

    def reopen(self):
        self.calls.append(f"reopen {self.side}")
        return True

    def open(self):
        self.calls.append(f"open {self.side}")


def test_a_generation_gets_no_clients_that_the_other_has_not_given_up(unstarted):
    move = unstarted
    calls = []
    move.gates = Gate("source", calls), Gate("target", calls)
    move.source.sql("ALTER ROLE mover SUPERUSER; DROP TABLE trapped")
    move.begin(generation=True)
    move.wait_until_replicating()
    move.succeed("verify")

    assert (move.refusal("switch"), calls) == ("Overtaken", ["close source", "reopen source"])

    move.succeed("abort")
    assert move.target.sql("TABLE items"), "it is retired with its generation, and nothing is dropped"


def test_only_the_users_rows_of_an_extensions_table_are_replaced(verified):
    move = verified
    move.source.sql(f"{EXTENSIONS_TABLE} UPDATE jobs SET id = -1; INSERT INTO jobs VALUES (1)")
    move.target.sql(f"{EXTENSIONS_TABLE} INSERT INTO jobs VALUES (2)")

    with move.work() as work:
        unreplicated.Rest(work.source.session("shop"), work.target.session("shop")).copy_tables()

    assert move.target.sql("TABLE jobs ORDER BY 1") == [(0,), (1,)]
    assert move.source.sql("TABLE jobs ORDER BY 1") == [(-1,), (1,)]


def test_a_large_table_without_a_key_is_compared_if_a_row_has_changed(verified, monkeypatch):
    monkeypatch.setattr(keyless, "SMALL_BYTES", 0)
    verified.target.sql("UPDATE amounts SET n = 1.000")

    with verified.work() as work:
        old = work.source.session("shop")
        tables = (old, work.target.session("shop"), keyless.ambiguous(old))
        counts = keyless.changed_rows(old)
        keyless.require_equal(*tables, counts)

        earlier_counts = {table: count - 1 for table, count in counts.items()}
        assert refusal_of(keyless.require_equal, *tables, earlier_counts) == "Differs"
