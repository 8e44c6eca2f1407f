"""A Patroni cluster with etcd moves in under writes, back, and in again, by docs/how-to/migrate.md.

    pg1, pg2: Patroni and etcd ◀──▶ db1, db2: Primacy        app1 writes to whichever side admits it

Every command for the source is pasted from Primacy's output. With `-s`, the test prints the writer's longest
gap in each step, beside that of Patroni's own switchover and the pause that `switch` reports.
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
import time
from dataclasses import dataclass
from itertools import count
from pathlib import Path

import pytest
import yaml

from rehearsal.clients.history import longest_gap, lost, overlapping
from rehearsal.clients.recorder import Recorder
from rehearsal.cluster import Cluster
from rehearsal.peers.patroni import PORT, Patroni
from rehearsal.waiting import wait_for
from tests.lab.labs import CONNECT_S, LAB, WRITE_EVERY_S, fresh_lab, inventory_of

from . import patroni_source
from .patroni_source import PASSWORDS

pytestmark = pytest.mark.lab

VIP = "172.16.52.1"
SETTINGS = {
    "primacy_move_in": True,
    "primacy_mode": "quorum",
    "primacy_backup": True,
    "primacy_pooler": "pgbouncer",
    "ha_stack": "agents",
    # As `primacy init` writes them:
    "primacy_sizing": "auto",
    "primacy_secrets": "secrets-manager",
    "primacy_monitoring": ["cloudwatch"],
    "failover_agent_max_staleness_s": 30,
    "postgresql_roles": [
        {"name": "app", "password_file": "app"},
        {"name": "reports", "password_file": "reports"},
    ],
}
LONG_S = 1800
# Only the session with which `switch` watches the primary stays open without a statement.
WATCHED = """
SELECT 1 FROM pg_stat_activity
 WHERE usename = 'primacy_move_in' AND query = '' AND backend_start < now() - interval '0.2 s'
"""


@dataclass(frozen=True)
class Operator:
    cluster: Cluster
    place: Path

    def start(self, *words: str) -> subprocess.Popen[str]:
        environment = self.cluster.lab.environment() | {
            "ANSIBLE_INVENTORY": self.cluster.inventory,
            "XDG_CACHE_HOME": str(self.place / "cache"),
            "XDG_STATE_HOME": str(self.place / "state"),
            "PGPASSWORD": PASSWORDS["postgres"],
        }
        command = [str(Path(sys.executable).with_name("primacy")), *words]
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        return subprocess.Popen(command, env=environment, text=True, **pipes)

    def output(self, process: subprocess.Popen[str], *, must: bool = True) -> str:
        out, err = process.communicate(timeout=LONG_S)
        print("$ primacy", *process.args[1:], f"\n{err}{out}", flush=True)
        assert not must or process.returncode == 0
        assert PASSWORDS["postgres"] not in out + err
        return out

    def run(self, *words: str) -> str:
        return self.output(self.start(*words))

    def migrate(self, *words: str, must: bool = True) -> dict:
        return json.loads(self.output(self.start("migrate", *words, "--json"), must=must))

    def from_source(self, source: Patroni) -> tuple[str, ...]:
        hosts = ",".join(f"{address}:{PORT}" for address in source.addresses.values())
        tls = f"sslmode=verify-full&sslrootcert={self.place}/source-ca.crt"
        return ("--physical", "--from", f"postgresql://postgres@{hosts}/postgres?{tls}")


def as_app(source: Patroni, statement: str) -> str:
    lab, app = source.cluster.lab, source.cluster.app
    return lab.execute(app, "psql", "-XAtqc", statement, patroni_source.conninfo(source, VIP)).strip()


def clients(source: Patroni) -> Recorder:
    """Return a client that lists both sides, and one that insists on each server."""
    sides = {name: f"{address} port={PORT}" for name, address in source.addresses.items()}
    sides |= {name: f"{address} port=5432" for name, address in source.cluster.nodes().items()}
    lab, app = source.cluster.lab, source.cluster.app
    conninfo = patroni_source.conninfo(source, VIP)
    return Recorder(lab, app, sides, every_s=WRITE_EVERY_S, connect_s=CONNECT_S, conninfo=conninfo)


def pause_since(recorder: Recorder, source: Patroni, since: float) -> float:
    """Wait for writes, check for lost ones and for two writers, and return the longest gap."""
    now = time.time()
    wait_for("writes", lambda: recorder.acked_since(now), 180)
    acks = recorder.acks()
    present = set(map(int, as_app(source, "SELECT id FROM rehearsal").split()))
    assert (lost(acks, present), overlapping(acks)) == ([], [])
    return round(longest_gap(acks, "writer", since, time.time()).seconds, 2)


def build(operator: Operator) -> Patroni:
    variables = Path(operator.cluster.inventory) / "group_vars/all/cluster.yml"
    variables.write_text(yaml.safe_dump(yaml.safe_load(variables.read_text()) | SETTINGS))
    operator.run("apply")
    assert {member["role"] for member in operator.cluster.status()["members"]} == {"absent"}
    patroni_source.launch(operator.cluster)
    return patroni_source.start(operator.cluster, operator.place / "source-ca.crt")


def follow_the_hints(operator: Operator, source: Patroni, findings: list[dict]) -> None:
    hints = {one["check"]: one["hint"] for one in findings if one["severity"] == "error"}
    assert hints.keys() - {"extensions", "logical_slots"} == {"slot", "hba", "roles", "passwords"}

    patroni_source.run(source, hints["slot"].splitlines()[0].removeprefix("Run: "))
    patroni_source.admit(source, [line.strip() for line in hints["hba"].splitlines()[1:]])
    for check, role in (("roles", "replicator"), ("passwords", "app")):
        Path(re.search(r"into (\S+)\.", hints[check])[1]).write_text(f"{PASSWORDS[role]}\n")


def check(operator: Operator, source: Patroni) -> dict:
    return operator.migrate("check", *operator.from_source(source), must=False)


def copy_while_the_schema_changes(operator: Operator, source: Patroni) -> int:
    """Return the number of tables that were created meanwhile."""
    starting = operator.start("migrate", "start", *operator.from_source(source))
    for number in count(1):
        as_app(source, f"CREATE TABLE meanwhile_{number} AS SELECT {number} AS n")
        try:
            starting.wait(2)
        except subprocess.TimeoutExpired:
            continue
        operator.output(starting)
        assert operator.migrate("status", "--wait")["phase"] == "replicating"
        return number
    raise AssertionError


def switch(operator: Operator, source: Patroni) -> subprocess.Popen[str]:
    """Begin the switch, and paste the command that it prints once it watches the source."""
    switching = operator.start("migrate", "switch", "--yes", "--json")
    command = next((line for line in switching.stderr if "patronictl demote-cluster" in line), "")
    assert command, operator.output(switching)
    wait_for("the watch", lambda: any(source.query(name, WATCHED) for name in source.addresses), 60)
    print(command, patroni_source.run(source, command))
    return switching


def back(operator: Operator, source: Patroni) -> float:
    """Return when the primary here had stopped and the operator knew."""
    (command,) = operator.migrate("back", "--yes")["action"]["commands"]
    told_at = time.time()
    print(command, patroni_source.run(source, command))
    return told_at


def through_the_pooler(cluster: Cluster) -> str:
    return cluster.lab.execute(
        cluster.app, "psql", "-XAtc", "SELECT pg_is_in_recovery()", "service=pool"
    ).strip()


def is_archiving(cluster: Cluster) -> bool:
    return (
        cluster.query(cluster.primary(), "SELECT last_archived_wal ~ '^[0-9A-F]{24}' FROM pg_stat_archiver")
        == "t"
    )


def is_ordinary(operator: Operator, source: Patroni) -> None:
    cluster = operator.cluster
    primary = cluster.primary()
    assert cluster.status()["partner"] is None
    roles = "SELECT string_agg(rolname, ' ') FROM pg_roles WHERE rolname IN ('reports', 'primacy_move_in')"
    assert cluster.query(primary, roles) == "reports"
    assert cluster.query(primary, "SHOW archive_command") != "/bin/false"
    assert through_the_pooler(cluster) == "f"
    slots = "SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'primacy_partner'"
    wait_for("the source's slot to go", lambda: cluster.query(primary, slots) == "0", 120)
    assert {source.query(name, "SELECT pg_is_in_recovery()") for name in source.addresses} == {"t"}
    operator.run("restart", "--pending", "--yes")
    assert cluster.query(cluster.primary(), "SHOW max_wal_senders") == "20"
    operator.run("doctor")
    assert operator.migrate("status")["phase"] == "none"


def test_a_patroni_cluster_moves_in_and_back_and_in_again_and_loses_no_commit(tmp_path: Path) -> None:
    with fresh_lab(LAB) as lab:
        operator = Operator(Cluster(lab, inventory=inventory_of("primacy", tmp_path)), tmp_path)
        source = build(operator)
        follow_the_hints(operator, source, check(operator, source)["findings"])
        wait_for("a clean check", lambda: check(operator, source)["ok"], 120)
        large_object = as_app(source, "SELECT lo_from_bytea(0, repeat('large', 1000000)::bytea)")
        pauses = {}

        with clients(source) as recorder:
            tables = copy_while_the_schema_changes(operator, source)

            began = time.time()
            source.switch_over(source.healthy_leader())
            pauses["Patroni's switchover"] = pause_since(recorder, source, began)
            source.healthy_leader()

            began = time.time()
            answer = json.loads(operator.output(switch(operator, source)))
            assert answer["notes"] == []
            pauses["switch"] = pause_since(recorder, source, began)
            pauses["switch, as reported"] = answer["pause_s"]
            assert through_the_pooler(operator.cluster) == "f"
            wait_for("WAL to be archived", lambda: is_archiving(operator.cluster), 180, every_s=2)

            began = time.time()
            back(operator, source)
            pauses["back"] = pause_since(recorder, source, began)
            source.healthy_leader()
            operator.migrate("status", "--wait", must=False)

            began = time.time()
            primary = json.loads(operator.output(switch(operator, source)))["primary"]
            lab.fault("crash", primary)
            pauses["switch and power loss"] = pause_since(recorder, source, began)

        print(f"pauses in seconds: {pauses}")
        assert operator.cluster.primary() != primary
        assert as_app(source, f"SELECT length(lo_get({large_object}))") == "5000000"
        assert as_app(source, f"SELECT n FROM meanwhile_{tables}") == str(tables)  # noqa: S608

        lab.fault("start", primary)
        operator.cluster.wait_until_healthy(2)
        wait_for("the first backup", lambda: operator.migrate("finish", must=False)["ok"], 900, every_s=20)
        operator.migrate("finish", "--yes")
        is_ordinary(operator, source)
