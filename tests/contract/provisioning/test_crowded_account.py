"""A cluster with every feature comes and goes, and the rest of a crowded, governed account stays the same.

    eu-central-1   the company's VPC: its own resources, the cluster `crm`, and `shop`, which is under test
    eu-west-1      `main`, the partner of `shop`; and another `shop`, with its own primacy_iam_prefix
    eu-north-1     the witness, and the copy of the backups

Method: the real playbooks without hosts, between snapshots of the whole account. Each operator has exactly
the policy of `primacy iam-policy`, and is denied any creation without the tag and the boundary.
test_taken_names.py has the foreign resources that cannot coexist with the cluster.
"""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

import pytest

from ec2_lab.api import ACCOUNT, seed
from primacy.node.monitor.cloudwatch import names
from tests.contract.provisioning import strangers
from tests.contract.provisioning.account import REGIONS, Account, Key, Snapshot, differences
from tests.contract.provisioning.operators import EVERY_FEATURE, TAG, VALUE, Operator, guardrails
from tests.unit.ec2_lab.api_fakes import until
from tests.unit.ec2_lab.s3_lab import fresh_s3
from tests.unit.ec2_lab.test_api_governance import policy
from tests.unit.ec2_lab.test_api_rights import allow
from tests.unit.roles.named_vpc import Before

pytestmark = pytest.mark.playbook

HOME, WEST, FAR = REGIONS
BOUNDARY = f"arn:aws:iam::{ACCOUNT}:policy/boundary"
GOVERNED = {
    "primacy_tags": {TAG: VALUE},
    "primacy_iam_boundary": BOUNDARY,
    "primacy_iam_path": "/databases/",
    "primacy_node_count": 2,
    "primacy_instance_types": {"db": "t3.small", "app": "t3.small", "nat": "t3.micro"},
}
PAIRED = {"primacy_witness_region": FAR, "primacy_writer_dns": EVERY_FEATURE["primacy_writer_dns"]}


def stays(region: str) -> set[Key]:
    """What docs/reference/ownership.md says stays, if logs, secrets and all volumes are to be deleted."""
    return {
        Key(region, "KMS key", "alias/primacy-shop"),
        Key(region, "KMS key", "alias/primacy/shop/secrets"),
        # For their recovery window.
        *(
            Key(region, "secret", f"primacy/shop/{name}")
            for name in ("controller", "roles/app", "roles/report")
        ),
    }


def in_the_west(number: int, zones: str) -> dict[str, Any]:
    return {
        "primacy_region": WEST,
        "primacy_azs": [WEST + zone for zone in zones],
        "primacy_vpc_cidr": f"10.{number}.0.0/16",
        "primacy_private_cidrs": [f"10.{number}.{11 + n}.0/24" for n in range(len(zones))],
        "primacy_public_cidrs": [f"10.{number}.{1 + n}.0/24" for n in range(len(zones))],
        **virtual_ips(number),
    }


def virtual_ips(number: int) -> dict[str, str]:
    return {"primacy_vip_writer": f"172.17.{number}.1", "primacy_vip_reader": f"172.17.{number}.2"}


def inventories(company: Before, group: str, secrets: str) -> dict[str, dict[str, Any]]:
    inside = {
        "primacy_vpc_id": company.vpc,
        "primacy_azs": EVERY_FEATURE["primacy_azs"],
        "primacy_private_subnet_ids": company.private,
        "primacy_public_subnet_ids": company.public,
        "primacy_shared_route_table_ids": [company.of_clients],
        "primacy_egress": "nat-gateway",
    }
    small = {"primacy_app_host": False, "primacy_kms_key": ""}
    return {
        "crm": inside | small | virtual_ips(3) | {"primacy_cluster": "crm"},
        "main": in_the_west(1, "ab")
        | small
        | PAIRED
        | {
            "primacy_cluster": "main",
            "primacy_egress": "nat-gateway",
            "primacy_prometheus_cidrs": ["10.1.99.0/24"],
            "primacy_partner": {"cluster": "shop", "region": HOME, "secrets_dir": secrets.format("shop")},
        },
        "namesake": in_the_west(2, "abc")
        | {name: EVERY_FEATURE[name] for name in ("primacy_secrets", "postgresql_roles", "primacy_backup")}
        | {"primacy_cluster": "shop", "primacy_iam_prefix": "shop-west"}
        | {"primacy_fencing": {"method": "isolate"}},
        "shop": EVERY_FEATURE
        | inside
        | PAIRED
        | {
            "primacy_security_group_ids": [group],
            "primacy_image_id": seed.OWN_IMAGE,
            "primacy_partner": {"cluster": "main", "region": WEST, "secrets_dir": secrets.format("main")},
        },
    }


@dataclass
class Stage:
    account: Account
    operators: dict[str, Operator]
    snapshot: Snapshot

    def next(self) -> Stage:
        """Return the stage after a step, once nothing is being created or deleted."""
        ec2 = self.account.client("ec2")

        def is_settled() -> bool:
            gateways, interfaces = ec2.describe_nat_gateways(), ec2.describe_network_interfaces()
            balancers = self.account.client("elbv2").describe_load_balancers()["LoadBalancers"]
            of_balancers = sum(len(one["AvailabilityZones"]) for one in balancers)
            lingering = str(interfaces).count("ELB net/") > of_balancers
            return not lingering and not any(one["State"].endswith("ing") for one in gateways["NatGateways"])

        until(is_settled)
        return Stage(self.account, self.operators, self.account.snapshot())

    def added_to(self, earlier: Stage) -> Snapshot:
        return {key: found for key, found in self.snapshot.items() if key not in earlier.snapshot}

    def tear_down(self, name: str, its: Snapshot) -> Stage:
        """Stopped nodes are not asked over SSH."""
        operator = self.operators[name]
        ec2 = self.account.client("ec2", operator.settings["primacy_region"])
        nodes = [
            key.name for key, one in its.items() if key.kind == "instance" and "db" in one["Tags"].values()
        ]
        ec2.stop_instances(InstanceIds=nodes)
        for node in nodes:
            self.account.lab.until_state(node, "stopped")
        mappings = (
            mapping["Ebs"] for node in nodes for mapping in _instance(its, node)["BlockDeviceMappings"]
        )
        operator.tears_down_everything(
            [one["VolumeId"] for one in mappings if not one["DeleteOnTermination"]]
        )
        return self.next()


def _instance(snapshot: Snapshot, instance_id: str) -> dict[str, Any]:
    return next(found for key, found in snapshot.items() if key.name == instance_id)


@pytest.fixture(scope="module")
def company(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Stage]:
    """The account before any cluster: resources of every kind, with names close to the cluster's."""
    here = tmp_path_factory.mktemp("crowded")
    with fresh_s3(here) as s3:
        account, theirs = Account(s3.region), Before(s3.region)
        theirs.firewall()
        theirs.ec2.modify_vpc_attribute(VpcId=theirs.vpc, EnableDnsHostnames={"Value": True})
        strangers.namesakes(account, "shop-2", "leases", strangers.network(account, "shop-2")[1][0])
        strangers.zone(account, "db.internal", theirs.vpc)
        account.client("sns").create_topic(Name="shop")
        group = theirs.ec2.create_security_group(GroupName="scanner", Description="-", VpcId=theirs.vpc)
        iam = account.client("iam")
        iam.create_policy(PolicyName="boundary", PolicyDocument=policy(allow("*")))
        rules = iam.create_policy(PolicyName="guardrails", PolicyDocument=guardrails(BOUNDARY))["Policy"][
            "Arn"
        ]
        planned = inventories(theirs, group["GroupId"], f"{here}/{{}}/inventory/.secrets")
        operators = {
            name: Operator(s3.region, here / name, **settings | GOVERNED).governed_by(rules)
            for name, settings in planned.items()
        }
        s3.region.api.front.new_keys.hidden_s = 600.0
        yield Stage(account, operators, {}).next()


@pytest.fixture(scope="module")
def two_neighbours(company: Stage) -> Stage:
    with ThreadPoolExecutor() as threads:
        list(threads.map(lambda name: company.operators[name].runs("provision.yml"), ("crm", "main")))
    # site.yml records this once the database exists, and a standby cluster needs it.
    (company.operators["main"].inventory / ".secrets/system-identifier").write_text("7000000000000000001\n")
    return company.next()


@pytest.fixture(scope="module")
def before(two_neighbours: Stage) -> Stage:
    two_neighbours.operators["namesake"].runs("provision.yml")
    two_neighbours.operators["namesake"].takes_the_later_steps()
    return two_neighbours.next()


@pytest.fixture(scope="module")
def built(before: Stage) -> Stage:
    before.operators["shop"].runs("provision.yml")
    sent = [("Serving", ""), *(("LogDelay", node) for node in ("db1", "db2", "read1"))]
    data = [
        {"MetricName": m, "Dimensions": names.dimensions(m, "shop", node), "Value": 1} for m, node in sent
    ]
    before.account.client("cloudwatch").put_metric_data(Namespace=names.NAMESPACE, MetricData=data)
    before.operators["shop"].takes_the_later_steps()
    return before.next()


@pytest.fixture(scope="module")
def after(before: Stage, built: Stage) -> Stage:
    return built.tear_down("shop", built.added_to(before))


def test_the_cluster_is_built_with_every_feature(before: Stage, built: Stage) -> None:
    assert {key.kind for key in built.added_to(before)} >= {
        *("instance", "volume", "interface", "security group", "key pair", "peering", "role", "policy"),
        *("instance profile", "KMS key", "bucket", "table", "secret", "parameter", "log group", "alarm"),
        *("dashboard", "load balancer", "listener", "target group"),
    }


def test_every_created_resource_has_the_tag_the_path_and_the_boundary(company: Stage, built: Stage) -> None:
    def is_made_by_aws(key: Key, found: dict[str, Any]) -> bool:
        is_main = any(link.get("Main") for link in found.get("Associations", ()))
        is_default = is_main or found.get("IsDefault") or found.get("GroupName") == "default"
        return is_default or (key.kind == "interface" and "InstanceId" not in found.get("Attachment", {}))

    made = {key: found for key, found in built.added_to(company).items() if not is_made_by_aws(key, found)}

    assert [key for key, found in made.items() if found.get("Tags", {TAG: VALUE}).get(TAG) != VALUE] == []
    assert [
        key for key, found in made.items() if not found.get("Path", "/databases/").startswith("/databases/")
    ] == []
    roles = [found for key, found in made.items() if key.kind == "role"]
    assert {role["PermissionsBoundary"]["PermissionsBoundaryArn"] for role in roles} == {BOUNDARY}


def test_a_running_cluster_adds_only_routes_and_usage_tags_to_foreign_resources(
    before: Stage, built: Stage
) -> None:
    def without_users(snapshot: Snapshot) -> Snapshot:
        def others(tags: dict[str, str]) -> dict[str, str]:
            return {key: value for key, value in tags.items() if key != "primacy:used-by:shop"}

        return {key: found | {"Tags": others(found.get("Tags", {}))} for key, found in snapshot.items()}

    changed = differences(without_users(before.snapshot), without_users(built.snapshot))

    may_change = {
        "route table": {"Routes"},
        "hosted zone": {"VPCs"},
        "policy": {"PermissionsBoundaryUsageCount"},
    }
    assert {
        key: how
        for key, how in changed.items()
        if not isinstance(how, dict) or how.keys() - may_change.get(key.kind, set())
    } == {}


def test_after_teardown_everything_else_is_as_before(before: Stage, after: Stage) -> None:
    assert differences(before.snapshot, after.snapshot) == {}


def test_teardown_leaves_only_the_documented_resources(before: Stage, after: Stage) -> None:
    left = after.added_to(before)

    assert left.keys() == {*stays(HOME), Key("", "bucket", f"primacy-shop-{ACCOUNT}-{FAR}-copy")}
    assert all(found["DeletedDate"] for key, found in left.items() if key.kind == "secret")


def test_teardown_of_a_namesake_with_its_own_vpc_also_leaves_everything_else_unchanged(
    two_neighbours: Stage, before: Stage, after: Stage
) -> None:
    its = before.added_to(two_neighbours)

    end = after.tear_down("namesake", its)

    others = {key: found for key, found in after.snapshot.items() if key not in its}
    table = Key(WEST, "table", "primacy")  # shared with `main`, so it loses its record of this user
    assert differences(others | {table: two_neighbours.snapshot[table]}, end.snapshot) == {}
    assert end.snapshot.keys() & its.keys() == stays(WEST)
