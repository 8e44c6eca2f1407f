"""An upgrade from a minor release that has the column option pg_attver to one that predates it."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from failover_agent.adapters.postgres.upgrade import prepare, tools
from failover_agent.errors import UpgradeFailed
from tests.contract.upgrade.linked_nodes import Node, clone, create, node, stop_both
from tests.contract.upgrade.test_checks import check, objects, refusals, value
from tests.contract.upgrade.test_linking import quiet, switch_both

pytestmark = [pytest.mark.lab, pytest.mark.slow]

LOOKALIKE = '\nALTER TABLE ONLY "public"."t" ALTER COLUMN "n" SET (pg_attver=1);\n'
SCHEMA = f"""
CREATE TABLE t (n int, "it's ""ä"" $$" text DEFAULT '{LOOKALIKE}');
ALTER TABLE t ALTER n SET (n_distinct = 5, n_distinct_inherited = -1);
INSERT INTO t VALUES (1);
CREATE FUNCTION script() RETURNS text LANGUAGE sql AS $$ SELECT '{LOOKALIKE}' $$;
CREATE MATERIALIZED VIEW summary AS SELECT n FROM t;
CREATE TABLE keyed (id int PRIMARY KEY, n int);
CREATE MATERIALIZED VIEW dumped_after_the_key AS SELECT id, n FROM keyed GROUP BY id;
CREATE TABLE parted (n int) PARTITION BY LIST (n);
CREATE TABLE part PARTITION OF parted DEFAULT;
CREATE FOREIGN DATA WRAPPER nothing;
CREATE SERVER nowhere FOREIGN DATA WRAPPER nothing;
CREATE FOREIGN TABLE far (n int) SERVER nowhere;
CREATE TYPE pair AS (a int, b text);
CREATE VIEW not_stored AS SELECT (n, 'x')::pair FROM t;
"""  # noqa: S608
COMPOSITES = """
CREATE TYPE pair AS (a int, b text);
CREATE DOMAIN checked AS pair;
CREATE TYPE pairs AS RANGE (subtype = pair);
CREATE TYPE state AS ENUM ('new');
CREATE TABLE plain (n int, s state[], gone pair);
ALTER TABLE plain DROP gone;
CREATE TABLE t (direct pair PRIMARY KEY, list checked[], spans pairs_multirange, whole plain);
CREATE INDEX computed ON plain (((n, 'x')::pair));
CREATE MATERIALIZED VIEW summary AS SELECT direct FROM t;
"""
OPTIONS = """
SELECT attrelid::regclass, attname, attoptions FROM pg_attribute
 WHERE attrelid >= 16384 AND attoptions IS NOT NULL ORDER BY attrelid, attnum
"""
DATABASES = ("postgres", "template1", "My Shop")


@pytest.fixture
def primary() -> Iterator[Node]:
    with node(15, 18) as made:
        if not tools.has_column_versions(made.plan.bin_dir):
            pytest.skip("needs PostgreSQL 15.20 or later")
        if tools.has_column_versions(made.prepared.bin_dir):
            pytest.skip("needs PostgreSQL 18.6 or earlier")
        create(made, "--encoding=UTF8")
        prepare(made.plan, made.prepared)
        yield made


def test_only_the_option_stays_behind_and_a_crash_leaves_it_in_the_old_cluster(primary: Node) -> None:
    primary.sql('CREATE DATABASE "My Shop"')
    for database in DATABASES:
        primary.sql(SCHEMA, database)
    report = check(primary)
    assert refusals(report) == []
    assert objects(report, "minor_release", "warning") == [str(primary.prepared.bin_dir)]
    primary.sql("CREATE TABLE after_the_check AS SELECT 7 n")
    before = primary.sql(OPTIONS)
    assert "after_the_check|n|{pg_attver=" in before

    primary.ctl("stop")
    primary.die("upgraded-before-bundle", "upgrade", len)
    primary.port.undo()
    primary.start_primary()
    assert primary.sql(OPTIONS) == before

    with node(15, 18) as standby:
        clone(standby, primary)
        stop_both(primary, standby)
        primary.port.upgrade(quiet)
        standby.port.link(primary.port.bundle(), quiet)
        for server in switch_both(primary, standby):
            assert server.sql("TABLE after_the_check") == "7"
            for database in DATABASES:
                assert server.sql(OPTIONS, database) == "t|n|{n_distinct=5,n_distinct_inherited=-1}"
                default = "SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef"
                assert server.sql(default, database) == f"'{LOOKALIKE}'::text"
                assert server.sql("SELECT script()", database) == LOOKALIKE.strip()


def test_the_checks_name_every_column_that_stores_composite_values(primary: Node) -> None:
    primary.sql(COMPOSITES, "template1")

    report = check(primary)

    assert refusals(report) == [("composite_values", 'database "template1"')]
    named = value(report, "composite_values").rpartition(": ")[2].replace("public.", "").split(", ")
    assert named == ['computed."row"', "summary.direct", "t.direct", "t.list", "t.spans", "t.whole"]


def test_a_composite_column_added_after_the_checks_stops_the_upgrade_until_it_is_text(primary: Node) -> None:
    primary.sql("CREATE TYPE pair AS (a int, b text); CREATE TABLE t AS SELECT (1, 'x')::pair p")
    primary.ctl("stop")

    with pytest.raises(UpgradeFailed, match=r"public\.t\.p in dbname=postgres: .* to text"):
        primary.port.upgrade(quiet)

    primary.port.undo()
    primary.start_primary()
    primary.sql("ALTER TABLE t ALTER p TYPE text")
    primary.ctl("stop")
    primary.port.upgrade(quiet)
    primary.port.switch()
    primary.upgraded.start_primary()
    assert primary.upgraded.sql("ALTER TABLE t ALTER p TYPE pair USING p::pair; SELECT (p).b FROM t") == "x"


def test_a_release_that_knows_the_option_runs_its_own_pg_dump(primary: Node, tmp_path: Path) -> None:
    """It carries the versions over, which stored composite values need."""
    assert tools.upgrade_programs(primary.plan, primary.plan.bin_dir, tmp_path) == primary.plan.bin_dir
