"""Runs the clients on a lab cluster's application host, directly or through a pooler."""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Sequence
from pathlib import Path

from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC

from .install import HERE, PROGRAMS, install
from .limits import Answers, Variables

WRITER, SERVER_PORT, POOL_PORT = "172.16.52.1", "5432", "9999"
PASSWORD = "clients of the poolers"
RUN_S = 900
POOLERS_PLAY = "Stop poolers that are no longer in the inventory"  # its first task
ROLES = {
    "clients": [],
    "clients_idle_transaction": ["idle_in_transaction_session_timeout = '4s'"],
    "clients_idle_session": ["idle_session_timeout = '4s'"],
    "clients_serializable": ["default_transaction_isolation = serializable"],
    "clients_settings": ["search_path = other", "statement_timeout = '7min'", "extra_float_digits = 0"],
}
EMPTY_DATABASES = {"sql": ["clients_template", "clients_dropped"], "tools": ["clients_restored"]}
LEFT_DATABASES = r"select datname from pg_database where datname ~ '^(clients_|test_clients)'"
REPLAYED = "select count(*) from pg_stat_replication where replay_lsn >= '{}'"
END_SESSIONS = "select pg_terminate_backend(pid, 10000) from pg_stat_activity where usename ~ '^clients'"


class Bench:
    def __init__(self, cluster: Cluster, work: Path) -> None:
        self.cluster, self.work = cluster, work
        self.primary = cluster.primary()
        self.commands = install()
        self.clients = [*self.commands, "tools"]
        lab = cluster.lab
        self.network = lab.network_of(cluster.app)
        (work / "ca.crt").write_text(lab.execute(cluster.app, "cat", "/etc/primacy/ca.crt"))

    def create_roles(self) -> None:
        self.sql("drop database if exists clients (force)", *self.drops())
        for role, settings in ROLES.items():
            create = f"create role {role} login createdb password '{PASSWORD}'"
            self.sql(f"drop role if exists {role}", create, *(f"alter role {role} set {s}" for s in settings))
        self.sql("create database clients owner clients")

    def play(self, variables: Variables) -> None:
        """Apply the variables to the pooler at the writer's address."""
        log = self.work / "play.log"
        given = json.dumps(variables)
        words = ("--limit", self.primary, "--start-at-task", POOLERS_PLAY, "-e", given)
        recap = self.cluster.play("hosts.yml", SPEC, lambda _: None, log, *words)
        assert recap.get("ok"), f"hosts.yml has no task {POOLERS_PLAY!r}; see {log}"

    def run(self, client: str, port: str, cases: Sequence[str] = ()) -> Answers:
        self.reset(client)
        environment = {
            "WRITER": WRITER,
            "STANDBYS": " ".join(at for node, at in self.cluster.nodes().items() if node != self.primary),
            "SERVER_PORT": SERVER_PORT,
            "PGHOST": WRITER,
            "PGPORT": port,
            "PGSSLMODE": "verify-full",
            "PGDATABASE": "clients",
            "PGUSER": "clients",
            "PGPASSWORD": PASSWORD,
        }
        if client == "tools":  # the application host's own
            words = [f"{name}={value}" for name, value in environment.items()]
            script = ("bash", "-c", (PROGRAMS / "tools.sh").read_text(), "tools.sh", *cases)
            command = ("env", *words, "PGSSLROOTCERT=/etc/primacy/ca.crt", *script)
            said = self.cluster.lab.execute(self.cluster.app, *command, timeout_s=RUN_S)
        else:
            said = subprocess.check_output(
                ["nsenter", f"--net={self.network}", *self.commands[client], *cases],
                env=environment | {"PATH": os.environ["PATH"], "PGSSLROOTCERT": f"{self.work}/ca.crt"},
                text=True,
                timeout=RUN_S,
            )
        return dict(f"{client}.{line}".split("\t", 1) for line in said.splitlines())

    def reset(self, client: str) -> None:
        """Give the client the same databases every time, replayed on all standbys, and no old session."""
        create = [f"create database {name} owner clients" for name in EMPTY_DATABASES.get(client, [])]
        self.sql(END_SESSIONS, *self.drops(), *create)
        self.sql("set role clients", (HERE / "schema.sql").read_text(), database="clients")
        written = self.sql("select pg_current_wal_flush_lsn()").strip()
        replayed = REPLAYED.format(written)
        wait_for("the standbys to replay", lambda: int(self.sql(replayed)) == SPEC.nodes - 1, 60)
        wait_for("standbys at the reader's address", self.readers_are_on_standbys, 240)

    def version_of(self, package: str) -> str:
        words = ("dpkg-query", "--show", "--showformat=${source:Upstream-Version}", package)
        return self.cluster.lab.execute(self.primary, *words)

    def readers_are_on_standbys(self) -> bool:
        endpoints = (self.cluster.status() or {}).get("endpoints", [])
        targets = {zone["node"] for each in endpoints if each["name"] == "reader" for zone in each["zones"]}
        return bool(targets) and targets <= self.cluster.nodes().keys() - {self.primary}

    def drops(self) -> list[str]:
        return [f"drop database {name} (force)" for name in self.sql(LEFT_DATABASES).split()]

    def sql(self, *statements: str, database: str = "postgres") -> str:
        words = ["psql", "-h", "/run/postgresql", "-d", database, "-XAtq", "-v", "ON_ERROR_STOP=1"]
        words += [f"--command={statement}" for statement in statements]
        return self.cluster.as_superuser(self.primary, *words, timeout_s=120)
