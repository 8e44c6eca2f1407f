"""A plain primary with a standby beside two real agents, and the operator who moves it in.

db1 10.9.0.1 ── db2 10.9.0.2
 └── 10.9.1.1 ── 10.9.1.2, 10.9.1.3: the source's servers, and the API
"""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from typing import Any

import psycopg
import pytest
import yaml

from failover_agent import killpoints
from failover_agent.paths import NODE_PROGRAM
from rehearsal.clients.history import Ack
from rehearsal.waiting import wait_for
from tests.contract.failover.test_agents import ROOT, World
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import MEMBERS, SOON_S, USER, newest_bin_dir, until
from tests.support.certificates import Authority

ADDRESSES = ("10.9.1.2", "10.9.1.3")
PASSWORDS = {"postgres": "a superuser's", "replicator": "replication-secret", "rewinder": "rewind-secret"}
SETTINGS = """
ssl = on
wal_log_hints = on
shared_buffers = 16MB
max_connections = 30
wal_retrieve_retry_interval = 200ms
max_slot_wal_keep_size = 1GB
work_mem = 5MB
fsync = off
log_min_error_statement = panic
"""
HBA = """
local all,replication all trust
host all client all trust
hostssl all,replication all 10.9.0.0/16 scram-sha-256
"""
# Unlike a real node, db1 is also the router. Its gate would redirect the source's calls for db2 to itself.
FORWARDED = f"""
add table ip router
add chain ip router forwarded {{ type filter hook prerouting priority raw; }}
add rule ip router forwarded ip daddr {MEMBERS["db2"]} notrack
"""
# The refusals whose hint is to wait and repeat the command.
EARLY = {("back",): "is not streaming from", ("begin",): "too few nodes of this cluster stream"}


@dataclass(frozen=True)
class Server:
    address: str
    home: Path
    superuser: str = USER

    @property
    def data(self) -> Path:
        return self.home / "data"

    def shell(self, command: str) -> None:
        """Run a command as this server's user, with its programs and its socket."""
        path = f"{self.home}:{newest_bin_dir()}:{os.environ['PATH']}"
        env = {"PATH": path, "HOME": str(self.home), "PGHOST": str(self.home), "PGDATA": str(self.data)}
        env["LOCPATH"] = f"{self.home.parent / 'locales'}:/usr/lib/locale"
        subprocess.run(("sh", "-ec", command), user=USER, group=USER, env=env, cwd=self.home, check=True)

    def start(self) -> None:
        (self.data / "postmaster.pid").unlink(missing_ok=True)  # it may name a zombie
        (self.home / ".s.PGSQL.5432.lock").unlink(missing_ok=True)
        self.shell(f"pg_ctl -s -t 120 -l log -o '-h {self.address} -k {self.home}' start")

    def stop(self, mode: str = "fast") -> None:
        if (self.data / "postmaster.pid").exists():
            self.shell(f"pg_ctl -s -t 120 -m {mode} stop")

    def sql(self, statement: str, database: str = "postgres") -> Any:
        login = {"host": str(self.home), "user": self.superuser, "dbname": database}
        with psycopg.connect(**login, autocommit=True) as connection:
            cursor = connection.execute(statement)
            return cursor.fetchall() if cursor.description else None


@pytest.fixture
def servers(world: World, request: pytest.FixtureRequest) -> Iterator[tuple[Server, Server]]:
    """The source, whose postgresql.auto.conf would harm a node. The agents have not been started.

    The parameter is the name of its superuser.
    """
    superuser = getattr(request, "param", USER)
    subprocess.run(("ip", "address", "add", f"{ADDRESSES[1]}/32", "dev", "lo"), check=True)
    subprocess.run(("ip", "netns", "exec", world.nodes["db1"].namespace, "nft", FORWARDED), check=True)
    for name in world.nodes:  # `world` prints them, even if no agent has run
        (world.place / f"{name}.log").touch()
    authority = Authority(world.place / "source-ca")
    primary, standby = both = tuple(
        Server(address, world.place / address, superuser) for address in ADDRESSES
    )
    for server in both:
        server.home.mkdir()
        (server.home / ".pgpass").write_text(f"*:*:*:replicator:{PASSWORDS['replicator']}\n")
        for file in authority.certificate(server.address, server.address):
            shutil.copy(file, server.home / f"server{file.suffix}")
        subprocess.run(("chown", "-R", f"{USER}:", server.home), check=True)
        subprocess.run(("chmod", "-R", "go=", server.home), check=True)

    try:
        primary.shell(f"initdb -N -U {superuser} --locale=C.UTF-8 >/dev/null")
        with (primary.data / "postgresql.conf").open("a") as conf:
            conf.write(f"{SETTINGS}ssl_cert_file = '../server.crt'\nssl_key_file = '../server.key'\n")
        (primary.data / "pg_hba.conf").write_text(HBA)
        primary.start()
        primary.sql(f"ALTER ROLE {superuser} PASSWORD $${PASSWORDS['postgres']}$$")
        primary.sql(f"CREATE ROLE replicator LOGIN REPLICATION PASSWORD '{PASSWORDS['replicator']}'")
        primary.sql("CREATE ROLE client LOGIN; CREATE TABLE t (i bigint); GRANT ALL ON t TO client")
        primary.sql("ALTER SYSTEM SET archive_command = 'the source''s'")
        standby.shell(f"pg_basebackup -N -R -c fast -h {primary.address} -U replicator -D data")
        standby.start()
        yield primary, standby
    finally:
        for server in both:
            server.stop("immediate")
            lines = (server.home / "log").read_text().splitlines()
            telling = [line for line in lines if "in a read-only transaction" not in line]
            print(f"--- {server.address}", *telling[-40:], sep="\n")


def give_locale(servers: tuple[Server, ...], name: str, like: str) -> None:
    """Build a locale that only the source has, and restart it."""
    if not Path("/usr/share/i18n/locales", like).exists():
        pytest.skip("needs the package locales")
    folder = servers[0].home.parent / "locales"
    folder.mkdir(exist_ok=True)
    subprocess.run(("localedef", "--no-archive", "-i", like, "-f", "UTF-8", folder / name), check=True)
    for server in servers:
        server.stop()
        server.start()


@dataclass(frozen=True)
class Operator:
    """Does on a node what `primacy migrate --physical` does, and on the source what that prints."""

    world: World
    servers: tuple[Server, ...]

    def request(self, **changes: object) -> dict[str, object]:
        hosts = ",".join(server.address for server in self.servers)
        user = self.servers[0].superuser
        password = PASSWORDS["postgres"].replace("'", "\\'")
        return {
            "source": f"host={hosts} user={user} password='{password}' sslmode=verify-full",
            "source_ca": (self.world.place / "source-ca/ca.crt").read_text(),
            "secrets_dir": "/secrets",
            "own_roles": {role: (role, PASSWORDS[role]) for role in ("replicator", "rewinder")},
        } | changes

    def begin(self, *words: str, die_at: str = "") -> subprocess.Popen[str]:
        argv = (NODE_PROGRAM, "migrate-physical", f"--config={self.world.configs['db1']}", *words)
        env = {**os.environ, "PYTHONPATH": str(ROOT / "src"), killpoints.VARIABLE: die_at}
        with entered(self.world.nodes["db1"].namespace):
            return subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=env)

    def attempt(self, *words: str, stdin: object = None) -> dict[str, Any]:
        return json.loads(self.begin(*words).communicate(json.dumps(stdin))[0])

    def run(self, *words: str, stdin: object = None) -> dict[str, Any]:
        output, _ = self._once_accepted(words, stdin=stdin)
        answer = json.loads(output)
        assert "error" not in answer, answer
        return answer

    def refusal(self, *words: str) -> dict[str, Any]:
        answer = json.loads(self._once_accepted(words)[0])
        assert "error" in answer, answer
        return answer

    def killed(self, point: str, *words: str) -> None:
        output, status = self._once_accepted(words, die_at=point)
        assert (output, status) == ("", -signal.SIGKILL), output

    def _once_accepted(
        self, words: tuple[str, ...], stdin: object = None, die_at: str = ""
    ) -> tuple[str, int]:
        """Return the output and exit status. Repeat a command that has come before a standby streams."""

        def accepted() -> tuple[str, int] | None:
            process = self.begin(*words, die_at=die_at)
            output, _ = process.communicate(json.dumps(stdin))
            is_early = words in EARLY and EARLY[words] in output
            return None if is_early else (output, process.returncode)

        return wait_for(f"a standby to stream for {words[0]}", accepted, SOON_S)

    def build(self) -> None:
        """Start the agents without a bootstrap token."""
        for name, node in self.world.nodes.items():
            (node.plan.state_dir / "bootstrap-token").unlink()
            with (node.plan.config_file.parent / "pg_hba.conf").open("a") as hba:
                hba.write("host all client all trust\nhostssl replication all 10.9.1.0/24 scram-sha-256\n")
            self.world.start(name)
        until(lambda: [m["role"] for m in self.world.status("db1")["members"]] == ["absent"] * 2)

    def configure(self, described: dict[str, Any]) -> None:
        """Give the agents their source, as site.yml does."""
        source = described["agent"] | {"sslrootcert": str(self.world.place / "source-ca/ca.crt")}
        for name, file in self.world.configs.items():
            file.write_text(
                yaml.safe_dump(yaml.safe_load(file.read_text()) | {"source": source, "mode": "quorum"})
            )
            self.world.agents[name].terminate()
            self.world.agents[name].wait()
            self.world.start(name)

    def move_in(self, **changes: object) -> None:
        self.build()
        self.configure(self.run("prepare", stdin=self.request(**changes))["source"])
        self.await_streaming()
        self.run("compare", stdin=self.request())

    def await_streaming(self) -> None:
        until(lambda: [m["state"] for m in self.world.status("db1")["members"]] == ["streaming"] * 2)

    def do(self, action: dict[str, Any]) -> Server:
        server = next(server for server in self.servers if action["on"] in (server.address, ""))
        for command in action["commands"]:
            server.shell(f"{command} >/dev/null")
        return server

    def demote(self, action: dict[str, Any]) -> None:
        server = self.do(action)
        server.stop()
        server.start()

    def switch(self) -> dict[str, Any]:
        begun = self.run("begin")
        if begun["action"]:
            self.demote(begun["action"])
        return self.run("complete", f"--token={begun['token']}")

    def restart_source(self) -> None:
        for server in self.servers:
            server.stop("immediate")
        for server in self.servers:
            server.start()


@contextmanager
def clients() -> Iterator[list[Ack]]:
    """Insist on writing to every server of both sides. Yields the acknowledgements."""
    acks: list[Ack] = []
    ids = count()
    done = threading.Event()
    insert = "INSERT INTO t VALUES (%s) RETURNING left(pg_walfile_name(pg_current_wal_lsn()), 8)"

    def write(host: str) -> None:
        login = {
            "host": host,
            "user": "client",
            "dbname": "postgres",
            "sslmode": "disable",
            "connect_timeout": 2,
        }
        while not done.wait(0.2):
            with (
                suppress(psycopg.Error),
                psycopg.connect(**login, autocommit=True, tcp_user_timeout=3000) as session,
            ):
                while not done.wait(0.1):
                    row, sent = next(ids), time.time()
                    with suppress(psycopg.errors.ReadOnlySqlTransaction):
                        (timeline,) = session.execute(insert, (row,)).fetchone()
                        acks.append(Ack(host, row, sent, time.time(), host, int(timeline, 16)))

    threads = [threading.Thread(target=write, args=(host,)) for host in (*ADDRESSES, *MEMBERS.values())]
    for thread in threads:
        thread.start()
    try:
        yield acks
    finally:
        done.set()
        for thread in threads:
            thread.join()
