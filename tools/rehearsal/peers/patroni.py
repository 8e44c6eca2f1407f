"""Runs Patroni and etcd on the nodes of a lab cluster, in place of Primacy, which does not come back.

Patroni comes from PyPI or Debian, and etcd from this machine's Debian release; both are copied to the hosts.
"""

from __future__ import annotations

import fcntl
import json
import os
import secrets
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from ec2_lab.image import mirror, recipe
from rehearsal.aws import port_open
from rehearsal.clients.recorder import SHORT_TIMEOUTS, listing
from rehearsal.cluster import ROOT, Cluster
from rehearsal.errors import BuildFailed
from rehearsal.lab import Lab
from rehearsal.waiting import wait_for

VERSION = "4.1.5"
PORT, API_PORT, ETCD_PORT, ETCD_PEER_PORT = 5499, 8018, 2379, 2380  # not behind the gate, and not the agent's
HOME, DATA = "/opt/peer", "/srv/postgresql/peer"
ETCD_DATA = "/var/lib/peer-etcd"  # etcd needs a disk of its own
SETTINGS: dict[str, dict[str, int]] = {
    "defaults": {},
    # The least that its manual allows: loop_wait + 2 * retry_timeout <= ttl, and ttl >= 20.
    "shortest": {"ttl": 20, "loop_wait": 1, "retry_timeout": 3, "primary_start_timeout": 0},
}
TLS = "/etc/primacy/tls"  # the certificates of the cluster that it replaces
VERIFIER = "select rolpassword from pg_authid where rolname = 'app'"
PYTHON = f"/usr/bin/env PYTHONPATH={HOME}/python /usr/bin/python3"
UNIT = """\
[Unit]
After=network-online.target
RequiresMountsFor=/srv/postgresql
[Service]
User=postgres
ExecStart={}
KillMode=process
Restart=on-failure
[Install]
WantedBy=multi-user.target
"""
STOP_OURS = """
for unit in $(systemctl list-unit-files --no-legend 'failover-*.timer' 'primacy-*.timer' | cut -d ' ' -f 1) \\
    failover-agent failover-monitor failover-drain primacy-postgresql primacy-pgpool primacy-pool-watch
do systemctl disable -q --now $unit; done; true
"""
CALL = """
import sys, urllib.request
print(urllib.request.urlopen(sys.argv[1], sys.argv[2].encode() or None, timeout=60).read().decode())
"""
REMOVE = f"""
systemctl disable -q --now peer-patroni peer-etcd
rm -rf {DATA} {ETCD_DATA}
install -d -m 700 -o postgres -g postgres {DATA} {ETCD_DATA}
"""


@dataclass(frozen=True, slots=True)
class Patroni:
    cluster: Cluster
    addresses: Mapping[str, str]

    @property
    def conninfo(self) -> str:
        """The client of Primacy's runs with the list of nodes, at Patroni's port."""
        return f"service=writer {SHORT_TIMEOUTS} {listing(self.addresses.values())} port={PORT}"

    def healthy_leader(self) -> str:
        """Wait until all standbys stream and one of them is synchronous, and return the leader."""

        def found() -> str | None:
            members = self.members()
            roles = {member["role"]: member["name"] for member in members}
            states = sorted(member["state"] for member in members)
            is_whole = states == ["running"] + ["streaming"] * (len(self.addresses) - 1)
            return roles.get("leader") if is_whole and "sync_standby" in roles else None

        return wait_for("Patroni's cluster to be healthy", found, timeout_s=300, every_s=1)

    def members(self) -> list[dict[str, str]]:
        said = (
            self._call(node, "/cluster") for node in self.cluster.lab.running("") if node in self.addresses
        )
        return next((json.loads(text)["members"] for text in said if text.startswith('{"members"')), [])

    def query(self, node: str, statement: str) -> str:
        """Run a query on `node` and return its output. Raises CommandFailed."""
        local = f"host=127.0.0.1 port={PORT} user=postgres dbname=postgres"
        return self.cluster.lab.execute(node, "psql", "-XAtqc", statement, local).strip()

    def has_rewound(self, node: str, since: float) -> bool:
        return "running pg_rewind" in self.cluster.journal(node, since, "peer-patroni")

    def switch_over(self, leader: str) -> None:
        to = next(member["name"] for member in self.members() if member["role"] == "sync_standby")
        said = self._call(leader, "/switchover", json.dumps({"leader": leader, "candidate": to}))
        if not said.startswith("Successfully"):
            raise BuildFailed(f"Patroni's switchover failed: {said}", hint="See journalctl -u peer-patroni.")

    def restart(self, node: str) -> None:
        """Restart etcd, Patroni and PostgreSQL, which ends all connections to and from `node`."""
        self.cluster.lab.execute(node, "systemctl", "restart", "peer-etcd", "peer-patroni", timeout_s=120)

    def _call(self, node: str, path: str, body: str = "") -> str:
        url = f"http://{self.addresses[node]}:{API_PORT}{path}"
        return self.cluster.lab.execute(node, "python3", "-c", CALL, url, body, check=False, timeout_s=90)


@contextmanager
def installed(cluster: Cluster) -> Iterator[dict[str, str]]:
    """Stop Primacy for good, install both programs, and open their ports. Yields their versions."""
    lab, nodes = cluster.lab, cluster.lab.running("db")
    cluster.order(cluster.primary(), "pause")
    for node in nodes:
        lab.execute(node, "sh", "-c", STOP_OURS, timeout_s=180)
        copy_programs(lab, node)
    with ExitStack() as ports:
        for port in (PORT, API_PORT, ETCD_PORT, ETCD_PEER_PORT):
            ports.enter_context(port_open(lab, nodes[0], port))
        etcd = lab.execute(nodes[0], f"{HOME}/etcd", "--version").split()[2]
        yield {"patroni": VERSION, "etcd": etcd}


def copy_programs(lab: Lab, host: str, debian: int = 0) -> None:
    with download(recipe.RELEASES[recipe.DEBIAN].python, debian).open("rb") as packed:
        unpack = f"mkdir -p {HOME} && tar -xC {HOME} && python3 -m compileall -q {HOME}/python"
        subprocess.run(lab.command("exec", host, "--", "sh", "-c", unpack), stdin=packed, check=True)


def start(cluster: Cluster, settings: str, verifier: str) -> Patroni:
    """Replace any earlier Patroni cluster by a new one. `verifier` is that of the application's password."""
    addresses, password = cluster.nodes(), secrets.token_hex()
    peer = start_on(
        cluster, addresses, lambda node: _secured(configuration(node, addresses, settings), password)
    )

    leader = peer.healthy_leader()
    peer.query(leader, f"CREATE ROLE app LOGIN PASSWORD '{verifier}' IN ROLE pg_read_all_stats")
    peer.query(leader, "CREATE DATABASE app OWNER app")
    return peer


def _secured(plain: dict[str, Any], password: str) -> dict[str, Any]:
    """Require TLS and SCRAM of clients and standbys, as Primacy does."""
    server = plain["postgresql"]
    certificate = {"ssl": "on", "ssl_cert_file": f"{TLS}/server.crt", "ssl_key_file": f"{TLS}/server.key"}
    login = {"password": password, "sslmode": "verify-ca", "sslrootcert": f"{TLS}/ca.crt"}
    entries = ("host {} all 127.0.0.1/32 trust", "hostssl {} all 0.0.0.0/0 scram-sha-256")
    changes = {
        "parameters": server["parameters"] | certificate,
        "authentication": {name: user | login for name, user in server["authentication"].items()},
        "pg_hba": [entry.format(database) for entry in entries for database in ("all", "replication")],
    }
    return plain | {"postgresql": server | changes}


def start_on(cluster: Cluster, addresses: Mapping[str, str], configure: Callable[[str], object]) -> Patroni:
    """Start etcd and Patroni on these hosts. `configure` returns a host's patroni.yml."""
    lab = cluster.lab
    for node in addresses:
        lab.execute(node, "sh", "-c", REMOVE, timeout_s=120)
    peers = ",".join(f"{node}=http://{at}:{ETCD_PEER_PORT}" for node, at in addresses.items())
    for node, at in addresses.items():
        client, peer = f"http://{at}:{ETCD_PORT}", f"http://{at}:{ETCD_PEER_PORT}"
        etcd = (
            f"{HOME}/etcd --name {node} --data-dir {ETCD_DATA} --initial-cluster {peers}"
            f" --listen-client-urls {client} --advertise-client-urls {client}"
            f" --listen-peer-urls {peer} --initial-advertise-peer-urls {peer}"
        )
        files = {
            f"{HOME}/patroni.yml": json.dumps(configure(node)),
            "/etc/systemd/system/peer-etcd.service": UNIT.format(etcd),
            "/etc/systemd/system/peer-patroni.service": UNIT.format(
                f"{PYTHON} -m patroni {HOME}/patroni.yml"
            ),
        }
        for path, text in files.items():
            lab.execute(node, "sh", "-c", 'printf %s "$1" >"$0"; chmod 644 "$0"; sync "$0"', path, text)
        lab.execute(node, "sh", "-c", "systemctl enable -q --now peer-etcd peer-patroni && sync")
    return Patroni(cluster, addresses)


def configuration(node: str, addresses: Mapping[str, str], settings: str) -> dict[str, Any]:
    here = addresses[node]
    return {
        "scope": "peer",
        "name": node,
        "restapi": {"listen": f"{here}:{API_PORT}", "connect_address": f"{here}:{API_PORT}"},
        "etcd3": {"hosts": [f"{at}:{ETCD_PORT}" for at in addresses.values()]},
        "bootstrap": {
            "dcs": {**SETTINGS[settings], "synchronous_mode": True, "postgresql": {"use_pg_rewind": True}},
            "initdb": ["data-checksums"],
        },
        "postgresql": {
            "listen": f"0.0.0.0:{PORT}",
            "connect_address": f"{here}:{PORT}",
            "data_dir": f"{DATA}/data",
            "bin_dir": f"/usr/lib/postgresql/{recipe.POSTGRES}/bin",
            "pgpass": f"{DATA}/pgpass",
            "parameters": {"unix_socket_directories": DATA},
            "authentication": {
                "superuser": {"username": "postgres"},
                "replication": {"username": "replicator"},
            },
            "pg_hba": [f"host {what} all 0.0.0.0/0 trust" for what in ("all", "replication")],
        },
    }


def download(python: str, debian: int = 0) -> Path:
    """Return a tar file with etcd, and with Patroni for this Python: `VERSION`, or that Debian release's."""
    place = ROOT / ".cache/peers" / f"patroni-{f'debian-{debian}' if debian else VERSION}-python-{python}"
    place.parent.mkdir(parents=True, exist_ok=True)
    with (place.parent / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (place / "peer.tar").exists():
            _pack(place, python, debian)
    return place / "peer.tar"


def _pack(place: Path, python: str, debian: int) -> None:
    shutil.rmtree(place, ignore_errors=True)
    place.mkdir(parents=True)

    def run(*words: str | Path) -> None:
        if subprocess.run(words, cwd=place, stdin=subprocess.DEVNULL).returncode:
            raise BuildFailed(f"{Path(words[0]).name} failed", hint="See its output above.")

    wanted = ("--target", "python", "--python-version", python, f"patroni[etcd3,psycopg3]=={VERSION}")
    run(Path(sys.executable).with_name("uv"), "pip", "install", "-q", *wanted)
    apt = ("apt-get", "-qq", "-oAPT::Sandbox::User=root")
    run(*apt, "download", "etcd-server")
    if debian:
        apt_of_release = (*apt, *_apt_options(place, debian))
        run(*apt_of_release, "update")
        run(*apt_of_release, "download", "patroni", *(["python3-cdiff"] if debian == 12 else []))
    for package in place.glob("*.deb"):
        run("dpkg-deb", "--extract", package, "deb")

    if debian:  # only its dependencies stay PyPI's
        shutil.rmtree(place / "python/patroni")
        shutil.copytree(place / "deb/usr/lib/python3/dist-packages", place / "python", dirs_exist_ok=True)
    run("tar", "--mode=a+rX", "-cf", "partial.tar", "python", "-C", "deb/usr/bin", "etcd")
    (place / "partial.tar").rename(place / "peer.tar")


def _apt_options(place: Path, debian: int) -> list[str]:
    """Return the options with which apt reads a release of Debian, and leaves this machine's lists alone."""
    release = replace(recipe.RELEASES[debian], also_from=())
    (place / "sources.list").write_text("\n".join(mirror.debian_sources(release)))
    (place / "lists/partial").mkdir(parents=True)
    options = {
        "Dir::Etc::SourceList": place / "sources.list",
        "Dir::Etc::SourceParts": "-",
        "Dir::State::Lists": place / "lists",
        "Dir::State::status": os.devnull,
        "Dir::Cache": place,
        "Acquire::Languages": "none",
    }
    return [f"-o{key}={value}" for key, value in options.items()]
