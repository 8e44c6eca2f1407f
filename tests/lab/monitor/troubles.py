"""Plants real troubles on a lab cluster. Each is a context manager that names the alert to expect."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from primacy.node.monitor.alerts.drills import WINDOW_FILE
from primacy.node.monitor.client import SOCKET
from primacy.node.monitor.config import DEFAULT_PATH
from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab.operator.command import primacy

Expected = tuple[str, str]  # the alert's name and node
PSQL = ("psql", "-h", "/run/postgresql", "-XAtq")
PYTHON = "/opt/failover-agent/current/venv/bin/python"
POOLER_CERTIFICATE = "/etc/primacy/pgpool/node.crt"
XID_AGE = "select max(age(datfrozenxid)) from pg_database"
_SET_THRESHOLDS = """
import json, pathlib, sys, yaml
path = pathlib.Path(sys.argv[1])
path.write_text(yaml.safe_dump(yaml.safe_load(path.read_text()) | {"thresholds": json.loads(sys.argv[2])}))
"""


def ask(cluster: Cluster, node: str, path: str) -> Any:
    """Return the JSON of a route of a node's monitor, waiting for the monitor if necessary."""
    return wait_for(f"{path} of {node}", lambda: cluster.lab.get(node, str(SOCKET), path), 120)


def set_thresholds(cluster: Cluster, node: str, thresholds: Mapping[str, object]) -> None:
    cluster.lab.execute(node, PYTHON, "-c", _SET_THRESHOLDS, str(DEFAULT_PATH), json.dumps(thresholds))
    _restart_monitor(cluster, node)


def _restart_monitor(cluster: Cluster, node: str) -> None:
    cluster.lab.execute(node, "systemctl", "restart", "failover-monitor", timeout_s=120)


def _sql(cluster: Cluster, node: str, *statements: str, database: str = "postgres") -> None:
    words = (word for statement in statements for word in ("-c", statement))
    cluster.as_superuser(node, *PSQL, "-v", "ON_ERROR_STOP=1", "-d", database, *words, timeout_s=120)


@contextmanager
def lowered_thresholds(cluster: Cluster, primary: str) -> Iterator[None]:
    """Lower the two that are out of a test's reach: a billion transactions, and 512 MiB of WAL."""
    age = int(cluster.query(primary, XID_AGE))
    set_thresholds(cluster, primary, {"transaction-id-age": age + 10_000, "slot-stale": "8MB"})
    try:
        yield
    finally:
        set_thresholds(cluster, primary, {})


@contextmanager
def old_transaction_ids(cluster: Cluster, primary: str) -> Iterator[Expected]:
    """Needs `lowered_thresholds`. The remedy is the real one: a vacuum of every database."""
    burn = "do $$ begin for i in 1..10001 loop perform txid_current(); rollback; end loop; end $$"
    _sql(cluster, primary, burn)
    try:
        yield "transaction-id-age", primary
    finally:
        _sql(cluster, primary, "alter database template0 allow_connections true")

        def vacuumed() -> bool:  # the standbys' feedback may hold it back for a moment
            cluster.as_superuser(primary, "vacuumdb", "-h", "/run/postgresql", "-qaF", timeout_s=120)
            return int(cluster.query(primary, XID_AGE)) < 10_000

        wait_for("every database to be frozen", vacuumed, 120, every_s=3)
        _sql(cluster, primary, "alter database template0 allow_connections false")


@contextmanager
def stale_slot(cluster: Cluster, primary: str) -> Iterator[Expected]:
    """Needs `lowered_thresholds`."""
    segment = ("select txid_current()", "select pg_switch_wal()")
    _sql(
        cluster, primary, "select pg_create_physical_replication_slot('forgotten', true)", *segment, *segment
    )
    try:
        yield "slot-stale", primary
    finally:
        _sql(cluster, primary, "select pg_drop_replication_slot('forgotten')")


@contextmanager
def lag(cluster: Cluster, standby: str) -> Iterator[Expected]:
    _sql(cluster, standby, "select pg_wal_replay_pause()")
    cluster.change("create table lagging (); drop table lagging")
    try:
        yield "replay-lag", standby
    finally:
        _sql(cluster, standby, "select pg_wal_replay_resume()")


@contextmanager
def replay_delay(cluster: Cluster, standby: str) -> Iterator[None]:
    """Make a standby a delayed one, with the lines that postgresql_replay_delay_min adds."""
    lines = {
        "/etc/primacy/postgresql/postgresql.conf": "recovery_min_apply_delay = '60min'",
        "/etc/failover-agent/agent.yml": "replay_delay_min: 60",
    }

    def edit(script: str) -> None:
        for path, line in lines.items():
            cluster.lab.execute(standby, "sed", "-i", script.format(line), path)
        cluster.lab.execute(standby, "systemctl", "restart", "failover-agent", timeout_s=120)
        _sql(cluster, standby, "select pg_reload_conf()")

    edit("$a {}")
    try:
        cluster.change("create table delayed (); drop table delayed")
        yield
    finally:
        edit("/^{}$/d")


@contextmanager
def long_lock(cluster: Cluster, primary: str) -> Iterator[Expected]:
    for _ in ("holder", "waiter"):
        run = ("systemd-run", "--quiet", "--collect", "--uid=postgres", "--setenv=PGAPPNAME=locker")
        cluster.lab.execute(primary, *run, *PSQL, "-c", "select pg_advisory_lock(32)", "-c", r"\! sleep 600")
    try:
        yield "long-lock", primary
    finally:
        lockers = "from pg_stat_activity where application_name = 'locker'"
        _sql(cluster, primary, f"select pg_terminate_backend(pid) {lockers}")


@contextmanager
def failed_logins(cluster: Cluster, primary: str) -> Iterator[Expected]:
    """Log in with a wrong password from the application host. The alert clears after five minutes."""
    login = "psql -w 'service=writer password=wrong connect_timeout=60' -c 'select 1'"
    cluster.lab.execute(
        "app1", "sh", "-c", f"for i in $(seq 12); do {login}; done", check=False, timeout_s=120
    )
    yield "failed-logins", primary


@contextmanager
def secrets_in_use(cluster: Cluster, primary: str, password: str) -> Iterator[None]:
    """Put PLANTED and `password` into a blocker, a waiter and a failed login. This raises no alert."""
    _sql(cluster, primary, "create role careless")
    run = ("systemd-run", "--quiet", "--collect", "--uid=postgres", "--setenv=PGAPPNAME=careless", *PSQL)
    for literal in ("'PLANTED1' /* PLANTED2 */", f"'{password}' -- PLANTED3"):
        change = f"BEGIN; ALTER ROLE careless PASSWORD {literal}\n; SELECT pg_sleep(600), E'PLANTED4'"
        cluster.lab.execute(primary, *run, "-c", change)
    login = "service=writer user=PLANTED5 password=PLANTED6 connect_timeout=60"
    cluster.lab.execute("app1", "psql", "-w", login, check=False, timeout_s=120)
    try:
        yield
    finally:
        careless = "from pg_stat_activity where application_name = 'careless'"
        _sql(cluster, primary, f"select pg_terminate_backend(pid) {careless}", "drop role careless")


@contextmanager
def expiring_certificate(cluster: Cluster, node: str) -> Iterator[Expected]:
    """Replace the pooler's certificate with one for the same key that expires in five days."""
    path, kept = POOLER_CERTIFICATE, "/root/pooler.crt"
    cluster.lab.execute(node, "cp", path, kept)
    key = path.removesuffix("crt") + "key"
    cluster.lab.execute(node, "openssl", "x509", "-in", kept, "-key", key, "-days", "5", "-out", path)
    try:
        yield "certificate-expiring", node
    finally:
        cluster.lab.execute(node, "cp", kept, path)


@contextmanager
def failed_backup(cluster: Cluster, primary: str) -> Iterator[Expected]:
    """Start the backup service, as its timer does, while S3 denies every request."""
    start = ("systemctl", "start", "failover-backup")
    cluster.lab.call("fault", "s3", "refuse", "on")
    try:
        cluster.lab.execute(primary, *start, check=False, timeout_s=120)
        yield "backup-failed", primary
    finally:
        cluster.lab.call("fault", "s3", "refuse", "off")
        cluster.lab.execute(primary, *start, timeout_s=300)


@contextmanager
def full_disk(cluster: Cluster, node: str) -> Iterator[Expected]:
    cluster.lab.fault("disk-fill", node)
    try:
        yield "disk-full", node
    finally:
        cluster.lab.fault("disk-empty", node)


@contextmanager
def _without_power(cluster: Cluster, host: str) -> Iterator[None]:
    cluster.lab.fault("crash", host)
    try:
        yield
    finally:
        cluster.lab.fault("start", host)


@contextmanager
def dead_nat_instance(cluster: Cluster) -> Iterator[Expected]:
    with _without_power(cluster, cluster.lab.running("nat")[-1]):
        yield "nat-instance-dead", ""


@contextmanager
def standby_gone(cluster: Cluster, standby: str) -> Iterator[Expected]:
    with _without_power(cluster, standby):
        yield "node-down", standby


@contextmanager
def no_primary(cluster: Cluster, primary: str) -> Iterator[Expected]:
    """Stop the primary's agent and PostgreSQL while failover is paused. Its monitor keeps running."""
    cluster.order(primary, "pause")
    cluster.lab.execute(primary, "systemctl", "stop", "failover-agent", "primacy-postgresql", timeout_s=120)
    try:
        yield "no-primary", ""
    finally:
        cluster.lab.execute(primary, "systemctl", "start", "failover-agent", timeout_s=120)
        cluster.order(primary, "resume")


@contextmanager
def missed_switchover(cluster: Cluster, primary: str) -> Iterator[Expected]:
    """Schedule a switchover while the primary's timer is stopped. It is given up after five minutes."""
    cluster.lab.execute(primary, "systemctl", "stop", "failover-schedule.timer")
    try:
        cluster.lab.execute(primary, "failoverctl", "switchover", "--at", "in 20 s", "--yes", timeout_s=120)
        yield "scheduled-switchover-failed", ""
    finally:
        cluster.lab.execute(primary, "failoverctl", "switchover", "--cancel", timeout_s=120)
        cluster.lab.execute(primary, "systemctl", "start", "failover-schedule.timer")


@contextmanager
def broken_webhook(cluster: Cluster, node: str) -> Iterator[Expected]:
    """Send the node's events to a server on its loopback that answers every POST with status 501."""
    path, kept = "/etc/failover-monitor/events.json", "/root/events.json"
    server = ("python3", "-m", "http.server", "-b", "127.0.0.1", "-d", "/nonexistent", "8089")
    cluster.lab.execute(node, "systemd-run", "--quiet", "--collect", "--unit=broken-webhook", *server)
    cluster.lab.execute(node, "cp", path, kept)
    events = json.dumps({"webhook_url": "http://127.0.0.1:8089/PLANTED"})
    cluster.lab.execute(node, "sh", "-c", 'echo "$1" >"$2"', "-", events, path)
    try:
        _restart_monitor(cluster, node)
        yield "events-not-delivered", node
    finally:
        cluster.lab.execute(node, "cp", kept, path)
        _restart_monitor(cluster, node)
        cluster.lab.execute(node, "systemctl", "stop", "broken-webhook")


@contextmanager
def overdue_drill(cluster: Cluster, node: str) -> Iterator[Expected]:
    """Backdate the file of primacy_drill_window. The remedy is the real one: a drill that passes."""
    cluster.lab.execute(node, "mkdir", "-p", str(WINDOW_FILE.parent))
    cluster.lab.execute(node, "touch", "-d", "16 days ago", str(WINDOW_FILE))
    _restart_monitor(cluster, node)  # it would look only every five minutes
    yield "drill-overdue", ""
    primacy(cluster, "drill", "switchover", "--yes", timeout_s=600)
    _restart_monitor(cluster, node)


def raised_since(cluster: Cluster, since: float) -> list[str]:
    """Return the journal line of every alert that any monitor has raised, however briefly."""
    journals = (cluster.journal(node, since, "failover-monitor") for node in cluster.nodes())
    return [line for text in journals for line in text.splitlines() if "event=alert-raised" in line]


def wait_until_nothing_is_pending(cluster: Cluster) -> None:
    """Wait until every monitor has checked again, and no condition is on its way to raising an alert."""
    began = time.monotonic()
    for node in cluster.nodes():

        def settled(node: str = node) -> bool:
            waited_s = time.monotonic() - began
            report = ask(cluster, node, "/alerts/report")
            return bool(report["age_s"] < waited_s and not report["pending"])

        wait_for(f"no pending alert on {node}", settled, 120, every_s=2)
