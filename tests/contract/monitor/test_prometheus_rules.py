"""Prometheus's rules fire when they should and not otherwise, as judged by promtool.

Method: each case is a healthy cluster of its own with a few series replaced. All are evaluated together, as
one Prometheus would, and each states every alert that its cluster ever raises.
"""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import pytest
import yaml

from primacy.node.monitor.alerts.table import ALERTS
from tests.unit.test_manual import ROOT, anchors

FILE = ROOT / "roles/prometheus/files/rules.yml"
RULES = [rule for group in yaml.safe_load(FILE.read_text())["groups"] for rule in group["rules"]]
SCRAPES, END = 33, "8m"  # one every 15 s
NODES = ("db1", "db2", "db3")
FREE, SIZE = (f'node_filesystem_{what}_bytes mountpoint="/"' for what in ("avail", "size"))
WAITING, EXPIRY = "primacy_pool_clients_waiting", "primacy_pool_certificate_expiry_timestamp_seconds"
SECURITY, LISTS = (f"primacy_updates_{what}_timestamp_seconds" for what in ("security_since", "lists"))
DAY_S = 86400

# By "NODE JOB METRIC [LABEL]". A series keeps its last value; None is a scrape without it.
Series = Mapping[str, Sequence[float | None]]


def healthy() -> Series:
    series = {f"pool1 node {WAITING}": [0], f"pool1 node {EXPIRY}": [90 * DAY_S]}
    for host in (*NODES, "nat1", "pool1"):
        series |= {f"{host} node up": [1], f"{host} node {FREE}": [50], f"{host} node {SIZE}": [100]}
    for node in NODES:
        primary = int(node == "db1")
        series |= {f"{node} {name}": [1] for name in ("primacy up", "postgres up", "postgres pg_up")}
        series |= {f"{node} primacy primacy_{name}": [primary] for name in ("serving", "postgres_primary")}
        series |= {f"{node} primacy primacy_postgres_{n}": [1 - primary] for n in ("standby", "streaming")}
        series |= {f'{node} primacy primacy_alert name="long-lock"': [0]}
    return series


def down(*targets: str, scrapes: int = SCRAPES) -> Series:
    """Fail the scrapes of these hosts or "NODE JOB"s, from the third on."""
    return {
        key: [values[0]] * 2 + [0 if key.endswith(" up") else None] * scrapes + [values[0]]
        for key, values in healthy().items()
        if key.startswith(tuple(f"{target} " for target in targets))
    }


def replica(*up: int) -> Series:
    """Add a replica, with the results of its jobs' scrapes."""
    jobs = zip(("primacy", "node", "postgres"), up, strict=True)
    return {f'read1 {job} up replica="true"': [value] for job, value in jobs}


def without(*parts: str) -> Series:
    return {key: [None] for key in healthy() if any(part in key for part in parts)}


@dataclass(frozen=True)
class Case:
    """A test of one rule: a firing test if it expects that rule's alert, otherwise a quiet test."""

    rule: str
    title: str
    series: Series
    firing: Sequence[str] = ()  # at the end, each as "NAME [NODE [JOB]]", where NODE may be empty
    resolved: Sequence[str] = ()
    bare: bool = False  # without the rest of the healthy cluster, which saves time

    @property
    def fires(self) -> bool:
        return any(alert.split()[0] == self.rule for alert in (*self.firing, *self.resolved))


def fires(alert: str, title: str, series: Series, *others: str) -> Case:
    return Case(alert.split(maxsplit=1)[0], title, series, (alert, *others))


def of_the_monitor() -> Iterator[Case]:
    for name, alert in ALERTS.items():
        db1, db2, db3 = (f'{node} primacy primacy_alert name="{name}"' for node in NODES)
        raised = [name] if alert.shared else [f"{name} db2", f"{name} db3"]
        yield Case(name, "two monitors raise it", {db1: [0], db2: [0, 1], db3: [0, 0, 1]}, raised, bare=True)
        yield Case(name, "no monitor raises it", {db1: [0], db2: [0]}, bare=True)


LOCK = 'db2 primacy primacy_alert name="long-lock"'
PAUSED = 'db2 primacy primacy_alert name="failover-paused"'
NO_STREAMING: Series = {f"{node} primacy primacy_postgres_streaming": [1, 0] for node in ("db2", "db3")}
LEADS = {"db1 primacy primacy_lease_held": [1], 'db1 primacy primacy_partner_info state="standby"': [1]}
REPLICA_METRICS = {f"read1 node {FREE}": [50], "read1 postgres pg_up": [1]}
CASES = (
    *of_the_monitor(),
    Case("long-lock", "it clears", {LOCK: [1] * (SCRAPES - 1) + [0]}, resolved=["long-lock db2"]),
    fires("long-lock db2", "its monitor restarts", {LOCK: [1] * (SCRAPES - 2) + [None]}),
    Case("failover-paused", "its monitor is gone", {PAUSED: [1] * 30 + [None]}, resolved=["failover-paused"]),
    fires("all-nodes-unreachable", "power is lost", down(*NODES), *(f"host-unreachable {n}" for n in NODES)),
    Case("all-nodes-unreachable", "the monitors restart", down(*(f"{n} primacy" for n in NODES), scrapes=2)),
    fires("no-primary-seen", "no node takes over", {**down("db1"), **NO_STREAMING}, "host-unreachable db1"),
    fires("no-primary-seen", "no agent runs", without("primacy_serving", "primacy_postgres")),
    Case("no-primary-seen", "the primary serves alone", NO_STREAMING),
    Case(
        "no-primary-seen",
        "a standby leader has lost its writer",
        {**without("primacy_serving"), **NO_STREAMING, **LEADS},
    ),
    Case("no-primary-seen", "its monitor is down", down("db1 primacy"), ["monitor-unreachable db1"]),
    Case(
        "no-primary-seen",
        "a failover takes 30 s",
        {
            **NO_STREAMING,
            "db1 primacy primacy_serving": [1, 0],
            "db2 primacy primacy_serving": [0, 0, 0, 1],
        },
    ),
    fires("two-primaries-seen", "two nodes serve", {"db2 primacy primacy_serving": [0, 1]}),
    Case(
        "two-primaries-seen",
        "a switchover falls between two scrapes",
        {"db1 primacy primacy_serving": [1, 1, 1, 0], "db2 primacy primacy_serving": [0, 1]},
    ),
    Case("no-targets", "all is well", {}),
    fires("host-unreachable nat1", "a NAT instance is off", down("nat1")),
    fires("host-unreachable db3", "a standby is off", down("db3")),
    Case("host-unreachable", "a replica is off", replica(0, 0, 0)),
    fires("monitor-unreachable read1", "on a replica that runs", replica(0, 1, 1) | REPLICA_METRICS),
    Case("host-unreachable", "a standby reboots", down("db3", scrapes=3)),
    Case(
        "host-unreachable",
        "the hosts are not ours",
        {**down("nat1", "db2 node"), f"pool1 node {FREE}": [1], **without(" primacy ", "db3 node node_")},
    ),
    fires("monitor-unreachable db3", "it is stopped", down("db3 primacy")),
    Case("monitor-unreachable", "it restarts", down("db3 primacy", scrapes=3)),
    fires(
        "exporter-unreachable db1 postgres",
        "both kinds are stopped",
        down("db1 postgres", "db2 node"),
        "exporter-unreachable db2 node",
    ),
    Case("exporter-unreachable", "it restarts", down("db1 postgres", scrapes=3)),
    fires(
        "exporter-cannot-query db1",
        "its login is refused",
        {"db1 postgres pg_up": [0], "db2 postgres pg_up": [0]},
        "exporter-cannot-query db2",
    ),
    Case(
        "exporter-cannot-query",
        "a standby is being cloned",
        {"db3 postgres pg_up": [0], "db3 primacy primacy_postgres_standby": [0]},
    ),
    fires(
        "metrics-missing db1 primacy",
        "each job lacks its own",
        without("db1 primacy primacy_alert", "db2 postgres pg_up", "nat1 node node_filesystem"),
        "metrics-missing db2 postgres",
        "metrics-missing nat1 node",
    ),
    Case("exporter-cannot-query", "it fails for 2 minutes", {"db1 postgres pg_up": [0] * 8 + [1]}),
    Case("metrics-missing", "they return after 2 minutes", {f"nat1 node {FREE}": [None] * 8 + [50]}),
    Case("metrics-missing", "only the monitors are scraped", without(" node ", " postgres ")),
    fires("host-disk-space-low nat1", "9 percent are free", {f"nat1 node {FREE}": [9]}),
    Case("host-disk-space-low", "11 percent are free", {f"nat1 node {FREE}": [11]}),
    Case("host-disk-space-low", "a temporary file comes and goes", {f"nat1 node {FREE}": [50, 9, 9, 50]}),
    Case("host-disk-space-low", "the host has a monitor", {f"db1 node {FREE}": [9]}),
    # promtool's clock starts at 0, so earlier times are negative.
    fires("host-security-updates-overdue nat1", "for 8 days", {f"nat1 node {SECURITY}": [-8 * DAY_S]}),
    Case("host-security-updates-overdue", "for 6 days", {f"nat1 node {SECURITY}": [-6 * DAY_S]}),
    Case(
        "host-security-updates-overdue", "the host has a monitor", {f"db1 primacy {SECURITY}": [-8 * DAY_S]}
    ),
    fires("host-package-lists-outdated nat1", "for 4 days", {f"nat1 node {LISTS}": [-4 * DAY_S]}),
    Case("host-package-lists-outdated", "for 2 days", {f"nat1 node {LISTS}": [-2 * DAY_S]}),
    fires("pool-host-clients-waiting pool1", "one waits", {f"pool1 node {WAITING}": [1]}),
    Case("pool-host-clients-waiting", "a burst passes", {f"pool1 node {WAITING}": [0, 9, 9, 0]}),
    Case("pool-host-clients-waiting", "the host has a monitor", {f"db1 primacy {WAITING}": [1]}),
    fires("pool-host-certificate-expiring pool1", "29 days are left", {f"pool1 node {EXPIRY}": [29 * DAY_S]}),
    Case("pool-host-certificate-expiring", "31 days are left", {f"pool1 node {EXPIRY}": [31 * DAY_S]}),
    Case("pool-host-certificate-expiring", "the host has a monitor", {f"db1 primacy {EXPIRY}": [DAY_S]}),
)
# This one needs a Prometheus of its own.
NO_TARGETS = Case(
    "no-targets", "only the exporters are scraped", without(" primacy "), ["no-targets  primacy"]
)


def inputs(case: Case) -> Iterator[dict[str, str]]:
    for key, values in (case.series if case.bare else {**healthy(), **case.series}).items():
        node, job, metric, *own = key.split()
        labels = (f'cluster="{cluster(case)}"', f'node="{node}"', f'job="{job}"', f'instance="{node}"', *own)
        padded = (*values, *[values[-1]] * SCRAPES)[:SCRAPES]
        text = " ".join("stale" if value is None else str(value) for value in padded)
        yield {"series": f"{metric}{{{','.join(labels)}}}", "values": text}


def cluster(case: Case) -> str:
    return f"{case.rule}: {case.title}"


def expectations(case: Case) -> Iterator[dict[str, object]]:
    firing = f'ALERTS{{alertstate="firing", cluster=~"{cluster(case)}|"}}'
    ever = f"max_over_time({firing}[{END}])"
    for query, alerts in ((firing, case.firing), (ever, (*case.firing, *case.resolved))):
        labels = (zip(("name", "node", "job"), alert.split(" "), strict=False) for alert in alerts)
        samples = ("{" + ",".join(f'{key}="{text}"' for key, text in pairs if text) + "}" for pairs in labels)
        yield {
            "expr": f"count by (name, node, job) ({query})",
            "eval_time": END,
            "exp_samples": [{"labels": sample, "value": 1} for sample in samples],
        }


def promtool(folder: Path, *groups: Sequence[Case]) -> subprocess.CompletedProcess[str]:
    tests = [
        {
            "interval": "15s",
            "input_series": [series for case in cases for series in inputs(case)],
            "promql_expr_test": [expected for case in cases for expected in expectations(case)],
        }
        for cases in groups
    ]
    file = folder / "tests.json"
    file.write_text(json.dumps({"rule_files": [str(FILE)], "evaluation_interval": "15s", "tests": tests}))
    return subprocess.run(("promtool", "test", "rules", file), capture_output=True, text=True)


@pytest.mark.needs("promtool")
def test_every_case_raises_exactly_its_alerts(tmp_path: Path) -> None:
    done = promtool(tmp_path, CASES, [NO_TARGETS])

    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.needs("promtool")
def test_an_unexpected_alert_fails_its_case(tmp_path: Path) -> None:
    brief = Case("long-lock", "it comes and goes", {LOCK: [0, 1, 0]})

    assert promtool(tmp_path, [replace(brief, resolved=["long-lock db2"])]).returncode == 0
    assert promtool(tmp_path, [brief]).returncode == 1


def test_every_rule_has_a_firing_test_and_a_quiet_test() -> None:
    tested = {(case.rule, case.fires) for case in (*CASES, NO_TARGETS)}

    assert tested == {(rule["labels"]["name"], firing) for rule in RULES for firing in (True, False)}
    assert len({rule["alert"] for rule in RULES}) == len(RULES)


def test_only_the_monitors_own_alerts_are_labelled_as_sent_by_them() -> None:
    assert [rule["labels"]["name"] for rule in RULES if rule["labels"]["source"] == "monitor"] == list(ALERTS)


def test_every_rule_has_a_severity_a_summary_and_a_section_of_the_runbook() -> None:
    for rule in RULES:
        page, anchor = rule["annotations"]["runbook"].split("#")

        assert rule["labels"]["severity"] in ("critical", "warning"), rule
        assert rule["annotations"]["summary"], rule
        assert anchor in anchors(ROOT / page), rule
