"""After a physical migration the server behaves as its source did, or `check` has listed the difference.

The source is real, the nodes' files come from the role's templates, and PostgreSQL says what those mean.
"""

from __future__ import annotations

import json
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import yaml

from primacy.cli.commands.migrate import preview
from primacy_base.common import postgres_conf
from primacy_base.inventory import hba
from tests.contract.failover.test_agents import World, world
from tests.contract.postgres_nodes import USER, newest_bin_dir
from tests.support.postgres_versions import build_settings, major_version

from .physical_source import HBA, Operator, Server, servers

__all__ = ["servers", "world"]
pytestmark = pytest.mark.lab

Servers = tuple[Server, Server]
SOURCES = """
max_connections = 300
log_min_duration_statement = 500
log_statement = ddl
synchronous_commit = remote_apply
tcp_keepalives_idle = 900
max_wal_size = 3GB
random_page_cost = 2
app.token = 'marked-secret'
"""


@dataclass(frozen=True)
class Inventory:
    place: Path

    def write(self, **variables: object) -> tuple[str]:
        node = {
            "primacy_private_ip": "10.0.11.4",
            "primacy_az": "a",
            "primacy_instance": {"id": "i-1"},
            "primacy_role": "db",
        }
        cluster = {
            "primacy_cluster": "shop",
            "primacy_vpc_cidr": "10.0.0.0/16",
            "primacy_region": "eu-central-1",
            "primacy_vip_writer": "172.16.52.1",
            "primacy_vip_reader": "172.16.52.2",
            "primacy_secrets_dir": str(self.place / "secrets"),
            "primacy_sizing": "auto",
            "primacy_backup": False,
            "postgresql_version": major_version(newest_bin_dir()),
            "postgresql_settings": build_settings(),
        }
        hosts = {"all": {"vars": cluster | variables}, "db": {"hosts": {"db1": node}}}
        hosts["all"]["hosts"] = {"localhost": {"ansible_connection": "local"}}
        (self.place / "hosts.json").write_text(json.dumps(hosts))
        return (str(self.place / "hosts.json"),)

    def preview(self, behavior: dict[str, Any], **variables: object) -> preview.Preview:
        sizing = "# Written by failover-sizing for 4096 MiB, 2 vCPUs and 20 GiB.\n"
        return preview.preview(self.write(**variables), "db1", behavior | {"sizing": sizing})


def configure(server: Server, settings: str, rules: str = HBA) -> None:
    with (server.data / "postgresql.conf").open("a") as conf:
        conf.write(settings)
    (server.data / "pg_hba.conf").write_text(rules)
    server.stop()
    server.start()


def checked(world: World, servers: Servers) -> dict[str, Any]:
    operator = Operator(world, servers)
    if not world.agents:
        operator.build()
    return operator.attempt("check", stdin=operator.request())


def as_postgresql_reads(conf: str, server: Server, *names: str) -> list[str]:
    file = server.home / "nodes.conf"
    file.write_text(re.sub(r"(?m)^(include|data_directory).*", "", conf))
    file.chmod(0o644)
    argv = (newest_bin_dir() / "postgres", "-D", server.data, f"--config-file={file}")
    run = {"user": USER, "cwd": server.home, "text": True}
    return [subprocess.check_output((argv[0], "-C", name, *argv[1:]), **run).strip() for name in names]


def test_each_setting_is_kept_or_listed_and_the_inventory_wins(world: World, servers: Servers) -> None:
    primary, standby = servers
    for server in (standby, primary):
        configure(server, SOURCES)
    primary.sql("ALTER DATABASE postgres SET log_statement = 'all'")  # hides the server's from the survey
    behavior = checked(world, servers)["behavior"]
    inventory = Inventory(world.place)
    declared = {"postgresql_max_connections": 500, "primacy_sizing": "none", "postgresql_max_wal_size": "5GB"}

    rendered = preview._rendered(inventory.write(**declared), "db1", behavior["carried"])
    names = ("max_connections", "max_wal_size", "tcp_keepalives_idle", "log_min_duration_statement")
    kept = ("log_statement", "synchronous_commit", "app.token")
    assert as_postgresql_reads(rendered["conf"], primary, "max_connections", "max_wal_size") == [
        "500",
        "5120",
    ]
    assert [postgres_conf.settings(rendered["conf"])[name] for name in (*names[2:], *kept)] == [
        *("10", "500"),
        *("ddl", "remote_apply", "marked-secret"),
    ]
    assert rendered["load"]["connections"] == 500

    found = inventory.preview(behavior)
    changes = {one["name"]: (one["source"], one["target"]) for one in found.settings}
    assert (
        changes.items()
        >= {
            "tcp_keepalives_idle": ("15min", "10s"),
            "max_wal_size": ("3GB", "2GB"),
            "random_page_cost": ("2", "1.1"),
            "fsync": ("off", "on"),
            "log_lock_waits": ("off", "on"),
            "archive_command": ("(hidden)", ""),
        }.items()
    )
    assert changes.keys().isdisjoint({"max_connections", "log_min_duration_statement", *kept, "port"})
    assert "marked-secret" not in str(found)
    assert found.inventory["postgresql_max_connections"] == 300
    assert found.inventory["postgresql_settings"]["log_min_duration_statement"] == "500ms"

    # With the printed lines, adopted.conf is needed only for the secret.
    pasted = yaml.safe_load("\n".join(list(preview.lines(found.inventory))[1:]))
    pasted["postgresql_settings"] |= build_settings()
    again = inventory.preview(behavior | {"carried": {"app.token": "marked-secret"}}, **pasted)
    assert (again.settings, again.inventory) == (found.settings, {})


def test_access_that_widens_or_narrows_is_listed_and_the_printed_rules_keep_it(
    world: World, servers: Servers
) -> None:
    primary, _ = servers
    primary.sql(
        "CREATE ROLE analysts; CREATE ROLE ann LOGIN IN ROLE analysts; CREATE ROLE app LOGIN CREATEDB"
    )
    primary.sql("CREATE DATABASE app")
    primary.sql("CREATE ROLE barman LOGIN REPLICATION")
    rules = """
local all,replication postgres trust
hostssl all,replication postgres,replicator,rewinder,primacy_move_in 10.9.0.0/16 scram-sha-256
host sameuser app 10.0.5.0 255.255.255.0 md5
hostssl app +analysts 192.168.7.0/24 scram-sha-256
hostssl all client 10.0.6.0/24 ldap ldapserver=a.invalid ldapbasedn=b ldapbindpasswd=marked-secret ldaptls=1
hostssl all app 10.0.7.0/24 scram-sha-256 clientcert=verify-full
hostssl all ann 10.0.8.0/24 gss
hostssl all ann 10.0.9.0/24 gss include_realm=0
hostssl replication barman 10.0.10.0/24 scram-sha-256
"""
    configure(primary, "ssl_ca_file = '../server.crt'\n", rules)
    behavior = checked(world, servers)["behavior"]
    inventory = Inventory(world.place)

    def listed(found: preview.Preview) -> list[str]:
        (finding,) = (one for one in found.findings if one["object"] == "these logins change")
        return [line.strip() for line in finding["value"].strip().splitlines()]

    found = inventory.preview(behavior)
    assert set(listed(found)) >= {
        "newly admitted: ann, app, barman, client to all databases from 10.0.0.0/16, 10.0.10.0/24",
        "no longer admitted: ann to app from 192.168.7.0/24",
        "admitted only with TLS: app to app from 10.0.5.0/24",
        "admitted by scram-sha-256 instead of ldap: client to all databases from 10.0.6.0/24",
        "admitted by scram-sha-256 instead of scram-sha-256 and a certificate: app to all databases from"
        " 10.0.7.0/24",
        "no longer admitted: barman to physical replication from 10.0.10.0/24",
        "no longer admitted: postgres to all databases from 10.9.0.0/16",
    }
    assert "role app: gets NOCREATEDB at `finish`" in [one["message"] for one in found.findings]
    assert "marked-secret" not in str((found, behavior))

    entries = found.inventory["postgresql_hba_entries"]
    again = inventory.preview(behavior, postgresql_hba_entries=entries)
    assert all(": postgres to " in line or "replication" in line for line in listed(again))

    configure(primary, "", "\n".join(["local all postgres trust", *hba.lines(entries)]))
    options = "SELECT address, options FROM pg_hba_file_rules WHERE options IS NOT NULL"
    originals = {row["address"]: row["options"] for row in behavior["hba"] if row["options"]}
    assert dict(primary.sql(options)) == originals
    assert "rules with options" in [one["object"] for one in again.findings]


def test_what_logs_in_from_the_source_itself_is_named(world: World, servers: Servers) -> None:
    primary, standby = servers
    if not (newest_bin_dir().parent / "lib/pg_cron.so").exists():
        pytest.skip("needs pg_cron")
    configure(primary, "shared_preload_libraries = pg_cron\n")
    for statement in (
        "CREATE EXTENSION pg_cron; CREATE EXTENSION postgres_fdw",
        "SELECT cron.schedule('partitions', '0 0 1 1 *', 'DO $$BEGIN NULL; END$$')",
        "SELECT cron.schedule('batch', '0 0 1 1 *', 'BEGIN; SELECT 1; COMMIT;')",
        "SELECT cron.schedule('wrapped', '0 0 1 1 *', 'BEGIN; DO $$BEGIN NULL; END$$; END')",
        "SELECT cron.schedule('archive', '0 0 1 1 *', 'INSERT INTO t VALUES (1); DELETE FROM t')",
        "SELECT cron.schedule('neighbor', '0 0 1 1 *', 'SET work_mem = ''1MB''; SELECT '';''; -- a; b')",
        "UPDATE cron.job SET nodeport = 5440 WHERE jobname = 'neighbor'",
        "SELECT cron.schedule('elsewhere', '0 0 1 1 *', 'SELECT 1')",
        "UPDATE cron.job SET nodename = 'other.invalid' WHERE jobname = 'elsewhere'",
        "CREATE SERVER loop FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host 'localhost')",
        "CREATE SERVER far FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host 'other.invalid')",
        f"CREATE SERVER old FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '{standby.address}')",
        "CREATE FUNCTION f() RETURNS void LANGUAGE plpgsql AS $$BEGIN PERFORM dblink('dbname=a', ''); END$$",
    ):
        primary.sql(statement)

    answer = checked(world, servers)

    named = {
        (one["severity"], one["object"])
        for one in answer["findings"]
        if one["check"] in ("jobs", "loopback") or one["object"].startswith("foreign")
    }
    assert named == {
        ("warning", "pg_cron's jobs partitions, batch, wrapped, archive, neighbor, elsewhere"),
        ("error", "jobs neighbor, elsewhere"),
        ("error", "jobs batch, wrapped, archive"),
        ("warning", "foreign servers postgres.far"),
        ("warning", "foreign servers and dblink calls postgres.public.f, postgres.loop"),
        ("error", "foreign servers postgres.old"),
    }
    for sizing in ("auto", "none"):
        wanted = Inventory(world.place).preview(answer["behavior"], primacy_sizing=sizing).inventory
        assert wanted["postgresql_settings"]["cron.use_background_workers"] == "on"
        assert wanted["postgresql_extensions"] == [{"name": "pg_cron", "database": "postgres"}]
