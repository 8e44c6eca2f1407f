"""Whole migrations between real servers, under write load."""

from __future__ import annotations

import pytest

from .servers import Clients, until

pytestmark = pytest.mark.lab
slow = pytest.mark.slow

VARIED = """
CREATE SCHEMA "Odd $1 %s"; CREATE TYPE mood AS ENUM ('low', 'high');
CREATE TABLE "Odd $1 %s"."it's; a.table" ("system_user" int GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  "a b" mood, f float8, t timestamptz, i interval, m money, j json, b bytea, a text[], p point, big text,
  twice float8 GENERATED ALWAYS AS (f * 2) STORED);
INSERT INTO "Odd $1 %s"."it's; a.table" ("a b", f, t, i, m, j, b, a, p, big)
  SELECT 'low', 1.0 / n, now(), '-1 day 2 hours', n, '{"a":  1}', '\\x00ff', '{"ä",NULL}', '(1,2)',
         repeat(md5(n::text), 999) FROM generate_series(1, 50) n;
CREATE TABLE parts (id int PRIMARY KEY, ledger bigint REFERENCES ledger) PARTITION BY RANGE (id);
CREATE TABLE parts_1 PARTITION OF parts FOR VALUES FROM (0) TO (100); CREATE INDEX ON parts (ledger);
INSERT INTO parts SELECT generate_series(1, 9);
CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child () INHERITS (parent);
INSERT INTO child VALUES (1), (1);
CREATE TABLE no_columns (); CREATE VIEW lately AS SELECT l.id FROM ledger l WHERE l.id > 5;
CREATE TABLE audit (id serial PRIMARY KEY);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql
  AS 'BEGIN INSERT INTO audit DEFAULT VALUES; RETURN NULL; END';
CREATE TRIGGER note AFTER INSERT ON ledger FOR EACH ROW EXECUTE FUNCTION note();
"""
HOSTILE = """
ALTER DATABASE shop SET DateStyle = 'SQL, DMY'; ALTER DATABASE shop SET IntervalStyle = sql_standard;
ALTER DATABASE shop SET extra_float_digits = -5; ALTER DATABASE shop SET search_path = "Odd $1 %s", public;
ALTER ROLE mover SET statement_timeout = 1; ALTER ROLE mover SET default_transaction_read_only = on;
ALTER ROLE app SET search_path = "$user", public; CREATE ROLE "read ers"; GRANT "read ers" TO app;
"""
LEFT = """
SELECT slot_name FROM pg_replication_slots UNION ALL SELECT pubname FROM pg_publication
UNION ALL SELECT subname FROM pg_subscription UNION ALL SELECT evtname FROM pg_event_trigger
UNION ALL SELECT nspname FROM pg_namespace WHERE nspname ~ 'primacy'
UNION ALL SELECT roname FROM pg_replication_origin
UNION ALL SELECT rolname FROM pg_roles WHERE rolname ~ 'primacy'
UNION ALL SELECT relname FROM pg_class WHERE relreplident = 'f'
"""
VERSIONS = [(15, 17), *(pytest.param(*pair, marks=slow) for pair in ((12, 18), (17, 18), (17, 19)))]


@pytest.mark.parametrize(("old", "new"), VERSIONS)
def test_a_database_moves_there_and_back_under_load_and_loses_nothing(move_of, old, new):
    move = move_of(VARIED, old, new)
    move.source.sql(HOSTILE)
    with Clients(move.source, move.target) as clients:
        move.copy()
        for verb, server in (("switch", move.target), ("back", move.source), ("switch", move.target)):
            move.succeed(verb)
            assert move.writable() == [server.role]
            clients.wait_for_writes_on(server)
        move.succeed("verify", "finish")
    assert clients.missing_on(move.target) == set()
    assert move.writable() == ["target"]
    assert move.target.value("SELECT (SELECT count(*) FROM audit) = count(*) FROM ledger")
    assert move.target.value("SELECT to_regclass('public.ledger_side_idx') IS NOT NULL")
    assert move.target.value("SELECT pg_has_role('read ers', 'USAGE')", user="app")
    assert (move.source.sql(LEFT), move.target.sql(LEFT), move.status()) == ([], [], {"phase": "none"})


@slow
def test_all_databases_move_with_their_locales_or_only_the_named_ones(move_of):
    move = move_of(old=17)
    move.source.sql("CREATE DATABASE \"a=b 'c'\" OWNER app TEMPLATE template0 LOCALE 'C' ENCODING LATIN1")
    move.source.sql("CREATE TABLE words AS SELECT 'é' AS word", user="app", database="a=b 'c'")
    move.source.sql("ALTER DATABASE postgres OWNER TO app")
    move.source.sql("CREATE TABLE kept AS SELECT 1 AS id", user="app", database="postgres")
    move.source.sql("ALTER ROLE mover PASSWORD 'é'")
    move.password = "é"
    move.copy(databases=("shop",))
    assert [one["name"] for one in move.status()["databases"]] == ["shop"]
    move.succeed("switch")
    assert move.source.admits(database="a=b 'c'")
    move.succeed("back", "abort")
    assert move.writable() == ["source"]
    move.copy()
    move.succeed("switch", "finish")
    locale = (
        "SELECT datcollate, pg_encoding_to_char(encoding), word FROM pg_database, words WHERE datname ~ '='"
    )
    assert move.target.sql(locale, user="app", database="a=b 'c'") == [("C", "LATIN1", "é")]
    assert move.target.value("SELECT id FROM kept", user="app", database="postgres") == 1


@slow
def test_a_superuser_copies_passwords_but_no_superuser_roles(move_of):
    move = move_of()
    move.source.sql("ALTER ROLE mover SUPERUSER; CREATE ROLE report LOGIN PASSWORD 'report'")
    move.copy(reverse=False)
    move.succeed("switch")
    assert move.target.admits("report")
    assert move.target.sql("SELECT rolname FROM pg_roles WHERE rolsuper") == [("postgres",)]
    assert move.do("back")["code"] == "NotReversed"
    assert move.target.sql("SELECT FROM pg_replication_slots") == []


@slow
def test_abort_during_the_copy_leaves_nothing_on_the_source(move_of):
    move = move_of("CREATE TABLE keyless AS SELECT 1 AS n")
    move.source.sql("ALTER ROLE mover SUPERUSER")
    move.start(freeze_schema=True, die_at="slot-before-subscription")
    move.wait_for_crash()
    assert len(move.source.sql(LEFT)) > 4
    request = move.request("abort")
    move.serve(die_at="unsubscribed-before-slots")
    move.wait_for_crash()
    move.serve()
    assert move.result(request)["ok"]
    assert (move.source.sql(LEFT), move.source.admits()) == ([], True)


@slow
def test_status_shows_each_table_while_the_copy_is_blocked(move_of):
    move = move_of(
        "CREATE TABLE held AS SELECT generate_series(1, 9999) AS id; ALTER TABLE held ADD PRIMARY KEY (id)"
    )
    move.source.sql("ALTER ROLE mover NOREPLICATION")
    assert "privileges" in move.check()["error"]
    move.source.sql("ALTER ROLE mover REPLICATION")
    with move.source.connect() as blocker, blocker.transaction():
        blocker.execute("INSERT INTO ledger DEFAULT VALUES")  # a slot's creation waits for it
        move.start()
        until(lambda: "slot" in move.status()["step"])
        status = move.status()
    assert {table["state"] for table in status["databases"][0]["tables"]} == {"waiting"}
    assert (status["phase"], status["copied_bytes"], status["bytes"] > 300_000) == ("copying", 0, True)
    assert "password" not in str(status)
    move.wait_until_replicating()
    status = move.status()
    assert {table["state"] for table in status["databases"][0]["tables"]} == {"replicating"}
    assert status["copied_bytes"] == status["bytes"]
    assert move.do("finish")["code"] == "Refused"
