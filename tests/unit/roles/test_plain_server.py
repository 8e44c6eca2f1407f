"""The conversion of a node deletes only Primacy's files, and lets only the primary start read-write."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml
from tests.unit.roles.programs import SHARED_DEFAULTS

from primacy_base.hosts import plain_server

pytestmark = pytest.mark.guard

# What the plain server and its backups go on using.
NEEDED = (
    f"{yaml.safe_load(SHARED_DEFAULTS.read_text())['postgresql_data_mount']}/17/data",
    "/etc/primacy/postgresql/postgresql.conf",
    "/etc/primacy/tls",
    "/etc/pgbackrest/pgbackrest.conf",
    plain_server.UNIT,
    plain_server.VIP_UNIT,
    plain_server.BACKUP_PROGRAM,
    plain_server.AWS_S3,
)


@pytest.fixture
def host(tmp_path, monkeypatch):
    """A directory that stands in for the host's root. Its programs are recorded, and succeed."""
    commands = []

    def run(*argv):
        commands.append(argv)
        return SimpleNamespace(ok=True)

    def moved(path):
        return tmp_path / path.relative_to("/")

    for name, value in list(vars(plain_server).items()):
        if isinstance(value, Path):
            monkeypatch.setattr(plain_server, name, moved(value))
    monkeypatch.setattr(plain_server, "OURS", [moved(path) for path in plain_server.OURS])
    for name in ("run", "must", "checked", "nft", "is_active"):
        monkeypatch.setattr(plain_server, name, run)

    files = {
        plain_server.UNIT: "",
        plain_server.AGENT_CONFIG: "primary_conninfo = 'host=db1 port=5433 user=replicator'\n",
        plain_server.AGENT_CONFIG.with_name("postgresql.conf"): "",
        tmp_path / "data/PG_VERSION": "17\n",
        tmp_path / "etc/failover-agent/agent.yml": "",
    }
    for path, text in files.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    return SimpleNamespace(root=tmp_path, data=tmp_path / "data", commands=commands)


def convert(host, role, **more):
    request = {"standbys": "stream", "whole": True, "vip": "keep", "vips": ["172.16.52.1"], "backup": {}}
    request |= {"archive": {}, "port": 5432, "replication_port": 5433, "data_dir": str(host.data)}
    plain_server.convert(role=role, **request | more)


def test_nothing_that_the_server_needs_is_below_a_deleted_path():
    assert [path for path in NEEDED if any(map(Path(path).is_relative_to, plain_server.OURS))] == []


@pytest.mark.parametrize("had_signal", [True, False])
@pytest.mark.parametrize("role", ["primary", "standby"])
def test_only_the_primary_may_write_and_binds_the_virtual_ip(host, role, had_signal):
    if had_signal:
        (host.data / "standby.signal").touch()

    convert(host, role)

    is_standby = role == "standby"
    assert (host.data / "standby.signal").exists() == is_standby
    assert ("host=db1 port=5432 " in plain_server.AGENT_CONFIG.read_text()) == is_standby
    assert plain_server.VIP_UNIT.exists() != is_standby
    assert any(argv[:3] == ("ip", "address", "del") for argv in host.commands) == is_standby


@pytest.mark.parametrize(("role", "is_stopped"), [("primary", False), ("standby", True)])
def test_stopping_the_standbys_spares_the_primary(host, role, is_stopped):
    convert(host, role, standbys="stop")

    assert any(argv[-2:] == ("stop", plain_server.UNIT.name) for argv in host.commands) == is_stopped


def test_a_link_is_deleted_without_the_data_that_it_points_to(host):
    link = host.root / "var/lib/failover-agent"
    link.parent.mkdir(parents=True)
    link.symlink_to(host.data)

    convert(host, "primary")

    assert not link.is_symlink()
    assert not (host.root / "etc/failover-agent").exists()
    assert (host.data / "PG_VERSION").exists()
