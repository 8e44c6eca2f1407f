"""A migration whose service runs in the test's thread, on two servers that start from saved states.

Both sides have the installed version, and things that are not the migration's to change.
"""

from __future__ import annotations

import contextlib
import re
import shutil
import socket
import subprocess
from dataclasses import replace

import pytest

from failover_agent import killpoints
from primacy.node.migrate import commands, replication
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.service import Service
from primacy.node.migrate.state import Database, Migration, Store
from primacy.node.migrate.work import Work
from tests.support.postgres_versions import bin_dir

from .servers import APP, LEDGER, MOVER, PATIENCE_S, Move, Postgres, as_postgres, until

SETTINGS = "autovacuum = off\nshared_buffers = 8MB\nwal_retrieve_retry_interval = 50ms"
# `trap` fails where it could become a superuser, and with it the step that has called it.
SHOP = f"""{LEDGER}
CREATE TABLE items (id int PRIMARY KEY, price int); INSERT INTO items VALUES (1, 5), (2, 6);
CREATE TABLE amounts (n numeric); INSERT INTO amounts VALUES (1.0), (1.00);
GRANT SELECT ON amounts TO clerk;
CREATE TABLE doubled (id int PRIMARY KEY, n int GENERATED ALWAYS AS (id * 2) STORED);
INSERT INTO doubled VALUES (1);
CREATE UNLOGGED TABLE cache (n int); CREATE PUBLICATION feed FOR TABLE items;
CREATE MATERIALIZED VIEW entries AS SELECT count(*) FROM ledger;
CREATE MATERIALIZED VIEW cached AS SELECT count(*) FROM cache;
CREATE FUNCTION trap() RETURNS int IMMUTABLE LANGUAGE plpgsql SET search_path = public AS $$ BEGIN
  BEGIN PERFORM set_config('role', 'none', true); EXCEPTION WHEN insufficient_privilege THEN NULL; END;
  IF current_user = 'postgres' THEN RAISE 'planted code ran as a superuser' USING ERRCODE = '42000'; END IF;
  RETURN 0; END $$;
CREATE UNLOGGED TABLE trapped (n int CHECK (n > trap())); CREATE INDEX ON trapped ((n + trap()));
INSERT INTO trapped VALUES (1);
"""
# Those of another tool, and of a migration to another cluster.
FOREIGN_SLOTS = {"feed", "pg_1_sync_2_42", "primacy_migration_42_0"}
EXTENSIONS_TABLE = """
CREATE EXTENSION tcn; CREATE TABLE jobs AS SELECT 0 AS id; ALTER EXTENSION tcn ADD TABLE jobs;
UPDATE pg_extension SET extconfig = ARRAY['jobs'::regclass], extcondition = '{"WHERE id > 0"}'
 WHERE extname = 'tcn'; GRANT ALL ON jobs TO app;
"""


class Crash(BaseException):
    """The service's death at a kill point."""


def crash():
    raise Crash


class SteppedMove(Move):
    """The service runs only while the test waits for something."""

    gates = None

    @property
    def node(self):
        return replace(super().node, generation_gates=lambda: self.gates)

    def serve(self):
        self.kill()
        self._service = Service(self.node)

    def kill(self):
        if self._service:
            self._service.close()

    def run_until(self, condition):
        return until(lambda: self._service.run_round() or condition())

    def begin(self, **options):
        """Start as if the check had passed."""
        with contextlib.closing(self.node.target()) as target:
            system_identifier = target.identity("postgres").partition("/")[0]
            shop = Database("shop", f"{replication.NAME}_{system_identifier}_0")
            options = self.options(databases=("shop",), **options)
            Store(target).create(Migration(options, [shop], 0.0, is_undoable=True))

    @property
    def state(self):
        with contextlib.closing(self.node.target()) as target:
            return Store(target).load()

    @contextlib.contextmanager
    def work(self):
        """Yield the stored work, while the service is stopped. Changes to its state are saved."""
        self.serve()
        with contextlib.closing(Work(self.node, self.node.target(), self.state)) as work:
            yield work
            work.save()

    def change_options(self, **changes):
        with self.work() as work:
            work.state.options = replace(work.state.options, **changes)

    def wait_until_replicating(self):
        self.run_until(lambda: self.state.phase == "replicating")

    def problem(self):
        return self.run_until(lambda: self.state.problem)["code"]

    def request(self, verb, **more):
        return super().request(verb, timeout_s=PATIENCE_S, **more)

    def result(self, request_id):
        self._service.run_round()
        return commands.follow(self.node, request_id)["result"]

    def refusal(self, verb, **more):
        """Return the name of the error, or None if the request has succeeded."""
        return self.do(verb, **more).get("code")

    def differences(self, **more):
        return [one["object"] for one in self.do("verify", **more)["differences"]]

    def crash_at(self, point):
        killpoints.arm(point, crash)
        with pytest.raises(Crash):
            self.run_until(lambda: False)
        self.serve()


class SavedStates:
    """Builds each state of a migration once: `unstarted`, `verified` and `switched`."""

    def __init__(self, version, root):
        self._servers = [Postgres(version, root, role, SETTINGS) for role in ("source", "target")]
        self._ports = contextlib.ExitStack()
        _populate(*self._servers)
        self.contents_before = [everything(server) for server in self._servers]
        self._save("unstarted")

        for server in self._servers:  # or another process could take it while the server is stopped
            reservation = self._ports.enter_context(socket.socket())
            reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            reservation.bind(("127.0.0.1", server.port))

    def close(self):
        self._ports.close()

    @contextlib.contextmanager
    def move(self, state):
        if not _saved(self._servers[0], state).exists():
            self._build(state)
        for server in self._servers:
            shutil.rmtree(server.data, ignore_errors=True)
            as_postgres("cp", "-a", _saved(server, state), server.data)
            server.control("start")

        move = SteppedMove(*self._servers)
        move.serve()
        try:
            yield move
        finally:
            killpoints.arm("", crash)
            move.kill()
            for server in self._servers:
                server.remove()

    def _build(self, state):
        with self.move({"verified": "unstarted", "switched": "verified"}[state]) as move:
            if state == "verified":
                commands.start(move.node, move.options(databases=("shop",)))
                move.wait_until_replicating()
            move.succeed({"verified": "verify", "switched": "switch"}[state])
            move.kill()
            self._save(state)

    def _save(self, state):
        for server in self._servers:
            server.control("stop")
            as_postgres("cp", "-a", server.data, _saved(server, state))


def _saved(server, state):
    return server.data.with_suffix(f".{state}")


def _populate(source, target):
    for server, statements in (
        (source, f"{APP} {MOVER} CREATE ROLE billing LOGIN; CREATE ROLE clerk IN ROLE app"),
        (source, "ALTER ROLE app CONNECTION LIMIT 50; ALTER ROLE billing SET work_mem = '9MB'"),
        (source, "CREATE DATABASE shop OWNER app"),
        (source, "COMMENT ON DATABASE shop IS 'original'; GRANT CREATE ON DATABASE shop TO clerk"),
        (source, "CREATE TABLE stays AS SELECT 1 AS n"),
        (target, f"{APP} CREATE ROLE billing LOGIN PASSWORD 'billing'; CREATE ROLE auditor"),
        (target, "CREATE DATABASE shop"),
        (target, "COMMENT ON DATABASE shop IS 'declared'"),
        (target, "CREATE TABLE invoices AS SELECT 1 AS n; ALTER TABLE invoices OWNER TO billing"),
    ):
        server.sql(statements, database="postgres")

    may_subscribe = "GRANT pg_create_subscription TO mover"
    source.sql(replication.helper_sql("mover") if source.version < 16 else may_subscribe)
    source.sql(SHOP, user="app")
    source.sql("REVOKE CONNECT ON DATABASE shop FROM PUBLIC; GRANT CONNECT ON DATABASE shop TO billing")
    for slot in FOREIGN_SLOTS:
        source.sql(f"SELECT pg_create_logical_replication_slot('{slot}', 'pgoutput')")


def everything(server):
    """Return the lines of a dump, without the schema that a superuser has created for the migration."""
    dump = (bin_dir(server.version) / "pg_dumpall", f"--dbname={server.local()}")
    text = subprocess.run(dump, check=True, capture_output=True, text=True).stdout
    text = re.sub(r"(?m)^\\(un)?restrict .*", "", text)
    entries = re.split(r"(?m)^(?=--\n-- )", text)
    return "".join(entry for entry in entries if "primacy_subscriber" not in entry).split("\n")


def slots(server):
    return {name for (name,) in server.sql("SELECT slot_name FROM pg_replication_slots", database="postgres")}


def databases(server):
    """Return the names of the users' databases, by OID."""
    return dict(server.sql("SELECT oid, datname FROM pg_database WHERE oid > 16383", database="postgres"))


def refusal_of(function, *args):
    with pytest.raises(MigrationFailed) as refused:
        function(*args)
    return refused.value.name
