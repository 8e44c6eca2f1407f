"""pgpool as a container: built by the Dockerfile that the playbook writes, run as Docker does, without root.

It has the application host's network, and the cluster's virtual addresses before it.
"""

from __future__ import annotations

import json
import shutil
import subprocess
import tempfile
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from ec2_lab.image import build
from ec2_lab.model import LabPaths
from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC

pytestmark = pytest.mark.lab

BASE = "docker.io/library/debian:trixie-slim"  # the hosts' image has its name here: there is no registry
NAME = "pool.orders.example"
POOL = "service=writer host=127.0.0.1 port=9999 sslmode=verify-ca target_session_attrs=any connect_timeout=5"
SOON_S = 60.0
# As Docker starts a user other than root: what the container may have, its processes do not have yet.
AS_DOCKER = ("--reuid=10001", "--regid=10001", "--clear-groups", "--inh-caps=-all")
ENTRYPOINT = "/usr/local/bin/pgpool-container"


@dataclass(frozen=True, slots=True)
class Engine:
    """Podman, with images and containers of its own."""

    place: Path
    cluster: Cluster
    certificate: dict[str, str]
    run_root: str  # Podman takes at most 50 characters, and a path of pytest has more

    def __call__(self, *words: str, check: bool = True, timeout_s: float = 300) -> str:
        own = (f"--root={self.place}/storage", f"--runroot={self.run_root}")
        command = ("podman", *own, "--runtime=runc", "--cgroup-manager=cgroupfs", *words)
        done = subprocess.run(command, capture_output=True, text=True, timeout=timeout_s)
        assert not check or done.returncode == 0, done.stderr[-2000:]
        return done.stdout + done.stderr

    def run(self, *options: str) -> None:
        """A new container `pool`, the only one."""
        self("rm", "--force", "--all")
        app = self.cluster.lab.instance_id(self.cluster.app)
        network = f"--network=ns:/run/netns/{LabPaths(self.cluster.lab.name).host_netns(app)}"
        limits = ("--ulimit=nofile=1024:1024", "--ulimit=nproc=1000:1000")
        as_root = ("--user=0", "--entrypoint=setpriv")
        self(
            "run", "-d", "--name=pool", network, *limits, *as_root, *options, "pgpool", *AS_DOCKER, ENTRYPOINT
        )

    def serve(self, *options: str) -> None:
        """The same, with a certificate, until it serves."""
        self.run(*(f"--env={name}={text}" for name, text in self.certificate.items()), *options)
        wait_for("a client to be served", self.serves, SOON_S)

    def serves(self) -> bool:
        return self.ask("select 1") == "1"

    def ask(self, *statements: str, timeout_s: float = 30) -> str:
        """What psql prints on the application host; empty where nobody serves it."""
        words = [word for statement in statements for word in ("-c", statement)]
        command = ("psql", POOL, "-XAtq", *words)
        return self.cluster.lab.execute(self.cluster.app, *command, check=False, timeout_s=timeout_s).strip()

    def state(self) -> tuple[str, int]:
        """Such as ("exited", 0)."""
        state = json.loads(self("inspect", "--format={{json .State}}", "pool"))
        return state["Status"], state["ExitCode"]


@pytest.fixture(scope="module")
def engine(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Engine]:
    place = tmp_path_factory.mktemp("container")
    settings = {
        "pgpool_writer": "172.16.52.1",
        "pgpool_readers": [{"host": "172.16.52.2"}],
        "pgpool_split_roles": ["app"],
        "pgpool_server_ca": "{{ primacy_secrets_dir }}/ca.crt",
        "pgpool_server_connections": 30,
        "pgpool_container_name": NAME,
        "pgpool_image_dir": str(place / "image"),
    }
    (place / "hosts.yml").write_text(json.dumps({"all": {"vars": settings}}))
    cluster.play("pgpool_container.yml", SPEC, print, place / "play.log", "-i", str(place / "hosts.yml"))
    secrets = Path(cluster.lab.environment()["PRIMACY_SECRETS_DIR"]) / "poolers"
    certificate = {
        f"PGPOOL_TLS_{kind.upper()}": (secrets / f"{NAME}.{kind}").read_text() for kind in ("crt", "key")
    }

    engine = Engine(place, cluster, certificate, tempfile.mkdtemp(prefix="podman-", dir="/run"))
    tree = (
        "tar",
        "-C",
        str(build(print)),
        "--exclude=./srv/mirror/wheels",
        "-cf",
        str(place / "base.tar"),
        ".",
    )
    subprocess.run(tree, check=True)
    engine("import", str(place / "base.tar"), BASE)
    engine(
        "build", "--isolation=chroot", "--network=host", "--pull-never", "--tag=pgpool", str(place / "image")
    )
    yield engine
    engine("rm", "--force", "--all")
    engine("rmi", "--force", "--all")
    shutil.rmtree(engine.run_root, ignore_errors=True)


@pytest.mark.parametrize("capability", ["--cap-drop=NET_ADMIN", "--cap-add=NET_ADMIN"])
def test_sessions_of_a_writer_that_vanished_end_and_the_next_are_served(
    engine: Engine, cluster: Cluster, capability: str
) -> None:
    cluster.wait_until_healthy(SPEC.nodes)
    old = cluster.primary()
    engine.serve(capability)
    asked = "create temp table mine (id int)", "select pg_sleep(600)"
    waits = threading.Thread(target=engine.ask, args=asked, kwargs={"timeout_s": 2 * SOON_S})
    waits.start()
    sleeps = "select count(*) from pg_stat_activity where query like 'select pg_sleep%'"
    wait_for("a session", lambda: cluster.try_query(old, sleeps) == "1", SOON_S)

    cluster.lab.fault("crash", old)
    try:
        wait_for("its end", lambda: not waits.is_alive(), SOON_S)
        write = "create temp table mine (id int)", "select host(inet_server_addr())"
        wait_for("a write", lambda: engine.ask(*write) == "172.16.52.1", SOON_S)
    finally:
        cluster.lab.fault("start", old)
    assert engine.state() == ("running", 0)
    assert "event=address-moved" in engine("logs", "pool")
    assert ("event=without-net-admin" in engine("logs", "pool")) == (capability == "--cap-drop=NET_ADMIN")
    cluster.wait_until_healthy(SPEC.nodes)


def test_the_container_stops_on_request_or_with_pgpool_and_starts_again(engine: Engine) -> None:
    engine.serve()
    engine("stop", "--time=30", "pool")
    assert engine.state() == ("exited", 0)

    engine("start", "pool")
    wait_for("a client to be served", engine.serves, SOON_S)
    engine("exec", "pool", "sh", "-c", "kill -KILL $(cat /run/primacy-pgpool/pgpool.pid)")
    wait_for("its end", lambda: engine.state() == ("exited", 1), SOON_S)

    engine("start", "pool")
    wait_for("a client to be served", engine.serves, SOON_S)


def test_without_a_certificate_it_says_what_is_missing(engine: Engine) -> None:
    engine.run()

    wait_for("its end", lambda: engine.state() == ("exited", 78), SOON_S)
    assert "CertificateMissing: there is no /run/secrets/pgpool/tls.crt" in engine("logs", "pool")
