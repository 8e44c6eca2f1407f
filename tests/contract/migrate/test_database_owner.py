"""Code that a database's owner plants never runs as a superuser: in no rehearsal, copy or switch."""

from __future__ import annotations

import pytest

pytestmark = [pytest.mark.lab, pytest.mark.slow]

# The trap fails where it could become a superuser, which makes the step that ran it fail.
PLANTED = """
CREATE EXTENSION citext;
CREATE FUNCTION trap() RETURNS int LANGUAGE plpgsql AS $$ BEGIN
  BEGIN PERFORM pg_catalog.set_config('role', 'none', true);
  EXCEPTION WHEN insufficient_privilege THEN NULL; END;
  IF current_user = 'postgres' THEN RAISE 'planted code ran as a superuser' USING ERRCODE = '42000'; END IF;
  RETURN 1; END $$;
CREATE FUNCTION constant() RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN public.trap(); END';
CREATE DOMAIN trapped AS int CHECK (trap() = 1);
CREATE TABLE t (id int PRIMARY KEY, n int GENERATED ALWAYS AS (constant()) STORED, a trapped[] DEFAULT '{1}');
CREATE INDEX ON t ((id + constant())); CREATE INDEX ON t (id) WHERE a = '{1}'::trapped[];
INSERT INTO t VALUES (1);
CREATE UNLOGGED TABLE cache (n int CHECK (n >= constant())); INSERT INTO cache VALUES (1);
CREATE MATERIALIZED VIEW own AS SELECT trap();
"""
OF_POSTGRES = """
CREATE FUNCTION size() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN cardinality(ARRAY[1]); END';
CREATE MATERIALIZED VIEW sizes AS SELECT size(); GRANT SELECT ON sizes TO app;
CREATE TABLE lists (id int PRIMARY KEY, a int[]); INSERT INTO lists VALUES (1, '{1}');
CREATE INDEX by_size ON lists (cardinality(a)); ALTER ROLE mover SUPERUSER"""
OVERLOAD = "CREATE FUNCTION cardinality(int[]) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT public.trap()'"


def test_no_step_runs_the_owners_code_as_a_superuser(move_of):
    move = move_of(PLANTED, old=16, new=16)
    move.source.sql(OF_POSTGRES)
    move.source.sql(f"{OVERLOAD}; ALTER DATABASE shop SET search_path = public, pg_catalog", user="app")
    assert list(move.check()["error"]) == ["schema"]  # the overload would replace the index's function
    move.source.sql("DROP INDEX by_size")

    move.copy()
    move.succeed("switch", "back", "switch", "finish")

    assert move.target.sql("SELECT * FROM cache, own, sizes", user="app") == [(1, 1, 1)]
    for server in (move.source, move.target):
        assert "ERROR:  planted code" not in (server.data / "log").read_text()
