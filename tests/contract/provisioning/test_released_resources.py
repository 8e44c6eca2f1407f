"""What a release created in AWS is recognised, tagged and in the end removed by today's playbooks.

Method: the release's own provision.yml and example inventory, without hosts. Today's playbooks then get that
inventory and its secrets, with `primacy_tags` added. The whole account is compared between the steps.
"""

from __future__ import annotations

import re
import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import yaml

from primacy.controller.backup_catch_up import PROBE
from primacy.node.monitor.cloudwatch import names
from rehearsal.release import LAST, Release, unpack
from tests.contract.provisioning.account import REGIONS, Account, Key, Snapshot, differences
from tests.contract.provisioning.operators import EVERY_FEATURE, TAG, VALUE, Operator
from tests.unit.ec2_lab.api_lab import Lab
from tests.unit.ec2_lab.s3_lab import fresh_s3
from tests.unit.roles.region import ROOT

pytestmark = pytest.mark.playbook

FIRST = {
    name: EVERY_FEATURE[name]
    for name in ("primacy_cluster", "primacy_azs", "primacy_private_cidrs", "primacy_public_cidrs")
} | {
    "primacy_kms_key": "create",
    "primacy_node_count": 2,
    "primacy_instance_types": {"db": "t3.small", "app": "t3.small", "nat": "t3.micro"},
}
THREE_ZONES = {  # fencing by isolation needs one for each node, and one for app1
    "primacy_azs": [f"eu-central-1{zone}" for zone in "abc"],
    "primacy_private_cidrs": [f"10.0.{n}.0/24" for n in (11, 12, 13)],
    "primacy_public_cidrs": [f"10.0.{n}.0/24" for n in (1, 2, 3)],
}
FEATURES: dict[str, dict[str, Any]] = {
    "345bc99b": FIRST | {name: on for name, on in EVERY_FEATURE.items() if name != "primacy_iam_policies"},
    "24e36fc": FIRST | THREE_ZONES | {"primacy_backup": True, "primacy_fencing": {"method": "isolate"}},
    "a42a8e5": FIRST | {"primacy_backup": False},
}
# Kind → what today's playbooks change besides tags. The secret now also holds cluster.json, the
# balancer gets zone affinity, the replication of the backups is tested, and standbys serve backups.
SINCE_345BC99B = {
    "security group": {"IpPermissions"},
    "bucket": {"objects"},
    "stack": {"StackStatus"},
    "secret": {"SecretVersionsToStages", "LastChangedDate"},
    "load balancer": {"Attributes"},
}
SINCE_EARLIER = SINCE_345BC99B | {
    "role": {"Inline"},
    "table": {"DeletionProtectionEnabled"},
}
CONNECT_ENDPOINT = {"connect endpoint", "interface", "security group"}


class Upgrader(Operator):
    """Has a release's example inventory, and runs that release's playbooks until `upgrades`."""

    def __init__(self, lab: Lab, place: Path, release: str) -> None:
        super().__init__(lab, place)
        self.tree = place / "release"
        self.tree.mkdir()
        unpack(release, self.tree)
        Release(LAST).install()
        self.programs = Release(LAST).place / ".venv/bin"  # today's Ansible runs no earlier release
        shutil.rmtree(self.inventory)
        shutil.copytree(self.tree / "inventory/example", self.inventory)
        self.sets(**FEATURES[release])
        hosts = self.inventory / "aws_ec2.yml"
        hosts.write_text(
            hosts.read_text().replace("tag:primacy:cluster: primacy", "tag:primacy:cluster: shop")
        )

    def sets(self, **settings: Any) -> None:
        file = self.inventory / "group_vars/all/cluster.yml"
        self.settings = yaml.safe_load(file.read_text()) | settings
        file.write_text(yaml.safe_dump(self.settings))

    def environment(self) -> dict[str, str]:
        return super().environment() | {
            "ANSIBLE_CONFIG": str(self.tree / "ansible.cfg"),
            "ANSIBLE_ROLES_PATH": str(self.tree / "roles"),
            "PYTHONPATH": str(self.tree / "src"),
        }

    def upgrades(self) -> None:
        self.tree = ROOT
        self.programs = Operator.programs
        self.sets(primacy_tags={TAG: VALUE})

    def provisions(self) -> int:
        """Run provision.yml, and return how many tasks changed something."""
        self.runs(str(self.tree / "playbooks/provision.yml"))
        (changed,) = re.findall(r"localhost\s.*\bchanged=(\d+)", (self.place / "provision.log").read_text())
        return int(changed)


def is_made_by_aws(key: Key, found: dict[str, Any]) -> bool:
    is_main = any(link.get("Main") for link in found.get("Associations", ()))
    is_default = is_main or found.get("IsDefault") or found.get("GroupName") == "default"
    return is_default or (key.kind == "interface" and "InstanceId" not in found.get("Attachment", {}))


@dataclass
class Cluster:
    release: str
    operator: Upgrader
    account: Account
    empty: Snapshot
    released: Snapshot


@pytest.fixture(scope="module", params=FEATURES)
def cluster(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    here = tmp_path_factory.mktemp(request.param)
    with fresh_s3(here) as s3:
        account, operator = Account(s3.region), Upgrader(s3.region, here / "shop", request.param)
        account.client("sns").create_topic(Name="shop")
        empty = account.snapshot()
        operator.provisions()
        if "primacy_monitoring" in operator.settings:
            sent = [("Serving", ""), *(("LogDelay", node) for node in ("db1", "db2", "read1"))]
            data = [
                {"MetricName": metric, "Dimensions": names.dimensions(metric, "shop", node), "Value": 1}
                for metric, node in sent
            ]
            account.client("cloudwatch").put_metric_data(Namespace=names.NAMESPACE, MetricData=data)
            operator.takes_the_later_steps()
        yield Cluster(request.param, operator, account, empty, account.snapshot())


@pytest.fixture(scope="module")
def upgraded(cluster: Cluster) -> Snapshot:
    cluster.operator.upgrades()
    cluster.operator.provisions()
    return cluster.account.snapshot()


def test_nothing_is_replaced_and_little_but_tags_changes(cluster: Cluster, upgraded: Snapshot) -> None:
    is_latest = cluster.release == "345bc99b"
    may_change = SINCE_345BC99B if is_latest else SINCE_EARLIER

    assert {
        key: how
        for key, how in differences(cluster.released, upgraded).items()
        if not isinstance(how, dict) or how.keys() - {"Tags", "tagging", *may_change.get(key.kind, ())}
    } == {}
    added = {key.kind for key in upgraded.keys() - cluster.released.keys()}
    assert added <= (set() if is_latest else CONNECT_ENDPOINT)


def test_only_the_replication_test_writes_to_the_buckets(cluster: Cluster, upgraded: Snapshot) -> None:
    def versions(bucket: dict[str, Any]) -> set[tuple[str, str]]:
        return {(one["Key"], one["VersionId"]) for one in bucket["objects"]}

    for key in (key for key in cluster.released if key.kind == "bucket"):
        changed = versions(cluster.released[key]) ^ versions(upgraded[key])
        assert {name for name, _ in changed} <= {PROBE}, key


def test_every_tag_and_every_rule_is_kept(cluster: Cluster, upgraded: Snapshot) -> None:
    for key, old in cluster.released.items():
        assert old.get("Tags", {}).items() <= upgraded[key].get("Tags", {}).items(), key
        assert all(rule in upgraded[key]["IpPermissions"] for rule in old.get("IpPermissions", ())), key


def test_every_resource_that_the_release_created_gets_the_new_tags(
    cluster: Cluster, upgraded: Snapshot
) -> None:
    made = {
        key: found["Tags"]
        for key, found in upgraded.items()
        if "Tags" in found and key not in cluster.empty and not is_made_by_aws(key, found)
    }

    assert {key.kind for key in made} >= {"vpc", "instance", "volume", "role", "KMS key", "table"}
    assert [key for key, tags in made.items() if tags.get(TAG) != VALUE] == []
    assert [
        key
        for key, tags in made.items()
        if key.kind != "stack" and REGIONS[0] not in map(tags.get, ("primacy:region", "primacy:used-by:shop"))
    ] == []


def test_a_second_run_changes_nothing(cluster: Cluster, upgraded: Snapshot) -> None:
    assert cluster.operator.provisions() == 0
    assert cluster.account.snapshot() == upgraded


def test_teardown_leaves_only_the_documented_resources(cluster: Cluster, upgraded: Snapshot) -> None:
    instances = [one for key, one in upgraded.items() if key.kind == "instance"]
    nodes = [one["InstanceId"] for one in instances if one["Tags"]["primacy:role"] == "db"]
    cluster.account.client("ec2").stop_instances(InstanceIds=nodes)  # stopped nodes are not asked over SSH
    for node in nodes:
        cluster.account.lab.until_state(node, "stopped")
    volumes = [mapping["Ebs"] for one in instances for mapping in one["BlockDeviceMappings"]]

    cluster.operator.tears_down_everything([v["VolumeId"] for v in volumes if not v["DeleteOnTermination"]])

    end = cluster.account.snapshot()
    left = {key: one for key, one in end.items() if key not in cluster.empty}
    assert differences(cluster.empty, end) == {}
    assert [
        key
        for key, found in left.items()
        if not (key.kind == "KMS key" or found.get("DeletedDate") or key.name.endswith("-copy"))
    ] == []
