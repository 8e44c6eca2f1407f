"""`primacy plan` changes nothing, and lists exactly what the playbooks create from `primacy init`'s files.

Method: the real commands and playbooks without hosts, between snapshots of the whole account.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from ec2_lab.api import ACCOUNT
from primacy.controller.aws import instances, where
from primacy.controller.reader_balancer import name_of
from primacy.node.monitor.cloudwatch import names
from tests.contract.provisioning.account import Account, Snapshot, differences
from tests.contract.provisioning.newcomer import Newcomer, created, planned
from tests.contract.provisioning.operators import EVERY_FEATURE, TAG, VALUE, guardrails
from tests.unit.ec2_lab.s3_lab import fresh_s3
from tests.unit.ec2_lab.test_api_governance import policy
from tests.unit.ec2_lab.test_api_rights import allow
from tests.unit.roles.named_vpc import Before

pytestmark = pytest.mark.playbook

TOPIC = f"arn:aws:sns:eu-central-1:{ACCOUNT}:primacy-shop"
BOUNDARY = f"arn:aws:iam::{ACCOUNT}:policy/boundary"


@dataclass
class Built:
    account: Account
    operator: Newcomer
    before: Snapshot
    status: int
    plan: dict[str, Any]
    after_plan: Snapshot
    after: Snapshot


def build(account: Account, operator: Newcomer, *nodes: str) -> Built:
    before = account.snapshot()
    status, plan = operator.plans()
    assert not (operator.inventory / ".secrets/ca.key").exists()
    after_plan = account.snapshot()
    operator.runs("provision.yml")
    if nodes:
        sent = [("Serving", ""), *(("LogDelay", node) for node in nodes)]
        data = [{"MetricName": m, "Dimensions": names.dimensions(m, "shop", n), "Value": 1} for m, n in sent]
        account.client("cloudwatch").put_metric_data(Namespace=names.NAMESPACE, MetricData=data)
        operator.takes_the_later_steps()
    return Built(account, operator, before, status, plan, after_plan, account.snapshot())


@pytest.fixture
def account(tmp_path: Path) -> Iterator[Account]:
    with fresh_s3(tmp_path) as s3:
        yield Account(s3.region)


@pytest.fixture(scope="module")
def production(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Built]:
    """The operator has only the policy of `primacy iam-policy`, in an account that demands a tag."""
    here = tmp_path_factory.mktemp("production")
    with fresh_s3(here) as s3:
        account = Account(s3.region)
        iam = account.client("iam")
        iam.create_policy(PolicyName="boundary", PolicyDocument=policy(allow("*")))
        rules = iam.create_policy(PolicyName="guardrails", PolicyDocument=guardrails(BOUNDARY))["Policy"]
        governed = {"primacy_tags": {TAG: VALUE}, "primacy_iam_boundary": BOUNDARY}
        operator = Newcomer(s3.region, here / "shop", "--alerts=ops@example.com", **governed)
        operator.governed_by(rules["Arn"])
        yield build(account, operator, "db1", "db2", "db3")


def test_a_plan_changes_nothing(production: Built) -> None:
    assert production.after_plan == production.before


def test_the_plan_of_a_production_cluster_lists_what_is_created(production: Built) -> None:
    assert (production.status, production.plan["state"]) == (3, "new")
    assert planned(production.plan) == created(production.before, production.after)
    assert [gap["name"] for gap in production.plan["unprotected"]] == ["backup-region", "scheduler"]
    assert production.plan["cost"]["unknown"] == []


def test_the_priced_types_and_sizes_are_those_that_were_launched(production: Built) -> None:
    details = [one["detail"] for one in production.plan["resources"] if one["kind"] in ("instance", "volume")]

    assert sorted(detail.rpartition(", ")[2] for detail in details) == sorted(
        f"{one['Size']} GiB"
        if key.kind == "volume"
        else f"{one['InstanceType']} in {one['Placement']['AvailabilityZone']}"
        for key, one in production.after.items()
        if key.kind in ("instance", "volume")
    )


def test_the_nodes_and_the_alarm_for_their_loss_publish_to_the_subscribed_topic(production: Built) -> None:
    client = production.account.client
    (subscription,) = client("sns").list_subscriptions_by_topic(TopicArn=TOPIC)["Subscriptions"]
    alarms = client("cloudwatch").describe_alarms(AlarmNames=["primacy-shop-all-nodes-silent"])
    allowed = client("iam").get_role_policy(RoleName="shop-db", PolicyName="failover-agent")["PolicyDocument"]

    assert (subscription["Protocol"], subscription["Endpoint"]) == ("email", "ops@example.com")
    assert alarms["MetricAlarms"][0]["AlarmActions"] == [TOPIC]
    assert [one["Resource"] for one in allowed["Statement"] if "sns:Publish" in one["Action"]] == [TOPIC]


def test_a_second_plan_has_only_what_is_left_and_what_was_edited(production: Built) -> None:
    production.operator.edits(primacy_node_count=4, primacy_sns_subscriptions=["dba@example.com"])

    status, plan = production.operator.plans()

    assert (status, plan["state"]) == (3, "unfinished")
    assert [one["objects"] for one in plan["changes"]] == [["subscribe dba@example.com"], ["db4"], []]
    assert differences(production.after, production.account.snapshot()) == {}


def test_a_plan_fails_with_the_refusal_that_would_stop_the_playbook(account: Account, tmp_path: Path) -> None:
    operator = Newcomer(account.lab, tmp_path / "shop", "--development", primacy_mode="sync")

    done = operator.asks_for_a_plan("--json")

    assert (done.returncode, json.loads(done.stdout)["error"]) == (1, "PlaybookFailed")
    assert "InventoryRefused: primacy_mode" in done.stderr


def test_an_overridden_setting_stops_a_plan_or_is_one_of_its_notes(account: Account, tmp_path: Path) -> None:
    operator = Newcomer(account.lab, tmp_path / "shop", "--development")
    (operator.inventory / "group_vars/all/backup.yml").write_text("primacy_data_volume_gib: 500")

    refused = operator.asks_for_a_plan()
    operator.edits(primacy_strict_inventory=False)
    _, plan = operator.plans()

    assert (refused.returncode, "InputIgnored: " in refused.stderr) == (1, True)
    assert [note for note in plan["notes"] if "backup.yml:1" in note and "cluster.yml:" in note]


def test_a_plan_names_the_file_that_is_not_valid_yaml(account: Account, tmp_path: Path) -> None:
    operator = Newcomer(account.lab, tmp_path / "shop", "--alerts=none")
    file = operator.inventory / "group_vars/all/more.yml"
    file.write_text("primacy_instance_types: {db: m7i.large\nprimacy_sizing: auto\n")

    refused = operator.asks_for_a_plan()

    assert refused.returncode == 1
    assert f"InventoryUnreadable: {file}, line 2" in refused.stderr


def test_a_development_cluster_in_existing_subnets_adds_only_what_is_planned(
    account: Account, tmp_path: Path
) -> None:
    theirs = Before(account.lab)
    route = {"DestinationCidrBlock": "0.0.0.0/0", "NetworkInterfaceId": theirs.firewall()}
    theirs.ec2.create_route(RouteTableId=theirs.table, **route)
    network = (f"--vpc={theirs.vpc}", f"--subnets={theirs.private[0]}", f"--client-subnets={theirs.clients}")

    built = build(account, Newcomer(account.lab, tmp_path / "shop", "--development", *network))

    (reused,) = (one for one in built.plan["resources"] if one["name"] == "shop-s3")
    assert reused["shared"]
    assert planned(built.plan) == created(built.before, built.after) + planned({"resources": [reused]})
    closing = built.operator.reads_the_closing_message()
    assert "postgresql://app@172.16.52.1:5432/app?" in closing
    assert closing.count("UNPROTECTED") == len(built.plan["unprotected"]) == 7


def test_the_plan_lists_the_resources_of_every_feature(account: Account, tmp_path: Path) -> None:
    more = {"primacy_sns_topic": "create", "primacy_egress": "nat-gateway", "primacy_app_host": True}
    more |= {"primacy_node_count": 2, "primacy_replicas": {}, "primacy_writer_balancer": True}
    options = ("--alerts=none", "--cidr=10.0.0.0/16")
    operator = Newcomer(account.lab, tmp_path / "shop", *options, **EVERY_FEATURE | more)

    built = build(account, operator, "db1", "db2")

    assert planned(built.plan) == created(built.before, built.after)


def listed(plan: dict[str, Any]) -> set[tuple[Any, ...]]:
    return {tuple(each.values())[:4] for one in plan["changes"] for each in one["differences"]}


def test_a_plan_has_the_old_and_new_values_of_aws_resources_and_the_drift_that_stays(
    account: Account, tmp_path: Path
) -> None:
    features = {"primacy_reader_balancer": True, "primacy_check_port": 8010}
    operator = Newcomer(account.lab, tmp_path / "shop", "--alerts=ops@example.com", **features)
    operator.runs("provision.yml")
    ec2, s3, iam = (account.client(service) for service in ("ec2", "s3", "iam"))
    bucket, copy = f"primacy-shop-{ACCOUNT}-eu-central-1", f"primacy-shop-{ACCOUNT}-eu-west-1-copy"
    (group,) = ec2.describe_security_groups(Filters=[where("group-name", "shop-db")])["SecurityGroups"]
    (node,) = instances(ec2, Filters=[where("tag:Name", "db1")])
    world = {"IpProtocol": "tcp", "FromPort": 5432, "ToPort": 5432, "IpRanges": [{"CidrIp": "0.0.0.0/0"}]}
    ec2.authorize_security_group_ingress(GroupId=group["GroupId"], IpPermissions=[world])
    ec2.modify_instance_attribute(InstanceId=node["InstanceId"], DisableApiTermination={"Value": False})
    s3.delete_bucket_policy(Bucket=bucket)
    iam.put_role_policy(RoleName="shop-db", PolicyName="by-hand", PolicyDocument=policy(allow("*")))
    operator.edits(
        primacy_backup_copy_region="eu-west-1", primacy_check_port=8011, primacy_writer_balancer=True
    )
    before = account.snapshot()

    _, plan = operator.plans()

    assert differences(before, account.snapshot()) == {}
    assert listed(plan) >= {
        ("instance db1", "termination protection", "false", "true"),
        (f"bucket {bucket}", "policy", None, "TLS only"),
        (f"bucket {bucket}", "copied to", None, copy),
        (f"bucket {copy}", "state", "absent", "present in eu-west-1"),
        ("IAM role shop-backup-copy", "state", "absent", "present"),
        (f"load balancer {name_of('shop', 'reader')}", "health check.HealthCheckPort", "8010", "8011"),
        (f"load balancer {name_of('shop', 'writer')}", "state", "absent", "present"),
    }
    assert {(one["object"], one["value"]) for one in plan["drift"]} == {
        ("security group shop-db", "tcp 5432 from 0.0.0.0/0"),
        ("security group shop-db", "tcp 8010 from 10.1.0.0/16"),  # former ports stay open
        ("security group shop-db", "tcp 8011 from self"),
        ("IAM role shop-db", "by-hand"),
    }

    operator.runs("provision.yml")
    _, afterwards = operator.plans()

    assert (listed(afterwards), afterwards["drift"]) == (set(), plan["drift"])
