"""SQL written for RDS runs unchanged, and moves the same bytes and rows as COPY."""

# ruff: noqa: S608  # statements made of the tests' own constants
from __future__ import annotations

import gzip
from collections.abc import Callable, Iterator
from typing import Any

import psycopg
import pytest
from psycopg import errors

from tests.contract.postgres_nodes import newest_bin_dir
from tests.support.postgres_versions import major_version

from .s3_server import BUCKET, REGION, Server, exported, imported, running

pytestmark = pytest.mark.needs("root")

VERSION = major_version(newest_bin_dir())
Session = psycopg.Connection[Any]
URI = f"aws_commons.create_s3_uri('{BUCKET}', 'file', '{REGION}')"
AWKWARD = r"""
SELECT * FROM (VALUES (1, 'plain', 1.5), (2, E'a,"b"\n\\c\t|', NULL), (3, '', 0), (4, NULL, -2),
  (5, 'Köln €', 3)) AS v (id, "Name", price) ORDER BY id DESC
"""
TABLE = 'CREATE TABLE t (id int, "Name" text, price numeric)'
WIDE = "SELECT " + ", ".join(f"left(md5('{n}'), 20)" for n in range(450))
SHEET = 'id,Name,price\n1,"Köln, Süd",1.50\n2,"two\nlines",\n3,"",7\n'


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with running() as made:
        yield made


@pytest.fixture
def app(server: Server) -> Iterator[Session]:
    with server.fresh() as session:
        yield session


def copied_out(app: Session, query: str, options: str) -> bytes:
    with app.cursor().copy(f"COPY ({query}) TO STDOUT {options}") as copy:
        return b"".join(copy)


def outcome(app: Session, load: Callable[[], object]) -> object:
    """The rows that `load` leaves in t, or its error."""
    app.execute("TRUNCATE t RESTART IDENTITY")
    try:
        load()
    except psycopg.DataError as error:
        assert app.execute("TABLE t").fetchall() == []
        return error.sqlstate, error.diag.message_primary
    return app.execute("TABLE t").fetchall()


def assert_imports_as_copy(server: Server, app: Session, body: bytes, options: str, columns: str = "") -> Any:
    def copy_in() -> None:
        with app.cursor().copy(f"COPY t {columns and f'({columns})'} FROM STDIN {options}") as copy:
            copy.write(body)

    server.put("file", body)
    expected = outcome(app, copy_in)
    assert outcome(app, lambda: imported(app, "file", options, columns)) == expected
    return expected


@pytest.mark.parametrize(
    ("arguments", "access_key"),
    [
        (URI, "node"),
        (f"'({BUCKET},file,{REGION})'", "node"),  # from psql's \gset
        (f"'{BUCKET}', 'file', '{REGION}'", "node"),
        (f"{URI}, aws_commons.create_aws_credentials('own', 'secret', '')", "own"),
        (f"s3_info := {URI}, credentials := '(own,secret,token)'", "own"),
        (
            f"'{BUCKET}', 'file', '{REGION}', access_key := 'own', secret_key := 's', session_token := 't'",
            "own",
        ),
    ],
)
def test_each_signature_of_the_import_answers_as_rds(
    server: Server, app: Session, arguments: str, access_key: str
) -> None:
    server.put("file", b"1|a\n2|b\n")
    app.execute("CREATE TABLE t (a int, b text, c text)")
    said = app.execute(f"SELECT aws_s3.table_import_from_s3('t', 'a,c', 'DELIMITER ''|''', {arguments})")
    assert said.fetchall() == [('2 rows imported into relation "t" from file file of 8 bytes',)]
    assert app.execute("TABLE t").fetchall() == [(1, None, "a"), (2, None, "b")]
    assert f"Credential={access_key}/" in server.s3.requests[-1]["HTTP_AUTHORIZATION"]


@pytest.mark.parametrize(
    ("arguments", "body"),
    [
        (URI, b"1\ta\n"),
        (f"'({BUCKET},file,{REGION})', options := 'format csv, delimiter $$:$$'", b"1:a\n"),
        (f"'{BUCKET}', 'file'", b"1\ta\n"),
        (f"'{BUCKET}', 'file', '{REGION}', 'format csv'", b"1,a\n"),
    ],
)
def test_each_signature_of_the_export_answers_as_rds(
    server: Server, app: Session, arguments: str, body: bytes
) -> None:
    said = app.execute(f"SELECT * FROM aws_s3.query_export_to_s3('select 1 AS n, ''a'';', {arguments})")
    assert [column.name for column in said.description or ()] == [
        *("rows_uploaded", "files_uploaded", "bytes_uploaded")
    ]
    assert said.fetchall() == [(1, 1, 4)]
    assert server.objects() == {"file": body}


def test_an_export_is_encrypted_with_the_given_key(server: Server, app: Session) -> None:
    app.execute(f"SELECT aws_s3.query_export_to_s3('SELECT 1', {URI}, kms_key := 'alias/mine')")
    assert server.client.head_object(Bucket=BUCKET, Key="file")["SSEKMSKeyId"] == "alias/mine"


@pytest.mark.parametrize(
    "options",
    [
        "",
        "(format binary, encoding WIN1253)",
        "(FORMAT csv, HEADER, ENCODING 'WIN1252')",
        r"WITH (FORMAT 'csv', HEADER 1, DELIMITER E'\t', NULL 'it''s (null), where')",
        r"CSV HEADER DELIMITER AS ';' QUOTE '''' ESCAPE AS '\'",
    ],
)
def test_an_export_and_import_round_trip_matches_copy(server: Server, app: Session, options: str) -> None:
    body = copied_out(app, AWKWARD, options)
    assert exported(app, AWKWARD, options) == (5, 1, len(body))
    assert server.objects() == {"out": body}
    app.execute(TABLE)
    assert assert_imports_as_copy(server, app, body, options) == app.execute(AWKWARD).fetchall()


@pytest.mark.parametrize(
    ("query", "options"),
    [
        (AWKWARD, '(format csv, force_quote ("Name", PRICE), header off)'),
        (AWKWARD, "CSV FORCE QUOTE *"),
        ("SELECT 1, 2, n, n FROM generate_series(1, 3) AS n -- equal names", "CSV HEADER FORCE QUOTE *"),
        ("SELECT 1 WHERE false", ""),
        ("WITH new AS (INSERT INTO t VALUES (1) RETURNING id) TABLE new", ""),
        ("INSERT INTO t VALUES (1) RETURNING id", ""),
        ("/* new */ WITH n AS (SELECT 1) INSERT INTO t TABLE n RETURNING id", "(format binary)"),
        ("WITH gone AS (DELETE FROM t RETURNING id) INSERT INTO t TABLE gone RETURNING id", "CSV HEADER"),
        ("SELECT 't'::regclass, ARRAY['t'::regclass], ROW(1, 'a b'), ROW(NULL), ''::void, true", "CSV"),
        ("SELECT NULL, '', ' ', '()', E'\\\\\"'", "(format csv, null -1 /* as the old tool */) -- done"),
        ("SELECT n, repeat('x', n * 7919 % 1500) FROM generate_series(1, 2000) AS n ORDER BY n", ""),
        ("SELECT NULL", "(null 1e3)"),
        ("SELECT FROM generate_series(1, 2)", ""),
        ('SELECT 1 AS "a b", 2 AS "xml_x0041_", 3 AS "雪😀:\'\\""", 4 AS "1" WHERE false', "CSV HEADER"),
        pytest.param(WIDE, "CSV HEADER", id="wide"),
        pytest.param(WIDE, "(format binary)", id="wide, binary"),
        ("SELECT n, NULL, repeat('x', n * n) FROM generate_series(0, 300) AS n", "(format binary)"),
    ],
)
def test_an_export_takes_the_queries_that_copy_takes(
    server: Server, app: Session, query: str, options: str
) -> None:
    app.execute(TABLE)
    exported(app, query, options)
    assert server.objects() == {"out": copied_out(app, query + "\n", options)}


@pytest.mark.skipif(VERSION >= 19, reason="PostgreSQL 19 has only standard strings")
def test_an_export_reads_strings_as_the_session_does(server: Server, app: Session) -> None:
    query, options = r"SELECT 'a\tb', NULL", r"(format csv, delimiter '\t', null 'it\'s')"
    app.execute("SET standard_conforming_strings = off")
    exported(app, query, options)
    assert server.objects() == {"out": copied_out(app, query, options)}


@pytest.mark.parametrize(
    ("body", "options", "works"),
    [
        (SHEET.replace("\n", "\r\n").encode("utf-8-sig"), "(format csv, header)", True),
        (SHEET.replace(",", ";").encode("cp1252"), "CSV HEADER DELIMITER ';' ENCODING 'WIN1252'", True),
        (SHEET.replace("\n", "\r").rstrip().encode(), "(format csv, header match)", True),
        (SHEET.encode() + b",,\n,,\n", 'CSV HEADER FORCE NOT NULL "Name"', True),
        (SHEET.encode(), '(format csv, header, force_null ("Name", id)) WHERE id > 1', True),
        (SHEET.encode() + b"\\.\n" + b"ignored\n" * 500_000, "CSV HEADER", VERSION < 18),
        (SHEET.encode("utf-8-sig"), "(format csv, header match)", False),
        (SHEET.encode("cp1252"), "CSV HEADER", False),
        (SHEET.encode("utf-16"), "CSV HEADER", False),
        (b"sep=,\n" + SHEET.encode(), "CSV HEADER", False),
        (SHEET.encode() + b"\n", "CSV HEADER", False),
    ],
    ids=lambda value: "" if isinstance(value, bytes) else None,
)
def test_a_spreadsheets_file_gives_the_rows_or_the_error_that_copy_gives(
    server: Server, app: Session, body: bytes, options: str, works: bool
) -> None:
    if "header match" in options and VERSION < 15:
        pytest.skip("HEADER MATCH is new in PostgreSQL 15")
    app.execute(TABLE)
    assert isinstance(assert_imports_as_copy(server, app, body, options), list) == works


@pytest.mark.parametrize(
    ("columns", "body"), [("", b"7\t1.234\tab\n"), ("N", b"1.234\n"), ("", b"7\t1\tabc\n")]
)
def test_identity_generated_dropped_and_default_columns_are_filled_as_by_copy(
    server: Server, app: Session, columns: str, body: bytes
) -> None:
    app.execute("""
        CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY, gone int, n numeric(4, 1),
          twice numeric GENERATED ALWAYS AS (2 * n) STORED, code varchar(2) DEFAULT 'no');
        ALTER TABLE t DROP gone""")
    assert assert_imports_as_copy(server, app, body, "", columns)


@pytest.mark.parametrize("metadata", [{"ContentEncoding": "gzip"}, {}])
def test_gzip_is_unpacked(server: Server, app: Session, metadata: dict[str, str]) -> None:
    body = gzip.compress(b"1\n") + gzip.compress(b"2\n")
    server.put("a.gz", body, **metadata)
    app.execute("CREATE TABLE t (n int)")
    assert imported(app, "a.gz") == f'2 rows imported into relation "t" from file a.gz of {len(body)} bytes'


@pytest.mark.parametrize(
    "key", ['a b/\'; $(id) `id` "%s" \\ *.csv', "-rf", "Köln/雪 +&?#%2F=", "tab\tstop", "../secret/x"]
)
def test_special_characters_in_a_key_are_not_interpreted(server: Server, app: Session, key: str) -> None:
    app.execute("CREATE TABLE t (n int)")
    exported(app, "SELECT 1", key=key)
    assert server.objects() == {key: b"1\n"}
    assert imported(app, key) == f'1 rows imported into relation "t" from file {key} of 2 bytes'


def test_a_key_with_a_newline_reaches_s3_unchanged(server: Server, app: Session) -> None:
    server.s3.refuses = lambda _: True  # moto cannot store it
    with pytest.raises(errors.InsufficientPrivilege):
        exported(app, "SELECT 1", key="two\nlines")
    assert [request["RAW_URI"] for request in server.s3.requests] == [f"/{BUCKET}/two%0Alines?uploads"]


@pytest.mark.slow
@pytest.mark.parametrize("options", ["", "format csv", "format csv, quote $$'$$"])
def test_a_large_export_is_split_between_rows(server: Server, app: Session, options: str) -> None:
    server.declare(file_bytes=9 << 20)
    query = r"""SELECT n, repeat(E'"''\n' || repeat('x', 97), 100) AS text FROM generate_series(1, 2000) n"""
    whole = copied_out(app, query, options and f"({options})")
    assert exported(app, query, options) == (2000, 3, len(whole))
    files = server.objects()
    assert list(files) == ["out", "out_part2", "out_part3"]
    assert b"".join(files.values()) == whole
    app.execute("CREATE TABLE t (n int, text text)")
    for key in files:
        imported(app, key, options)
    assert app.execute(f"SELECT count(*) FROM (TABLE t INTERSECT {query}) AS same").fetchone() == (2000,)


@pytest.mark.parametrize(
    ("options", "columns", "error", "named"),
    [
        ("(fromat csv)", "", errors.SyntaxError, "fromat"),
        ("(format csv, filename 'x')", "", errors.SyntaxError, "filename"),
        ("(format csv, delimiter)", "", errors.SyntaxError, "missing"),
        ("CSV BINARY", "", errors.SyntaxError, "format"),
        ("(format xml)", "", errors.InvalidParameterValue, "xml"),
        ("(format csv, force_null (price))", "id", errors.InvalidColumnReference, "price"),
        ("", "id, nmae", errors.UndefinedColumn, "nmae"),
    ],
)
def test_a_wrong_option_or_column_is_named(
    app: Session, options: str, columns: str, error: type[Exception], named: str
) -> None:
    app.execute(TABLE)
    with pytest.raises(error, match=named):
        imported(app, "file", options, columns)


@pytest.mark.slow
def test_the_extension_and_its_grants_survive_a_dump_and_pg_upgrade(server: Server) -> None:
    def assert_works(database: str) -> None:
        with server.connect("app", database) as session, server.connect("reader", database) as reader:
            session.execute("CREATE TEMPORARY TABLE t (n int)")
            assert exported(session, "SELECT 1") == (1, 1, 2)
            assert imported(session, "out").startswith("1 rows")
            with pytest.raises(errors.InsufficientPrivilege):
                exported(reader, "SELECT 1")

    with server.fresh():
        server.run("pg_dump", "-h", server.place, "-Fc", "-f", "dump", "app")
    server.run("createdb", "-h", server.place, "restored")
    server.run("pg_restore", "-h", server.place, "--exit-on-error", "-d", "restored", "dump")
    assert_works("restored")

    server.stop()
    server.initdb("second")
    folders = ("-b", server.run("pg_config", "--bindir"), "-d", "first", "-D", "second")
    server.run("pg_upgrade", *folders, *(["--no-sync"] if VERSION >= 15 else []))
    server.start("second")
    assert_works("app")
