"""After a clean `check`, the copy ends and the clients can move."""

from __future__ import annotations

import pytest

from primacy.node.migrate import keyless, views

pytestmark = [pytest.mark.lab, pytest.mark.slow]


def test_transaction_timeout_stops_neither_the_copy_nor_the_reverse_replication(move_of):
    slow = "CREATE TABLE slow (id int PRIMARY KEY CHECK (pg_sleep(id * 2.5)::text = ''));"
    move = move_of(f"{slow} INSERT INTO slow VALUES (1)", old=17)
    move.source.sql("ALTER DATABASE shop SET transaction_timeout = '2s'")
    move.copy()
    move.succeed("switch")
    with move.target.connect() as client:
        client.execute("SET transaction_timeout = 0")
        client.execute("UPDATE slow SET id = 1")

    move.succeed("back", "abort")

    settings = "SELECT setrole, setconfig FROM pg_db_role_setting"
    assert move.source.sql(settings) == [(0, ["transaction_timeout=2s"])]


def test_an_event_trigger_that_would_fail_the_publication_is_named_without_reverse_too(move_of):
    move = move_of("CREATE TABLE ddl_log (id serial PRIMARY KEY)", old=17)
    move.source.sql("""CREATE FUNCTION log_ddl() RETURNS event_trigger LANGUAGE plpgsql
          AS 'BEGIN INSERT INTO ddl_log DEFAULT VALUES; END';
        CREATE EVENT TRIGGER log_ddl ON ddl_command_end EXECUTE FUNCTION log_ddl()""")

    assert move.check(reverse=False)["error"] == {"triggers": ['event trigger log_ddl in "shop"']}
    move.source.sql("ALTER FUNCTION log_ddl SET search_path = public")
    move.copy(reverse=False)


def test_a_primary_key_spares_a_table_with_replica_identity_full_the_comparison_in_the_pause(move_of):
    tables = """CREATE TABLE keyed (id int PRIMARY KEY, body jsonb); CREATE TABLE loose (body jsonb);
        ALTER TABLE keyed REPLICA IDENTITY FULL"""
    move = move_of(tables, old=17)
    source = move.node.source(move.options())

    assert list(map(str, keyless.ambiguous(source.session("shop")))) == ["public.loose"]
    source.close()


def test_a_view_is_refreshed_after_one_whose_function_happens_to_contain_its_name(move_of):
    schema = """CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 1 AS a_report';
        CREATE MATERIALIZED VIEW base AS SELECT f(); CREATE MATERIALIZED VIEW a_report AS TABLE base;
        REFRESH MATERIALIZED VIEW base"""
    move = move_of(schema, old=17)
    source = move.node.source(move.options())

    ordered = [view.quoted for view in views.populated(source.session("shop"))]
    assert ordered == ['"public"."base"', '"public"."a_report"']
    source.close()
