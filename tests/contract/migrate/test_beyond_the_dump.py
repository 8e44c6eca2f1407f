"""What pg_dump and logical replication omit arrives too."""

from __future__ import annotations

import shutil
import subprocess

import pytest

from tests.support.postgres_versions import bin_dir

pytestmark = [pytest.mark.lab, pytest.mark.slow]

OF_APP = r"""
CREATE EXTENSION pg_trgm; COMMENT ON TABLE ledger IS 'Journal';
CREATE UNLOGGED TABLE intake (amount int CHECK (amount > 0)); INSERT INTO intake VALUES (10), (32);
CREATE FUNCTION total() RETURNS bigint STABLE LANGUAGE sql AS 'SELECT sum(amount) FROM public.intake';
CREATE MATERIALIZED VIEW direct AS SELECT sum(amount) FROM intake;
CREATE MATERIALIZED VIEW by_function AS SELECT total();
CREATE TABLE contact (id int NOT NULL); CREATE TABLE supplier (phone text COLLATE "C") INHERITS (contact);
CREATE TABLE maker () INHERITS (supplier); ALTER TABLE contact ADD fax text DEFAULT 'none';
INSERT INTO maker VALUES (1, 'phone', 'fax');
CREATE TABLE sale (id int PRIMARY KEY, at timestamptz, price money, tags text[]);
INSERT INTO sale VALUES (1, '2025-03-01 02:00+00', 5000, ARRAY[NULL]);
CREATE INDEX ON sale (at) WHERE price > '100'::money;
CREATE MATERIALIZED VIEW daily AS SELECT at::date::text FROM sale;
"""
OF_SUPERUSERS = """
CREATE EXTENSION unaccent;
ALTER TEXT SEARCH CONFIGURATION english ALTER MAPPING FOR word WITH unaccent, english_stem;
CREATE TABLE place (name text PRIMARY KEY,
  words tsvector GENERATED ALWAYS AS (to_tsvector('english', name)) STORED);
INSERT INTO place VALUES ('Zürich'); ALTER TABLE place OWNER TO app;
GRANT SET ON PARAMETER session_replication_role TO app; COMMENT ON ROLE app IS 'the shop';
CREATE ROLE dba SUPERUSER; SET ROLE dba;
CREATE FUNCTION tell() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN NOTIFY changed; END';
CREATE EVENT TRIGGER tell ON ddl_command_end EXECUTE FUNCTION tell(); RESET ROLE;
ALTER DATABASE shop SET temp_tablespaces = scratch; ALTER DATABASE shop SET array_nulls = off;
ALTER DATABASE shop SET role = app; ALTER ROLE ALL SET work_mem = '7MB';
"""
OBSERVED = {
    "view of an unlogged table": "TABLE direct",
    "view that reads it through a function": "TABLE by_function",
    "date in the source's time zone": "SELECT min(at) FROM daily",
    "words without accents": "SELECT words::text FROM place",
    "prices": "SELECT array_agg(price::numeric::text ORDER BY id) FROM sale",
    "nulls in arrays": "SELECT array_agg(tags[1] IS NULL ORDER BY id) FROM sale",
    "extension's owner": "SELECT extowner::regrole::text FROM pg_extension WHERE extname = 'pg_trgm'",
    "event trigger": "SELECT evtname FROM pg_event_trigger",
    "grant on a parameter": "SELECT has_parameter_privilege('session_replication_role', 'SET')",
    "comment on a role": "SELECT shobj_description('app'::regrole, 'pg_authid')",
    "database's setting": "SHOW temp_tablespaces",
    "setting of all roles": "SHOW work_mem",
    "database's role": "SHOW role",
    "row of an inheriting table": "SELECT m::text FROM maker m",
    "that row in its parent": "SELECT s::text FROM supplier s",
}


def observed(server):
    return {what: server.value(query, user="app") for what, query in OBSERVED.items()}


def test_settings_grants_owners_templates_and_views_arrive(move_of, root, monkeypatch):
    subprocess.run(["localedef", "-i", "ja_JP", "-f", "UTF-8", root / "ja_JP.UTF-8"], check=True)
    monkeypatch.setenv("LOCPATH", f"{root}:/usr/lib/locale")
    move = move_of(OF_APP, old=17, settings="timezone = 'America/Chicago'\nlc_monetary = 'ja_JP.UTF-8'")
    move.source.sql(
        "CREATE DATABASE seed OWNER app IS_TEMPLATE true TEMPLATE template0 ENCODING SQL_ASCII LOCALE 'C'"
    )
    seed = r"CREATE TABLE plan AS SELECT 1 AS id; COMMENT ON TABLE plan IS E'f\374r'"
    move.source.sql(seed, user="app", database="seed")
    move.source.sql(OF_SUPERUSERS)
    move.copy()
    move.succeed("switch")
    move.target.sql("INSERT INTO sale VALUES (2, NULL, 1234, ARRAY[NULL])", user="app")
    move.succeed("back")
    before = observed(move.source)

    move.succeed("switch", "finish")

    assert observed(move.target) == before
    assert before["view of an unlogged table"] == before["view that reads it through a function"] == 10 + 32
    assert before["date in the source's time zone"] == "2025-02-28"
    assert before["words without accents"] == "'zurich':1"
    assert before["prices"] == ["5000", "1234"]  # yen have no fraction
    assert before["nulls in arrays"] == [True, True]

    comment = "SELECT id, convert_to(obj_description(tableoid), 'SQL_ASCII') FROM plan"
    assert move.target.sql(comment, database="seed") == [(1, b"f\xfcr")]
    assert move.target.value("SHOW work_mem", database="postgres") == "4MB"
    for server in (move.source, move.target):
        server.sql("DROP ROLE mover", database="postgres")


def test_the_grants_on_aws_s3_of_both_sides_arrive(move_of, root):
    for side in ("source", "target"):
        shutil.copytree("roles/postgresql/files/aws_s3", root / side / "extension")
    for script in (root / "source/extension").glob("aws_s3--*.sql"):
        script.write_text("""CREATE SCHEMA aws_s3;
            CREATE FUNCTION aws_s3.table_import_from_s3(text) RETURNS int RETURN 1;
            REVOKE ALL ON ALL FUNCTIONS IN SCHEMA aws_s3 FROM PUBLIC""")
    move = move_of(old=18, new=18, settings=f"extension_control_path = '$system:{root}/source'")
    move.target.sql(f"ALTER SYSTEM SET extension_control_path = '$system:{root}/target'", database="postgres")
    move.target.control("reload")
    move.target.sql("CREATE DATABASE shop", database="postgres")
    move.target.sql("CREATE ROLE declared")
    for one, role in ((move.source, "app"), (move.target, "declared")):
        one.sql(f"""CREATE EXTENSION aws_s3 CASCADE; GRANT USAGE ON SCHEMA aws_s3 TO {role};
                    GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA aws_s3 TO {role}""")

    move.copy()

    denied = """SELECT DISTINCT proname FROM pg_proc WHERE pronamespace = 'aws_s3'::regnamespace
                   AND NOT has_function_privilege('{}', oid, 'EXECUTE')""".format
    assert move.target.sql(denied("app")) == [("query_export_to_s3",)]
    assert move.target.sql(denied("declared")) == []


def test_a_job_in_another_database_is_named(move_of):
    if not (bin_dir(15).parent / "lib/pg_cron.so").exists():
        pytest.skip("needs Debian's PostgreSQL 15 with pg_cron: apt-get install postgresql-15-cron")
    move = move_of(settings="shared_preload_libraries = pg_cron")
    schedule = "SELECT cron.schedule_in_database('purge', '0 3 29 2 *', 'SELECT 1', 'shop', 'app')"
    move.source.sql(f"ALTER ROLE mover SUPERUSER; CREATE EXTENSION pg_cron; {schedule}", database="postgres")

    assert move.check(databases=("shop",))["warning"]["jobs"] == ['job purge of pg_cron in "postgres"']
