"""A primary and its standbys on Unix sockets, with two versions of PostgreSQL."""

from __future__ import annotations

import contextlib
import json
import os
import pickle
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from failover_agent import killpoints
from failover_agent.adapters.postgres import PostgresPlan
from failover_agent.adapters.postgres.upgrade import LocalUpgrade
from failover_agent.adapters.postgres.upgrade.workspace import Workspace
from failover_agent.ports import Prepared
from primacy_base.common import programs, session_options
from primacy_base.common.wait import poll
from tests.support.postgres_plan import PLAN
from tests.support.postgres_versions import bin_dir

# The tests' sessions stand for clients, so they keep a database's path and styles.
_KEPT = ("search_path", "client_encoding", "DateStyle", "IntervalStyle", "TimeZone", "bytea_output")
PGOPTIONS = session_options.options(dict.fromkeys(_KEPT) | {"session_preload_libraries": ""})
# Like the role's, it names things that only work with the agent and the standbys.
CONFIG = """\
hba_file = '{place}/pg_hba.conf'
listen_addresses = ''
unix_socket_directories = '{place}'
shared_buffers = 16MB
wal_level = logical
wal_log_hints = on
wal_keep_size = 64MB
max_slot_wal_keep_size = 2GB
max_prepared_transactions = 5
track_commit_timestamp = on
shared_preload_libraries = 'pg_stat_statements'
synchronous_standby_names = 'absent'
synchronous_commit = local
wal_retrieve_retry_interval = 100ms
fsync = off
include '{place}/agent.conf'
"""
_CALL = "import pickle, sys; from failover_agent.adapters.postgres.upgrade import LocalUpgrade as U;" + (
    "plan, unit, name, args = pickle.load(sys.stdin.buffer); getattr(U(plan, unit), name)(*args)"
)


@dataclass(frozen=True)
class Node:
    place: Path
    plan: PostgresPlan
    prepared: Prepared

    @property
    def unit(self) -> tuple[str, ...]:
        return ("touch", str(self.place / "unit-started"))

    @property
    def port(self) -> LocalUpgrade:
        """The adapter of a newly started agent."""
        return LocalUpgrade(self.plan, self.unit)

    @property
    def upgraded(self) -> Node:
        new = self.prepared
        return replace(
            self, plan=replace(self.plan, version=new.to_version, bin_dir=new.bin_dir, data_dir=new.data_dir)
        )

    def announce(self, *, hold_back: bool = False) -> None:
        text = json.dumps(asdict(replace(self.prepared, hold_back=hold_back)), default=str)
        (self.plan.state_dir / "upgrade/prepared.json").write_text(text)

    def attempt(self, program: str, *words: str, stdin: str = "") -> programs.Finished:
        env = {"PGHOST": str(self.place), "PGUSER": "postgres", "PGOPTIONS": PGOPTIONS}
        argv = (self.plan.program(program), *words)
        return programs.run(argv, timeout_s=300, user="postgres", env=env, stdin=stdin)

    def run(self, program: str, *words: str, stdin: str = "") -> str:
        done = self.attempt(program, *words, stdin=stdin)
        assert done.ok, done.err + done.out + (self.place / "log").read_text()[-2000:]
        return done.out.strip()

    def sql(self, text: str, database: str = "postgres") -> str:
        return self.run("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-d", database, stdin=text)

    def ctl(self, *words: str) -> None:
        options = f"-c config_file={self.plan.config_file}"
        self.run("pg_ctl", "-D", str(self.plan.data_dir), "-l", f"{self.place}/log", "-o", options, *words)

    def start_primary(self) -> None:
        self.plan.standby_signal.unlink(missing_ok=True)
        self.ctl("start")
        self.plan.standby_signal.touch()
        shutil.chown(self.plan.standby_signal, "postgres")

    def follow(self, primary: Node) -> None:
        self.plan.agent_config_file.write_text(f"primary_conninfo = 'host={primary.place} user=postgres'\n")
        self.ctl("start")
        self.catch_up(primary)

    def catch_up(self, primary: Node) -> None:
        end = primary.sql("SELECT pg_current_wal_flush_lsn()")
        self.wait_for(f"pg_last_wal_replay_lsn() >= '{end}' AND EXISTS (TABLE pg_stat_wal_receiver)")

    def wait_for(self, condition: str) -> None:
        assert any(self.sql(f"SELECT {condition}") == "t" for _ in poll(60, 0.05)), condition

    def control(self, label: str) -> str:
        found = re.search(rf"{label}: +(.*)", self.run("pg_controldata", str(self.plan.data_dir)))
        assert found
        return found[1]

    def call(self, name: str, *args: object, die_at: str = "") -> subprocess.Popen[bytes]:
        """Call a method of the adapter in a process of its own."""
        env = os.environ | {killpoints.VARIABLE: die_at}
        child = subprocess.Popen((sys.executable, "-c", _CALL), stdin=subprocess.PIPE, env=env)
        assert child.stdin
        with child.stdin:
            pickle.dump((self.plan, self.unit, name, args), child.stdin)
        return child

    def die(self, point: str, name: str, *args: object) -> None:
        assert self.call(name, *args, die_at=point).wait() == -signal.SIGKILL


@contextlib.contextmanager
def node(old: int, new: int) -> Iterator[Node]:
    """Yield a prepared node without data."""
    with tempfile.TemporaryDirectory(prefix="pg-link-") as name:
        place = Path(name)
        (place / "state/upgrade").mkdir(parents=True)
        (place / "state").chmod(0o700)
        (place / "pg_hba.conf").write_text("local all all trust\nlocal replication all trust\n")
        (place / "postgresql.conf").write_text(CONFIG.format(place=place))
        for empty in ("agent.conf", "log"):
            (place / empty).touch()
        for path in (place, place / "log"):
            shutil.chown(path, "postgres")
        plan = replace(
            PLAN,
            version=old,
            bin_dir=bin_dir(old),
            data_dir=place / f"{old}/main",
            config_file=place / "postgresql.conf",
            agent_config_file=place / "agent.conf",
            socket_dir=place,
            state_dir=place / "state",
        )
        made = Node(place, plan, Prepared(old, new, bin_dir(new), place / f"{new}/main"))
        made.announce()
        try:
            yield made
        finally:
            Workspace(plan).stop_programs()
            for one in (made, made.upgraded):
                one.attempt("pg_ctl", "stop", "-m", "immediate", "-D", str(one.plan.data_dir))


def create(primary: Node, *options: str) -> None:
    primary.run("initdb", "--no-sync", "-D", str(primary.plan.data_dir), *options)
    primary.start_primary()


def clone(standby: Node, primary: Node, *options: str) -> None:
    primary.run("pg_basebackup", "--no-sync", "-c", "fast", "-D", str(standby.plan.data_dir), *options)
    standby.plan.standby_signal.touch()
    shutil.chown(standby.plan.standby_signal, "postgres")
    standby.follow(primary)


def stop_both(primary: Node, standby: Node) -> None:
    """Stop the primary, and the standby once it has replayed the shutdown checkpoint."""
    primary.ctl("stop")
    standby.wait_for(f"pg_last_wal_replay_lsn() > '{primary.control('Latest checkpoint location')}'")
    standby.ctl("stop")
