"""PostgreSQL with the extension aws_s3 as the role installs it, and an S3 on loopback that can fail."""

from __future__ import annotations

import json
import logging
import shutil
import sys
import tempfile
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from typing import Any

import boto3
import psycopg
from moto.moto_server.werkzeug_app import create_backend_app
from moto.s3.models import s3_backends
from werkzeug.serving import make_server

from rehearsal.cluster import ROOT
from tests.contract.archived_server import as_postgres
from tests.contract.postgres_nodes import newest_bin_dir, until
from tests.unit.roles.programs import copy_program

FILES = ROOT / "roles/postgresql/files/aws_s3"
REGION, BUCKET = "eu-central-1", "tables"
GRANT = "GRANT USAGE ON SCHEMA aws_s3 TO app; GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA aws_s3 TO app"
# The server's programs get these keys, and look for no others.
ENVIRONMENT = ("AWS_ACCESS_KEY_ID=node", "AWS_SECRET_ACCESS_KEY=node", "AWS_EC2_METADATA_DISABLED=true")

Environ = dict[str, Any]


@dataclass
class S3:
    """moto, one request at a time. A test may refuse requests, or break off the bodies of responses."""

    refuses: Callable[[Environ], bool] = lambda _: False
    breaks: Callable[[Environ], bool] = lambda _: False
    requests: list[Environ] = field(default_factory=list)
    _moto: Any = field(default_factory=lambda: create_backend_app("s3"))
    _lock: Any = field(default_factory=threading.Lock)

    def __call__(self, environ: Environ, start_response: Any) -> Iterable[bytes]:
        self.requests.append(environ)
        if self.refuses(environ):
            environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
            start_response("403 Forbidden", [])
            return [b"<Error><Code>AccessDenied</Code><Message>Access Denied</Message></Error>"]
        with self._lock:
            body = b"".join(self._moto(environ, start_response))
        return [body[: len(body) // 2] if self.breaks(environ) else body]


@dataclass
class Server:
    place: Path
    s3: S3
    url: str
    client: Any

    def declare(self, **changes: object) -> None:
        buckets = {"import_buckets": [BUCKET, "inbox", "absent"], "export_buckets": [BUCKET, "outbox"]}
        settings = {**buckets, "region": REGION, "endpoint_url": self.url, "ca_file": "", **changes}
        (self.place / "aws_s3.json").write_text(json.dumps(settings))

    def connect(self, user: str = "app", database: str = "app") -> psycopg.Connection[Any]:
        return psycopg.connect(host=str(self.place), user=user, dbname=database, autocommit=True)

    def run(self, program: str, *words: object) -> str:
        argv = ("env", "-C", self.place, *ENVIRONMENT, newest_bin_dir() / program, *words)
        return as_postgres(*argv, bind=(self.place / "extension", _installed_extensions()))

    def initdb(self, name: str) -> None:
        self.run("initdb", "-D", name, "-A", "trust", "--no-sync", "--locale=C.UTF-8")
        with (self.place / name / "postgresql.conf").open("a") as conf:
            conf.write(f"listen_addresses = ''\nunix_socket_directories = '{self.place}'\nfsync = off\n")

    def start(self, name: str) -> None:
        (self.place / "data").unlink(missing_ok=True)
        (self.place / "data").symlink_to(name)
        self.run("pg_ctl", "-D", name, "-l", "log", "-w", "-t", "300", "start")

    def stop(self) -> None:
        self.run("pg_ctl", "-D", "data", "-t", "300", "stop")

    def put(self, key: str, body: bytes, **more: str) -> None:
        self.client.put_object(Bucket=BUCKET, Key=key, Body=body, **more)

    def objects(self) -> dict[str, bytes]:
        keys = [one["Key"] for one in self.client.list_objects_v2(Bucket=BUCKET).get("Contents", ())]
        return {key: self.client.get_object(Bucket=BUCKET, Key=key)["Body"].read() for key in keys}

    def uploads(self) -> list[str]:
        return [one["Key"] for one in self.client.list_multipart_uploads(Bucket=BUCKET).get("Uploads", ())]

    def workers(self) -> list[Path]:
        """The sockets of the transfers that are not over."""
        return list(self.place.glob(".aws_s3.*"))

    @contextmanager
    def fresh(self) -> Iterator[psycopg.Connection[Any]]:
        """A session of the role app, with an empty schema and empty buckets. It must leave no worker."""
        self.s3.refuses = self.s3.breaks = lambda _: False
        s3_backends.reset()
        for bucket in (BUCKET, "inbox", "outbox", "secret"):
            self.client.create_bucket(Bucket=bucket, CreateBucketConfiguration={"LocationConstraint": REGION})
        self.s3.requests.clear()
        self.declare()
        for stale in self.workers():
            stale.unlink()
        with self.connect("postgres") as admin:
            admin.execute("DROP SCHEMA IF EXISTS app CASCADE; CREATE SCHEMA app AUTHORIZATION app")
        with self.connect() as session:
            yield session
            until(lambda: not self.workers(), 60)


@cache
def _installed_extensions() -> Path:
    return Path(as_postgres(newest_bin_dir() / "pg_config", "--sharedir"), "extension")


def _install(server: Server) -> None:
    place, program = server.place, server.place / "primacy-aws-s3"
    extensions = shutil.copytree(_installed_extensions(), place / "extension")
    copy_program("aws_s3.__main__", place / "transfer.py")
    moved = {
        "/usr/local/bin/primacy-aws-s3": program,
        "/usr/local/lib/primacy-aws-s3": place,
        "/opt/failover-agent/current/venv/bin/python": sys.executable,
        "/etc/primacy": place,
        "/run/postgresql": place,
    }
    for file in FILES.iterdir():
        text = file.read_text()
        for path, here in moved.items():
            text = text.replace(path, str(here))
        (program if file.name == program.name else extensions / file.name).write_text(text)
    program.chmod(0o755)


@contextmanager
def running() -> Iterator[Server]:
    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    s3 = S3()
    http = make_server("127.0.0.1", 0, s3, threaded=True)
    threading.Thread(target=http.serve_forever, args=(0.01,), daemon=True).start()
    url = f"http://127.0.0.1:{http.port}"
    made: Any = boto3.client
    client = made("s3", REGION, endpoint_url=url, aws_access_key_id="test", aws_secret_access_key="test")
    with tempfile.TemporaryDirectory(prefix="pg-s3-") as name:
        shutil.chown(name, "postgres")
        server = Server(Path(name), s3, url, client)
        _install(server)
        server.initdb("first")
        server.start("first")
        try:
            with server.connect("postgres", "postgres") as admin:
                admin.execute("CREATE ROLE app LOGIN; CREATE ROLE reader LOGIN IN ROLE pg_read_all_data")
                admin.execute("CREATE DATABASE app")
            with server.connect("postgres") as admin:
                admin.execute(f"CREATE EXTENSION aws_s3 CASCADE; {GRANT}")
            yield server
        finally:
            server.stop()
            http.shutdown()


def imported(session: psycopg.Connection[Any], key: str, options: str = "", columns: str = "") -> str:
    """Import into the table t."""
    statement = "SELECT aws_s3.table_import_from_s3('t', %s, %s, %s, %s, %s)"
    return str(session.execute(statement, (columns, options, BUCKET, key, REGION)).fetchall()[0][0])


def exported(session: psycopg.Connection[Any], query: str, options: str = "", key: str = "out") -> Any:
    statement = "SELECT * FROM aws_s3.query_export_to_s3(%s, %s, %s, options := %s)"
    return session.execute(statement, (query, BUCKET, key, options)).fetchone()
