\echo Use "ALTER EXTENSION aws_s3 UPDATE" to load this file. \quit

-- The first half of an update. It drops what the second, which is the installation script, creates without OR REPLACE.
SET LOCAL search_path = pg_catalog, pg_temp;

DO $$ BEGIN
  EXECUTE format('DROP FUNCTION %s', (
    SELECT string_agg(p.oid::regprocedure::text, ', ') FROM pg_proc p JOIN pg_depend ON classid = p.tableoid AND objid = p.oid
     WHERE deptype = 'e' AND pronamespace = 'aws_s3'::regnamespace AND proname ~ '^_(?!handler|validator)'));
END $$;
DROP DOMAIN IF EXISTS aws_s3._permit;
