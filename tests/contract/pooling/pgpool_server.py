"""The hosts' pgpool-II with the role's configuration, in front of a primary and a standby on loopback."""

from __future__ import annotations

import shutil
import signal
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psycopg
import yaml
from ansible.parsing.dataloader import DataLoader
from ansible.plugins.loader import init_plugin_loader
from ansible.template import Templar, trust_as_template
from ansible.utils.collection_loader import AnsibleCollectionConfig

from rehearsal.cluster import ROOT
from tests.contract.archived_server import as_postgres
from tests.contract.postgres_nodes import newest_bin_dir, until
from tests.support import image_programs
from tests.unit.roles.programs import SHARED_DEFAULTS

ROLE = ROOT / "roles/pgpool"
PRIMARY, STANDBY = "127.0.0.1", "127.0.0.2"
PACKAGES = ("pgpool2", "libpgpool2", "libmemcached11t64", "libhashkit2t64", *image_programs.LIBPQ)
OBJECTS = """
CREATE ROLE app LOGIN; CREATE ROLE reports LOGIN; CREATE ROLE reports_a LOGIN; CREATE ROLE "r.1$" LOGIN;
CREATE ROLE "rx1$" LOGIN; CREATE TABLE items AS SELECT 1 AS id; CREATE TABLE notes (id int);
GRANT ALL ON items, notes TO PUBLIC
"""


def configuration(release: str = "", **variables: object) -> str:
    """Return pgpool.conf as the role, or that of a release, writes it for these inventory variables."""

    def read(path: str) -> str:
        if not release:
            return (ROLE / path).read_text()
        return subprocess.check_output(("git", "show", f"{release}:roles/pgpool/{path}"), cwd=ROOT, text=True)

    if not AnsibleCollectionConfig.collection_finder:
        init_plugin_loader([str(ROOT / "playbooks/collections")])
    known: dict[str, Any] = {"ansible_managed": "", "primacy_audit": False, "pgpool_poolers": 1}
    known["primacy_roles_in_rules"] = trust_as_template("{{ postgresql_roles }}")
    for text in (read("defaults/main.yml"), read("vars/main.yml"), SHARED_DEFAULTS.read_text()):
        values = yaml.safe_load(text)
        known = {k: trust_as_template(v) if isinstance(v, str) else v for k, v in values.items()} | known
    template = trust_as_template(read("templates/pgpool.conf.j2"))
    return str(Templar(DataLoader(), known | variables).template(template, escape_backslashes=False))


def free_port() -> int:
    with socket.create_server((PRIMARY, 0)) as listener:
        return int(listener.getsockname()[1])


@dataclass
class Servers:
    place: Path
    port: int
    program: tuple[str, ...]

    def direct(self) -> psycopg.Connection[Any]:
        return psycopg.connect(host=PRIMARY, port=self.port, user="postgres", autocommit=True)

    @contextmanager
    def pgpool(self, **variables: Any) -> Iterator[int]:
        """Run pgpool, without TLS and passwords, and yield its port."""
        port, conf = free_port(), self.place / "pgpool.conf"
        inventory: dict[str, Any] = {
            "pgpool_writer": PRIMARY,
            "pgpool_readers": [{"host": STANDBY}],
            "postgresql_port": self.port,
            "primacy_pool_port": port,
            "primacy_pool_connections": 4,
            "pgpool__run": str(self.place),
        }
        local = f"listen_addresses = '{PRIMARY}'\nssl = off\nenable_pool_hba = off\n"
        conf.write_text(configuration(**inventory | variables) + "\n" + local)
        (self.place / "pcp.conf").touch()
        words = (*self.program, "-n", "-D", "-f", conf, "-F", self.place / "pcp.conf")
        with subprocess.Popen(words, user="postgres", cwd=self.place) as process:
            try:
                until(lambda: process.poll() is not None or _answers(port))
                yield port
            finally:
                process.send_signal(signal.SIGINT)


def _answers(port: int) -> bool:
    with suppress(psycopg.OperationalError), psycopg.connect(host=PRIMARY, port=port, user="postgres"):
        return True
    return False


def _unpack(place: Path) -> tuple[str, ...]:
    """Return the command of the host image's pgpool."""
    return (*image_programs.unpack(PACKAGES, place), str(place / "usr/sbin/pgpool"))


@contextmanager
def primary_and_standby() -> Iterator[Servers]:
    programs = newest_bin_dir()
    with tempfile.TemporaryDirectory(prefix="pgpool-") as name, ExitStack() as stack:
        shutil.chown(name, "postgres")
        servers = Servers(Path(name), free_port(), _unpack(Path(name, "package")))

        def start(host: str) -> None:
            control = (programs / "pg_ctl", "-D", servers.place / host, "-l", servers.place / f"{host}.log")
            as_postgres(*control, "-o", f"-h {host} -p {servers.port} -k '' -F", "start")
            stack.callback(as_postgres, *control, "-m", "immediate", "stop")

        as_postgres(programs / "initdb", "-D", servers.place / PRIMARY, "-A", "trust", "--no-sync")
        start(PRIMARY)
        with servers.direct() as session:
            session.execute(OBJECTS)
        source = ("-h", PRIMARY, "-p", servers.port, "--checkpoint=fast", "--no-sync")
        as_postgres(programs / "pg_basebackup", *source, "-R", "-D", servers.place / STANDBY)
        start(STANDBY)
        yield servers
