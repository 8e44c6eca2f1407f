"""aws_s3 uses only declared buckets and the caller's privileges, and a failure leaves nothing behind."""

# ruff: noqa: S608  # statements made of the tests' own constants
from __future__ import annotations

import gzip
import os
import re
import signal
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any

import psycopg
import pytest
from psycopg import errors

from tests.contract.postgres_nodes import SOON_S, until

from .s3_server import BUCKET, REGION, Environ, Server, exported, imported, running

pytestmark = pytest.mark.needs("root")

Session = psycopg.Connection[Any]
IMPORT = "SELECT aws_s3.table_import_from_s3('t', '', '', %s, %s, %s, %s, %s)"
EXPORT = "SELECT aws_s3.query_export_to_s3('SELECT 1', %s, 'file', NULL)"
NUMBERS = "".join(f"{n}\n" for n in range(300_000)).encode()


def megabytes(count: int) -> str:
    return f"SELECT repeat('x', 999) FROM generate_series(1, {count * 1000})"


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with running() as made:
        yield made


@pytest.fixture
def app(server: Server) -> Iterator[Session]:
    with server.fresh() as session:
        session.execute("CREATE TABLE t (n text)")
        yield session


def processes(server: Server) -> list[Path]:
    """The /proc directories of the extension's program."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if f"{server.place}/aws_s3.json".encode() in (process / "cmdline").read_bytes():
                found.append(process)
    return found


@pytest.mark.parametrize("bucket", ["secret", "tables/../secret", "TABLES", "", None])
def test_an_undeclared_bucket_is_refused_without_a_request(server: Server, app: Session, bucket: str) -> None:
    for statement, values in (
        (IMPORT, (bucket, "file", REGION, None, None)),
        (IMPORT, (bucket, "file", REGION, "own", "keys")),
        (EXPORT, (bucket,)),
    ):
        with pytest.raises(errors.InsufficientPrivilege, match="is not declared"):
            app.execute(statement, values)
    assert server.s3.requests == []


def test_a_bucket_is_open_only_in_its_direction_and_while_the_feature_is_on(
    server: Server, app: Session
) -> None:
    with pytest.raises(errors.InsufficientPrivilege, match="primacy_s3_export_buckets"):
        app.execute(EXPORT, ("inbox",))
    app.execute(EXPORT, ("outbox",))
    with pytest.raises(errors.InsufficientPrivilege, match="primacy_s3_import_buckets"):
        app.execute(IMPORT, ("outbox", "file", REGION, None, None))
    (server.place / "aws_s3.json").unlink()
    with pytest.raises(errors.InsufficientPrivilege, match="is not declared"):
        app.execute(EXPORT, ("outbox",))


@pytest.mark.parametrize(
    ("values", "error"),
    [
        ((BUCKET, "missing", REGION, None, None), errors.UndefinedFile),
        (("absent", "file", REGION, None, None), errors.UndefinedFile),
        ((BUCKET, None, REGION, None, None), errors.InvalidParameterValue),
        ((BUCKET, "file", "EU (Frankfurt)", None, None), errors.InvalidParameterValue),
        ((BUCKET, "file", REGION, "own", None), errors.InvalidParameterValue),
        ((BUCKET, "file", REGION, "own\n", "keys"), errors.InvalidParameterValue),
    ],
)
def test_a_wrong_argument_has_an_error_with_a_hint(
    app: Session, values: tuple[str, ...], error: type[psycopg.Error]
) -> None:
    with pytest.raises(error) as raised:
        app.execute(IMPORT, values)
    assert raised.value.diag.message_hint


def test_a_read_only_transaction_is_refused(app: Session) -> None:
    app.execute("SET default_transaction_read_only = on")
    with pytest.raises(errors.ReadOnlySqlTransaction, match="on the primary"):
        exported(app, "SELECT 1")


def test_queries_defaults_domains_and_triggers_run_as_the_caller(server: Server, app: Session) -> None:
    app.execute("""
        DROP TABLE t;
        CREATE DOMAIN mine AS text CHECK (VALUE = current_user);
        CREATE TABLE t (queried mine, by_default text DEFAULT current_user, by_trigger text);
        CREATE FUNCTION sign() RETURNS trigger LANGUAGE plpgsql
          AS 'BEGIN NEW.by_trigger := current_user; RETURN NEW; END';
        CREATE TRIGGER sign BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION sign()""")
    exported(app, "SELECT current_user::text::mine")
    imported(app, "out", "WHERE current_user = 'app'", "queried")
    assert app.execute("TABLE t").fetchall() == [("app", "app", "app")]


def test_privileges_and_row_security_apply(server: Server, app: Session) -> None:
    server.put("others", b"app\nother\n")
    with server.connect("postgres") as admin:
        admin.execute("DROP TABLE app.t; CREATE TABLE app.t AS VALUES ('app'), ('other')")
        for denied in (lambda: exported(app, "TABLE t"), lambda: imported(app, "others")):
            with pytest.raises(errors.InsufficientPrivilege, match="table t"):
                denied()
        admin.execute("""
            GRANT SELECT, INSERT ON app.t TO app; ALTER TABLE app.t ENABLE ROW LEVEL SECURITY;
            CREATE POLICY own ON app.t USING (column1 = current_user)""")
    exported(app, "TABLE t")
    assert server.objects()["out"] == b"app\n"
    with pytest.raises(errors.InsufficientPrivilege, match="row-level security"):
        imported(app, "others")
    assert imported(app, "out").startswith("1 rows")


def test_credentials_reach_no_command_line_environment_log_or_setting(server: Server, app: Session) -> None:
    seen: list[bytes] = []

    def look(_: Environ) -> bool:
        seen.extend(
            (process / name).read_bytes() for process in processes(server) for name in ("cmdline", "environ")
        )
        return True

    server.s3.refuses = look
    with pytest.raises(errors.InsufficientPrivilege, match="AccessDenied"):
        app.execute(IMPORT, (BUCKET, "file", REGION, "own", "hunter2"))
    assert seen
    text = b"".join([*seen, (server.place / "log").read_bytes()])
    assert b"hunter2" not in text
    assert b"hunter2".hex().encode() not in text
    assert app.execute("SHOW aws_s3.request").fetchone() == ("",)


@pytest.mark.parametrize(
    "body", [gzip.compress(NUMBERS)[:-20], gzip.compress(NUMBERS)[:-8] + bytes(8), NUMBERS], ids=len
)
def test_damaged_gzip_leaves_no_rows(server: Server, app: Session, body: bytes) -> None:
    server.put("file", body, ContentEncoding="gzip")
    with pytest.raises(errors.DataException, match="invalid gzip"):
        imported(app, "file")
    assert app.execute("TABLE t").fetchall() == []


def test_a_broken_download_resumes(server: Server, app: Session) -> None:
    server.put("file", NUMBERS)
    server.s3.breaks = lambda request: "HTTP_RANGE" not in request
    imported(app, "file")
    assert [f"{n}\n" for (n,) in app.execute("TABLE t")] == NUMBERS.decode().splitlines(keepends=True)
    assert "HTTP_RANGE" in server.s3.requests[-1]


def test_an_object_that_is_replaced_during_the_download_leaves_no_rows(server: Server, app: Session) -> None:
    def replace(request: Environ) -> bool:
        if request["REQUEST_METHOD"] == "GET":
            server.put("file", NUMBERS + b"0\n")
        return bool(request["REQUEST_METHOD"] == "GET")

    server.put("file", NUMBERS)
    server.s3.breaks = replace
    with pytest.raises(errors.SystemError, match="was replaced"):
        imported(app, "file")
    assert app.execute("TABLE t").fetchall() == []


def test_an_export_that_fails_after_many_rows_keeps_the_earlier_object(server: Server, app: Session) -> None:
    server.put("out", b"earlier")
    with pytest.raises(errors.UntranslatableCharacter):
        exported(app, f"{megabytes(20)} UNION ALL SELECT '雪'", "encoding LATIN1")
    assert any("partNumber" in request["QUERY_STRING"] for request in server.s3.requests)
    assert (server.objects(), server.uploads()) == ({"out": b"earlier"}, [])


@pytest.mark.parametrize(
    "refused", [r"POST /tables/out_part2 uploads", r"PUT .* .*partNumber=2", "POST /tables/out uploadId"]
)
def test_an_export_that_s3_refuses_at_any_step_leaves_nothing(
    server: Server, app: Session, refused: str
) -> None:
    server.declare(file_bytes=9 << 20)
    line = "{REQUEST_METHOD} {PATH_INFO} {QUERY_STRING}"
    server.s3.refuses = lambda request: bool(re.match(refused, line.format_map(request)))
    with pytest.raises(errors.InsufficientPrivilege, match="could not export to s3://tables/out"):
        exported(app, megabytes(20))
    assert (server.objects(), server.uploads()) == ({}, [])


@pytest.mark.parametrize("end", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL], ids=lambda end: end.name)
def test_an_export_whose_backend_is_cancelled_terminated_or_killed_leaves_nothing(
    server: Server, app: Session, end: signal.Signals
) -> None:
    """SIGKILL ends the data just as the last row would."""
    uploading, released = threading.Event(), threading.Event()

    def hold(request: Environ) -> bool:
        if request["REQUEST_METHOD"] == "PUT":
            uploading.set()
            released.wait(SOON_S)
        return False

    server.s3.refuses = hold
    backend = app.info.backend_pid
    with ThreadPoolExecutor() as pool:
        export = pool.submit(exported, app, megabytes(50))
        assert uploading.wait(SOON_S)
        assert server.uploads() == ["out"]
        (os.kill if end == signal.SIGKILL else os.killpg)(backend, end)  # the group, as PostgreSQL does
        if end != signal.SIGINT:
            export.exception(SOON_S)  # a stalled S3 delays no shutdown
        released.set()
        expected = errors.QueryCanceled if end == signal.SIGINT else psycopg.OperationalError
        assert isinstance(export.exception(SOON_S), expected)
    until(lambda: not processes(server))
    assert (server.objects(), server.uploads()) == ({}, [])
    until(lambda: accepts_sessions(server))


def accepts_sessions(server: Server) -> bool:
    with suppress(psycopg.OperationalError), server.connect():
        return True
    return False


def test_a_worker_that_is_killed_during_an_import_leaves_no_rows(server: Server, app: Session) -> None:
    def kill(request: Environ) -> bool:
        for process in processes(server) if "HTTP_RANGE" in request else ():
            os.kill(int(process.name), signal.SIGKILL)
        return False

    server.put("file", NUMBERS * 3)
    server.s3.breaks, server.s3.refuses = lambda _: True, kill
    with pytest.raises(errors.ExternalRoutineException):
        imported(app, "file")
    server.workers()[0].unlink()
    assert app.execute("TABLE t").fetchall() == []


@pytest.mark.slow
def test_memory_does_not_grow_with_the_file(server: Server, app: Session) -> None:
    def peak_mib(process: Path) -> int:
        return int((process / "status").read_text().partition("VmHWM:")[2].split()[0]) >> 10

    def peaks_mib(size_mb: int) -> list[int]:
        """Of the worker in each direction, and of the backend."""
        server.put("file", gzip.compress((b"x" * 999 + b"\n") * 1000) * size_mb)
        found = []
        with ThreadPoolExecutor() as pool:
            for call in ((exported, app, megabytes(size_mb)), (imported, app, "file", "WHERE n = ''")):
                transfer, peak = pool.submit(*call), 0
                while not transfer.done():
                    with suppress(OSError, IndexError):
                        peak = max([peak, *map(peak_mib, processes(server))])
                transfer.result()
                found.append(peak)
        return [*found, peak_mib(Path(f"/proc/{app.info.backend_pid}"))]

    small, large = peaks_mib(60), peaks_mib(300)
    print(small, large)
    assert all(0 < after < before + 40 for before, after in zip(small, large, strict=True))


def test_a_role_that_may_create_in_the_schema_cannot_replace_a_function(server: Server, app: Session) -> None:
    with server.connect("postgres") as superuser:
        superuser.execute("GRANT ALL ON SCHEMA aws_s3 TO app")
        app.execute(
            "CREATE FUNCTION aws_s3._allow_only(jsonb, text) RETURNS void LANGUAGE plpgsql"
            " AS $$BEGIN RAISE 'runs as %', current_user; END$$"
        )
        try:
            assert exported(app, "SELECT 1")[0] == 1
        finally:
            app.execute("DROP FUNCTION aws_s3._allow_only(jsonb, text)")
            superuser.execute("REVOKE CREATE ON SCHEMA aws_s3 FROM app")


def test_exports_in_one_transaction_do_not_accumulate_temporary_data(server: Server, app: Session) -> None:
    with app.transaction():
        exported(app, megabytes(2))
        assert sum(file.stat().st_size for file in server.place.glob("*/base/*/t[0-9]*")) < 1 << 20


def test_names_that_copy_accepts_work(server: Server, app: Session) -> None:
    exported(app, "SELECT 1 AS xmin, 2 AS tableoid", "FORMAT csv, HEADER")
    assert server.objects()["out"] == b"xmin,tableoid\n1,2\n"
    assert imported(app, "out", "WHERE t.n = '1,2'").startswith("1 rows")
