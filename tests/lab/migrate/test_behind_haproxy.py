"""A cluster under Debian 13's Patroni moves in behind HAProxy under writes, by docs/how-to/migrate.md alone.

    app1: writer, pg_recvlogical ──▶ HAProxy ──▶ pg1, pg2: Patroni  |  db1, db2: Primacy

It has a job of pg_cron, a logical consumer, and a locale that the nodes sort differently. HAProxy's
configuration is the guide's, and the commands and the inventory's lines are pasted from Primacy's output.
"""

from __future__ import annotations

import json
import re
import shlex
import time
from itertools import takewhile
from pathlib import Path

import pytest
import yaml

from ec2_lab.image.recipe import POSTGRES
from rehearsal.clients.history import longest_gap, lost, overlapping
from rehearsal.clients.recorder import Recorder
from rehearsal.cluster import Cluster
from rehearsal.peers.patroni import API_PORT, PORT, Patroni
from rehearsal.waiting import wait_for
from tests.lab.labs import CONNECT_S, LAB, fresh_lab, inventory_of
from tests.support.migration_guide import guides_proxy

from . import patroni_source
from .patroni_source import HOSTS, PASSWORDS
from .test_physical import Operator, check, follow_the_hints

pytestmark = pytest.mark.lab

INVENTORY = {
    "primacy_move_in": True,
    "primacy_sizing": "auto",
    "primacy_check_port": 8010,
    "primacy_backup": True,
    "ha_stack": "agents",
}
PARAMETERS = {
    "wal_level": "logical",
    "shared_preload_libraries": "pg_cron",
    "cron.database_name": "shop",
    "max_connections": 120,
    "log_statement": "ddl",
}
INSTALL = "DEBIAN_FRONTEND=noninteractive apt-get -q -y --no-install-recommends install"
# By code point, as an older glibc did for many strings.
OTHER_ORDER = f"{INSTALL} locales postgresql-{POSTGRES}-cron && localedef -i C -f UTF-8 en_US.UTF-8"
SHOP = """
CREATE EXTENSION amcheck; CREATE EXTENSION pg_cron; GRANT USAGE ON SCHEMA cron TO app;
SET ROLE app;
CREATE TABLE words (word text PRIMARY KEY);
INSERT INTO words SELECT translate(md5(n::text), 'ace', 'ACE') FROM generate_series(1, 5000) n;
CREATE TABLE ticks (id serial PRIMARY KEY, server text DEFAULT current_setting('cluster_name'));
SELECT cron.schedule('tick', '1 seconds', 'INSERT INTO ticks DEFAULT VALUES');
"""
PROXY = f"host=127.0.0.1 port=5000 user=app password={PASSWORDS['app']} dbname=shop sslmode=require"
FEED = "/tmp/feed"  # noqa: S108  # on a lab host
FOUND_BY_INDEX = """
SET enable_seqscan = off;
SELECT count(*) FROM generate_series(1, 5000) n
 WHERE (SELECT true FROM words WHERE word = translate(md5(n::text), 'ace', 'ACE'))
"""
AMCHECK = (
    "SELECT count(bt_index_parent_check(indexrelid, true)) FROM pg_index WHERE indrelid = 'words'::regclass"
)
SOON_S = 300


def through_the_proxy(cluster: Cluster, statement: str) -> str:
    return cluster.lab.execute(cluster.app, "psql", "-XAtqc", statement, PROXY).strip()


def declare(operator: Operator, variables: dict) -> None:
    file = Path(operator.cluster.inventory) / "group_vars/all/cluster.yml"
    file.write_text(yaml.safe_dump(yaml.safe_load(file.read_text()) | variables))


def build_the_source(operator: Operator) -> Patroni:
    cluster = operator.cluster
    patroni_source.launch(cluster, debian=13)
    for host in HOSTS:
        cluster.lab.execute(host, "sh", "-ec", OTHER_ORDER, timeout_s=600)
    source = patroni_source.start(cluster, operator.place / "source-ca.crt", PARAMETERS)

    leader = source.healthy_leader()
    source.query(leader, "ALTER ROLE app REPLICATION")
    source.query(leader, "CREATE DATABASE shop OWNER app LOCALE 'en_US.UTF-8' TEMPLATE template0")
    cluster.lab.execute(leader, "psql", "-Xqc", SHOP, f"host=127.0.0.1 port={PORT} user=postgres dbname=shop")
    feed = "{type: logical, database: shop, plugin: test_decoding}"
    patroni_source.run(source, f"patronictl edit-config --force --set 'slots.feed={feed}'")
    # Patroni restarts the standby to copy the slot, and ignores a change of pg_hba meanwhile.
    wait_for("the slot", lambda: all(has_the_slot(source, host) for host in HOSTS), SOON_S, every_s=2)
    return source


def has_the_slot(source: Patroni, host: str) -> bool:
    query = "SELECT confirmed_flush_lsn > '0/0' FROM pg_replication_slots WHERE slot_name = 'feed'"
    local = f"host=127.0.0.1 port={PORT} user=postgres"
    return source.cluster.lab.execute(host, "psql", "-XAtqc", query, local, check=False).strip() == "t"


def start_the_proxy(source: Patroni) -> None:
    cluster = source.cluster
    config = guides_proxy(list(source.addresses.values()), cluster.nodes(), PORT, API_PORT)
    put = f"printf %s {shlex.quote(config)} >/etc/haproxy/haproxy.cfg && systemctl restart haproxy"
    cluster.lab.execute(
        cluster.app, "sh", "-ec", f"apt-get -q update; {INSTALL} haproxy; {put}", timeout_s=600
    )


def start_the_consumer(cluster: Cluster) -> None:
    consumer = ("pg_recvlogical", "--start", "--slot=feed", f"--file={FEED}", "--fsync-interval=1", "-s1")
    cluster.lab.execute(
        cluster.app, "systemd-run", "--property=Restart=always", *consumer, f"--dbname={PROXY}"
    )


def consumed(cluster: Cluster, table: str) -> set[int]:
    changes = cluster.lab.execute(
        cluster.app, "grep", "-a", f"table public.{table}: INSERT", FEED, check=False
    )
    return {int(number) for number in re.findall(r"INSERT: id\[\w+\]:(\d+)", changes)}


def take_over_the_configuration(operator: Operator, source: Patroni) -> None:
    checked = check(operator, source)
    follow_the_hints(operator, source, checked["findings"])
    roles = [{"name": "app", "password_file": "app", "attributes": "REPLICATION"}]
    declare(operator, checked["inventory"] | {"postgresql_roles": roles})
    operator.run("apply")  # installs pg_cron


def switch(operator: Operator, source: Patroni) -> dict:
    refusal = operator.migrate("switch", "--yes", must=False)
    patroni_source.run(source, refusal["hint"].splitlines()[-1])
    wait_for(
        "Patroni to apply that", lambda: operator.migrate("switch", must=False)["ok"], SOON_S, every_s=10
    )

    switching = operator.start("migrate", "switch", "--yes", "--json")
    before = list(takewhile(lambda line: "Before Patroni 4.1" not in line, switching.stderr))
    print(*before)
    assert any("first backup" in line for line in before), operator.output(switching)
    leader = source.healthy_leader()
    for command in switching.stderr:
        as_postgres = ("runuser", "-u", "postgres", "--", "sh", "-c", command)
        print(command, source.cluster.lab.execute(leader, *as_postgres, timeout_s=SOON_S), flush=True)
        if "patronictl resume" in command:
            break
    return json.loads(operator.output(switching))


def test_no_commit_is_lost_the_job_runs_the_consumer_misses_nothing_and_amcheck_passes(
    tmp_path: Path,
) -> None:
    with fresh_lab(LAB) as lab:
        cluster = Cluster(lab, inventory=inventory_of("primacy", tmp_path))
        operator = Operator(cluster, tmp_path)
        declare(operator, INVENTORY | {"postgresql_wal_level": "replica"})
        operator.run("apply")
        source = build_the_source(operator)
        start_the_proxy(source)
        start_the_consumer(cluster)
        take_over_the_configuration(operator, source)
        operator.run("migrate", "start", *operator.from_source(source))
        assert operator.migrate("status", "--wait")["phase"] == "replicating"

        # An immediate shutdown of the source would lose some of these commits.
        hasty = f"{PROXY} options=-csynchronous_commit=off"
        with Recorder(lab, cluster.app, {}, every_s=0.1, connect_s=CONNECT_S, conninfo=hasty) as recorder:
            began = time.time()
            answer = switch(operator, source)
            switched = time.time()
            wait_for("writes", lambda: recorder.acked_since(switched), SOON_S)
        acks = recorder.acks()
        print(
            f"{len(acks)} commits, longest gap {longest_gap(acks, 'writer', began, switched).seconds:.1f} s"
        )

        rows = set(map(int, through_the_proxy(cluster, "SELECT id FROM rehearsal").split()))
        assert (lost(acks, rows), overlapping(acks), answer["notes"]) == ([], [], [])
        assert through_the_proxy(cluster, "SHOW cluster_name") == answer["primary"]
        assert through_the_proxy(cluster, "SHOW log_statement") == "ddl"

        since = "SELECT id FROM ticks WHERE server LIKE 'db%'"
        wait_for("the job to run here", lambda: len(through_the_proxy(cluster, since).split()) > 1, SOON_S)
        first = min(consumed(cluster, "ticks"))
        ticks = {
            int(n) for n in through_the_proxy(cluster, "SELECT id FROM ticks").split() if int(n) >= first
        }
        wait_for("the consumer", lambda: consumed(cluster, "ticks") >= ticks, SOON_S, every_s=2)
        assert consumed(cluster, "rehearsal") == rows

        assert source.query(HOSTS[0], "SELECT pg_is_in_recovery()") == "t"
        assert through_the_proxy(cluster, "SELECT 'B' > 'a'") == "t", (
            "the source had these the other way round"
        )
        assert through_the_proxy(cluster, FOUND_BY_INDEX) == "5000"
        assert cluster.query(answer["primary"], AMCHECK, "shop") == "1"
        wait_for("the first backup", lambda: operator.migrate("finish", must=False)["ok"], 900, every_s=15)
