"""Databases whose objects logical replication and pg_dump alone would change, lose or fail on."""

# Each runs as a superuser, in the database `postgres` and outside a transaction.
DATABASES = (
    "CREATE DATABASE stock OWNER app",
    "CREATE DATABASE seed OWNER app TEMPLATE template0 ENCODING 'SQL_ASCII' LOCALE 'C' IS_TEMPLATE true",
)
OBJECTS = {
    "seed": r"""
        SET ROLE app; CREATE TABLE tenant (id int PRIMARY KEY); INSERT INTO tenant VALUES (7);
        DO $$ BEGIN EXECUTE format('COMMENT ON TABLE tenant IS %L', E'caf\351'); END $$""",
    "stock": """
        CREATE EXTENSION unaccent; CREATE EXTENSION citext;
        ALTER TEXT SEARCH CONFIGURATION english ALTER MAPPING FOR word WITH unaccent, english_stem;
        GRANT SET ON PARAMETER session_replication_role TO app;
        CREATE ROLE dba SUPERUSER; CREATE ROLE leaver;
        SET ROLE app; CREATE EXTENSION pg_trgm;
        CREATE TABLE contact (id int PRIMARY KEY);
        CREATE TABLE supplier (phone text, PRIMARY KEY (id)) INHERITS (contact);
        ALTER TABLE contact ADD fax text; INSERT INTO supplier VALUES (1, 'phone', 'fax');
        CREATE UNLOGGED TABLE intake (amount int); INSERT INTO intake VALUES (10), (32);
        CREATE MATERIALIZED VIEW intake_total AS SELECT sum(amount) FROM intake;
        CREATE TABLE place (name text PRIMARY KEY,
          words tsvector GENERATED ALWAYS AS (to_tsvector('english', name)) STORED);
        INSERT INTO place VALUES (U&'Z\\00FCrich');
        CREATE TABLE outbox (id serial PRIMARY KEY, tx xid8 DEFAULT pg_current_xact_id());
        CREATE TABLE tag (name citext); INSERT INTO tag VALUES ('SQL'), ('sql');
        CREATE TYPE state AS ENUM ('new', 'busy', 'done', 'lost');
        CREATE TABLE job (state state PRIMARY KEY) PARTITION BY HASH (state);
        CREATE TABLE job_0 PARTITION OF job FOR VALUES WITH (MODULUS 2, REMAINDER 0);
        CREATE TABLE job_1 PARTITION OF job FOR VALUES WITH (MODULUS 2, REMAINDER 1);
        CREATE TABLE invoice (id int PRIMARY KEY); INSERT INTO invoice VALUES (1), (2);
        ALTER TABLE invoice ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
        CREATE TABLE ddl_log (id serial PRIMARY KEY, tag text);
        SET ROLE dba;
        CREATE VIEW invoice_count AS SELECT count(*) FROM invoice; GRANT SELECT ON invoice_count TO app;
        CREATE FUNCTION log_ddl() RETURNS event_trigger LANGUAGE plpgsql
          AS 'BEGIN INSERT INTO public.ddl_log (tag) VALUES (tg_tag); END';
        CREATE EVENT TRIGGER log_ddl ON ddl_command_end EXECUTE FUNCTION log_ddl(); RESET ROLE;
        ALTER DATABASE stock SET temp_tablespaces = scratch; ALTER DATABASE stock SET role = app""",
}
# The checks of `primacy migrate check` that name these objects.
REFUSED, REMEDY = {"partitions", "transaction_ids"}, "DROP TABLE job, outbox"
WARNED = {"equal_values", "databases"}
# The query, and what both generations must answer the role app.
OBSERVED = {
    "seed": (
        "SELECT concat_ws('|', (TABLE tenant), convert_to(obj_description('tenant'::regclass), 'SQL_ASCII'),"
        " datistemplate) FROM pg_database WHERE datname = 'seed'",
        r"7|\x636166e9|t",
    ),
    "stock": (
        """SELECT concat_ws('|', (SELECT s FROM supplier s), (TABLE intake_total), (SELECT words FROM place),
                  (SELECT extowner::regrole FROM pg_extension WHERE extname = 'pg_trgm'),
                  has_parameter_privilege('session_replication_role', 'SET'), (TABLE invoice_count),
                  (SELECT count(*) FROM tag), (SELECT count(*) FROM ddl_log WHERE tag ~ 'REFRESH'),
                  current_setting('temp_tablespaces'), current_setting('role'))""",
        "(1,phone,fax)|42|'zurich':1|app|t|2|2|0|scratch|app",
    ),
}
