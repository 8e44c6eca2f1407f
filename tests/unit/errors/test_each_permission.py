"""A node's role has each right that its agent needs, and no other; one that is missing the doctor names.

Method: the real checks of the doctor ask the lab's API, as a node with the policy that the playbook writes,
of which one action of one statement is taken away.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import asdict
from functools import partial
from typing import Any

import pytest
from moto.backends import get_backend
from tests.support import node_policy
from tests.support.node_policy import TEMPLATE
from tests.unit.ec2_lab.api_lab import VIP, Lab, fresh_lab
from tests.unit.ec2_lab.test_api_rights import Node
from tests.unit.test_config import but

from ec2_lab.model import API_ADDRESS, DYNAMODB_ADDRESS
from failover_agent.config import Config, parse
from failover_agent.errors import AgentError, RightMissing
from manual.node_policy import ACTIONS, STATEMENTS, policy
from primacy.node.ctl.doctor import checks, cloud
from primacy.node.ctl.doctor.checks import Finding
from primacy.node.storage import settings as storage_settings
from primacy.node.storage.settings import Settings

pytestmark = pytest.mark.slow

CLUSTER, TABLE = "blue", "leases"
statements = partial(node_policy.statements, max_gib=100, replicas=True)
OF_THE_CLOUD = (
    "store",
    "store rights",
    "interface",
    "routes",
    "route rights",
    "way out",
    "fencing",
    "storage",
    "replicas",
)
# What the agent of 0.1.0 calls: it works on with the new policy.
RELEASED = {
    "ec2:DescribeInstances",
    "ec2:DescribeNetworkAcls",
    "ec2:DescribeNetworkInterfaces",
    "ec2:DescribeRouteTables",
    "ec2:CreateRoute",
    "ec2:ReplaceRoute",
    "ec2:ReplaceNetworkAclAssociation",
    "ec2:StartInstances",
    "ec2:StopInstances",
    "dynamodb:GetItem",
    "dynamodb:PutItem",
    "dynamodb:Query",
}


class Region:
    """Two nodes, each alone in a subnet, tagged as the playbook tags them, and a customer's key."""

    def __init__(self, lab: Lab) -> None:
        self.lab, self.ec2 = lab, lab.client("ec2")
        self.key = lab.client("kms").create_key()["KeyMetadata"]["Arn"]
        self.node = Node(lab)
        nat, _ = lab.run("nat-a")
        lab.until_state(nat, "running")
        self.tag("primacy:role", "nat", nat)
        self.tag("primacy:cluster", CLUSTER, nat)
        created = self.ec2.create_subnet(
            VpcId=lab.vpc, CidrBlock="10.0.12.0/24", AvailabilityZone="eu-central-1b"
        )
        lab.subnet, first = created["Subnet"]["SubnetId"], lab.subnet
        volume = {"DeviceName": "/dev/sdf", "Ebs": {"VolumeSize": 1, "Encrypted": True, "KmsKeyId": self.key}}
        self.other, _ = lab.run("db2", BlockDeviceMappings=[volume])
        lab.until_state(self.other, "running")
        lab.subnet, second = (
            self.ec2.create_subnet(VpcId=lab.vpc, CidrBlock="10.0.13.0/24")["Subnet"]["SubnetId"],
            lab.subnet,
        )
        self.replica, _ = lab.run("read1")
        lab.subnet = second
        lab.until_state(self.replica, "running")
        self.tag("primacy:cluster", CLUSTER, self.replica)
        self.tag("primacy:role", "db", self.node.instance_id, self.other)
        self.tag("primacy:table", "private", lab.table)
        self.tag("primacy:cluster", CLUSTER, self.node.instance_id, self.other, lab.table, lab.subnet, first)
        attached = [{"Name": "attachment.device", "Values": ["/dev/sdf"]}]
        self.volume = self.ec2.describe_volumes(Filters=attached)["Volumes"][0]["VolumeId"]
        self.tag("primacy:volume", "data", self.volume)
        self.tag("primacy:cluster", CLUSTER, self.volume)
        self.acl = self.ec2.create_network_acl(VpcId=lab.vpc)["NetworkAcl"]["NetworkAclId"]
        self.ec2.create_route(
            RouteTableId=lab.table, DestinationCidrBlock=VIP, NetworkInterfaceId=self.node.eni
        )
        keys = {"cluster": "HASH", "item": "RANGE"}
        lab.client("dynamodb").create_table(
            TableName=TABLE,
            BillingMode="PAY_PER_REQUEST",
            AttributeDefinitions=[{"AttributeName": key, "AttributeType": "S"} for key in keys],
            KeySchema=[{"AttributeName": key, "KeyType": kind} for key, kind in keys.items()],
        )
        self.ports = {at: lab.port_of(lab.api.at(at)) for at in (API_ADDRESS, DYNAMODB_ADDRESS)}

    def tag(self, key: str, value: str, *resources: str) -> None:
        self.ec2.create_tags(Resources=list(resources), Tags=[{"Key": key, "Value": value}])

    def config(self, method: str) -> Config:
        plain = but("cluster", CLUSTER)
        plain["instance"] |= {"id": self.node.instance_id, "interface_id": self.node.eni}
        plain["members"][0]["instance_id"] = self.node.instance_id
        plain["members"][1]["instance_id"] = self.other
        plain["ec2"] |= {"route_table_ids": [self.lab.table], "endpoint_url": self.url(API_ADDRESS)}
        plain["store"] |= {"table": TABLE, "endpoint_url": self.url(DYNAMODB_ADDRESS)}
        plain["fencing"] = {"method": method} | ({"acl_id": self.acl} if method == "isolate" else {})
        if method == "none":
            replica = {"name": "read1", "address": "10.0.13.9", "instance_id": self.replica, "replica": True}
            plain["members"].append(plain["members"][1] | replica)
        return parse(plain, where="test")

    def url(self, address: str) -> str:
        return f"http://127.0.0.1:{self.ports[address]}"

    def missing(self, method: str) -> set[str]:
        """The rights that the doctor on the node misses."""
        found: list[AgentError] = []
        for check in checks(self.config(method)):
            if check.name in OF_THE_CLOUD:
                found += _errors_of(check.run)
        return {error.object for error in found if isinstance(error, RightMissing)}


def _errors_of(run: Any) -> tuple[AgentError, ...]:
    try:
        finding: Finding = run()
    except AgentError as error:
        return (error,)
    return finding.errors


@pytest.fixture(scope="module")
def region(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Region]:
    with fresh_lab(tmp_path_factory.mktemp("rights")) as lab, pytest.MonkeyPatch.context() as patch:
        created = Region(lab)
        patch.setenv("AWS_ACCESS_KEY_ID", created.node.keys.access_key)
        patch.setenv("AWS_SECRET_ACCESS_KEY", "x")
        storage = Settings("db2", {"db2": created.volume}, "", "", 100, "eu-central-1")
        patch.setattr(storage_settings, "PATH", tmp_path_factory.mktemp("etc") / "storage.json")
        storage_settings.PATH.write_text(json.dumps(asdict(storage)))
        cloud._credentials.cache_clear()
        yield created
        cloud._credentials.cache_clear()
    get_backend("dynamodb").reset()  # moto's state is the process's


def method_of(when: str) -> str:
    if when.startswith("provision_has_replicas"):
        return "none"  # with a replica, which `stop-instance` would cover too
    return "isolate" if "isolate" in when else "stop-instance"


# What is named by its ids has no tags: there one right stands for another.
INSTEAD_OF = {
    "MoveTheVirtualAddressInNamedTables": "MoveTheVirtualAddress",
    "CutALostNodeOffInItsNamedSubnet": "CutALostNodeOff",
}
EACH = [
    (right.sid, action)
    for right in STATEMENTS
    for action in right.actions
    if action.startswith(("dynamodb:", "ec2:"))
]


@pytest.mark.parametrize("method", ["stop-instance", "isolate", "none"])
def test_doctor_reports_no_missing_permission_with_the_full_policy(region: Region, method: str) -> None:
    region.node.may(*statements(CLUSTER, TABLE, method, region.key))

    assert region.missing(method) == set()


@pytest.mark.parametrize(("sid", "action"), EACH)
def test_doctor_names_each_permission_that_is_removed(region: Region, sid: str, action: str) -> None:
    method = method_of(next(right.when for right in STATEMENTS if right.sid == sid))
    if action == "ec2:DescribeNetworkAcls":
        method = "isolate"
    lab = region.lab
    subnets = [found["SubnetId"] for found in region.ec2.describe_subnets()["Subnets"]]
    named = {"provision_named_table_ids": [lab.table], "primacy_private_subnet_ids": subnets}
    is_next = sid == "StopALostNodeOfTheNextGeneration"
    more = named if sid in INSTEAD_OF else {"primacy_builds_next_generation": is_next}
    whole = statements(CLUSTER, TABLE, method, region.key, more)
    whole = [statement for statement in whole if statement["Sid"] != INSTEAD_OF.get(sid)]
    less = [{**s, "Action": [a for a in s["Action"] if a != action]} if s["Sid"] == sid else s for s in whole]
    region.node.may(*(s for s in less if s["Action"]))

    region.tag("primacy:role", "db_next" if is_next else "db", region.node.instance_id, region.other)
    try:
        assert region.missing(method) == {action}
    finally:
        region.tag("primacy:role", "db", region.node.instance_id, region.other)


def test_an_instance_started_without_access_to_its_key_stays_stopped_and_doctor_names_the_permission(
    region: Region,
) -> None:
    ec2 = region.node.client("ec2")
    region.node.may(*statements(CLUSTER, TABLE, "stop-instance"))
    ec2.stop_instances(InstanceIds=[region.other], Force=True)
    region.lab.until_state(region.other, "stopped")

    ec2.start_instances(InstanceIds=[region.other])

    assert region.lab.state(region.other) == "stopped"
    assert region.missing("stop-instance") == {"kms:CreateGrant"}

    region.node.may(*statements(CLUSTER, TABLE, "stop-instance", region.key))
    ec2.start_instances(InstanceIds=[region.other])
    region.lab.until_state(region.other, "running")
    assert region.missing("stop-instance") == set()


def test_other_clusters_and_tables_are_out_of_reach(region: Region) -> None:
    region.node.may(*statements("green", TABLE, "isolate"))
    assert region.missing("isolate") == {
        "ec2:ModifyVolume",
        "ec2:ReplaceRoute",
        "ec2:ReplaceNetworkAclAssociation",
        "dynamodb:GetItem",
        "dynamodb:PutItem",
        "dynamodb:Query",
    }


def test_the_previous_release_needs_no_permission_that_the_policy_lacks() -> None:
    assert RELEASED <= ACTIONS


def test_the_playbooks_policy_is_written_from_the_agents_list() -> None:
    """`python -m manual` writes it."""
    assert TEMPLATE.read_text() == policy()
