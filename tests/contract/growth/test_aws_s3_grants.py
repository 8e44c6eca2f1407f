"""A grant on one of RDS's functions opens that direction of aws_s3, and nothing else opens anything."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from typing import Any
from uuid import uuid4

import psycopg
import pytest
from psycopg import errors

from rehearsal.cluster import ROOT

from .s3_server import BUCKET, GRANT, Server, exported, running

pytestmark = pytest.mark.needs("root")

Session = psycopg.Connection[Any]
RELEASED = "345bc99b:roles/postgresql/files/aws_s3/aws_s3--1.2.sql"
URI, KEYS = "aws_commons._s3_uri_1", "aws_commons._aws_credentials_1"
OBJECT = f"aws_commons.create_s3_uri('{BUCKET}', 'file', NULL)"
IMPORT, EXPORT = "aws_s3.table_import_from_s3", "aws_s3.query_export_to_s3"
CALLS = {
    f"{IMPORT}({'text, ' * 8}text)": f"{IMPORT}('t', '', '', '{BUCKET}', 'file', NULL::text)",
    f"{IMPORT}(text, text, text, {URI})": f"{IMPORT}('t', '', '', {OBJECT})",
    f"{IMPORT}(text, text, text, {URI}, {KEYS})": f"{IMPORT}('t', '', '', {OBJECT}, ('a', 'b', NULL))",
    f"{EXPORT}({'text, ' * 5}text)": f"{EXPORT}('SELECT 1', '{BUCKET}', 'file', NULL)",
    f"{EXPORT}(text, {URI}, text, text)": f"{EXPORT}('SELECT 1', {OBJECT})",
}
BEHIND = {
    IMPORT: f"aws_s3._import('t', '', '', '{BUCKET}', 'file', NULL, NULL, NULL, NULL)",
    EXPORT: f"aws_s3._export('SELECT 1', '{BUCKET}', 'file', NULL, NULL, NULL)",
}
STEP = "SELECT aws_s3._as_superuser({}, 'create_table', gen_random_uuid())"
PERMIT = "concat('export ', pg_current_xact_id())"


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with running() as made:
        yield made


@pytest.fixture
def admin(server: Server) -> Iterator[Session]:
    with server.fresh(), server.connect("postgres") as session:
        server.put("file", b"1\n")
        session.execute("REVOKE ALL ON ALL FUNCTIONS IN SCHEMA aws_s3 FROM reader")
        yield session


@pytest.fixture
def reader(server: Server) -> Iterator[Session]:
    """A role with pg_read_all_data, which includes USAGE on every schema."""
    with server.connect("reader") as session:
        session.execute("CREATE TEMPORARY TABLE t (n int)")
        yield session


def works(session: Session, call: str) -> bool:
    try:
        session.execute(f"SELECT {call}")
    except (errors.InsufficientPrivilege, errors.CheckViolation):
        return False
    return True


@pytest.mark.parametrize("function", CALLS)
def test_a_grant_on_one_function_is_enough_for_it(admin: Session, reader: Session, function: str) -> None:
    admin.execute(f"GRANT EXECUTE ON FUNCTION {function} TO reader")

    assert [one for one, call in CALLS.items() if works(reader, call)] == [function]
    assert [one for one, call in BEHIND.items() if works(reader, call)] == [function.partition("(")[0]]


def test_a_role_without_a_grant_can_call_no_public_or_internal_function(
    server: Server, admin: Session, reader: Session
) -> None:
    server.s3.requests.clear()
    direct = ("aws_s3._start(gen_random_uuid(), '{}')", "aws_s3._ask('abort', gen_random_uuid())")
    steps = (STEP.format(permit).removeprefix("SELECT ") for permit in (PERMIT, "NULL", "'export'"))

    assert [
        call for call in (*CALLS.values(), *BEHIND.values(), *direct, *steps) if works(reader, call)
    ] == []
    assert server.s3.requests == []
    definers = "SELECT proname FROM pg_proc WHERE pronamespace = 'aws_s3'::regnamespace AND prosecdef"
    assert admin.execute(definers).fetchall() == [("_as_superuser",)]


def test_a_stored_permit_does_not_outlive_the_grant(admin: Session, reader: Session) -> None:
    admin.execute("GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA aws_s3 TO reader")
    reader.execute(f"CREATE TEMPORARY TABLE kept AS SELECT {PERMIT}::aws_s3._permit")
    admin.execute("REVOKE ALL ON ALL FUNCTIONS IN SCHEMA aws_s3 FROM reader")

    with pytest.raises(errors.InsufficientPrivilege):
        reader.execute(STEP.format("(TABLE kept)"))


def test_a_security_definer_function_lends_its_owners_grant(
    server: Server, admin: Session, reader: Session
) -> None:
    with server.connect() as app:
        body = f"SELECT {EXPORT}('SELECT 1', {OBJECT})::text"
        app.execute(f"CREATE FUNCTION report() RETURNS text SECURITY DEFINER LANGUAGE sql AS $${body}$$")

    assert works(reader, "app.report()")


def test_the_superuser_does_not_read_a_table_of_the_caller(server: Server, admin: Session) -> None:
    token = uuid4()
    with server.connect() as app:
        app.execute(f'CREATE TEMPORARY TABLE "aws_s3_{token}" (line text)')
        with pytest.raises(errors.WrongObjectType):
            app.execute(f"SELECT aws_s3._as_superuser({PERMIT}, 'send_rows', '{token}', '{{}}', '{{a}}')")


def test_the_released_extension_is_updated_with_its_grants_and_its_dump_is_restored(server: Server) -> None:
    (script,) = server.place.glob("**/extension/aws_s3--1.2.sql")
    current = script.read_text()
    script.write_text(subprocess.check_output(("git", "show", RELEASED), cwd=ROOT, text=True))
    server.run("createdb", "-h", server.place, "released")
    with server.connect("postgres", "released") as admin:
        try:
            admin.execute(f"CREATE EXTENSION aws_s3 CASCADE; {GRANT}")
        finally:
            script.write_text(current)
        server.run("pg_dump", "-h", server.place, "-Fc", "-f", "before", "released")
        admin.execute("ALTER EXTENSION aws_s3 UPDATE TO 'next'; ALTER EXTENSION aws_s3 UPDATE TO '1.2'")
    server.run("pg_dump", "-h", server.place, "-Fc", "-f", "after", "released")
    for dump in ("before", "after"):
        server.run("createdb", "-h", server.place, dump)
        server.run("pg_restore", "-h", server.place, "--exit-on-error", "-d", dump, dump)

    for database in ("released", "before", "after"):
        with server.fresh(), server.connect("app", database) as app, server.connect("reader", database) as no:
            assert exported(app, "/* failed in the first revision */ SELECT ROW(1)") == (1, 1, 4)
            assert not works(no, BEHIND[EXPORT])
            assert not works(no, CALLS[f"{EXPORT}(text, {URI}, text, text)"])
