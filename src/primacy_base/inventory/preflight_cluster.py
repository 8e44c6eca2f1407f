"""The role preflight's rules for the nodes, fencing, pooling and backups.

Each takes `preflight__settings` of roles/preflight/vars/main.yml, and yields every problem.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from ..common import postgres_versions
from ..common.errors import Failure
from ..common.window import parse_weekly_window, parse_window, window_text
from .preflight import MAX_BUCKET_NAME_CHARS, account_copy_problem, backup_copy_problem, listed

Settings = Mapping[str, Any]
Problems = Iterator[Failure]

NODES_PORTS = (5432, 5433, 8009, 9999)
RESERVED_CONNECTIONS = 20  # PostgreSQL reserves 10 for superusers; agents, backups and operators need some
REPLAY_DELAY_MIN_MAX = 35791  # PostgreSQL counts the delay in milliseconds, up to 2147483647
FENCING_CHOICES = {
    "method": ("none", "stop-instance", "isolate"),
    "on_timeout": ("promote", "wait"),
    "undo": ("manual", "automatic"),
}
_BUCKET = re.compile(r"[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$")


def _number(value: Any) -> int:
    """Convert like Jinja's `int`, as the roles do."""
    try:
        return int(float(value))
    except (TypeError, ValueError, OverflowError):
        return 0


def basics(given: Settings) -> Problems:
    """playbooks/internal/check_values.yml checks every choice among words against the argument specs."""
    port = given["check_port"]
    if str(port) != "0" and (_number(port) not in range(1024, 65536) or _number(port) in NODES_PORTS):
        yield Failure(
            "CheckPortTaken",
            f"primacy_check_port is '{port}'; expected 0 (disabled) or a port from 1024 to 65535 other than"
            f" {listed(NODES_PORTS)}, which the nodes already use.",
            "use 8010.",
        )
    if given["node_count"] not in range(1, 17):
        yield Failure(
            "NodeCountOutOfRange",
            f"primacy_node_count is {given['node_count']}, expected 1 to 16.",
            "2 nodes survive the loss of one; 3 nodes still have a standby afterwards.",
        )
    if complaint := postgres_versions.complaint(given["version"]):
        yield Failure(
            "PostgresVersionMissing",
            f"postgresql_version is {given['version']}, {complaint}.",
            "remove postgresql_version to use 17, which Debian 13 has. For another version, also set"
            " `primacy_pgdg: true`, which adds PostgreSQL's own apt repository.",
        )


def _window_complaint(window: object, parse: Callable[[str], object]) -> str:
    try:
        if window:
            parse(str(window))
    except ValueError as error:
        return str(error)
    return ""


def windows(given: Settings) -> Problems:
    if complaint := _window_complaint(given["drill_window"], parse_weekly_window):
        yield Failure(
            "DrillWindowImpossible",
            f"primacy_drill_window: {complaint}.",
            'use a quoted UTC range such as "Sun 03:00-04:00", or remove the setting.',
        )
    if complaint := _window_complaint(window_text(given["maintenance_window"]), parse_weekly_window):
        yield Failure(
            "MaintenanceWindowImpossible",
            f"primacy_maintenance_window: {complaint}.",
            'use a quoted UTC range such as "Sun 03:00-05:00", or remove the setting.',
        )


def fencing(given: Settings) -> Problems:
    setting, zones, nodes = dict(given["fencing"]), list(given["zones"]), given["node_count"]
    chosen = {key: setting.get(key, choices[0]) for key, choices in FENCING_CHOICES.items()}
    timeout_s = setting.get("timeout_s", 60)
    if not (
        setting.keys() <= {*FENCING_CHOICES, "timeout_s"}
        and all(chosen[key] in choices for key, choices in FENCING_CHOICES.items())
        and isinstance(timeout_s, int | float)
        and timeout_s > 0
    ):
        yield Failure(
            "FencingMissing",
            f"primacy_fencing is {setting}; expected method none, stop-instance or isolate, on_timeout"
            " promote or wait, undo manual or automatic, and timeout_s in seconds.",
            "see docs/concepts/fencing.md. Without primacy_fencing no node is fenced, and the gate alone"
            " prevents a second writer.",
        )

    # A network ACL applies to a whole subnet. app1 is in the last zone, and NAT instances have their own.
    if chosen["method"] == "isolate" and nodes >= len(zones):
        yield Failure(
            "IsolateNeedsSubnets",
            f"primacy_fencing.method is isolate with {nodes} nodes in {len(zones)} zones ({listed(zones)}). A"
            " network ACL isolates an entire subnet, so this needs one zone per node and another for other"
            " hosts.",
            "use stop-instance, or add zones and their subnets.",
        )

    if given["ha_stack"] != "pacemaker":
        return
    if chosen != {"method": "stop-instance", "on_timeout": "wait", "undo": "automatic"}:
        yield Failure(
            "PacemakerNeedsFencing",
            f"primacy_fencing is {setting} and primacy_ha_stack is pacemaker; expected method stop-instance,"
            " on_timeout wait and undo automatic. Pacemaker promotes no node until the failed instance has"
            " stopped, and expects that instance to return.",
            "remove primacy_fencing, or revert primacy_ha_stack.",
        )
    if nodes == 2 and len({*zones}) < 3 and not given["has_quorum_host"]:
        yield Failure(
            "QuorumHostMissing",
            f"primacy_ha_stack is pacemaker with 2 nodes, but primacy_azs has {len({*zones})} zones"
            f" ({listed(zones)}), expected 3. If one node fails, the other needs the vote of a small host in"
            " a third zone.",
            "add a third zone and its subnets, or set primacy_node_count to 3, or revert primacy_ha_stack.",
        )


def pooling(given: Settings) -> Problems:
    pool = given["pool"]
    pooler = pool["pooler"]
    if pooler not in ("pgpool", "pgbouncer", "none"):
        yield Failure(
            "PoolerUnknown",
            f"primacy_pooler is '{pooler}'; expected 'pgpool', 'pgbouncer' or 'none'.",
            "docs/how-to/pooling.md compares them.",
        )

    routed = [one["name"] for one in given["endpoints"] if one.get("target") == "pool"]
    if routed and (pooler == "none" or pool["hosts"]):
        why = (
            "primacy_pooler is none" if pooler == "none" else "the poolers run on the hosts of the group pool"
        )
        yield Failure(
            "PoolLeadsNowhere",
            f"the endpoint '{routed[0]}' routes to poolers on the database nodes, but {why}.",
            "remove primacy_vip_pool, or run the poolers on the nodes.",
        )

    if pooler == "none":
        return
    if _number(pool["port"]) in map(_number, pool["other_ports"]):
        yield Failure(
            "PoolPortTaken",
            f"primacy_pool_port is {pool['port']}, which is used by SSH, PostgreSQL, replication or the"
            f" agents ({listed(pool['other_ports'])}).",
            "remove the setting to use 9999.",
        )

    poolers, max_connections = len(pool["hosts"]) or given["node_count"], _number(pool["max_connections"])
    # A lenient inventory may run with pools that exceed a lower limit in postgresql_settings.
    limit = max_connections if pool["is_strict"] else max(max_connections, _number(pool["declared_limit"]))
    if not poolers <= _number(pool["connections"]) <= limit - RESERVED_CONNECTIONS:
        yield Failure(
            "PoolsDoNotFit",
            f"primacy_pool_connections is {pool['connections']}, expected {poolers} (one per pooler) to"
            f" {max_connections - RESERVED_CONNECTIONS}: max_connections is {max_connections}, of which"
            f" {RESERVED_CONNECTIONS} are reserved for superusers and agents.",
            "remove primacy_pool_connections, or raise postgresql_max_connections or its override in"
            " postgresql_settings.",
        )


def backup_storage(given: Settings) -> Problems:
    backup, cluster, region = given["backup"], given["cluster"], given["region"]
    bucket, kms_key = str(backup["bucket"]), backup["kms_key"]
    if not _BUCKET.match(bucket):
        plain = re.sub("^(s3://|arn:[a-z-]+:s3:::|https://)", "", bucket.strip())
        plain = re.sub("[/.].*$", "", plain).lower()
        yield Failure(
            "BadBucketName",
            f"primacy_backup_bucket is '{bucket}'; expected 'create' or the name of an existing bucket: 3 to"
            " 63 lowercase letters, digits and hyphens.",
            f"write {plain}."
            if _BUCKET.match(plain)
            else "remove the setting to have a bucket created. A bucket with a dot in its name cannot be"
            " reached over TLS.",
        )

    generated = f"primacy-{cluster}-ACCOUNT-ID12-{region}"
    if bucket == "create" and len(generated) > MAX_BUCKET_NAME_CHARS:
        yield Failure(
            "BucketNameTooLong",
            f"the bucket for primacy_cluster '{cluster}' would be named {generated}, which has"
            f" {len(generated)} characters; S3 allows {MAX_BUCKET_NAME_CHARS}.",
            "create a versioned bucket yourself and set primacy_backup_bucket to its name.",
        )

    if kms_key != "" and not re.match(
        f"arn:[a-z-]+:kms:{region}:[0-9]{{12}}:key/[a-zA-Z0-9-]+$", str(kms_key)
    ):
        yield Failure(
            "BadBackupKey",
            f"primacy_backup_kms_key is '{kms_key}'; expected the ARN of a KMS key in {region}, or an empty"
            " value for S3-managed keys.",
            f"aws kms describe-key --region {region} --key-id ALIAS-OR-ID --query KeyMetadata.Arn",
        )

    copy_region, copy_bucket, account = backup["copy_region"], backup["copy_bucket"], backup["copy_account"]
    source = {"bucket": bucket, "kms_key": kms_key, "copy_kms_key": backup["copy_kms_key"]}
    is_to_region = copy_region != "" and copy_bucket == ""
    if is_to_region and (fault := backup_copy_problem(copy_region, cluster=cluster, region=region, **source)):
        yield Failure("BadBackupCopy", f"primacy_backup_copy_region is '{copy_region}', {fault}.")
    there = {"account": account, "region": copy_region or region}
    if (copy_bucket != "" or account != "") and (
        fault := account_copy_problem(copy_bucket, **there, **source)
    ):
        yield Failure("BadBackupCopy", f"{fault}.")


def backup_schedule(given: Settings) -> Problems:
    backup = given["backup"]
    version_days = _number(backup["version_days"])
    if version_days and (version_days not in range(1, 3651) or backup["bucket"] != "create"):
        yield Failure(
            "RetentionOutOfRange",
            f"primacy_backup_version_days is {backup['version_days']}, expected 1 to 3650, and a bucket that"
            " Primacy creates.",
            "for your own bucket, remove the setting and use a lifecycle rule.",
        )
    if commands := [str(one) for one in backup["archive_commands"] if one]:
        yield Failure(
            "ArchiveTwice",
            "primacy_backup is true, so pgBackRest archives WAL, but the inventory also sets its own command:"
            f" {' and '.join(commands)}.",
            "remove postgresql_archive_command and postgresql_restore_command, or set primacy_backup to"
            " false.",
        )
    if _number(backup["retention_days"]) not in range(7, 36):
        yield Failure(
            "RetentionOutOfRange",
            f"primacy_backup_retention_days is {backup['retention_days']}, expected 7 to 35.",
            "`primacy backup create NAME` takes a named backup, which is kept until you delete it.",
        )
    if complaint := _window_complaint(backup["window"], parse_window):
        yield Failure(
            "BackupWindowImpossible",
            f"primacy_backup_window: {complaint}.",
            'use a quoted UTC range such as "02:00-04:00", or remove the setting.',
        )


def cluster_problems(given: Settings) -> list[str]:
    rules = [basics, windows, fencing, pooling]
    rules += [backup_storage, backup_schedule] if given["has_backup"] else []
    return [str(problem) for rule in rules for problem in rule(given)]


def replay_problems(delays: Mapping[str, Any], never_primary: Sequence[str]) -> list[str]:
    """`delays` has each node's postgresql_replay_delay_min."""
    problems = [
        Failure(
            "ReplayDelayImpossible",
            f"postgresql_replay_delay_min of {node} is '{delay}'; expected whole minutes from 0 (no delay) to"
            f" {REPLAY_DELAY_MIN_MAX}.",
            "use a plain number such as 30.",
        )
        for node, delay in delays.items()
        if not re.match("[0-9]{1,5}$", str(delay)) or _number(delay) > REPLAY_DELAY_MIN_MAX
    ]
    delayed = sorted(node for node, delay in delays.items() if delay not in (0, "0"))
    others = sorted({*delays} - {*delayed, *never_primary})
    if not problems and delayed and len(others) < 2:
        problems.append(
            Failure(
                "TooManyReplayLate",
                f"postgresql_replay_delay_min is set for {listed(delayed)}, and a delayed standby is never"
                f" promoted. That leaves {listed(others) or 'no node'}, expected at least two nodes.",
                f"set it for a single node, in host_vars/{delayed[-1]}.yml, and set primacy_node_count to 3"
                " or more.",
            )
        )
    return list(map(str, problems))
