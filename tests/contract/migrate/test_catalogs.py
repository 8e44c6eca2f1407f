"""Every system catalog is accounted for, and every change of a definition is found."""

from __future__ import annotations

import re
from contextlib import closing

import pytest

from primacy.node.migrate import check_objects
from primacy.node.migrate.definitions import catalogs, differences, reading
from primacy.node.migrate.server import Server
from primacy_base.common.postgres_versions import NEWEST

from .schemas import EVERY_KIND

pytestmark = [pytest.mark.lab, pytest.mark.slow]

COLUMNS = """SELECT relname, array_agg(attname::text) FROM pg_class c JOIN pg_attribute ON attrelid = c.oid
              WHERE relnamespace = 'pg_catalog'::regnamespace AND relkind = 'r' AND attnum > 0 GROUP BY 1"""
# A change, and an object that it must be reported for.
CHANGES = {
    "ALTER TABLE item ALTER doc TYPE jsonb": "table public.item",
    "ALTER TABLE item ALTER name SET DEFAULT 'b'": "table public.item",
    "ALTER TABLE item OWNER TO other": "table public.item",
    "ALTER TABLE item SET (toast.autovacuum_enabled = off)": "table public.item",
    "ALTER TABLE item DISABLE ROW LEVEL SECURITY": "table public.item",
    "REVOKE SELECT (name) ON item FROM other": "table public.item",
    "COMMENT ON COLUMN item.name IS 'other'": "table public.item",
    "ALTER TABLE item DISABLE RULE keep": "table public.item",
    "ALTER TABLE part DISABLE TRIGGER ALL": "table constraint part_item_fkey on public.part",
    "ALTER TABLE item DISABLE TRIGGER same": "trigger same on public.item",
    "ALTER TABLE item ADD UNIQUE (name)": "table constraint item_name_key on public.item",
    "ALTER INDEX by_name ALTER 1 SET STATISTICS 7": "index public.by_name",
    "ALTER TABLE child NO INHERIT parent": "table public.child",
    "ALTER TABLE part DETACH PARTITION part_1": "table public.part_1",
    "ALTER SEQUENCE counter OWNED BY NONE": "sequence public.counter",
    "ALTER SEQUENCE counter INCREMENT 3": "sequence public.counter",
    "CREATE OR REPLACE VIEW cheap AS SELECT id FROM item WHERE price < 2": "view public.cheap",
    "ALTER POLICY own ON item TO PUBLIC": "policy own on public.item",
    "ALTER TYPE mood ADD VALUE 'mid' BEFORE 'high'": "type public.mood",
    "ALTER TYPE pair RENAME ATTRIBUTE a TO c CASCADE": "composite type public.pair",
    "ALTER DOMAIN positive DROP DEFAULT": "type public.positive",
    "ALTER FUNCTION twice SECURITY DEFINER": "function public.twice(integer)",
    "ALTER OPERATOR === (int, int) SET (RESTRICT = eqsel)": "operator public.===(integer,integer)",
    "DROP CAST (mood AS int)": "cast (public.mood AS integer)",
    "ALTER SERVER far OPTIONS (ADD port '1')": "server far",
    "ALTER USER MAPPING FOR other SERVER far OPTIONS (SET user 'x')": "server far",
    "ALTER FOREIGN TABLE remote OPTIONS (SET table_name 'x')": "foreign table public.remote",
    "ALTER EVENT TRIGGER tell DISABLE": "event trigger tell",
    "ALTER PUBLICATION feed SET (publish = 'delete')": "publication feed",
    "ALTER STATISTICS related SET STATISTICS 5": "statistics object public.related",
    "ALTER DEFAULT PRIVILEGES FOR ROLE app GRANT INSERT ON TABLES TO other": (
        "default acl for role app on tables"
    ),
    "ALTER TEXT SEARCH CONFIGURATION own DROP MAPPING FOR word": "text search configuration public.own",
    "REVOKE USAGE ON SCHEMA public FROM PUBLIC": "schema public",
    # pg_dump omits most of these.
    "ALTER TEXT SEARCH CONFIGURATION simple DROP MAPPING FOR word": (
        "text search configuration pg_catalog.simple"
    ),
    "ALTER TEXT SEARCH DICTIONARY english_stem (StopWords)": "text search dictionary pg_catalog.english_stem",
    "ALTER FUNCTION pg_sleep(float8) COST 7": "function pg_catalog.pg_sleep(double precision)",
    "CREATE FUNCTION pg_catalog.extra() RETURNS int RETURN 1": "function pg_catalog.extra()",
    "REVOKE SELECT ON pg_class FROM PUBLIC": "table pg_catalog.pg_class",
    "GRANT SELECT (rolname) ON pg_authid TO other": "table pg_catalog.pg_authid",
    "ALTER FUNCTION citext_hash SET work_mem = '1MB'": "function public.citext_hash(public.citext)",
    "REVOKE ALL ON FUNCTION citext_hash FROM PUBLIC": "function public.citext_hash(public.citext)",
    "CREATE TABLE joined (); ALTER EXTENSION citext ADD TABLE joined": "table public.joined",
}
NO_CHANGES = """
    CREATE TEMP TABLE t (id serial PRIMARY KEY, n int CHECK (n > 0) DEFAULT 1); CREATE TEMP VIEW v AS TABLE t;
    TRUNCATE parent; REFRESH MATERIALIZED VIEW total; ANALYZE item; SELECT nextval('counter')"""


def accounted_for(name: str) -> set[str]:
    if name in catalogs.COMPARED_ELSEWHERE:
        return set(catalogs.COMPARED_ELSEWHERE[name].split())
    one = catalogs.COMPARED[name]
    compared = {re.split("[>@]", spec)[0] for spec in one.columns.split()} | {*one.computed, *one.printed}
    placing = {one.schema, *(one.acl or ())[:1], *(one.part_of or ())[1:]}
    return compared | placing | set(" ".join(one.left_out.values()).split())


@pytest.mark.parametrize("version", range(12, NEWEST + 1))
def test_every_catalog_and_column_is_compared_named_or_left_out_with_a_reason(server, version):
    postgres = server(version, "source")
    unknown = [
        f"{name}.{column}"
        for name, columns in postgres.sql(COLUMNS, database="postgres")
        if name not in catalogs.NAMED | catalogs.LEFT_OUT
        for column in set(columns) - accounted_for(name) - {"oid"}
    ]
    assert unknown == []
    assert set(catalogs.NAMED.values()) <= {trap.check for trap in check_objects.TRAPS}
    with closing(Server("source", postgres.local())) as source:  # and this version can answer the queries
        found = reading.read(source.session(), version, {"pg_am", "pg_opfamily", "pg_language"})
        assert source.session().value(reading.stamp_query(source.session(), version))
    assert {one.catalog for one in found.values() if one.is_altered} == {"pg_ts_config"}


def test_every_schema_change_is_found_and_changes_the_stamp_but_routine_work_does_not(server):
    postgres = server(18, "source")
    postgres.sql("CREATE ROLE app; CREATE ROLE other", database="postgres")
    postgres.sql("CREATE DATABASE shop OWNER app", database="postgres")
    postgres.sql(EVERY_KIND)
    postgres.sql("CREATE DATABASE twin OWNER app TEMPLATE shop", database="postgres")
    with closing(Server("source", postgres.local())) as both:
        same, changed = both.session("twin"), both.session("shop")
        stamp, earlier = reading.stamp_query(changed, 18), reading.read(same, 18)
        before = changed.value(stamp)

        def effects(statements):
            changed.run(f"BEGIN; SET search_path = public; {statements}; RESET search_path")
            found = differences.between(same, changed, earlier), changed.value(stamp) != before
            changed.run("ROLLBACK")
            return {one.object for one in found[0]}, found[1]

        assert effects(NO_CHANGES) == (set(), False)
        observed = {change: effects(change) for change in CHANGES}
    assert {
        change: one for change, one in observed.items() if CHANGES[change] not in one[0] or not one[1]
    } == {}
