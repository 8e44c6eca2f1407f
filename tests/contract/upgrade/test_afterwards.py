"""Plants on real servers what users of other tools found missing or broken only after their upgrade."""

from __future__ import annotations

import shutil
import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest

from primacy.node.upgrade import afterwards
from primacy.node.upgrade.finish import Finish
from tests.contract.upgrade.linked_nodes import Node, clone, create, node
from tests.contract.upgrade.test_checks import (
    SUBSCRIBE,
    Report,
    check,
    objects,
    refusals,
    target_of,
    value,
)

pytestmark = [pytest.mark.lab, pytest.mark.slow]

FUNCTION = "CREATE FUNCTION {}(text) RETURNS text IMMUTABLE LANGUAGE plpgsql {} AS 'BEGIN RETURN {}; END';"
PLANTED = f"""
SELECT pg_create_physical_replication_slot(name) FROM unnest('{{barman,primacy_db2}}'::text[]) name;
SELECT pg_replication_origin_create('pgl_shop');
CREATE EXTENSION pg_stat_statements;
CREATE VIEW slow AS SELECT query FROM pg_stat_statements;
CREATE EXTENSION hstore VERSION '1.4';
CREATE EXTENSION unaccent;
CREATE TABLE people (name text);
CREATE DOMAIN word AS text;
{FUNCTION.format("in_index", "", "lower(unaccent($1))")}
{FUNCTION.format("in_view", "", "(SELECT min(name)::word FROM people)")}
{FUNCTION.format("qualified", "", "lower(public.unaccent($1))::public.word")}
{FUNCTION.format("with_path", "SET search_path = public", "unaccent($1)")}
{FUNCTION.format("in_queries", "", "unaccent($1)")}
CREATE INDEX ON people (in_index(name), qualified(name), with_path(name));
CREATE MATERIALIZED VIEW first AS SELECT in_view('');
CREATE VIEW plain AS SELECT in_queries('');
"""  # noqa: S608


@pytest.fixture(scope="module")
def planted() -> Iterator[Report]:
    with node(15, 18) as primary:
        create(primary, "--encoding=UTF8")
        primary.sql(SUBSCRIBE + PLANTED)
        yield check(primary)


@pytest.fixture
def primary() -> Iterator[Node]:
    with node(17, 18) as server:
        create(server, "--encoding=UTF8")
        yield server


def test_slots_and_origins_of_other_tools_are_named(planted: Report) -> None:
    assert objects(planted, "physical_slots", "warning") == ["physical slot barman on db2"]
    assert objects(planted, "origins") == ["replication origin 'pgl_shop'"]
    assert objects(planted, "unchecked") == []


def test_an_extension_update_that_a_view_prevents_is_announced(planted: Report) -> None:
    found = objects(planted, "extension_updates", "warning")

    assert found == ['extension pg_stat_statements in database "postgres"']
    assert "view slow depends" in value(planted, "extension_updates")


def test_functions_that_maintenance_cannot_run_are_named(planted: Report) -> None:
    found = objects(planted, "search_path", "warning")

    assert [one.split()[1] for one in found] == ["public.in_index(text)", "public.in_view(text)"]
    assert "names people, word without" in value(planted, "search_path")
    assert [one.split()[1] for one in objects(planted, "search_path")] == ["public.in_index(text)"], "refused"


def test_a_standby_needs_the_files_of_the_dictionaries(primary: Node) -> None:
    """Without them it would be upgraded, and fail every search that uses the dictionary."""
    stem = f"test_{uuid.uuid4().hex}"
    old, new = (
        Path(one.run("pg_config", "--sharedir"), "tsearch_data") for one in (primary, primary.upgraded)
    )
    files = {old / f"{stem}.syn": "a b\n", old / f"{stem}.stop": "a\n", new / f"{stem}.stop": "b\n"}
    try:
        for path, text in files.items():
            path.write_text(text)
        primary.sql(f"""
            CREATE TEXT SEARCH DICTIONARY missing (TEMPLATE = synonym, Synonyms = {stem});
            CREATE TEXT SEARCH DICTIONARY edited (TEMPLATE = simple, StopWords = '{stem}');
            CREATE TEXT SEARCH DICTIONARY shipped (TEMPLATE = simple, StopWords = english);
        """)
        with node(17, 18) as standby:
            clone(standby, primary)
            report = check(standby)
    finally:
        for path in files:
            path.unlink(missing_ok=True)

    assert refusals(report) == [("dictionaries", f"text search file {stem}.syn on db2")]
    assert objects(report, "dictionaries", "warning") == [f"text search file {stem}.stop on db2"]


def test_a_volume_without_space_for_a_second_pg_wal_is_named(primary: Node) -> None:
    free_mb = shutil.disk_usage(primary.place).free >> 20
    for size_mb, expected in ((32, 0), (2 * free_mb, 1)):
        primary.sql(f"ALTER SYSTEM SET max_wal_size = {size_mb}; SELECT pg_reload_conf()")
        primary.wait_for(f"setting = '{size_mb}' FROM pg_settings WHERE name = 'max_wal_size'")

        assert len(list(afterwards.room_for_wal(primary.plan))) == expected


def test_local_partitions_get_statistics_although_a_foreign_one_is_unreachable(primary: Node) -> None:
    primary.sql("""
        CREATE EXTENSION postgres_fdw;
        CREATE SERVER archive FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '/nonexistent');
        CREATE TABLE events (year int) PARTITION BY LIST (year);
        CREATE FOREIGN TABLE archived PARTITION OF events FOR VALUES IN (2000) SERVER archive;
        CREATE TABLE recent PARTITION OF events DEFAULT;
        INSERT INTO recent VALUES (2026);
    """)

    report = Finish(primary.plan, target_of(primary), lambda: None).run()

    assert report["pending"] == ["statistics"]
    assert primary.sql("SELECT tablename FROM pg_stats WHERE schemaname = 'public'") == "recent"
