"""Puts the source of `physical_source` under a real Patroni, with etcd beside its first server."""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

import psycopg
import pytest

from rehearsal.peers import patroni
from tests.contract.postgres_nodes import USER, newest_bin_dir, until

from .physical_source import HBA, PASSWORDS, Server

PYTHON = "/usr/bin/python3"  # the user postgres may be unable to enter the checkout
SCOPE = "shop"


@pytest.fixture(scope="module")
def archives() -> dict[int, Path]:
    """Patroni by Debian's release, and under 0 the newest. A test's network has no way to the mirrors."""
    python = subprocess.check_output((PYTHON, "-V"), text=True).split()[1].rpartition(".")[0]
    return {debian: patroni.download(python, debian) for debian in (12, 13, 0)}


@contextmanager
def patroni_on(servers: Sequence[Server], archive: Path, dynamic: dict[str, Any]) -> Iterator[None]:
    """Run Patroni with this dynamic configuration. The first server is the leader."""
    programs = _unpack(archive, servers[0].home.parent / "patroni")
    etcd = f"http://{servers[0].address}:2379"
    peer = f"http://{servers[0].address}:2380"
    urls = {
        "listen-client": etcd,
        "advertise-client": etcd,
        "listen-peer": peer,
        "initial-advertise-peer": peer,
    }
    options = [f"--{kind}-urls={url}" for kind, url in urls.items()]

    with ExitStack() as stack:
        alone = (f"--initial-cluster=default={peer}", "--unsafe-no-fsync")
        stack.enter_context(running(servers[0], "etcd", f"{programs}/etcd", *options, *alone))
        for number, server in enumerate(servers):
            _configure(server, f"pg{number}", programs, etcd, dynamic)
            server.stop()
            stack.enter_context(running(server, "patroni", f"{server.home}/patroni"))
            until(lambda: (server.data / "patroni.dynamic.json").exists())  # noqa: B023
            until(lambda: _answers(server, is_standby=number > 0))  # noqa: B023
        logical = {name for name, slot in dynamic.get("slots", {}).items() if slot["type"] == "logical"}
        until(lambda: all(_has_slots(server, logical) for server in servers))
        until(lambda: servers[0].sql("SELECT state FROM pg_stat_replication") == [("streaming",)])
        yield


def dynamic_configuration(server: Server) -> dict[str, Any]:
    return json.loads((server.data / "patroni.dynamic.json").read_text())


def _answers(server: Server, *, is_standby: bool) -> bool:
    is_ready = (
        subprocess.run((newest_bin_dir() / "pg_isready", "-qh", server.home, "-U", USER)).returncode == 0
    )
    return is_ready and server.sql("SELECT pg_is_in_recovery()") == [(is_standby,)]


def _has_slots(server: Server, names: set[str]) -> bool:
    """Patroni restarts a standby to give it a logical slot."""
    with suppress(psycopg.Error):
        return names <= {name for (name,) in server.sql("SELECT slot_name FROM pg_replication_slots")}
    return False


def _unpack(archive: Path, place: Path) -> Path:
    place.mkdir()
    subprocess.run(("tar", "-xf", archive, "-C", place), check=True)
    subprocess.run(("chown", "-R", f"{USER}:", place), check=True)
    return place


def _configure(server: Server, name: str, programs: Path, etcd: str, dynamic: dict[str, Any]) -> None:
    timings = {"ttl": 120, "loop_wait": 1, "retry_timeout": 30}
    parameters = {"wal_level": "logical", "max_connections": 30}
    logins = {"superuser": "postgres", "replication": "replicator"}
    configuration = {
        "scope": SCOPE,
        "name": name,
        "restapi": dict.fromkeys(("listen", "connect_address"), f"{server.address}:8008"),
        "etcd3": {"hosts": [etcd.removeprefix("http://")]},
        "bootstrap": {"dcs": {**timings, "postgresql": {"parameters": parameters}, **dynamic}},
        "postgresql": {
            **dict.fromkeys(("listen", "connect_address"), f"{server.address}:5432"),
            "data_dir": str(server.data),
            "bin_dir": str(newest_bin_dir()),
            "pgpass": str(server.home / "pgpass"),
            "parameters": {"unix_socket_directories": str(server.home)},
            "pg_hba": HBA.strip().splitlines(),
            "authentication": {
                kind: {"username": role, "password": PASSWORDS[role]} for kind, role in logins.items()
            },
        },
    }
    file = server.home / "patroni.yml"
    file.write_text(json.dumps(configuration))
    file.chmod(0o644)

    python = f"PYTHONPATH={programs}/python exec {PYTHON}"
    ctl = f"-c 'from patroni.ctl import ctl; ctl()' -c {file} \"$@\""
    for program, arguments in (("patroni", f"-m patroni {file}"), ("patronictl", ctl)):
        (server.home / program).write_text(f"#!/bin/sh\n{python} {arguments}\n")
        (server.home / program).chmod(0o755)


@contextmanager
def running(server: Server, name: str, *argv: str) -> Iterator[None]:
    log = server.home / f"{name}.log"
    with log.open("w") as output:
        login = {"user": USER, "group": USER, "cwd": server.home, "env": {"PATH": os.environ["PATH"]}}
        process = subprocess.Popen(argv, stdout=output, stderr=output, **login)
    try:
        yield
    finally:
        process.kill()
        process.wait()
        telling = [line for line in log.read_text().splitlines() if "no action" not in line]
        telling = [line for line in telling if "read-only" not in line and name != "etcd"]
        print(f"--- {name} on {server.address}", *telling[-60:], sep="\n")
