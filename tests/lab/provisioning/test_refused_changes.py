"""Changes that site.yml cannot make are refused by name, before AWS or a host is touched."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest

from rehearsal.cluster import Cluster, recap
from rehearsal.errors import BuildFailed
from tests.lab.conftest import SPEC

pytestmark = pytest.mark.lab

IN_AWS = {
    "primacy_vpc_cidr": "10.0.0.0/17",
    "provision_root_volume_gib": 32,
    "primacy_kms_key": "",
}
ON_NODES = {
    "postgresql_version": 18,
    "postgresql_data_mount": "/srv/data",
    "postgresql_port": 5444,
    "failover_agent_peer_port": 8019,
    "primacy_store_table": "leases",
    "primacy_backup_bucket": "another-bucket",
    "postgresql_databases": [{"name": "app", "owner": "app", "encoding": "iso-8859-1"}],
}


def refused(cluster: Cluster, playbook: str, log: Path, changed: dict[str, object]) -> set[str]:
    """The settings that the playbook names. It must stop before it provisions or configures."""

    def on_task(name: str) -> None:
        assert not name.startswith(("Run the preflight checks", "Issue the node certificates")), "not refused"

    with pytest.raises(BuildFailed):
        cluster.play(playbook, SPEC, on_task, log, "-e", json.dumps(changed))
    assert recap(log.read_text())["changed"] == 0
    return set(re.findall(r"ChangeRefused: (\w+) is", log.read_text()))


@pytest.mark.parametrize(
    ("playbook", "changed"),
    [("site.yml", IN_AWS), ("site.yml", ON_NODES), ("hosts.yml", {"postgresql_version": "16"})],
    ids=["aws", "nodes", "hosts-alone"],
)
def test_each_change_is_named_and_nothing_is_touched(
    cluster: Cluster, tmp_path: Path, playbook: str, changed: dict[str, object]
) -> None:
    assert refused(cluster, playbook, tmp_path / "refused.log", changed) == set(changed)


def test_the_same_values_in_other_spellings_pass(cluster: Cluster, tmp_path: Path) -> None:
    same = {
        "postgresql_version": "17",
        "postgresql_data_dir": "/srv/postgresql/17/main/",
        "primacy_data_volume_gib": "8",
        "postgresql_databases": [
            {"name": "app", "owner": "app", "encoding": "Unicode", "lc_ctype": "C.utf8"}
        ],
    }

    totals = cluster.play(
        "internal/check_inventory.yml", SPEC, print, tmp_path / "same.log", "-e", json.dumps(same)
    )

    assert totals["changed"] == totals["failed"] == totals["ignored"] == 0


def test_an_unreachable_node_neither_blocks_the_run_nor_hides_a_change(
    cluster: Cluster, tmp_path: Path
) -> None:
    chain = "chain input { type filter hook input priority 0; tcp dport 22 reject with tcp reset; }"
    cluster.lab.execute("db1", "nft", f"add table inet no_ssh {{ {chain}; }}")
    try:
        totals = cluster.play("internal/check_inventory.yml", SPEC, print, tmp_path / "passed.log")
        named = refused(cluster, "site.yml", tmp_path / "refused.log", {"postgresql_version": 18})
    finally:
        cluster.lab.execute("db1", "nft", "delete table inet no_ssh")

    assert totals["ignored"] == 1
    assert named == {"postgresql_version"}
