\echo Use "CREATE EXTENSION aws_s3 CASCADE" to load this file. \quit

-- Only a superuser may run a program, and the caller's SQL must never run as one. So the rows change hands in a temporary table:
--   import: _open_rows creates a foreign table that reads the program, and the caller inserts from it;
--   export: the caller fills a table with the text of each row, and _send_rows copies it to the program.
-- Grants are on the functions that RDS has. Everyone may call those behind them, of which only _as_superuser adds privileges. It needs a
-- _permit, trusts no other argument, and evaluates no expression of the caller. Its calls have exact types, so that a role with CREATE on
-- the schema cannot add a closer match. The program checks the bucket.
--
-- The version stays that of RDS. This script also updates an installed extension, by way of the version "next": raise the revision at
-- its end. Dumps have grants on every function, so keep all signatures.

SET LOCAL search_path = pg_catalog, pg_temp;

DO $$ BEGIN
  IF NOT EXISTS (SELECT FROM pg_foreign_data_wrapper WHERE fdwname = 'aws_s3') THEN
    CREATE SCHEMA aws_s3;
  END IF;
END $$;


-- The functions of RDS. An update keeps their grants.

CREATE OR REPLACE FUNCTION aws_s3.table_import_from_s3(
  table_name text, column_list text, options text, bucket text, file_path text, region text,
  access_key text DEFAULT NULL, secret_key text DEFAULT NULL, session_token text DEFAULT NULL
) RETURNS text LANGUAGE sql AS $body$
  SELECT aws_s3._import(table_name, column_list, options, bucket, file_path, region, access_key, secret_key, session_token)
$body$;

CREATE OR REPLACE FUNCTION aws_s3.table_import_from_s3(
  table_name text, column_list text, options text, s3_info aws_commons._s3_uri_1
) RETURNS text LANGUAGE sql AS $body$
  SELECT aws_s3._import(table_name, column_list, options, s3_info.bucket, s3_info.file_path, s3_info.region, NULL, NULL, NULL)
$body$;

CREATE OR REPLACE FUNCTION aws_s3.table_import_from_s3(
  table_name text, column_list text, options text, s3_info aws_commons._s3_uri_1, credentials aws_commons._aws_credentials_1
) RETURNS text LANGUAGE sql AS $body$
  SELECT aws_s3._import(table_name, column_list, options, s3_info.bucket, s3_info.file_path, s3_info.region,
    credentials.access_key, credentials.secret_key, credentials.session_token)
$body$;

CREATE OR REPLACE FUNCTION aws_s3.query_export_to_s3(
  query text, bucket text, file_path text, region text DEFAULT NULL, options text DEFAULT NULL, kms_key text DEFAULT NULL,
  OUT rows_uploaded bigint, OUT files_uploaded bigint, OUT bytes_uploaded bigint
) LANGUAGE sql AS $body$
  SELECT * FROM aws_s3._export(query, bucket, file_path, region, options, kms_key)
$body$;

CREATE OR REPLACE FUNCTION aws_s3.query_export_to_s3(
  query text, s3_info aws_commons._s3_uri_1, options text DEFAULT NULL, kms_key text DEFAULT NULL,
  OUT rows_uploaded bigint, OUT files_uploaded bigint, OUT bytes_uploaded bigint
) LANGUAGE sql AS $body$
  SELECT * FROM aws_s3._export(query, s3_info.bucket, s3_info.file_path, s3_info.region, options, kms_key)
$body$;

DO $$ BEGIN
  IF NOT EXISTS (SELECT FROM pg_foreign_data_wrapper WHERE fdwname = 'aws_s3') THEN
    -- file_fdw's library without its extension, which a dump from RDS would not create.
    CREATE FUNCTION aws_s3._handler() RETURNS fdw_handler LANGUAGE c STRICT AS '$libdir/file_fdw', 'file_fdw_handler';
    CREATE FUNCTION aws_s3._validator(text[], oid) RETURNS void LANGUAGE c STRICT AS '$libdir/file_fdw', 'file_fdw_validator';
    CREATE FOREIGN DATA WRAPPER aws_s3 HANDLER aws_s3._handler VALIDATOR aws_s3._validator;
    CREATE SERVER aws_s3 FOREIGN DATA WRAPPER aws_s3;
    -- USAGE on the schema would not be enough of a guard: pg_read_all_data includes it.
    REVOKE ALL ON ALL FUNCTIONS IN SCHEMA aws_s3 FROM PUBLIC;
  END IF;
END $$;

-- Proves that the caller may execute one of the functions above for this direction. A SECURITY DEFINER function cannot see who called it,
-- but a domain is checked before the call, as the caller. The transaction ID keeps a stored permit from outliving the grant.
CREATE DOMAIN aws_s3._permit AS text CONSTRAINT may_execute CHECK (
  VALUE = concat('import ', pg_current_xact_id()) AND (
    has_function_privilege('aws_s3.table_import_from_s3(text, text, text, text, text, text, text, text, text)'::regprocedure, 'EXECUTE')
    OR has_function_privilege('aws_s3.table_import_from_s3(text, text, text, aws_commons._s3_uri_1)'::regprocedure, 'EXECUTE')
    OR has_function_privilege(
      'aws_s3.table_import_from_s3(text, text, text, aws_commons._s3_uri_1, aws_commons._aws_credentials_1)'::regprocedure, 'EXECUTE'))
  OR VALUE = concat('export ', pg_current_xact_id()) AND (
    has_function_privilege('aws_s3.query_export_to_s3(text, text, text, text, text, text)'::regprocedure, 'EXECUTE')
    OR has_function_privilege('aws_s3.query_export_to_s3(text, aws_commons._s3_uri_1, text, text)'::regprocedure, 'EXECUTE')));


-- Parsing, with the caller's privileges.

-- Splits SQL into strings, names and single characters, without comments. A WHERE clause is one token.
CREATE FUNCTION aws_s3._tokens(sql text) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $body$
  SELECT ARRAY(SELECT found[1] FROM regexp_matches(sql, concat(
    $re$(where\M.*|--[^\n]*|/\*(?:[^*]|\*(?!/))*\*/|$re$,
    CASE current_setting('standard_conforming_strings') WHEN 'on' THEN $re$(?:u&)?'(?:[^']|'')*'|e$re$ ELSE 'e?' END,
    $re$'(?:[^'\\]|''|\\.)*'|"(?:[^"]|"")*"|\$\w*\$(?:[^$]|\$(?!\w*\$))*\$\w*\$|[^\s,()'"*;$](?:(?!--)[^\s,()'"*;/])*|\S)$re$),
    'gi') AS found WHERE found[1] !~ '^(--|/[*])')
$body$;

-- Returns the value of a string, name or number.
CREATE FUNCTION aws_s3._value(token text, OUT value text)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $body$
BEGIN
  IF token IS NULL OR token IN (',', '(', ')') THEN
    RAISE syntax_error USING MESSAGE = format('a value is missing before %s', coalesce('"' || token || '"', 'the end')),
      HINT = 'Write column_list and options as for COPY.';
  ELSIF token ~* '^((e|u&)?''|[$]|[-+]?[0-9]{1,9}$)' THEN
    EXECUTE 'SELECT ' || token INTO value;
  ELSIF token ~ '^[-+]?[.0-9]' THEN
    value := ltrim(token, '+');
  ELSE
    value := (parse_ident(token))[1]::name;
  END IF;
END $body$;

-- Parses COPY's options in either syntax, with or without parentheses. The key "where" has the condition of an import.
CREATE FUNCTION aws_s3._options(options text, OUT parsed jsonb)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $body$
DECLARE
  tokens text[] := aws_s3._tokens(options);
  at int := 1;
  option text;
  value jsonb;
BEGIN
  parsed := '{}';
  WHILE at <= cardinality(tokens) LOOP
    option := lower(tokens[at]);
    at := at + 1;
    CONTINUE WHEN option IN ('with', '(', ')', ',', ';');
    WHILE option IN ('force', 'force_not') AND at <= cardinality(tokens) LOOP
      option := option || '_' || lower(tokens[at]);
      at := at + 1;
    END LOOP;
    IF option ~ $re$^where\M$re$ THEN
      value := to_jsonb(substr(tokens[at - 1], length('where') + 1));
      option := 'where';
    ELSIF option IN ('csv', 'binary') THEN
      value := to_jsonb(option);
      option := 'format';
    ELSIF option IN ('header', 'freeze') AND coalesce(tokens[at], '') !~* '^(''.*|true|false|on|off|0|1|match)$' THEN
      value := '"true"';
    ELSIF option ~ '^force_' AND tokens[at] = '*' THEN
      value := '"*"';
      at := at + 1;
    ELSIF option ~ '^force_' THEN
      at := at + (tokens[at] IS NOT DISTINCT FROM '(')::int;
      value := '[]';
      LOOP
        value := value || to_jsonb(aws_s3._value(tokens[at]));
        at := at + 1;
        EXIT WHEN tokens[at] IS DISTINCT FROM ',';
        at := at + 1;
      END LOOP;
    ELSE
      at := at + (lower(tokens[at]) IS NOT DISTINCT FROM 'as')::int;
      value := to_jsonb(aws_s3._value(tokens[at]));
      at := at + 1;
    END IF;
    IF option = 'header' AND value IN ('"0"', '"1"') THEN
      value := to_jsonb((value = '"1"')::text);
    END IF;
    IF parsed ? option THEN
      RAISE syntax_error USING MESSAGE = format('the option %s is given twice', option), HINT = 'Remove one of them.';
    END IF;
    parsed := parsed || jsonb_build_object(option, value);
  END LOOP;
END $body$;

-- Returns the columns that COPY would read into the table.
CREATE FUNCTION aws_s3._columns(target regclass, column_list text) RETURNS text[]
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $body$
  SELECT coalesce(
    (SELECT array_agg(aws_s3._value(token) ORDER BY at)
       FROM unnest(aws_s3._tokens(column_list)) WITH ORDINALITY AS listed (token, at) WHERE token NOT IN (',', '(', ')')),
    (SELECT array_agg(attname::text ORDER BY attnum)
       FROM pg_attribute WHERE attrelid = target AND attnum > 0 AND NOT attisdropped AND attgenerated = ''))
$body$;

CREATE FUNCTION aws_s3._quoted(names text[]) RETURNS text
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $body$
  SELECT array_to_string(ARRAY(SELECT quote_ident(name) FROM unnest(names) AS name), ', ')
$body$;

CREATE FUNCTION aws_s3._allow_only(options jsonb, allowed text[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $body$
DECLARE
  option text;
BEGIN
  FOR option IN SELECT jsonb_object_keys(options - allowed) LOOP
    RAISE syntax_error USING MESSAGE = format('the option "%s" is not supported here', option),
      HINT = format('The options are %s.', array_to_string(allowed, ', '));
  END LOOP;
END $body$;

-- Returns the name of the transfer's temporary table.
CREATE FUNCTION aws_s3._table(token uuid) RETURNS text
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$SELECT format('pg_temp.%I', 'aws_s3_' || token)$$;

CREATE FUNCTION aws_s3._command(step text, token uuid) RETURNS text
LANGUAGE sql STABLE STRICT SET search_path = pg_catalog, pg_temp AS $body$
  SELECT format('exec /usr/local/bin/primacy-aws-s3 %s %s %s', step, pg_backend_pid(), token)
   WHERE step IN ('start', 'check', 'send', 'receive', 'finish', 'abort')
$body$;


-- The steps that need a superuser, and so work only through _as_superuser.

-- Runs the step check, finish or abort, and returns the worker's reply. Raises the worker's error.
CREATE FUNCTION aws_s3._ask(step text, token uuid, OUT reply jsonb)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $body$
BEGIN
  IF step IS NULL OR step NOT IN ('check', 'finish', 'abort') THEN
    RAISE invalid_parameter_value;
  END IF;
  BEGIN
    CREATE TEMPORARY TABLE aws_s3_reply (hex text);
    EXECUTE format('COPY pg_temp.aws_s3_reply FROM PROGRAM %L', aws_s3._command(step, token));
    SELECT convert_from(decode(hex, 'hex'), 'UTF8') INTO reply FROM pg_temp.aws_s3_reply;
    -- Unlike DROP TABLE, a rollback releases the locks, which would add up in a loop over many files.
    RAISE SQLSTATE 'S3END';
  EXCEPTION WHEN SQLSTATE 'S3END' THEN
  END;
  IF reply ? 'error' THEN
    RAISE USING MESSAGE = reply->>'error', HINT = reply->>'hint', ERRCODE = reply->>'sqlstate';
  ELSIF reply IS NULL AND step <> 'abort' THEN
    RAISE system_error USING MESSAGE = 'the worker of aws_s3 ended unexpectedly', HINT = 'Read the server log, and try again.';
  END IF;
END $body$;

-- Starts the worker. The request may have credentials, so it is in no statement's text, where logs and statistics would show it.
CREATE FUNCTION aws_s3._start(token uuid, request jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $body$
BEGIN
  PERFORM set_config('aws_s3.request', encode(convert_to(request::text, 'UTF8'), 'hex'), true);
  EXECUTE format($$COPY (SELECT current_setting('aws_s3.request')) TO PROGRAM %L$$, aws_s3._command('start'::text, token));
  PERFORM set_config('aws_s3.request', '', true);
  PERFORM aws_s3._ask('check'::text, token);
END $body$;

CREATE FUNCTION aws_s3._open_rows(token uuid, target regclass, columns text[], options jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $body$
DECLARE
  forced CONSTANT text[] := '{force_not_null,force_null}';
  definitions text[];
  name text;
  type text;
BEGIN
  PERFORM aws_s3._allow_only(options,
    '{format,header,delimiter,"null",quote,escape,encoding,freeze,on_error,reject_limit,log_verbosity}'::text[] || forced);
  FOR name IN SELECT jsonb_array_elements_text(options->option) FROM unnest(forced) AS option
               WHERE jsonb_typeof(options->option) = 'array' EXCEPT SELECT unnest(columns) LOOP
    RAISE invalid_column_reference USING MESSAGE = format('the options name the column "%s", which is not imported', name);
  END LOOP;
  FOREACH name IN ARRAY columns LOOP
    SELECT format_type(atttypid, atttypmod) INTO type
      FROM pg_attribute WHERE attrelid = target AND attname = name AND attnum > 0 AND NOT attisdropped;
    IF NOT FOUND THEN
      RAISE undefined_column USING MESSAGE = format('column "%s" of relation %s does not exist', name, target);
    END IF;
    definitions := definitions || format('%I %s %s', name, type, (
      SELECT 'OPTIONS (' || string_agg(format('%I %L', option, 'true'), ', ') || ')'
        FROM unnest(forced) AS option WHERE options->option = '"*"' OR options->option ? name));
  END LOOP;
  EXECUTE format('CREATE FOREIGN TABLE %s (%s) SERVER aws_s3 OPTIONS (program %L%s)',
    aws_s3._table(token), array_to_string(definitions, ', '), aws_s3._command('receive'::text, token),
    (SELECT string_agg(format(', %I %L', key, value), '') FROM jsonb_each_text(options - forced - 'freeze')));
  EXECUTE format('GRANT SELECT ON %s TO PUBLIC', aws_s3._table(token));
END $body$;

CREATE FUNCTION aws_s3._close_rows(token uuid) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $body$
BEGIN
  EXECUTE format('DROP FOREIGN TABLE %s', aws_s3._table(token));
END $body$;

-- Splits the result of record_send into its fields.
CREATE FUNCTION aws_s3._fields(line bytea, OUT fields bytea[])
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $body$
DECLARE
  bytes CONSTANT bytea := line || ''::bytea; -- decompressed once
  at int := 4; -- after the number of fields, each has its type, its size and its bytes
  size int;
BEGIN
  WHILE at < length(bytes) LOOP
    size := get_byte(bytes, at + 4) << 24 | (get_byte(bytes, at + 5) << 16) | (get_byte(bytes, at + 6) << 8) | get_byte(bytes, at + 7);
    fields := array_append(fields, CASE WHEN size >= 0 THEN substr(bytes, at + 9, size) END);
    at := at + 8 + greatest(size, 0);
  END LOOP;
END $body$;

-- Copies the export's table to the program, and returns the number of rows. `header` has the query's column names.
CREATE FUNCTION aws_s3._send_rows(token uuid, options jsonb, header text[], OUT sent bigint)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $body$
DECLARE
  is_binary CONSTANT boolean := options->>'format' IS NOT DISTINCT FROM 'binary';
  listed text[];
  columns text;
  fields text;
BEGIN
  PERFORM aws_s3._allow_only(options, '{format,header,delimiter,"null",quote,escape,encoding,force_quote}'::text[]);
  -- The planner would evaluate the indexes and constraints of a table that the caller owns.
  IF NOT (SELECT relkind = 'r' AND pg_get_userbyid(relowner) = current_user FROM pg_class WHERE oid = aws_s3._table(token)::regclass) THEN
    RAISE wrong_object_type;
  END IF;
  listed := ARRAY(SELECT format('%I %L', key, value) FROM jsonb_each_text('{"format": "text"}' || options - 'force_quote'));
  IF options->'force_quote' = '"*"' THEN
    listed := listed || 'force_quote *'::text;
  ELSIF options ? 'force_quote' THEN
    listed := listed || format('force_quote (%s)', aws_s3._quoted(ARRAY(SELECT jsonb_array_elements_text(options->'force_quote'))));
  END IF;
  SELECT string_agg(format('c%s text', at), ', '),
         string_agg(format(CASE WHEN is_binary THEN 'r[%s] AS %I' ELSE '(r).c%s AS %I' END, at, name), ', ' ORDER BY at)
    INTO columns, fields FROM unnest(header) WITH ORDINALITY AS names (name, at);
  BEGIN
    EXECUTE format('CREATE TYPE pg_temp.aws_s3_row AS (%s)', columns);
    EXECUTE format('COPY (SELECT %s FROM (SELECT %s AS r FROM (SELECT unnest(lines) AS line'
        ' FROM (SELECT lines FROM ONLY %s ORDER BY batch) AS batches) AS lines OFFSET 0) AS rows) TO PROGRAM %L (%s)',
      fields, CASE WHEN is_binary THEN 'aws_s3._fields(line::bytea)' ELSE 'line::pg_temp.aws_s3_row' END, aws_s3._table(token),
      aws_s3._command('send'::text, token), array_to_string(listed, ', '));
    GET DIAGNOSTICS sent = ROW_COUNT;
    RAISE SQLSTATE 'S3END';
  EXCEPTION WHEN SQLSTATE 'S3END' THEN
  END;
END $body$;

CREATE FUNCTION aws_s3._as_superuser(
  permit aws_s3._permit, step text, token uuid, given jsonb DEFAULT NULL, names text[] DEFAULT NULL, target regclass DEFAULT NULL,
  OUT reply jsonb
) LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $body$
BEGIN
  IF split_part(permit, ' ', 2) IS DISTINCT FROM pg_current_xact_id()::text THEN
    RAISE insufficient_privilege;
  END IF;
  CASE step
    WHEN 'start' THEN PERFORM aws_s3._start(token, given || jsonb_build_object('direction', split_part(permit, ' ', 1)));
    WHEN 'open_rows' THEN PERFORM aws_s3._open_rows(token, target, names, given);
    WHEN 'close_rows' THEN PERFORM aws_s3._close_rows(token);
    WHEN 'create_table' THEN
      EXECUTE format('CREATE TABLE %1$s (batch bigint, lines %2$s[]); ALTER TABLE %1$s ALTER lines SET STORAGE EXTERNAL;'
          ' GRANT INSERT, TRUNCATE ON %1$s TO PUBLIC',
        aws_s3._table(token), CASE given->>'format' WHEN 'binary' THEN 'bytea' ELSE 'text' END);
    WHEN 'send_rows' THEN reply := to_jsonb(aws_s3._send_rows(token, given, names));
    WHEN 'drop_table' THEN EXECUTE format('DROP TABLE %s', aws_s3._table(token));
    ELSE reply := aws_s3._ask(step, token);
  END CASE;
END $body$;


-- With the caller's privileges and search_path.

CREATE FUNCTION aws_s3._new_token() RETURNS uuid
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $body$
BEGIN
  IF current_setting('transaction_read_only')::boolean THEN
    RAISE read_only_sql_transaction USING MESSAGE = 'aws_s3 needs a temporary table, which a read-only transaction cannot create',
      HINT = 'Call it on the primary, in a read-write transaction.';
  END IF;
  RETURN gen_random_uuid();
END $body$;

-- Returns a query's column names without running it. Only its XML schema has them for every query, even one without rows.
CREATE FUNCTION aws_s3._names(query text, OUT names text[]) LANGUAGE plpgsql AS $body$
DECLARE
  described refcursor;
BEGIN
  OPEN described FOR EXECUTE query;
  EXECUTE (
    SELECT pg_catalog.concat('SELECT ARRAY[', pg_catalog.string_agg(pg_catalog.concat('E''', pg_catalog.regexp_replace(
        pg_catalog.regexp_replace(name[1], '_x([0-9A-F]{4,6})_', $re$\\U0000\1;$re$, 'g'), 'U0*([0-9A-F]{8});', $re$U\1$re$, 'g'),
      ''''), ','), ']::pg_catalog.text[]')
      FROM pg_catalog.regexp_matches(pg_catalog.concat(pg_catalog.cursor_to_xmlschema(described, true, true, '')),
        '<xsd:element name="([^"]*)" type="[^"]*" nillable', 'g') AS name) INTO names;
  CLOSE described;
END $body$;

-- Stores the query's rows in the export's table, in batches and each as one value, and returns the column names. Like COPY, this takes
-- any query that returns rows, and calls the types' output functions with the caller's settings.
CREATE FUNCTION aws_s3._fill(token uuid, query text, OUT header text[]) LANGUAGE plpgsql AS $body$
DECLARE
  is_binary CONSTANT boolean := atttypid = 'bytea[]'::regtype FROM pg_catalog.pg_attribute
    WHERE attrelid = aws_s3._table(token)::regclass AND attnum = 2;
  store CONSTANT text := pg_catalog.concat('INSERT INTO ', aws_s3._table(token), ' VALUES ($3, $',
    CASE WHEN is_binary THEN 2 ELSE 1 END, ')');
  texts text[];
  binaries bytea[];
  batch bigint := 0;
  batched int := 0;
  bytes bigint := 0;
  one record;
BEGIN
  header := aws_s3._names(query);
  FOR one IN EXECUTE query LOOP
    batched := batched + 1;
    IF is_binary THEN
      binaries[batched] := pg_catalog.record_send(one);
      bytes := bytes + pg_catalog.octet_length(binaries[batched]);
    ELSE
      texts[batched] := one::text;
      bytes := bytes + pg_catalog.octet_length(texts[batched]);
    END IF;
    CONTINUE WHEN bytes < 500000 AND batched < 10000;
    EXECUTE store USING texts, binaries, batch;
    SELECT NULL, NULL, batch + 1, 0, 0 INTO texts, binaries, batch, batched, bytes;
  END LOOP;
  EXECUTE store USING texts, binaries, batch;
END $body$;

CREATE FUNCTION aws_s3._import(
  table_name text, column_list text, options text, bucket text, file_path text, region text,
  access_key text, secret_key text, session_token text
) RETURNS text LANGUAGE plpgsql AS $body$
DECLARE
  token CONSTANT uuid := aws_s3._new_token();
  permit CONSTANT aws_s3._permit := pg_catalog.concat('import ', pg_catalog.pg_current_xact_id());
  target CONSTANT regclass := table_name;
  columns CONSTANT text[] := aws_s3._columns(target, column_list);
  parsed CONSTANT jsonb := aws_s3._options(options);
  imported bigint;
  reply jsonb;
BEGIN
  BEGIN
    PERFORM aws_s3._as_superuser(permit, 'start', token, pg_catalog.jsonb_build_object('bucket', bucket, 'key', file_path,
      'region', region, 'access_key', access_key, 'secret_key', secret_key, 'session_token', session_token));
    PERFORM aws_s3._as_superuser(permit, 'open_rows', token, parsed - 'where', columns, target);
    EXECUTE pg_catalog.concat('INSERT INTO ', target, ' (', aws_s3._quoted(columns), ') OVERRIDING SYSTEM VALUE SELECT * FROM ',
      aws_s3._table(token), ' AS ', (SELECT pg_catalog.quote_ident(relname) FROM pg_catalog.pg_class WHERE oid = target),
      ' WHERE ' || (parsed->>'where'));
    GET DIAGNOSTICS imported = ROW_COUNT;
    reply := aws_s3._as_superuser(permit, 'finish', token);
    PERFORM aws_s3._as_superuser(permit, 'close_rows', token);
    RETURN pg_catalog.concat(imported, ' rows imported into relation "', table_name, '" from file ', file_path,
      ' of ', reply->>'bytes', ' bytes');
  EXCEPTION WHEN OTHERS THEN
    PERFORM aws_s3._as_superuser(permit, 'abort', token); -- raises the cause, if that was a failed download
    RAISE;
  END;
-- A cancellation may first show as a failure of the program, and then interrupt the handler above.
EXCEPTION WHEN query_canceled THEN
  PERFORM aws_s3._as_superuser(permit, 'abort', token);
  RAISE;
END $body$;

CREATE FUNCTION aws_s3._export(
  query text, bucket text, file_path text, region text, options text, kms_key text,
  OUT rows_uploaded bigint, OUT files_uploaded bigint, OUT bytes_uploaded bigint
) LANGUAGE plpgsql AS $body$
DECLARE
  token CONSTANT uuid := aws_s3._new_token();
  permit CONSTANT aws_s3._permit := pg_catalog.concat('export ', pg_catalog.pg_current_xact_id());
  parsed CONSTANT jsonb := aws_s3._options(options);
  reply jsonb;
BEGIN
  BEGIN
    PERFORM aws_s3._as_superuser(permit, 'start', token, pg_catalog.jsonb_build_object('bucket', bucket, 'key', file_path,
      'region', region, 'kms_key', kms_key, 'options', parsed));
    PERFORM aws_s3._as_superuser(permit, 'create_table', token, parsed);
    rows_uploaded := aws_s3._as_superuser(permit, 'send_rows', token, parsed, aws_s3._fill(token, query));
    EXECUTE 'TRUNCATE ' || aws_s3._table(token); -- frees the space before the commit
    PERFORM aws_s3._as_superuser(permit, 'drop_table', token);
    reply := aws_s3._as_superuser(permit, 'finish', token);
    files_uploaded := reply->>'files';
    bytes_uploaded := reply->>'bytes';
  EXCEPTION WHEN OTHERS THEN
    PERFORM aws_s3._as_superuser(permit, 'abort', token); -- raises the cause, if that was a failed upload
    RAISE;
  END;
-- A cancellation may first show as a failure of the program, and then interrupt the handler above.
EXCEPTION WHEN query_canceled THEN
  PERFORM aws_s3._as_superuser(permit, 'abort', token);
  RAISE;
END $body$;

-- Default privileges may have left PUBLIC out.
DO $$ BEGIN
  EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO PUBLIC', (SELECT string_agg(oid::regprocedure::text, ', ') FROM pg_proc
    WHERE pronamespace = 'aws_s3'::regnamespace AND proname ~ '^_(?!handler|validator)' AND pg_get_userbyid(proowner) = current_user));
END $$;

COMMENT ON SERVER aws_s3 IS 'revision 2';
