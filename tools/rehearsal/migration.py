"""A plain PostgreSQL on the application host as the source of a migration, and its clients."""

from __future__ import annotations

import json
import secrets
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from ec2_lab.model import LabPaths
from rehearsal import aws
from rehearsal.clients.history import Ack, double, longest_gap, lost
from rehearsal.clients.recorder import Recorder
from rehearsal.cluster import ROOT, Cluster
from rehearsal.errors import RehearsalError
from rehearsal.waiting import wait_for

Json = dict[str, Any]

DATABASE, ROLE = "shop", "mover"
HOME = "/var/lib/postgresql/source"
PASSFILE = f"{HOME}/app.pgpass"
LONG_S = 900.0
INSTALL = """
test -x "$BIN/initdb" || apt-get -q -y --no-install-recommends install "postgresql-$VERSION"
install -d -o postgres "$HOME"
sed 's/^[*]:[*]:app:/*:*:*:/' /etc/primacy/app.pgpass | install -m 600 /dev/stdin "$HOME/app.pgpass"
cd "$HOME"
runuser -u postgres -- "$BIN/initdb" --no-sync --auth-local=peer --locale=C.UTF-8 data
echo 'host all all all scram-sha-256' >>data/pg_hba.conf
systemd-run --unit=source --collect --uid=postgres --property=KillSignal=SIGINT --property=KillMode=mixed \
  "$BIN/postgres" -D "$HOME/data" -h '*' -k "$HOME" -c wal_level=logical -c cluster_name=source
until "$BIN/pg_isready" -q -h "$HOME"; do systemctl is-active -q source; sleep 0.1; done
"""
# The role of docs/how-to/migrate.md. The application's role is that of the cluster's inventory.
ROLES = """
CREATE ROLE app LOGIN PASSWORD '{app_password}';
CREATE ROLE mover LOGIN REPLICATION PASSWORD '{password}' IN ROLE app, pg_signal_backend, pg_read_all_stats;
CREATE DATABASE shop OWNER app;
"""
# Everything of a migration's that a database can hold. Neither side has any of these before.
# The schema primacy_verify belongs to the cluster.
TRACES = """
SELECT 'slot ' || slot_name FROM pg_replication_slots WHERE database = current_database()
UNION ALL SELECT 'publication ' || pubname FROM pg_publication
UNION ALL SELECT 'subscription ' || subname FROM pg_subscription
UNION ALL SELECT 'origin ' || roname FROM pg_replication_origin
UNION ALL SELECT 'event trigger ' || evtname FROM pg_event_trigger
UNION ALL SELECT 'trigger ' || tgname FROM pg_trigger WHERE tgname ~ 'primacy'
UNION ALL SELECT 'schema ' || nspname FROM pg_namespace
           WHERE nspname ~ 'primacy' AND nspname <> 'primacy_verify'
UNION ALL SELECT 'role ' || rolname FROM pg_roles WHERE rolname = 'primacy_migration'
"""
# Independent of the product's comparison: one line per table, with a digest of its sorted rows.
DIGESTS = """
SELECT oid::regclass, query_to_xml(format(
  'SELECT count(*), md5(string_agg(md5(t::text), '''' ORDER BY md5(t::text) COLLATE "C")) FROM %s t',
  oid::regclass), false, true, '')::text
FROM pg_class WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace ORDER BY relname
"""
# pgbench does not reconnect, so it is started again, on each side in turn, until standard input is closed.
PGBENCH = """
setsid sh -c 'while :; do for side; do pgbench -n -c 2 -R 40 -T 3600 "$side"; done; sleep 0.2; done' \
  sh "$0" "$1" >/dev/null 2>&1 &
cat; kill -- -$!
"""


@dataclass(frozen=True, slots=True)
class Move:
    """The source, the cluster, and `primacy migrate` between them."""

    cluster: Cluster
    version: int
    address: str
    vip: str
    password: str = field(default_factory=secrets.token_hex)

    @property
    def from_source(self) -> tuple[str, ...]:
        return ("--from", f"postgresql://{ROLE}@{self.address}/{DATABASE}", "--database", DATABASE)

    def conninfo(self, *hosts: str) -> str:
        """Return the application's connection string, by default with both sides."""
        return (
            f"host={','.join(hosts or (self.address, self.vip))} dbname={DATABASE} user=app connect_timeout=2"
            f" passfile={PASSFILE} keepalives_idle=1 keepalives_interval=1 keepalives_count=2"
        )

    def start(self, *words: str) -> subprocess.Popen[str]:
        """Start `primacy migrate` with these words and --json."""
        environment = self.cluster.lab.environment() | {
            "ANSIBLE_INVENTORY": str(ROOT / self.cluster.inventory),
            "XDG_CACHE_HOME": str(LabPaths(self.cluster.lab.name).disks / "cache"),
            "PGPASSWORD": self.password,
        }
        command = [str(Path(sys.executable).with_name("primacy")), "migrate", *words, "--json"]
        return subprocess.Popen(
            command, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True
        )

    def attempt(self, *words: str) -> Json:
        return answer_of(self.start(*words))

    def migrate(self, *words: str) -> Json:
        """Run `primacy migrate`, and return its answer. Raises RehearsalError unless it succeeds."""
        if not (answer := self.attempt(*words))["ok"]:
            raise RehearsalError(f"primacy migrate {words[0]}: {answer}", hint=answer["hint"])
        return answer

    def on_source(self, *statements: str, database: str = DATABASE) -> str:
        return self._psql(self.cluster.app, HOME, database, statements)

    def on_target(self, *statements: str, database: str = DATABASE) -> str:
        return self._psql(self.cluster.primary(), "/run/postgresql", database, statements)

    def _psql(self, host: str, directory: str, database: str, statements: Sequence[str]) -> str:
        words = ("psql", "-h", directory, "-d", database, "-XAtq", "-v", "ON_ERROR_STOP=1")
        commands = (word for statement in statements for word in ("-c", statement))
        return self.cluster.as_superuser(host, *words, *commands, timeout_s=LONG_S).strip()

    def fill(self, scale: int) -> None:
        """Create pgbench's tables on the source: 15 MB per unit of `scale`."""
        words = ("pgbench", "-i", "-q", "-I", "dtGvp", "-s", str(scale), self.conninfo(self.address))
        self.cluster.lab.execute(self.cluster.app, *words, timeout_s=LONG_S)

    def allow_subscriptions(self) -> None:
        """Run as the source's superuser the SQL that `check` asks for, so that changes can flow back."""
        for finding in self.attempt("check", *self.from_source)["findings"]:
            if finding["check"] == "reverse":
                self.on_source(finding["hint"].partition(f"{DATABASE}: ")[2])

    def copy(self) -> None:
        self.migrate("start", *self.from_source)
        self.migrate("status", "--wait")

    def drop_copy(self) -> None:
        drops = (f"DROP DATABASE IF EXISTS {DATABASE} WITH (FORCE)", f"DROP ROLE IF EXISTS {ROLE}")
        self.on_target(*drops, database="postgres")

    def recorder(self) -> Recorder:
        """Return a client that writes to whichever side admits it, and one that insists on each side."""
        sides = {"source": self.address, "target": self.vip}
        lab, app = self.cluster.lab, self.cluster.app
        return Recorder(lab, app, sides, every_s=0.03, connect_s=3.0, conninfo=self.conninfo())

    @contextmanager
    def pgbench(self) -> Iterator[None]:
        command = self.cluster.lab.command("exec", self.cluster.app, "--", "bash", "-c", PGBENCH)
        with subprocess.Popen(
            [*command, *map(self.conninfo, (self.address, self.vip))], stdin=subprocess.PIPE
        ):
            yield


@contextmanager
def source_for(cluster: Cluster, version: int) -> Iterator[Move]:
    """Run a server with an empty database on the application host while the block runs."""
    lab, app = cluster.lab, cluster.app
    address = next(host["private_ip"] for host in lab.hosts() if host["name"] == app)
    vip = lab.execute(
        app, "sed", "-n", r"/^\[writer\]/{n;s/host=//p}", "/etc/postgresql-common/pg_service.conf"
    )
    move = Move(cluster, version, address, vip.strip())
    settings = (f"VERSION={version}", f"BIN=/usr/lib/postgresql/{version}/bin", f"HOME={HOME}")
    try:
        lab.execute(app, "env", *settings, "bash", "-ec", INSTALL, timeout_s=LONG_S)
        app_password = lab.execute(app, "cut", "-d:", "-f5", PASSFILE).strip()
        roles = ROLES.format(app_password=app_password, password=move.password)
        move.on_source(*roles.strip().splitlines(), database="postgres")
        with aws.port_open(lab, app, 5432):
            yield move
    finally:
        lab.execute(app, "sh", "-c", f"systemctl stop source; rm -rf {HOME}", check=False, timeout_s=120)


def answer_of(process: subprocess.Popen[str]) -> Json:
    try:
        return dict(json.loads(process.communicate(timeout=LONG_S)[0]))
    finally:
        process.kill()


@dataclass(frozen=True, slots=True)
class Turn:
    """The clients' view of a switch in either direction."""

    pause_s: float
    lost: list[Ack]
    double: list[Ack]


def turn_since(recorder: Recorder, since: float, to: str) -> Turn:
    """Wait until the side `to` takes writes, and judge the writes since the Unix time `since`."""
    now = time.time()
    wait_for(f"writes on the {to}", lambda: recorder.acked_since(now, to) and recorder.acked_since(now), 120)
    acks = recorder.acks()
    sides = [replace(ack, node=side(ack), timeline=side(ack) == to) for ack in acks if ack.received >= since]
    gap = longest_gap(acks, "writer", since, time.time())
    return Turn(gap.seconds if gap else 0.0, lost(acks, recorder.present()), double(sides))


def side(ack: Ack) -> str:
    return "source" if ack.node == "source" else "target"
