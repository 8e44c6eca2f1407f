"""Changes that bypass the replication, and the source's own work during a migration."""

from __future__ import annotations

import pytest

from primacy.node.migrate import commands
from tests.support.postgres_versions import bin_dir

from .servers import as_postgres, until

pytestmark = [pytest.mark.lab, pytest.mark.slow]

ITEMS = "CREATE TABLE items (id int PRIMARY KEY, price int); INSERT INTO items VALUES (1, 5);"


def test_values_that_alter_table_rewrites_after_the_comparison_stop_the_switch(move_of):
    move = move_of(ITEMS)
    move.copy()
    move.source.sql("ALTER TABLE items ALTER price TYPE int USING price * 100", user="app")
    assert (move.do("switch")["code"], move.do("verify")["code"]) == ("MustCompare", "Differs")
    move.again()
    move.succeed("verify", "switch")
    assert move.target.sql("TABLE items") == [(1, 500)]


def test_the_owner_can_still_dump_and_can_update_a_table_that_loses_its_key(move_of):
    move = move_of(ITEMS, old=17)
    move.copy()
    as_postgres(bin_dir(17) / "pg_dump", f"{move.source.local()} user=app dbname=shop")
    move.source.sql("ALTER TABLE items DROP CONSTRAINT items_pkey", user="app")
    until(lambda: not move.source.sql("SELECT FROM pg_publication_tables WHERE tablename = 'items'"))
    move.source.sql("UPDATE items SET price = 6", user="app")
    assert move.do("verify")["code"] == "Differs"
    move.again()
    move.succeed("verify", "switch")


def test_more_sequences_than_the_lock_table_holds_are_set(move_of):
    move = move_of(settings="max_locks_per_transaction = 10\nmax_connections = 30")
    for start in range(0, 3000, 100):
        create = (f"CREATE SEQUENCE s{n}; SELECT setval('s{n}', {n + 1});" for n in range(start, start + 100))
        move.source.sql("".join(create), user="app")
    move.copy()
    move.succeed("switch")
    assert move.target.value("SELECT nextval('s2999')") == 3001


def test_the_grants_of_an_extension_and_of_rds_arrive_as_far_as_they_can(move_of):
    move = move_of()
    move.source.sql("""
        CREATE EXTENSION pg_stat_statements; GRANT EXECUTE ON FUNCTION pg_stat_statements_reset TO app;
        CREATE ROLE rds_superuser IN ROLE pg_read_all_data, pg_read_server_files;
        CREATE ROLE report IN ROLE rds_superuser""")
    move.copy()
    query = "SELECT pg_has_role('report', 'pg_read_all_data', 'USAGE'), pg_has_role('report', '{}', 'USAGE')"
    assert move.target.sql(query.format("pg_read_server_files")) == [(True, False)]


def test_definitions_keep_their_operators_and_values_the_databases_time_zone(move_of):
    move = move_of("""
        CREATE EXTENSION citext; CREATE EXTENSION hstore; SET TimeZone = 'UTC-6';
        ALTER DATABASE shop SET TimeZone = 'UTC-6';
        CREATE FUNCTION day(timestamptz) RETURNS date IMMUTABLE LANGUAGE sql AS 'SELECT $1::date';
        CREATE TABLE t (id int PRIMARY KEY, a citext, h hstore, at timestamptz,
                        same bool GENERATED ALWAYS AS (a IS NOT DISTINCT FROM 'a') STORED);
        INSERT INTO t VALUES (1, 'A', '', '2024-01-01 22:00+00'); CREATE INDEX ON t (day(at));
        CREATE INDEX ON t (id) WHERE h IS DISTINCT FROM ''::hstore;
        CREATE MATERIALIZED VIEW days AS SELECT at::date::text FROM t""")
    assert len(move.check()["warning"]["search_path"]) == 1
    move.copy()
    move.succeed("switch")
    with move.target.connect() as session:
        session.execute("SET enable_seqscan = off")
        found = session.execute("SELECT same, (TABLE days) FROM t WHERE day(at) = '2024-01-02'").fetchall()
    assert found == [(True, "2024-01-02")]


def test_a_definition_that_the_target_rejects_fails_the_check_or_is_reported_during_the_copy(move_of):
    view = "CREATE VIEW old AS SELECT datlastsysoid FROM pg_database"
    move = move_of(view, old=12, new=18)
    assert list(move.check()["error"]) == ["schema"]
    move.source.sql("DROP VIEW old")
    commands.start(move.node, move.options())
    move.source.sql(view, user="app")
    move.serve()
    move.wait_for_problem("SchemaFailed")
    move.source.sql("DROP VIEW old")
    move.wait_until_replicating()
