"""Finds out which steps of maintenance are due, and what forbids them."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from primacy.cli.cluster.choose import STATUS_TIMEOUT_S, require_primary, status_on
from primacy.cli.cluster.connection import Cluster, Host
from primacy.cli.cluster.remote import Json
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import note
from primacy.node.maintenance import Record
from primacy.node.monitor.alerts.migration import ENABLED as MIGRATION
from primacy_base.common.cluster_status import ClusterStatus, pair_state
from primacy_base.common.units import duration
from primacy_base.common.window import DAY_S, window_text
from primacy_base.hosts import healthy
from primacy_base.hosts.update import minor, pending
from primacy_base.hosts.update.host import UNFINISHED

UPDATES = "updates"
CERTIFICATES = "certificates"
VERIFY = "verify"
RESTORE_TEST = "restore test"
# A day less than four weeks and one week, because the last one ended some time after its window opened.
VERIFY_AFTER_S = 27 * DAY_S
RESTORE_TEST_AFTER_S = 6 * DAY_S
RENEW_DAYS = 90  # the default of cluster_secrets_renew_days
CHECK_S = 2.0 * pending.APT_S
SEE_STATUS = "See `primacy status`."
INTERRUPTED = "an update was interrupted"
POOLER_METRICS = "/run/primacy-pool-watch/pool.prom"
_POOLER_EXPIRY = re.compile(r"^primacy_pool_certificate_expiry_timestamp_seconds (\d+)$", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Facts:
    status: ClusterStatus  # of the primary or the standby leader
    backups: Json  # its monitor's answer to /backups
    updates: Mapping[str, str]  # what is pending, by host; empty for a host that is up to date
    renew_days: float = RENEW_DAYS
    poolers_expire_at: tuple[float, ...] = ()  # their certificates
    verifies_checksums: bool = False  # so `failoverctl verify` is of use without a standby


def gather(cluster: Cluster, refresh: bool) -> Facts:
    """Ask the hosts. With `refresh` they check for updates now; otherwise their last check counts."""
    primary = require_primary(cluster, SEE_STATUS, STATUS_TIMEOUT_S)
    hosts = [host for host in cluster.hosts if not (host.is_off or host.is_avoided or host.is_replica)]
    answers = cluster.on_each(hosts, lambda host: _pending(cluster, host, refresh))
    # A host that does not answer is left to update.yml, which knows whether to skip it.
    updates = {host.name: "no answer" if isinstance(one, Failure) else one for host, one in answers}
    _note_other_window(cluster, primary)
    renew_days = float(cluster.setting("cluster_secrets_renew_days") or RENEW_DAYS)
    poolers = tuple(_pooler_expiries(cluster, hosts))
    return Facts(
        status_on(cluster, primary),
        cluster.monitor(primary, "/backups"),
        updates,
        renew_days,
        poolers,
        _verifies_checksums(cluster, primary),
    )


def _verifies_checksums(cluster: Cluster, primary: Host) -> bool:
    """Releases whose verification only compares standbys do not report data_checksums."""
    try:
        facts = cluster.monitor(primary, "/database")["nodes"].get(primary.name) or {}
    except Failure:
        return False
    return bool((facts.get("postgres") or {}).get("data_checksums"))


def _pooler_expiries(cluster: Cluster, hosts: list[Host]) -> Iterator[float]:
    for _, metrics in cluster.on_each(hosts, lambda host: cluster.run(host, ["cat", POOLER_METRICS])):
        if not isinstance(metrics, Failure):
            yield from map(float, _POOLER_EXPIRY.findall(metrics.stdout))


def _note_other_window(cluster: Cluster, node: Host) -> None:
    try:
        installed = cluster.monitor(node, "/maintenance").get("window", "")
    except Failure:
        installed = ""
    if installed != window_text(cluster.setting("primacy_maintenance_window")).strip():
        note("the nodes, which send the events and the alert, lack this window; run `primacy apply`")


def _pending(cluster: Cluster, host: Host, refresh: bool) -> str:
    if cluster.run(host, ["test", "-e", str(UNFINISHED)]).ok:
        return INTERRUPTED
    if refresh and not cluster.run(host, ["systemctl", "start", "primacy-updates.service"], CHECK_S).ok:
        return "the check for updates failed"
    try:
        report = json.loads(cluster.run(host, ["cat", str(pending.DIRECTORY / pending.REPORT)]).stdout)
    except ValueError:
        return "not checked yet"
    counts = {"packages": len(report["packages"]), "services to restart": len(report["restart"])}
    found = [*minor.among(report["packages"]), *(f"{what}: {n}" for what, n in counts.items() if n)]
    return ", ".join([*found, "reboot"] if report["reboot"] else found)


def steps(facts: Facts, record: Record, now: float) -> dict[str, str]:
    """Return the steps that are due, in their order, each with its reason. Pure."""
    members = facts.status["members"]
    tested = facts.backups.get("restore_test") or {}
    is_standby_cluster = pair_state(facts.status) == "standby"
    has_standby = is_standby_cluster or sum(not member.get("replica") for member in members) > 1
    has_backup = facts.backups["enabled"] and facts.backups["last"] and not is_standby_cluster
    test_age = "the last one failed" if tested.get("failed") else _age(tested.get("ended"), now)
    is_test_due = tested.get("failed") or now - tested.get("ended", 0) > RESTORE_TEST_AFTER_S
    found = {
        UPDATES: "; ".join(_of_hosts(facts)),
        CERTIFICATES: _expiring(facts, now),
        VERIFY: _age(record.verified_at, now)
        if (has_standby or facts.verifies_checksums) and now - record.verified_at > VERIFY_AFTER_S
        else "",
        RESTORE_TEST: test_age if has_backup and is_test_due else "",
    }
    # The hosts do not show what these playbooks do last, such as updating the extensions.
    for step in {UPDATES, CERTIFICATES}.intersection(record.left):
        found[step] = found[step] or "left by the last run"
    return {step: why for step, why in found.items() if why}


def _of_hosts(facts: Facts) -> Iterator[str]:
    yield from (f"{host} ({what})" for host, what in sorted(facts.updates.items()) if what)
    for member in facts.status["members"]:
        if settings := member.get("pending_restart"):
            yield f"{member['name']} (restart for {', '.join(settings)})"


def _expiring(facts: Facts, now: float) -> str:
    """Replacing the authority needs the clients' cooperation, so it is never due."""
    ends = (member.get("certificates_expire_at") or {} for member in facts.status["members"])
    of_nodes = (at for one in ends for kind, at in one.items() if kind != "authority")
    first = min((*of_nodes, *facts.poolers_expire_at), default=None)
    if first is None or first - now >= facts.renew_days * DAY_S:
        return ""
    return f"the first expires in {duration(first - now)}"


def _age(at: float | None, now: float) -> str:
    return f"the last one was {duration(now - at)} ago" if at else "there was none yet"


def obstacles(cluster: Cluster, may_be_unhealthy: bool) -> list[str]:
    """Return what forbids a step now."""
    primary = require_primary(cluster, SEE_STATUS, STATUS_TIMEOUT_S)
    status = status_on(cluster, primary)
    found = [] if may_be_unhealthy else list(healthy.problems(status, None, routed=True))
    if status["paused"]:
        found.append("failover is paused")
    has_two_generations = any(host.group in ("db_next", "db_previous") for host in cluster.hosts)
    if has_two_generations or cluster.run(primary, ["test", "-L", str(MIGRATION)]).ok:
        found.append("a migration has not ended")
    return found
