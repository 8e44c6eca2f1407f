"""The Grafana dashboards: the cluster, PostgreSQL, and the hosts with their poolers.

They use only the default collectors of the exporters.
"""

from __future__ import annotations

from manual.grafana import Json, dashboard, graph, stat, table, timeline

CLUSTER = 'cluster="$cluster"'
NODES = f'{CLUSTER}, node=~"$node"'
DATABASES = f'{NODES}, datname!~"|template[01]"'
EPOCH = f"max(primacy_epoch{{{CLUSTER}}} > 0)"
TAKEOVERS = f"{EPOCH} > max(primacy_epoch{{{CLUSTER}}} offset $__interval > 0)"
FIRING = f'ALERTS{{{CLUSTER}, alertname=~"Primacy.+", alertstate="firing"}}'
SERVING = f"primacy_serving{{{CLUSTER}}} == 1"
STANDBY_LEADER = (
    f'primacy_lease_held{{{CLUSTER}}} == 1 and on (node) primacy_partner_info{{{CLUSTER}, state="standby"}}'
)
HEAD = f"({SERVING} or on (node) ({STANDBY_LEADER}))"


def files() -> dict[str, str]:
    return {"cluster.json": _cluster(), "postgresql.json": _postgresql(), "hosts.json": _hosts()}


def _gauge(metric: str, by: str = "node", labels: str = NODES) -> str:
    return f"max by ({by}) ({metric}{{{labels}}})"


def _rate(metric: str, by: str = "node", labels: str = NODES) -> str:
    return f"sum by ({by}) (rate({metric}{{{labels}}}[$__rate_interval]))"


def _cluster() -> str:
    up = _gauge("up", labels=f'{NODES}, job="primacy"')
    serving, streaming = _gauge("primacy_serving"), _gauge("primacy_postgres_streaming")
    state = f"3 * ({serving} == 1) or 2 * ({streaming} == 1) or {up}"
    states = {0: ("unreachable", "red"), 1: ("not streaming", "orange")}
    states |= {2: ("standby", "blue"), 3: ("primary", "green")}
    members = {"node": "Node", "az": "Zone", "role": "Role", "version": "Agent"}
    info = _gauge("primacy_node_info", "node, az, version")
    roles = {"primary": f"{serving} == 1", "standby": f"{streaming} == 1", "not streaming": up}
    topology = " or on (node) ".join(
        f'label_replace({info} and on (node) {holds}, "role", "{role}", "", "")'
        for role, holds in roles.items()
    )
    alerts = {"severity": "Severity", "name": "Alert", "node": "Node"}
    received = "primacy_postgres_received_bytes"
    behind = f"scalar(max({received}{{{CLUSTER}}} and on (node) {HEAD})) - {_gauge(received)}"
    return dashboard(
        "cluster",
        "Cluster",
        "primacy",
        TAKEOVERS,
        _summary(),
        (
            table("Nodes", topology, members, "No agent answers"),
            table("Firing alerts", f"count by ({', '.join(alerts)}) ({FIRING})", alerts, "None"),
        ),
        (timeline("Roles and failovers", state, "{{node}}", states),),
        (
            graph("Replay lag", "s", _gauge("primacy_postgres_replay_lag_seconds")),
            graph("WAL not yet received (between scrapes)", "bytes", f"clamp_min({behind}, 0)"),
            graph("Longest wait of a commit for standbys", "s", _gauge("primacy_commit_wait_seconds")),
        ),
        (
            graph("Lag of the standby cluster, if there is one", "s", _gauge("primacy_partner_lag_seconds")),
            graph(
                "WAL that the standby cluster has not replayed", "bytes", _gauge("primacy_partner_lag_bytes")
            ),
        ),
        _backups(),
        (
            graph("Wait of WAL for archiving", "s", _gauge("primacy_archive_waits_seconds")),
            graph(
                "Free space on the data volume",
                "bytes",
                _gauge("primacy_volume_free_bytes", labels=f'{NODES}, volume="data"'),
            ),
            graph("Lease used at renewal, on average", "percentunit", _mean("primacy_renewal_used_share")),
        ),
    )


def _summary() -> list[Json]:
    expiry = f"min(primacy_certificate_expiry_timestamp_seconds{{{CLUSTER}}}) - time()"
    good, paused = ((None, "red"), (1, "green")), {0: ("automatic", "green"), 1: ("paused", "red")}
    return [
        stat(
            "Primary or standby leader", f"max by (node) {HEAD}", named="{{node}}", colors=good, absent="none"
        ),
        stat("Streaming standbys", f"sum(primacy_postgres_streaming{{{CLUSTER}}})", colors=good),
        stat("Alerts", f"count({FIRING}) or vector(0)", colors=((None, "green"), (1, "red"))),
        stat("Failover", f"max(primacy_paused{{{CLUSTER}}})", states=paused),
        stat("Takeovers in this time range", f"{EPOCH} - min_over_time({EPOCH}[$__range:])"),
        stat("First certificate expires in", expiry, "s"),
    ]


def _backups() -> list[Json]:
    def age(title: str, kind: str) -> Json:
        ended = f"max(primacy_backup_{kind}_timestamp_seconds{{{CLUSTER}}} > 0)"
        return stat(f"Since the last {title}", f"time() - {ended}", "s", absent="none")

    gap = {0: ("no gap", "green"), 1: ("gap", "red")}
    return [
        age("backup", "last"),
        age("verification", "verify"),
        age("restore test", "proof"),
        stat("WAL archive", f"max(primacy_backup_gap{{{CLUSTER}}})", states=gap),
    ]


def _mean(histogram: str) -> str:
    return f"{_rate(f'{histogram}_sum')} / ({_rate(f'{histogram}_count')} > 0)"


def _postgresql() -> str:
    def counted(name: str, by: str = "datname") -> str:
        """Return a rate. By database, the work of monitor and exporter in `postgres` stands apart."""
        return _rate(f"pg_stat_database_{name}", by, DATABASES)

    load = f"sum by (wait_event_type) (avg_over_time(primacy_active_sessions{{{NODES}}}[$__rate_interval]))"
    used = f"{_gauge('primacy_postgres_connections')} / {_gauge('primacy_postgres_max_connections')}"
    hit, read = counted("blks_hit", "node"), counted("blks_read", "node")
    written = " + ".join(counted(f"tup_{verb}") for verb in ("inserted", "updated", "deleted"))
    rows = {"{{datname}} written": written, "{{datname}} fetched": counted("tup_fetched")}
    ended = {f"{{{{datname}}}} {how}": counted(f"xact_{how}") for how in ("commit", "rollback")}
    sessions = f"sum by (state) (pg_stat_activity_count{{{DATABASES}}})"
    wal = f"deriv(primacy_postgres_received_bytes{{{NODES}}}[$__rate_interval])"
    return dashboard(
        "postgresql",
        "PostgreSQL",
        "primacy",
        TAKEOVERS,
        (graph("Active sessions by wait", "short", {"{{wait_event_type}}": load}, stacked=True),),
        (
            graph("Transactions", "ops", ended),
            graph("Rows", "rowsps", rows),
            graph("WAL written or received", "Bps", f"max by (node) ({wal})"),
        ),
        (
            graph("Sessions by state", "short", {"{{state}}": sessions}, stacked=True),
            graph("Share of max_connections in use", "percentunit", used),
            graph("Failed logins per minute", "short", f"60 * {_rate('primacy_failed_logins_total')}"),
        ),
        (
            graph("Longest wait for a lock", "s", _gauge("primacy_lock_wait_longest_seconds")),
            graph("Longest transaction", "s", _gauge("pg_stat_activity_max_tx_duration", labels=DATABASES)),
            graph("Deadlocks per minute", "short", f"60 * {counted('deadlocks', 'node')}"),
        ),
        (
            graph("Buffer cache hit ratio", "percentunit", f"{hit} / ({hit} + {read} > 0)"),
            graph("Temporary files written", "Bps", counted("temp_bytes", "node")),
            graph(
                "Database size",
                "bytes",
                {"{{datname}}": _gauge("pg_database_size_bytes", "datname", DATABASES)},
            ),
        ),
        (
            graph("Transaction ID age", "short", _gauge("primacy_postgres_xid_age")),
            graph(
                "WAL retained by slots",
                "bytes",
                {"{{slot}} on {{node}}": _gauge("primacy_slot_retained_bytes", "node, slot")},
            ),
            graph("Settings that await a restart", "short", _gauge("primacy_postgres_pending_restart")),
        ),
    )


def _hosts() -> str:
    def both(first: str, second: str, metric: str, labels: str = NODES) -> dict[str, str]:
        return {f"{{{{node}}}} {way}": _rate(metric.format(way), labels=labels) for way in (first, second)}

    def cpu(mode: str) -> str:
        return f'avg by (node) (rate(node_cpu_seconds_total{{{NODES}, mode="{mode}"}}[$__rate_interval]))'

    memory = f"1 - {_gauge('node_memory_MemAvailable_bytes')} / {_gauge('node_memory_MemTotal_bytes')}"
    disks = f'{NODES}, fstype!~"tmpfs|vfat"'
    free, size = (
        _gauge(f"node_filesystem_{what}_bytes", "node, mountpoint", disks) for what in ("avail", "size")
    )
    answers = {0: ("down", "red"), 1: ("up", "green")}
    expiry = f"{_gauge('primacy_pool_certificate_expiry_timestamp_seconds')} - time()"
    return dashboard(
        "hosts",
        "Hosts and poolers",
        "primacy|node",
        TAKEOVERS,
        (timeline("Scrapes", _gauge("up", "node, job"), "{{node}} {{job}}", answers),),
        (
            graph("CPU in use", "percentunit", f"1 - {cpu('idle')}"),
            graph("CPU stolen", "percentunit", cpu("steal")),
            graph("Memory in use", "percentunit", memory),
        ),
        (
            graph("Disk space in use", "percentunit", {"{{node}} {{mountpoint}}": f"1 - {free} / {size}"}),
            graph("Disk throughput", "Bps", both("read", "written", "node_disk_{}_bytes_total")),
            graph("Disk operations", "iops", both("reads", "writes", "node_disk_{}_completed_total")),
        ),
        (
            graph(
                "Network",
                "Bps",
                both("receive", "transmit", "node_network_{}_bytes_total", f'{NODES}, device!="lo"'),
            ),
            graph("Clients waiting for the pooler", "short", _gauge("primacy_pool_clients_waiting")),
            graph("Pooler's certificate expires in", "s", expiry),
        ),
    )
