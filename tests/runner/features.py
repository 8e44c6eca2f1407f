"""The features by which tests are grouped.

A feature's contract tests are in tests/contract/NAME and its tests on hosts in tests/lab/NAME, where at least
one is marked `smoke`. Unit tests follow the layout of the source, so the table names them.
"""

from __future__ import annotations

import hashlib
import os
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).parents[2]
LOGS = ROOT / ".cache/tests"
# The labs that this run has started. Its test processes inherit the variable; another run has its own.
LABS = LOGS / f"labs-{os.environ.setdefault('PRIMACY_TEST_RUN', str(os.getpid()))}.txt"

# Begins the name of every lab that tests start, so that two checkouts do not remove each other's.
LAB_PREFIX = os.environ.get("EC2_LAB_OF_TESTS", f"t{hashlib.sha256(bytes(ROOT)).hexdigest()[:4]}")


@dataclass(frozen=True, slots=True)
class Feature:
    name: str
    about: str
    units: str = ""  # patterns below tests/unit
    scenarios: str = ""  # of Molecule
    also: str = ""  # further paths

    def unit_paths(self) -> list[str]:
        found = (path for pattern in self.units.split() for path in (ROOT / "tests/unit").glob(pattern))
        return sorted({str(path.relative_to(ROOT)) for path in found if "__pycache__" not in path.parts})

    def folder(self, kind: str) -> list[str]:
        """Return the feature's directory of `contract` or `lab` tests, if it has one."""
        return [path for path in [f"tests/{kind}/{self.name}"] if (ROOT / path).is_dir()]


UPGRADES = "tests/long/upgrade"
FEATURES = {
    feature.name: feature
    for feature in (
        Feature(
            "failover",
            "the lease, the gate, failover and switchover",
            "core runtime adapters cli test_prewarm.py",
            "failover_agent prewarm",
            "tests/sim tests/model",
        ),
        Feature(
            "replication",
            "streaming, slots, synchronous commits, rewind and clone",
            "adapters/postgres runtime/quorum **/test_*slot*.py **/test_*timeline*.py",
        ),
        Feature("fencing", "stopping or isolating an old primary", "**/test_fenc*.py"),
        Feature(
            "endpoints",
            "virtual IPs, readers, HAProxy and application hosts",
            "**/test_endpoints.py **/test_*router.py **/test_connection_reset.py",
            "app_host",
        ),
        Feature(
            "nat", "NAT instances and their failover", "**/test_nat.py **/test_egress*.py", "nat_instance"
        ),
        Feature(
            "pooling",
            "pgpool-II and PgBouncer, also in front of RDS and as a container",
            "pool_watch **/test_pool*.py roles/test_pgpool*.py",
            "pgbouncer pgpool pool_watch",
        ),
        Feature(
            "pacemaker",
            "clusters under Pacemaker",
            "**/test_pacemaker*.py roles/test_load_cib.py",
            "pacemaker",
        ),
        Feature(
            "backup", "backups and WAL archiving", "**/test_*backup*.py **/test_archiv*.py backup", "backup"
        ),
        Feature(
            "restore",
            "point-in-time recovery, in place and into a new cluster",
            "**/test_restor*.py backup restore",
        ),
        Feature(
            "provisioning",
            "preflight, site.yml, teardown and the installed collection",
            "roles",
            "preflight cluster_secrets provision file_set host_base default teardown",
        ),
        Feature("databases", "roles, databases, extensions and settings", "inventory", "postgresql"),
        Feature(
            "scaling",
            "adding and removing nodes, changing instance types",
            "roles/test_shrink.py roles/test_change_type.py",
        ),
        Feature(
            "adoption",
            "adopting a server, and removing Primacy",
            "**/test_adoption.py roles/test_inspect_server.py",
        ),
        Feature("upgrade", "upgrades of the agent, also from both releases", "released", also=UPGRADES),
        Feature(
            "updates",
            "pending updates, planned stops and update.yml",
            "**/test_drain.py **/test_update*.py **/test_pgdg*.py",
        ),
        Feature(
            "major_upgrade", "major upgrades of PostgreSQL", "**/test_upgrad*.py **/test_switch_version.py"
        ),
        Feature(
            "migrate",
            "moving in from another server, and blue/green upgrades",
            "migrate monitor/test_migration_file.py",
        ),
        Feature(
            "region",
            "a standby cluster in a second region",
            "partner **/test_*region*.py migrate/test_pair.py",
        ),
        Feature("secrets", "Secrets Manager and rotation", "secrets roles/test_authority.py", "rotation"),
        Feature(
            "logins",
            "IAM, Kerberos and LDAP logins, and auditing",
            "logins inventory/test_directory.py inventory/test_audit.py",
            "iam_login",
        ),
        Feature(
            "growth",
            "storage and replica autoscaling, the load balancer, and aws_s3",
            "growth",
            "storage",
        ),
        Feature("doctor", "failoverctl doctor, and the errors that it reports", "errors"),
        Feature(
            "monitoring",
            "the monitor: load, history, alerts and metrics",
            "monitor",
            "monitor exporters prometheus",
        ),
        Feature(
            "operator",
            "the command primacy: ctl, logs, bundle, page and drills",
            "operator drill cli/test_bundle.py",
        ),
        Feature("ec2_lab", "the simulated region itself", "ec2_lab rehearsal"),
    )
}
# Each builds on the earlier ones, and sets them up first if run alone. `default` checks the combined result.
SCENARIOS = (
    *("preflight", "cluster_secrets", "provision", "file_set", "host_base", "nat_instance", "postgresql"),
    *("failover_agent", "monitor", "prewarm", "backup", "pgbouncer", "pgpool", "pool_watch", "pacemaker"),
    *("iam_login", "rotation", "storage", "app_host", "exporters", "prometheus", "default", "teardown"),
)
