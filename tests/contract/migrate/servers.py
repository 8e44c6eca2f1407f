"""Real servers on loopback, a migration between two, and clients that write to whichever admits them."""

from __future__ import annotations

import contextlib
import functools
import multiprocessing
import os
import shutil
import signal
import socket
import subprocess
import threading
from pathlib import Path

import psycopg
from psycopg.conninfo import make_conninfo

from failover_agent import killpoints
from primacy.node.migrate import commands
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.service import Service
from primacy.node.migrate.state import Options
from primacy.node.migrate.work import Node
from primacy_base.common.wait import poll
from tests.support.postgres_versions import bin_dir

PATIENCE_S = 60
SETTINGS = """
listen_addresses = '127.0.0.1'
wal_level = logical
fsync = off
shared_buffers = 32MB
max_prepared_transactions = 5
max_replication_slots = 20
max_wal_senders = 20
wal_retrieve_retry_interval = 200ms
wal_receiver_status_interval = 1s
password_encryption = 'scram-sha-256'
"""
HBA = "local all all trust\nlocal replication all trust\nhost all all 127.0.0.1/32 scram-sha-256\n"
APP = "CREATE ROLE app LOGIN PASSWORD 'app';"
MOVER = "CREATE ROLE mover LOGIN REPLICATION PASSWORD 'a ''b' IN ROLE app, pg_signal_backend;"
LEDGER = "CREATE TABLE ledger (id bigserial PRIMARY KEY, side text); CREATE INDEX ON ledger (side);"


def until(condition, what="the condition"):
    for _ in poll(PATIENCE_S, 0.05):
        if found := condition():
            return found
    raise AssertionError(f"{what} did not come true")


def as_postgres(*args):
    subprocess.run(args, user="postgres", group="postgres", cwd="/", check=True, stdout=subprocess.DEVNULL)


@functools.cache
def _initialized(version: int, root: Path) -> Path:
    data = root / f"initdb-{version}"
    as_postgres(bin_dir(version) / "initdb", "--no-sync", "--locale=C.UTF-8", "--auth=trust", data)
    (data / "pg_hba.conf").write_text(HBA)
    return data


class Postgres:
    """A server of its own, or with `upstream` a standby."""

    def __init__(
        self, version: int, root: Path, role: str, settings: str = "", upstream: Postgres | None = None
    ):
        self.version, self.root, self.role = version, root, role
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]
        self.data = root / f"data-{self.port}"
        if upstream:
            source = f"--dbname={upstream.local()}"
            args = (
                "--no-sync",
                "--checkpoint=fast",
                "-RC",
                "--slot=standby",
                source,
                f"--pgdata={self.data}",
            )
            as_postgres(bin_dir(version) / "pg_basebackup", *args)
        else:
            as_postgres("cp", "-a", _initialized(version, root), self.data)
        with (self.data / "postgresql.conf").open("a") as file:
            file.write(f"{SETTINGS}port = {self.port}\nunix_socket_directories = '{root}'\n{settings}\n")
        self.control("start")

    def control(self, *args):
        as_postgres(bin_dir(self.version) / "pg_ctl", "-wD", self.data, "-l", self.data / "log", *args)

    def crash(self):
        self.control("stop", "--mode=immediate")

    @contextlib.contextmanager
    def not_receiving(self):
        """Suspend a standby's WAL receiver. The primary still lists it as streaming."""
        receiver = self.value("SELECT pid FROM pg_stat_wal_receiver", database="postgres")
        os.kill(receiver, signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(receiver, signal.SIGCONT)

    def remove(self):
        if (self.data / "postmaster.pid").exists():
            self.crash()
        print(f"--- {self.role}\n", *(self.data / "log").read_text(errors="replace").splitlines(True)[-25:])
        shutil.rmtree(self.data)

    def local(self):
        return f"host={self.root} port={self.port} user=postgres dbname=postgres"

    def connect(self, user="app", database="shop"):
        where = f"host=127.0.0.1 port={self.port} password={user}" if user != "postgres" else self.local()
        return psycopg.connect(where, user=user, dbname=database, autocommit=True, client_encoding="UTF8")

    def sql(self, statements, user="postgres", database="shop"):
        with self.connect(user, database) as connection:
            cursor = connection.execute(statements)
            return cursor.fetchall() if cursor.description is not None else None

    def value(self, query, **how):
        return self.sql(query, **how)[0][0]

    def admits(self, user="app", database="shop"):
        try:
            return self.value("SELECT true", user=user, database=database)
        except psycopg.OperationalError:
            return False


def findings_of(node, options):
    """Return what the check finds, whether it passes or not."""
    try:
        return commands.check(node, options)["findings"]
    except MigrationFailed as error:
        if "findings" not in error.answer:
            raise
        return error.answer["findings"]


def begin(node, options):
    """Start a migration. A refusal shows its findings."""
    try:
        commands.start(node, options)
    except MigrationFailed as error:
        error.add_note(str(error.answer))
        raise


class Move:
    """The commands and the service of a migration, as they run on the target's primary."""

    def __init__(self, source: Postgres, target: Postgres):
        self.source, self.target, self.standbys = source, target, []
        self._service, self.password = None, "a 'b"

    @property
    def node(self):
        ports = ",".join(str(server.port) for server in (self.target, *self.standbys))
        address = f"host={','.join(['127.0.0.1'] * (1 + len(self.standbys)))} port={ports}"
        target = self.target
        return Node(
            target.local(),
            bin_dir(target.version),
            target.data,
            target.data,
            target.data,
            lambda _: address,
            None,
        )

    def options(self, user="mover", ports=(), **more):
        ports = ports or [self.source.port]
        hosts = f"host={','.join(['127.0.0.1'] * len(ports))} port={','.join(map(str, ports))}"
        return Options(make_conninfo(hosts, user=user, password=self.password), **more)

    def check(self, **options):
        """Return the objects that were found, by severity and check."""
        found = {"error": {}, "warning": {}}
        for one in findings_of(self.node, self.options(**options)):
            found[one["severity"]].setdefault(one["check"], []).append(one["object"])
        return found

    def serve(self, die_at=""):
        def run():
            killpoints.arm(die_at, lambda: os.kill(os.getpid(), signal.SIGKILL))
            Service(node).run(threading.Event())

        self.kill()
        node = self.node
        self._service = multiprocessing.get_context("fork").Process(target=run)
        self._service.start()

    def kill(self):
        if self._service:
            self._service.kill()
            self._service.join()

    def wait_for_crash(self):
        self._service.join(PATIENCE_S)
        assert self._service.exitcode == -signal.SIGKILL

    def start(self, die_at="", **options):
        begin(self.node, self.options(**options))
        self.serve(die_at)

    def again(self):
        begin(self.node, Options())
        self.wait_until_replicating()

    def status(self):
        assert self._service is None or self._service.exitcode != 1, "the service has crashed"
        return commands.status(self.node)

    def wait_until_replicating(self):
        until(lambda: self.status()["phase"] == "replicating", "the phase replicating")

    def wait_for_problem(self, code):
        until(lambda: (self.status()["problem"] or {}).get("code") == code, code)

    def request(self, verb, **more):
        return commands.request(self.node, verb, **more)["id"]

    def result(self, request_id):
        def ended():
            assert self._service.exitcode != 1, "the service has crashed"
            return commands.follow(self.node, request_id).get("result")

        return until(ended, "a result")

    def do(self, verb, **more):
        """Return the result, whether the request was refused at once or by the service."""
        try:
            return self.result(self.request(verb, **more))
        except MigrationFailed as error:
            return {"ok": False, **error.problem()}

    def succeed(self, *verbs):
        for verb in verbs:
            result = self.do(verb)
            assert result["ok"], (verb, result)

    def copy(self, **options):
        self.start(**options)
        self.wait_until_replicating()
        self.succeed("verify")

    def writable(self):
        return [server.role for server in (self.source, self.target) if server.admits()]


class Clients(contextlib.AbstractContextManager):
    """Two writers for each side, which keep trying. An ID that both sides acknowledge would appear twice."""

    def __init__(self, *servers: Postgres):
        self.acknowledged, self._stop = [], threading.Event()
        self._threads = [threading.Thread(target=self._write, args=(server,)) for server in servers * 2]
        for thread in self._threads:
            thread.start()

    def _write(self, server):
        while not self._stop.wait(0.05):
            with contextlib.suppress(psycopg.Error), server.connect() as connection:
                while not self._stop.wait(0.01):
                    insert = "INSERT INTO ledger (side) VALUES (%s) RETURNING id, side"
                    self.acknowledged.append(connection.execute(insert, [server.role]).fetchone())

    def wait_for_writes_on(self, server):
        count = len(self.acknowledged)
        until(lambda: [side for _, side in self.acknowledged[count:]].count(server.role) > 10, "writes")

    def missing_on(self, server):
        return set(self.acknowledged) - set(server.sql("SELECT id, side FROM ledger"))

    def __exit__(self, *_):
        self._stop.set()
        for thread in self._threads:
            thread.join()
