"""The check makes every index right that other libraries have written, or keeps the mark (I1)."""

# ruff: noqa: S608  # statements of constants
from __future__ import annotations

import json
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from failover_agent.adapters.postgres.server import index_check
from failover_agent.adapters.postgres.server.index_check import MARK, marking
from failover_agent.core.backup.restoring import Restoring
from failover_agent.core.facts.indexes import FOREIGN, failure_of
from failover_agent.errors import IndexesUnchecked
from primacy.node import databases
from primacy.node.indexes import check, origin, pages, suspects
from tests.contract.indexes.other_libraries import old_locales, restart, server
from tests.contract.upgrade.linked_nodes import Node

__all__ = ["old_locales", "server"]
pytestmark = pytest.mark.lab

WORDS = "SELECT n, (ARRAY['a', 'B', 'c', 'I'])[1 + n % 4] || n FROM generate_series(1, 2000) n"
# An index is named after what must happen to it.
SCHEMA = f"""
CREATE EXTENSION citext; CREATE EXTENSION pg_trgm; CREATE EXTENSION btree_gist;
CREATE TYPE span AS RANGE (subtype = text);
CREATE FUNCTION helper(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT lower($1)';
CREATE FUNCTION folded(text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN helper($1); END';
CREATE TABLE t (id, word) AS {WORDS};
ALTER TABLE t ADD digits text, ADD nick citext, ADD span span, ADD doc jsonb, ADD list text[];
UPDATE t SET digits = id, nick = replace(word, 'B', 'ç'), span = span(word, NULL),
             doc = to_jsonb(word), list = ARRAY[word];
CREATE UNIQUE INDEX rebuilt_plain ON t (word);
CREATE INDEX rebuilt_second ON t ((id % 3), word DESC);
CREATE INDEX rebuilt_expression ON t (lower(word) text_pattern_ops);
CREATE INDEX rebuilt_function ON t (length(replace(folded(word), 'i', '')));
CREATE INDEX rebuilt_partial ON t (id) WHERE word < 'b' AND word > 'A';
CREATE INDEX rebuilt_surplus ON t (id) WHERE word > 'a';
CREATE UNIQUE INDEX rebuilt_citext ON t (nick);
CREATE INDEX rebuilt_range ON t (span);
CREATE INDEX rebuilt_gist ON t USING gist (span);
CREATE INDEX rebuilt_json ON t (doc);
CREATE INDEX rebuilt_array ON t USING gin (list);
CREATE INDEX rebuilt_brin ON t USING brin (word);
CREATE INDEX rebuilt_trigrams ON t USING gin (word gin_trgm_ops);
CREATE TABLE parted (id int, word text) PARTITION BY HASH (word);
CREATE TABLE part PARTITION OF parted FOR VALUES WITH (MODULUS 1, REMAINDER 0);
INSERT INTO parted {WORDS}; CREATE INDEX rebuilt_partition ON part (word);
CREATE UNIQUE INDEX verified_digits ON t (digits);
CREATE INDEX verified_partial ON t (digits) WHERE word <> 'a';
CREATE INDEX untouched_id ON t (id) WHERE word = 'a4';
CREATE INDEX untouched_bytes ON t (word COLLATE "C");
CREATE INDEX untouched_hash ON t USING hash (word);
CREATE INDEX untouched_json ON t USING gin (doc)
"""
FILES = "SELECT relname, relfilenode FROM pg_class WHERE relkind = 'i' AND relnamespace = 2200"
QUERIES = (
    *("word = 'B1'", "lower(word) = 'i3'", "word < 'b' AND word > 'A' AND id > 0", "word > 'a' AND id > 0"),
    *("nick = 'i3'", "span @> 'Z'::text", "doc = '\"B1\"'", "list @> '{B1}'", "word ILIKE '%i103%'"),
)


@pytest.fixture
def shop(server: Node, old_locales: Path) -> Iterator[Node]:
    """The server with the old libraries, and an empty database."""
    restart(server, old_locales)
    server.sql("CREATE DATABASE shop")
    yield server
    server.sql("DROP DATABASE shop; ALTER DATABASE template0 RESET ALL")


def move(server: Node) -> None:
    restart(server)
    server.sql(marking(FOREIGN))


def mark(server: Node) -> str:
    return server.sql(f"SELECT {MARK}")


def files(server: Node) -> dict[str, str]:
    return dict(line.split("|") for line in server.sql(FILES, "shop").splitlines())


def counts(server: Node, without: str) -> str:
    plans = "".join(f"SET enable_{kind}scan = off;" for kind in without.split())
    return server.sql(plans + "".join(f"SELECT count(*) FROM t WHERE {one};" for one in QUERIES), "shop")


def short(names: list[str]) -> set[str]:
    return {name.removeprefix("shop.public.") for name in names}


@pytest.mark.guard
def test_exactly_the_wrong_indexes_and_those_that_cannot_be_verified_are_rebuilt(shop: Node) -> None:
    shop.sql(SCHEMA, "shop")
    move(shop)
    before = files(shop)
    truth = counts(shop, without="index indexonly bitmap")
    assert counts(shop, without="seq") != truth

    outcome = check.run(shop.plan)

    after = files(shop)
    assert counts(shop, without="seq") == truth
    assert {name for name in after if after[name] != before[name]} == short(outcome.rebuilt)
    assert short(outcome.rebuilt) == {name for name in before if name.startswith("rebuilt")}
    assert short(outcome.verified) == {name for name in before if name.startswith("verified")}
    assert mark(shop) == ""


def test_a_database_that_refuses_connections_is_checked_and_refuses_them_again(shop: Node) -> None:
    schema = f"""
    CREATE TABLE t (id, word) AS {WORDS}; CREATE INDEX by_word ON t (word);
    CREATE TABLE names (name) AS VALUES ('I'), ('i'); CREATE UNIQUE INDEX by_name ON names (lower(name))
    """
    shop.sql(schema, "shop")
    shop.sql("ALTER DATABASE shop ALLOW_CONNECTIONS false")
    move(shop)

    with pytest.raises(IndexesUnchecked, match="by_name"):
        check.run(shop.plan)
    shop.sql("DELETE FROM names WHERE name = 'I'", "shop")
    outcome = check.run(shop.plan)

    assert (short(outcome.verified), short(outcome.rebuilt)) == ({"by_word"}, {"by_name"})
    closed = "SELECT datname FROM pg_database WHERE NOT datallowconn ORDER BY 1"
    assert shop.sql(closed).split() == ["shop", "template0"]


@pytest.mark.guard
def test_duplicates_and_stray_rows_keep_the_mark_until_they_are_corrected(shop: Node) -> None:
    schema = f"""
    CREATE EXTENSION citext;
    CREATE TABLE t (id, word) AS {WORDS}; CREATE INDEX other ON t (word);
    CREATE TABLE names (name text, nick citext); INSERT INTO names VALUES ('I', 'I'), ('i', 'i');
    CREATE UNIQUE INDEX by_name ON names (lower(name)); CREATE UNIQUE INDEX by_nick ON names (nick);
    CREATE TABLE parted (word text) PARTITION BY RANGE (word);
    CREATE TABLE low PARTITION OF parted FOR VALUES FROM (MINVALUE) TO ('m');
    CREATE TABLE high PARTITION OF parted FOR VALUES FROM ('m') TO (MAXVALUE);
    INSERT INTO parted VALUES ('a'), ('Z')
    """
    shop.sql(schema, "shop")
    move(shop)

    with pytest.raises(IndexesUnchecked):
        check.run(shop.plan)

    assert [name in failure_of(mark(shop)) for name in ("by_name", "by_nick", "high", "low")] == [1, 1, 1, 0]
    shop.sql("DELETE FROM names WHERE name = 'I'", "shop")
    stray = shop.sql("SELECT pg_get_partition_constraintdef('high'::regclass)", "shop")
    moving = f"WITH m AS (DELETE FROM high WHERE NOT {stray} RETURNING *) INSERT INTO parted TABLE m"
    shop.sql(f"SET constraint_exclusion = off; {moving}", "shop")

    assert short(check.run(shop.plan).rebuilt) == {"by_name", "by_nick"}
    assert (mark(shop), shop.sql("SELECT count(*) FROM parted WHERE word = 'Z'", "shop")) == ("", "1")


def test_the_agent_gets_the_refusal_and_then_the_result_from_the_program(shop: Node) -> None:
    schema = "CREATE TABLE names (name text); CREATE UNIQUE INDEX by_name ON names (lower(name))"
    shop.sql(f"{schema}; INSERT INTO names VALUES ('I'), ('i')", "shop")
    move(shop)

    with pytest.raises(IndexesUnchecked, match="by_name"):
        index_check.check(shop.plan, "", print)

    shop.sql("DELETE FROM names WHERE name = 'I'", "shop")
    assert index_check.check(shop.plan, "", print).endswith("1 rebuilt shop.public.by_name")


def test_an_unpopulated_view_does_not_keep_the_mark(shop: Node) -> None:
    view = "CREATE MATERIALIZED VIEW nicks AS SELECT 'a'::citext AS nick WITH NO DATA"
    shop.sql(f"CREATE EXTENSION citext; {view}; CREATE UNIQUE INDEX ON nicks (nick)", "shop")
    move(shop)

    check.run(shop.plan)

    assert mark(shop) == ""


def test_a_check_that_waits_for_another_says_so(shop: Node) -> None:
    move(shop)
    with ThreadPoolExecutor(1) as pool, databases.connect(shop.plan) as other:
        other.execute("SELECT pg_advisory_lock(hashtext('primacy.indexes'))")
        has_reported = threading.Event()
        waiting = pool.submit(check.run, shop.plan, "", lambda _: has_reported.set())

        assert has_reported.wait(10)
        assert mark(shop) == FOREIGN

    waiting.result()
    assert mark(shop) == ""


def test_only_a_known_and_equal_version_spares_an_index_the_check(shop: Node, built_with_icu: None) -> None:
    schema = """
    CREATE COLLATION german (provider = icu, locale = 'de');
    CREATE TABLE t (plain text CONSTRAINT of_libc UNIQUE, german text COLLATE german CONSTRAINT of_icu UNIQUE)
    """
    move(shop)
    shop.sql(schema, "shop")

    def checked() -> set[str]:
        shop.sql(marking(FOREIGN))
        return short(check.run(shop.plan).verified)

    assert checked() == {"of_libc"}
    assert checked() == set(), "the first check has recorded this node's libraries"

    shop.sql("""ALTER DATABASE template0 SET primacy.libraries = '{"c": "glibc 2.31"}'""")
    origin.record_primary(shop.plan)
    shop.sql("UPDATE pg_collation SET collversion = '1.1' WHERE collname = 'german'", "shop")
    assert checked() == {"of_libc", "of_icu"}
    assert checked() == set(), "and ICU's version"


def test_a_primary_records_its_libraries_unless_others_may_have_written_the_data(shop: Node) -> None:
    def is_recorded() -> bool:
        origin.record_primary(shop.plan)
        with databases.connect(shop.plan) as connection:
            return origin.LIBRARIES in origin.read(connection)

    restoring = shop.plan.state_dir / "restoring.json"
    restoring.write_text(json.dumps(Restoring("shop", "", "", "", 1, step="ready").plain()))
    assert not is_recorded()

    shop.sql(marking(FOREIGN))
    restoring.unlink()
    assert not is_recorded()

    shop.sql("ALTER DATABASE template0 RESET ALL")
    assert is_recorded()


LONG = "md5(n::text) || repeat('-', 140)"  # with a header of four bytes
# Each has two keys: one that both libraries put in the same place, and one that they do not.
LATE_KEYS = {
    "(word)": ("'a' || n", "a1500x", "B"),
    "(word DESC)": ("'a' || n", "a1500x", "B"),
    "(flag, id, word) INCLUDE (long)": ("'a' || n", "b", "B"),
    "(missing, word)": ("'a' || n % 7", "a3", "B"),
    "(long, word)": ("'a' || n", "b", "B"),
}


@pytest.mark.guard
def test_the_changed_pages_show_what_amcheck_shows_of_the_whole_index(shop: Node) -> None:
    names = []
    for number, (columns, (words, _, _)) in enumerate(LATE_KEYS.items()):
        rows = f"SELECT n, true flag, n::int8 / 9 id, {words} word, NULL::int2 missing, {LONG} long"
        for kind in ("right", "wrong"):
            names.append(name := f"{kind}{number}")
            table = f"CREATE TABLE {name} AS {rows} FROM generate_series(1, 3000) n"
            shop.sql(f"{table}; CREATE INDEX {name}_index ON {name} {columns}", "shop")
    lsn = int(shop.sql("SELECT pg_current_wal_insert_lsn() - '0/0'"))

    for number, (_, *keys) in enumerate(LATE_KEYS.values()):
        for kind, key in zip(("right", "wrong"), keys, strict=True):
            late = f"SELECT n, flag, id, '{key}', missing, long FROM {kind}{number} WHERE n % 1000 < 9"
            shop.sql(f"INSERT INTO {kind}{number} {late}", "shop")
    move(shop)

    found = suspects.find(shop.plan, origin.Origin(shop.plan)).indexes
    with databases.connect(shop.plan, "shop") as connection:
        judged = {one.table: pages.is_still_right(connection, one, lsn) for one in found}
        unchanged = {pages.is_still_right(connection, one, 2**62) for one in found}

    assert judged == {f"public.{name}": name.startswith("right") for name in names}
    assert short(check.run(shop.plan).rebuilt) == {
        f"{name}_index" for name in names if name.startswith("wrong")
    }
    assert unchanged == {True}
