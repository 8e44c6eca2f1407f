"""prove.yml connects through the writer's DNS name, and from a node if there is no application host.

Method: its plays for clients run on this machine, against a real server with TLS on loopback.
"""

from __future__ import annotations

import json
import os
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from primacy_base.hosts import clients
from tests.contract.postgres_nodes import USER, newest_bin_dir
from tests.unit.roles.region import ROOT

pytestmark = [pytest.mark.playbook, pytest.mark.needs("root")]

PASSWORD = "a $b' \\c"
PLAYS = [
    play
    for play in yaml.safe_load((ROOT / "playbooks/prove.yml").read_text())
    if "a client can write" in play["name"]
]


@pytest.fixture(scope="module")
def server() -> Iterator[tuple[Path, int]]:
    with tempfile.TemporaryDirectory() as name, socket.socket() as free:
        place, programs = Path(name), newest_bin_dir()
        place.chmod(0o777)
        free.bind(("127.0.0.1", 0))
        port = free.getsockname()[1]
        free.close()

        def run(*argv: object, text: str = "") -> None:
            subprocess.run(list(map(str, argv)), user=USER, cwd=place, input=text.encode(), check=True)

        run(programs / "initdb", "--no-sync", "-D", "data")
        names = ("-subj", "/CN=db1", "-addext", "subjectAltName=IP:127.0.0.1,DNS:localhost")
        run(
            "openssl",
            "req",
            "-x509",
            "-nodes",
            *names,
            "-keyout",
            "data/server.key",
            "-out",
            "data/server.crt",
        )
        (place / "data/pg_hba.conf").write_text(
            "local all all trust\nhostssl postgres app all scram-sha-256\n"
        )
        options = f"-p {port} -k {place} -h 127.0.0.1 -c ssl=on"
        run(programs / "pg_ctl", "-D", "data", "-l", "log", "-o", options, "-c", "start")
        try:
            run(programs / "psql", "-h", place, "-p", port, text=f"CREATE USER app PASSWORD $x${PASSWORD}$x$")
            (place / "passwords").mkdir()
            (place / "passwords/app").write_text(PASSWORD + "\n")
            yield place, port
        finally:
            run(programs / "pg_ctl", "-D", "data", "-m", "immediate", "stop")


def prove(server: tuple[Path, int], group: str, **settings: object) -> subprocess.CompletedProcess[str]:
    place, port = server
    node = {"prove_migration": {"rowcount": 0}, "prove_cluster": {"partner": None}}
    hosts = {"prove_primary": {"db1": node}, group: {"db2": {}}, "up": {"db1": {}, "db2": {}}}
    (place / "hosts.json").write_text(json.dumps({name: {"hosts": each} for name, each in hosts.items()}))
    (place / "play.yml").write_text(json.dumps(PLAYS))
    service = f"host=127.0.0.1\nport={port}\ndbname=postgres\nuser=app\npassword={PASSWORD}\n"
    (place / "services").write_text(f"[writer]\n{service}")
    given = {
        "ansible_become": False,
        "ansible_python_interpreter": sys.executable,
        "primacy_secrets_dir": str(place),
        "primacy_vip_writer": "127.0.0.1",
        "postgresql_port": port,
        "primacy_app_user": "app",
        "primacy_app_database": "postgres",
        "primacy_writer_dns": {"name": "localhost"},
        "app_host__ca_on_nodes": str(place / "data/server.crt"),
    }
    argv = ["-c", "local", "-i", place / "hosts.json", "-e", json.dumps(given | settings), place / "play.yml"]
    environment = os.environ | {
        "PGSERVICEFILE": str(place / "services"),
        "ANSIBLE_ROLES_PATH": str(ROOT / "roles"),
    }
    playbook = Path(sys.executable).with_name("ansible-playbook")
    return subprocess.run([playbook, *argv], cwd=ROOT, env=environment, capture_output=True, text=True)


def test_the_application_host_connects_through_the_name(server: tuple[Path, int]) -> None:
    done = prove(server, "app")

    assert done.returncode == 0, done.stdout + done.stderr
    assert "ok: [db2]" in done.stdout.partition("Connect through the writer's DNS name")[2].split("TASK")[0]
    assert "Connect as the application" not in done.stdout


@pytest.mark.parametrize("database", ["postgres", "not_in_pg_hba_conf"])
def test_a_standby_takes_the_place_of_the_application_host(server: tuple[Path, int], database: str) -> None:
    done = prove(server, "prove_standby", primacy_app_host=False, primacy_app_database=database)

    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stdout.count("Verify that the right server answered") == 2


def test_a_server_in_the_wrong_state_fails_the_check(server: tuple[Path, int]) -> None:
    check = {"host": "127.0.0.1", "port": server[1], "in_recovery": ["t"], "wait_s": 2}

    done = prove(server, "prove_standby", primacy_app_host=False, app_host__check=check)

    assert done.returncode != 0
    assert "EndpointUnreachable" in done.stdout


@pytest.mark.parametrize(
    ("database", "password", "problem"),
    [("postgres", PASSWORD, ""), ("postgres", "wrong", "password"), ("it's \\ not", PASSWORD, "it's \\ not")],
)
def test_one_attempt_names_its_problem(
    server: tuple[Path, int], database: str, password: str, problem: str
) -> None:
    connection = {"host": "127.0.0.1", "port": server[1], "user": "app", "dbname": database}

    found = clients.log_in(connection, timeout_s=0, password=password)["problem"]

    assert problem in found if problem else found == ""
    assert password not in found
