"""Indexes and stored values whose meaning an upgrade changes, on servers that pg_upgrade has upgraded."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import pytest

from failover_agent.adapters.postgres.server.index_check import MARK
from failover_agent.core.facts.indexes import UPGRADED, state_of
from primacy.node.indexes import probes
from primacy.node.indexes.inspection import Inspection
from primacy.node.upgrade import suspects, target
from primacy.node.upgrade.finish import Finish
from tests.contract.upgrade.linked_nodes import Node, clone, create, node
from tests.contract.upgrade.test_checks import Report, check, objects, refusals, target_of, value
from tests.contract.upgrade.test_finish import upgrade
from tests.unit.released.stored import WRITTEN

pytestmark = [pytest.mark.lab, pytest.mark.slow]

BUILTIN = ("--encoding=UTF8", "--locale=C.UTF-8", "--locale-provider=builtin", "--builtin-locale=C.UTF-8")
CAPITAL, SMALL = r"U&'\A7CBmer'", r"U&'\0264mer'"  # Unicode 16 made them a pair
FUNCTION = "CREATE FUNCTION {}(s text) RETURNS text IMMUTABLE {};"
# In every database. An index is named after the databases in which it must be rebuilt.
SCHEMA = f"""
CREATE EXTENSION citext; CREATE EXTENSION pg_trgm; CREATE EXTENSION ltree; CREATE EXTENSION btree_gist;
CREATE TYPE login AS (name citext);
{FUNCTION.format("parsed", "RETURN lower(s)")}
{FUNCTION.format("nested", "LANGUAGE plpgsql AS 'BEGIN RETURN public.PARSED(s); END'")}
{FUNCTION.format("dynamic", "LANGUAGE plpgsql AS $$BEGIN EXECUTE 'SELECT 1'; RETURN s; END$$")}
{FUNCTION.format("harmless", "LANGUAGE sql AS 'SELECT reverse(s)'")}
CREATE OPERATOR !! (RIGHTARG = text, FUNCTION = nested);
CREATE TABLE t (id int, name text, body text, nick citext, login login, path ltree, span int4range);
INSERT INTO t SELECT n, 'member ' || n, 'nothing new', n::text FROM generate_series(1, 300) n;
INSERT INTO t VALUES (0, {CAPITAL}, 'we added a page', {CAPITAL}, ROW({CAPITAL}), 'a.B');
CREATE UNIQUE INDEX builtin_lower ON t (lower(name));
CREATE INDEX builtin_nested ON t (nested(name));
CREATE INDEX builtin_operator ON t ((!! name));
CREATE INDEX builtin_regex ON t (id) WHERE name ~ '^[[:alpha:]]+$';
CREATE INDEX builtin_ilike ON t (id) WHERE name ILIKE {SMALL};
CREATE INDEX builtin_citext ON t (nick);
CREATE INDEX builtin_hash ON t USING hash (nick);
CREATE INDEX builtin_composite ON t (login);
CREATE INDEX builtin_trigrams ON t USING gin (name gin_trgm_ops);
ALTER TABLE t ADD CONSTRAINT builtin_exclusion EXCLUDE USING gist (lower(name) WITH =);
CREATE INDEX both_collation ON t (lower(name COLLATE pg_c_utf8));
CREATE INDEX both_search ON t USING gin (to_tsvector('english', body));
CREATE INDEX both_normalize ON t (normalize(name, NFKC));
CREATE INDEX both_dynamic ON t (dynamic(name));
CREATE INDEX both_ltree ON t USING gist (path);
CREATE INDEX none_plain ON t (name) INCLUDE (nick);
ALTER TABLE t ADD german text COLLATE "de-x-icu"; CREATE INDEX none_icu ON t (lower(german));
CREATE INDEX none_function ON t (harmless(name));
CREATE INDEX none_range ON t (lower(span)) WHERE name IS NOT NULL;
CREATE INDEX none_gist ON t USING gist (name);
CREATE DOMAIN word AS text CONSTRAINT letters CHECK (VALUE ~ '^[[:alpha:]]*$');
CREATE DOMAIN document AS tsvector;
CREATE TABLE stored (
    name text CONSTRAINT small CHECK (name = lower(name)) CONSTRAINT short CHECK (length(name) < 9),
    folded text GENERATED ALWAYS AS (nested(name)) STORED,
    size int GENERATED ALWAYS AS (length(name)) STORED,
    words tsvector, documents document[], nick citext
);
CREATE TABLE parted (name text) PARTITION BY HASH (lower(name));
CREATE TABLE by_name (name text) PARTITION BY RANGE (name);
CREATE VIEW shouted AS SELECT upper(name) FROM t;
CREATE MATERIALIZED VIEW loud AS TABLE shouted;
CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM t;
"""  # noqa: S608
DATABASES = {"postgres": ("builtin", "both"), "libc": ("both",)}
# amcheck finds that the new version computes the same for these rows.
STILL_RIGHT = {
    "postgres": {"both_normalize", "both_dynamic", "builtin_citext", "builtin_composite"},
    "libc": {"both_normalize", "both_dynamic"},
    "latin": set(),
}
FILES = "SELECT relname, relfilenode FROM pg_class WHERE relkind = 'i' AND relnamespace = 2200"
EXTENSIONS = "SELECT count(*) FROM pg_extension WHERE extname = 'amcheck'"
BY_INDEX = "SET enable_seqscan = off; SELECT count(*) FROM t WHERE "


@dataclass(frozen=True)
class Upgraded:
    server: Node
    checked: Report
    finished: Report
    before: dict[str, dict[str, str]]  # each database's files, by index


def files(server: Node, database: str = "postgres") -> dict[str, str]:
    return dict(line.split("|") for line in server.sql(FILES, database).splitlines())


def finish(server: Node, old: Node, **changes: Any) -> Report:
    return Finish(server.plan, target_of(old, **changes), lambda: None).run()


def named(report: Report, database: str, *checks: str) -> set[str]:
    found = (f for f in report["findings"] if f["check"] in checks and f'"{database}"' in f["object"])
    return {name.replace("public.", "") for f in found for name in f["value"].rpartition(": ")[2].split(", ")}


@pytest.fixture(scope="module")
def upgraded() -> Iterator[Upgraded]:
    with node(17, 18) as old:
        create(old, *BUILTIN)
        old.sql("CREATE DATABASE libc TEMPLATE template0 LOCALE_PROVIDER libc")
        old.sql("CREATE DATABASE latin TEMPLATE template0 LOCALE_PROVIDER libc LOCALE 'C' ENCODING LATIN1")
        old.sql("CREATE TABLE t (name text); CREATE INDEX ON t (lower(name)) WHERE name ~ 'a'", "latin")
        for database in DATABASES:
            old.sql(SCHEMA, database)
        checked, new = check(old), upgrade(old)
        before = {database: files(new, database) for database in (*DATABASES, "latin")}
        yield Upgraded(new, checked, finish(new, old), before)


@pytest.mark.parametrize("database", [*DATABASES, "latin"])
def test_exactly_the_affected_indexes_are_announced_and_checked(upgraded: Upgraded, database: str) -> None:
    before, after = upgraded.before[database], files(upgraded.server, database)
    expected = {name for name in before if name.startswith(DATABASES.get(database, ()))}

    assert (refusals(upgraded.checked), upgraded.finished["error"]) == ([], "")
    assert named(upgraded.checked, database, "text_search", "characters") == expected
    assert {name for name in after if after[name] != before[name]} == expected - STILL_RIGHT[database]
    assert upgraded.server.sql(EXTENSIONS, database) == "0"


@pytest.mark.parametrize("database", DATABASES)
@pytest.mark.parametrize(
    "condition",
    [
        "to_tsvector('english', body) @@ plainto_tsquery('english', 'added')",
        f"lower(name) = lower({CAPITAL})",
        f"nested(name) = nested({CAPITAL})",
        f"nick = {CAPITAL}",
        f"name LIKE {CAPITAL}",
    ],
)
def test_the_indexes_find_their_rows(upgraded: Upgraded, database: str, condition: str) -> None:
    assert upgraded.server.sql(BY_INDEX + condition, database) == "1"


def test_stored_values_are_named_before_and_after(upgraded: Upgraded) -> None:
    searched = {"stored.words", "stored.documents"}
    folded = {"stored.folded", "small on stored", "letters on word", "parted", "loud"}

    for report in (upgraded.checked, upgraded.finished):
        assert named(report, "postgres", "stored_values") == searched | folded
        assert named(report, "libc", "stored_values") == searched


def test_a_warning_of_pg_upgrade_includes_its_report(upgraded: Upgraded) -> None:
    assert "public.builtin_lower" in value(upgraded.checked, "pg_upgrade")


def test_a_node_without_the_old_versions_probe_results_suspects_every_index_that_could_change(
    upgraded: Upgraded,
) -> None:
    server = upgraded.server
    (target.directory(server.plan) / "answers.json").unlink()
    found = {"libc": suspects.of_each_database(server.plan)["libc"]}

    [(_, affected)] = suspects.compare(server.plan, found)

    assert {"public.builtin_lower", "public.none_icu"} <= {one.name for one in affected}


@pytest.mark.parametrize("begun_by_0_4_0", [False, True])
def test_new_duplicates_leave_the_indexes_marked_and_the_upgrade_unfinished(begun_by_0_4_0: bool) -> None:
    with node(17, 18) as old:
        create(old, *BUILTIN)
        old.sql(f"""
            CREATE TABLE t (name text); INSERT INTO t VALUES ({CAPITAL}), ({SMALL});
            CREATE UNIQUE INDEX names ON t (lower(name));
        """)  # noqa: S608
        new = upgrade(old)
        assert new.sql(f"SELECT {MARK}") == UPGRADED
        if begun_by_0_4_0:
            stored = json.dumps(WRITTEN["96dd655c"]["files"]["suspect indexes"])
            new.sql(f"ALTER DATABASE template0 SET primacy.upgrade_suspicion = '{stored}'")
            new.sql("ALTER DATABASE template0 RESET primacy.indexes")

        duplicated = finish(new, old)
        assert (duplicated["pending"], "postgres.public.names" in duplicated["error"]) == (["indexes"], True)
        assert state_of(new.sql(f"SELECT {MARK}")) == UPGRADED

        new.sql(f"DELETE FROM t WHERE name = {SMALL}")  # noqa: S608
        assert (finish(new, old)["ok"], new.sql(f"SELECT {MARK}")) == (True, "")


class Crash(Exception):
    pass


def test_another_icu_rebuilds_indexes_that_use_it_indirectly_even_after_a_failover(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Debian's PostgreSQL 15 and conda-forge's 18 are built with different ICU releases."""
    schema = """
    CREATE EXTENSION amcheck; CREATE TYPE pair AS (sign text, id int);
    CREATE TYPE signs AS RANGE (subtype = text);
    CREATE TABLE t AS SELECT g id, s sign, to_jsonb(s) doc, signs(s, NULL) span
      FROM generate_series(1, 2000) g, concat(chr(('{98,120,128512,129770,129736,8385,19968}'::int[])[1 + g % 7]), g) s;
    CREATE INDEX by_doc ON t (doc); CREATE INDEX by_span ON t (span);
    CREATE INDEX by_pair ON t (id) WHERE (sign, id)::pair < '(a,0)'::pair;
    CREATE INDEX symbols ON t (id) WHERE sign < 'a'; CREATE INDEX by_id ON t (id);
    """  # noqa: E501
    hidden = {"by_doc", "by_pair", "by_span", "symbols"}
    is_outdated = "SELECT datcollversion <> pg_database_collation_actual_version(oid) FROM pg_database"
    is_outdated += " WHERE datname = 'chat'"

    def corrupt(server: Node) -> set[str]:
        checks = {name: f"SELECT bt_index_check('{name}', true)" for name in files(server, "chat")}
        return {name for name, query in checks.items() if not server.attempt("psql", "chat", "-c", query).ok}

    def crash(*_: object) -> None:
        raise Crash

    with node(15, 18) as old, node(15, 18) as other:
        create(old, "--encoding=UTF8")
        old.sql("CREATE DATABASE chat TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'en-US'")
        old.sql(schema, "chat")
        refused, primary, standby = check(old), upgrade(old), other.upgraded
        assert objects(refused, "collations") == ['indexes in database "chat"']
        assert named(refused, "chat", "collations") == corrupt(primary) == hidden

        with monkeypatch.context() as patched, pytest.raises(Crash):  # noqa: PT012
            patched.setattr(Inspection, "rebuild", crash)
            finish(primary, old, allow_reindex=True)
        assert primary.sql(is_outdated) == "t"
        clone(standby, primary)
        primary.ctl("stop", "-m", "immediate")
        standby.ctl("promote")
        assert probes.load(standby.plan) == {}

        assert finish(standby, old, allow_reindex=True)["ok"]
        assert (corrupt(standby), standby.sql(is_outdated)) == (set(), "f")
