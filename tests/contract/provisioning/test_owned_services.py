"""Buckets, tables, keys, secrets and CloudWatch: foreign ones are refused, released ones tagged."""

from __future__ import annotations

import contextlib
import functools
import json
import uuid
from fnmatch import fnmatchcase
from pathlib import Path
from types import SimpleNamespace

import boto3
import pytest
from botocore.exceptions import ClientError, EndpointConnectionError

from primacy.controller import (
    backup_bucket,
    backup_copy,
    backup_removal,
    backup_role,
    lease_table,
    volume_key,
)
from primacy.controller.cloudwatch import CloudWatch, Request
from primacy.controller.cloudwatch_layout import alarms, dashboard
from primacy.controller.forget_cluster import forget
from primacy.controller.ownership import keys, services
from primacy.controller.ownership.guard import Taken, complete_tags, is_foreign
from primacy.controller.preflight import caller, controller_policy, permissions
from primacy.controller.preflight.findings import Problem
from primacy.controller.reader_balancer import name_of
from primacy.controller.secret_store import Refused, applications
from primacy.controller.secret_store.account import Account
from primacy.node.monitor.cloudwatch.names import LOGS
from primacy_base.common.ownership import Owner, tag_list, tags_from
from tests.contract.provisioning.credentials import credentials_for
from tests.unit.ec2_lab.s3_lab import fresh_s3

HERE, THERE, COPIES, ACCOUNT = "eu-central-1", "eu-west-1", "eu-north-1", "123456789012"
TEMPLATE = (Path(__file__).parents[3] / "roles/provision/files/store.yml").read_text()
TEAM = {"team": "payments"}
APP = applications.Role("app", "app", "shop", has_parameter=True)
POLICY = json.dumps(
    {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "kms:*", "Resource": "*"}]}
)


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    with fresh_s3(tmp_path_factory.mktemp("services")) as made:
        yield made.region


@pytest.fixture(scope="module")
def aws(lab):
    return functools.cache(lambda service, region: lab.client(service, region=region))


class Cluster:
    def __init__(self, aws, name, region, root):
        self.name, self.owner, self.root, self._aws = name, Owner(name, region, TEAM), root, aws
        self.bucket = f"primacy-{name}-{ACCOUNT}-{region}"

    def __call__(self, service, region=""):
        return self._aws(service, region or self.owner.region)

    def account(self):
        session = SimpleNamespace(region_name=self.owner.region, client=lambda service, **_: self(service))
        return Account(session, self.name)

    def found(self, **request):
        return list(services.resources(self, self.owner, request))

    def foreign(self, **request):
        return sorted(one.kind for one in self.found(**request) if is_foreign(one, self.owner))

    def adopts(self, **request):
        """Tag what is found, and return the kinds that then have all tags."""
        for one in self.found(**request):
            complete_tags(one, self.owner)
        return sorted({one.kind for one in self.found(**request) if one.tags == self.owner.tags()})

    def make_bucket(self, name, region="", **tags):
        s3 = self("s3", region)
        s3.create_bucket(Bucket=name, CreateBucketConfiguration={"LocationConstraint": s3.meta.region_name})
        if tags:
            s3.put_bucket_tagging(Bucket=name, Tagging={"TagSet": tag_list(tags)})

    def copy(self, **more):
        list(backup_bucket.settle(self("s3"), self.owner.region, self.bucket, self.owner, ""))
        wish = {"region": COPIES, "kms_key": "", "source_kms_key": "", "iam_prefix": self.name}
        wish |= {"iam_path": "/", "iam_boundary": ""} | more
        return list(backup_copy.replicate(self, self.owner, self.bucket, wish))

    def publish(self, prefix="", path="/"):
        names = applications.Names(prefix or self.name, path)
        server = applications.Server("172.16.52.1", 5432)
        return applications.publish(self.account(), self.root, [APP], server, names)

    def policies(self):
        found = self("iam").list_policies(Scope="Local")["Policies"]
        return sorted(one["Path"] + one["PolicyName"] for one in found if self.name in one["Arn"])

    def cloudwatch(self, **more):
        return CloudWatch(Request(HERE, self.name, within_s=0, **more), self("cloudwatch"), self("logs"))


@pytest.fixture
def shop(aws, tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMACY_TAGS", json.dumps(TEAM))
    (tmp_path / "passwords").mkdir()
    for name in ("passwords/app", "ca.crt"):
        (tmp_path / name).write_text("text")
    return Cluster(aws, f"s{uuid.uuid4().hex[:6]}", HERE, tmp_path)


@pytest.fixture
def namesake(aws, shop):
    return Cluster(aws, shop.name, THERE, shop.root)


def test_a_foreign_bucket_and_role_are_neither_configured_nor_deleted(shop):
    shop.make_bucket(shop.bucket)
    shop("iam").create_role(RoleName=f"{shop.name}-backup-copy", AssumeRolePolicyDocument=POLICY)

    assert shop.foreign(bucket=True, copy_region=COPIES) == ["IAM role", "bucket"]
    with pytest.raises(Taken):
        shop.copy()
    assert backup_removal.remove(shop, shop.owner, shop.name)["changed"] == []
    assert "Status" not in shop("s3").get_bucket_versioning(Bucket=shop.bucket)
    assert backup_role.find(shop("iam"), f"{shop.name}-backup-copy")


@pytest.mark.parametrize("is_released", [False, True])
def test_a_namesake_copies_into_the_same_region_with_its_own_bucket_and_role(shop, namesake, is_released):
    shop.copy()
    first, role = backup_copy.destination(shop("s3"), shop.bucket), f"{shop.name}-backup-copy"
    if is_released:
        released = {"TagSet": tag_list({"primacy:cluster": shop.name})}
        shop("s3", COPIES).put_bucket_tagging(Bucket=first, Tagging=released)
        shop("iam").untag_role(RoleName=role, TagKeys=["primacy:region", "team"])
    assert namesake.foreign(bucket=True, copy_region=COPIES) == ["IAM role"]

    namesake.copy(iam_prefix=f"{shop.name}-west")

    assert first == f"primacy-{shop.name}-{ACCOUNT}-{COPIES}-copy"
    assert backup_copy.destination(namesake("s3"), namesake.bucket) not in ("", first)
    assert namesake.copy(iam_prefix=f"{shop.name}-west") == []
    assert backup_removal.remove(namesake, namesake.owner, shop.name)["changed"].count("role deleted") == 1
    assert shop.adopts(bucket=True, copy_region=COPIES) == ["IAM role", "bucket"]
    assert shop.copy() == []


def test_the_copys_role_is_created_with_path_boundary_and_tags(shop, monkeypatch):
    monkeypatch.setattr(backup_copy.aws, "VISIBLE_WITHIN_S", 0)  # this boundary allows no replication
    boundary = shop("iam").create_policy(PolicyName=uuid.uuid4().hex, PolicyDocument=POLICY)["Policy"]["Arn"]

    shop.copy(iam_path="/db/", iam_boundary=boundary)

    role = shop("iam").get_role(RoleName=f"{shop.name}-backup-copy")["Role"]
    assert (role["Path"], role["PermissionsBoundary"]["PermissionsBoundaryArn"]) == ("/db/", boundary)
    assert tags_from(role["Tags"]) == shop.owner.tags()


def answering(client, operation, *answers):
    """Give the next calls of an operation these answers: an exception, or a status and an error code."""
    left = list(answers)

    def answer(**_):
        given = left.pop(0) if left else None
        if isinstance(given, Exception):
            raise given
        return given and (
            SimpleNamespace(status_code=given[0]),
            {"Error": {"Code": given[1]}, "ResponseMetadata": {"HTTPStatusCode": given[0]}},
        )

    client.meta.events.register(f"before-call.*.{operation}", answer)
    return left


def test_a_bucket_created_without_tags_gets_them_although_it_is_not_visible_at_once(shop, monkeypatch):
    monkeypatch.setattr(backup_bucket, "UNTIL_VISIBLE", {"Delay": 0}, raising=False)
    s3, owner = shop("s3"), Owner(shop.name, HERE)
    answering(s3, "CreateBucket", (403, "AccessDenied"))
    answering(s3, "HeadBucket", None, (404, "404"))

    list(backup_bucket.settle(s3, HERE, shop.bucket, owner, ""))

    assert backup_bucket.find(s3, shop.bucket).tags == owner.tags()


@pytest.mark.parametrize("outage", [EndpointConnectionError(endpoint_url="s3"), (503, "503")])
def test_an_outage_of_the_copys_region_is_tolerated_only_once_the_copy_is_set_up(shop, outage, monkeypatch):
    monkeypatch.setattr(backup_copy.aws, "clients", lambda _session: shop)
    request = {"bucket": True, "copy_region": COPIES}
    answering(shop("s3", COPIES), "HeadBucket", outage)
    with pytest.raises((EndpointConnectionError, ClientError)):
        shop.found(**request)
    shop.copy()

    answering(shop("s3", COPIES), "HeadBucket", outage, outage)

    assert [one.kind for one in shop.found(**request)] == ["bucket", "IAM role"]
    result = backup_copy.main(HERE, shop.bucket, shop.name, {"region": COPIES})
    assert (result["changed"], len(result["notes"])) == ([], 1)


@pytest.mark.parametrize("name", ["shop", "a-name-of-twenty-one1"])
def test_the_controllers_policy_allows_the_copy_of_a_namesake(aws, tmp_path, name):
    first, second = (Cluster(aws, name, region, tmp_path) for region in (HERE, THERE))
    usual, _ = backup_copy.find_copy(first, first.owner, first.bucket, COPIES)
    first.make_bucket(usual, COPIES, **first.owner.tags())
    settings = {"cluster": name, "region": THERE, "backup": True, "backup_copy_region": COPIES}

    policy = controller_policy.build(
        controller_policy.Settings({f"primacy_{k}": v for k, v in settings.items()})
    )

    (allowed,) = (one["Resource"] for one in policy["Statement"] if "s3:CreateBucket" in one["Action"])
    bucket, _ = backup_copy.find_copy(second, second.owner, second.bucket, COPIES)
    assert bucket != usual
    assert any(fnmatchcase(f"arn:aws:s3:::{bucket}", pattern) for pattern in allowed)


def make_stack(cluster, **tags):
    cluster("cloudformation").create_stack(
        StackName=lease_table.stack_name(cluster.name),
        TemplateBody=TEMPLATE,
        Parameters=[{"ParameterKey": "TableName", "ParameterValue": cluster.name}],
        Tags=tag_list(tags),
    )


@pytest.mark.guard
def test_a_foreign_table_and_stack_are_refused_and_kept_even_if_empty(shop):
    make_stack(shop, owner="terraform")

    assert shop.foreign(table=shop.name) == ["CloudFormation stack", "DynamoDB table"]
    with pytest.raises(Taken):
        list(lease_table.settle(shop, shop.owner, shop.name, TEMPLATE))
    assert forget(shop, shop.name, shop.owner)["changed"] is False
    assert len(shop.found(table=shop.name)) == 2


@pytest.mark.guard
@pytest.mark.parametrize("is_released", [False, True])
def test_the_table_is_kept_for_a_cluster_without_a_lease_and_deleted_with_the_last_user(shop, is_released):
    if is_released:
        make_stack(shop, primacy="store")
    owners = (shop.owner, Owner("crm", HERE, {"team": "sales"}))
    runs = [(one, dry) for one in owners * 2 for dry in (True, False)]
    changes = [bool(list(lease_table.settle(shop, one, shop.name, TEMPLATE, dry=dry))) for one, dry in runs]
    assert changes == [True] * 4 + [False] * 4
    assert shop.found(table=shop.name)[0].tags["team"] == "payments"

    assert [forget(shop, shop.name, one)["table"] for one in owners] == ["kept", "gone"]
    assert shop.found(table=shop.name) == []


def test_the_tables_tags_wait_for_an_earlier_change_to_end(shop, monkeypatch):
    monkeypatch.setattr(lease_table, "STEP_S", 0, raising=False)
    crm = Owner("crm", HERE)
    for operation in ("TagResource", "UntagResource"):
        answering(
            shop("dynamodb"), operation, (400, "ResourceInUseException"), (400, "LimitExceededException")
        )

    for owner in (shop.owner, crm):
        list(lease_table.settle(shop, owner, shop.name, TEMPLATE))
    forget(shop, shop.name, crm)

    assert crm.other_users(shop.found(table=shop.name)[0].tags) == [shop.name]
    assert not crm.uses(shop.found(table=shop.name)[0].tags)


def test_a_key_that_is_pending_deletion_is_rescued_before_it_is_tagged(shop):
    kms = shop("kms")
    arn = volume_key.settle(kms, Owner(shop.name, HERE), POLICY)["key_arn"]
    kms.schedule_key_deletion(KeyId=arn.rpartition("/")[2], PendingWindowInDays=7)
    refusals = answering(kms, "TagResource", (400, "KMSInvalidStateException"))

    shop.adopts(volume_key=True)
    volume_key.settle(kms, shop.owner, POLICY)
    refusals.clear()

    assert kms.describe_key(KeyId=arn)["KeyMetadata"]["KeyState"] == "Enabled"
    assert shop.adopts(volume_key=True) == ["KMS key"]


KEYS = {
    "volumes": (keys.for_volumes, lambda one: volume_key.settle(one("kms"), one.owner, POLICY)["key_arn"]),
    "secrets": (keys.for_secrets, lambda one: one.account().key()),
}


@pytest.mark.guard
@pytest.mark.parametrize("use", KEYS)
def test_a_foreign_alias_is_refused(shop, use):
    key, settle = KEYS[use]
    theirs = shop("kms").create_key()["KeyMetadata"]["KeyId"]
    keys.once_visible(lambda: shop("kms").create_alias(AliasName=key(shop.name).alias, TargetKeyId=theirs))
    keys.once_visible(lambda: shop("kms").describe_key(KeyId=key(shop.name).alias))

    assert shop.foreign(volume_key=True, secrets=True) == ["KMS key"]
    with pytest.raises(Taken):
        settle(shop)


@pytest.mark.parametrize("use", KEYS)
def test_a_new_key_is_awaited_and_a_crash_before_its_alias_leaves_no_second_one(shop, use, monkeypatch):
    monkeypatch.setattr("primacy.controller.aws.STEP_S", 0.01)
    (key, settle), kms = KEYS[use], shop("kms")
    missing = (SimpleNamespace(status_code=400), {"Error": {"Code": "NotFoundException"}})
    answers = {"EnableKeyRotation": [missing, missing], "CreateAlias": [KeyboardInterrupt, missing]}

    def answer(model, **_):
        given = answers[model.name].pop(0) if answers.get(model.name) else None
        if given is KeyboardInterrupt:
            raise KeyboardInterrupt
        return given

    kms.meta.events.register("before-call", answer)
    with pytest.raises(KeyboardInterrupt):
        settle(shop)
    arn = settle(shop)
    kms.meta.events.unregister("before-call", answer)

    described = (kms.describe_key(KeyId=one["KeyId"])["KeyMetadata"] for one in kms.list_keys()["Keys"])
    assert [one["Arn"] for one in described if one["Description"] == key(shop.name).description] == [arn]
    assert kms.get_key_rotation_status(KeyId=arn)["KeyRotationEnabled"]
    assert keys.find(kms, key(shop.name)).tags == shop.owner.tags()


ROLES = {"secrets": True, "roles": [{"name": "app", "has_parameter": True}]}


@pytest.mark.guard
def test_foreign_secrets_policies_and_parameters_are_refused_and_kept(shop):
    secret = f"primacy/{shop.name}/roles/app"
    shop("secretsmanager").create_secret(Name=secret, SecretString="{}")
    shop("ssm").put_parameter(Name=f"/{secret}", Value="theirs", Type="String")
    for name, path in ((f"primacy-{shop.name}.app", "/"), ("audit", f"/primacy/{shop.name}/")):
        shop("iam").create_policy(PolicyName=name, Path=path, PolicyDocument=POLICY)

    assert shop.foreign(**ROLES) == ["IAM policy", "parameter", "secret"]
    with pytest.raises(Taken):
        shop.publish()
    with pytest.raises(Refused, match="ResourceTaken"):
        shop.account().secret("roles/app").write("ours", "any")
    assert (applications.withdraw(shop.account()), len(shop.policies())) == (False, 2)


@pytest.mark.guard
def test_a_namesake_neither_replaces_nor_deletes_a_released_policy(shop, namesake):
    shop.publish()
    arn = f"arn:aws:iam::{ACCOUNT}:policy/primacy/{shop.name}/primacy-{shop.name}.app"
    assert all(one.tags == shop.owner.tags() for one in shop.found(**ROLES))
    shop("iam").untag_policy(PolicyArn=arn, TagKeys=list(shop.owner.tags()))
    parameter = {"ResourceType": "Parameter", "ResourceId": f"/primacy/{shop.name}/roles/app"}
    shop("ssm").remove_tags_from_resource(**parameter, TagKeys=list(shop.owner.tags()))

    assert namesake.foreign(**ROLES) == ["IAM policy"]
    namesake.publish("west", "/db/")
    assert shop.policies()[0] == f"/db/primacy/{shop.name}/primacy-west.app"
    applications.withdraw(namesake.account())

    assert shop.policies() == [arn.partition(":policy")[2]]
    assert shop.adopts(**ROLES) == ["IAM policy", "KMS key", "parameter", "secret"]
    assert shop.publish() == []


def fill_cloudwatch(shop, body, **tags):
    shop("logs").create_log_group(
        logGroupName=f"/primacy/{shop.name}/agent", **({"tags": tags} if tags else {})
    )
    shop("cloudwatch").put_metric_alarm(**alarms(shop.name, "")[0], Tags=tag_list(tags))
    shop("cloudwatch").put_dashboard(
        DashboardName=f"primacy-{shop.name}-{HERE}", DashboardBody=json.dumps(body)
    )


@pytest.mark.guard
@pytest.mark.parametrize("in_use", [True, False])
def test_foreign_log_groups_alarms_and_dashboards_are_refused_and_kept(shop, in_use):
    fill_cloudwatch(shop, dashboard("crm", HERE, ["db1"], ["arn:aws:cloudwatch:eu-central-1:1:alarm:a"]))

    for step in (shop.cloudwatch().prepare, shop.cloudwatch().watch):
        with pytest.raises(Taken):
            step()
    shop.cloudwatch(in_use=in_use, delete_logs=True).remove()

    assert shop.foreign(cloudwatch=True) == ["alarm", "dashboard", "log group"]


def test_released_log_groups_and_alarms_get_their_tags(shop):
    body = dashboard(shop.name, HERE, ["db1"], ["arn:aws:cloudwatch:eu-central-1:1:alarm:a"])
    fill_cloudwatch(shop, body, **{"primacy:cluster": shop.name})

    assert shop.adopts(cloudwatch=True) == ["alarm", "dashboard", "log group"]


@pytest.fixture
def blind(lab, shop):
    """The cluster `shop`, as a controller sees it that may do everything but read or write some tags."""
    denied = ["logs:ListTagsForResource", "ssm:ListTagsForResource", "iam:TagPolicy", "ssm:AddTagsToResource"]
    key = credentials_for(shop("iam"), shop("sts"), ["*"], denied)["AccessKeyId"]
    session = boto3.session.Session(aws_access_key_id=key, aws_secret_access_key="x")
    url = f"http://127.0.0.1:{lab.port}"
    clients = functools.cache(lambda service, region: session.client(service, region, endpoint_url=url))
    return Cluster(clients, shop.name, HERE, shop.root)


@pytest.mark.guard
def test_a_log_group_whose_tags_are_hidden_is_not_deleted(shop, blind):
    shop.cloudwatch().prepare()

    with pytest.raises(ClientError, match="AccessDenied"):
        blind.cloudwatch(delete_logs=True).remove()

    groups = shop("logs").describe_log_groups(logGroupNamePrefix=f"/primacy/{shop.name}/")["logGroups"]
    assert len(groups) == len(LOGS)


@pytest.mark.guard
def test_a_parameter_whose_tags_are_hidden_is_not_overwritten(shop, blind):
    name = f"/primacy/{shop.name}/roles/app"
    shop("ssm").put_parameter(Name=name, Value="theirs", Type="String")

    with pytest.raises(ClientError, match="AccessDenied"):
        blind.publish()

    assert shop("ssm").get_parameter(Name=name)["Parameter"]["Value"] == "theirs"


def test_preflight_names_the_missing_permissions_for_tags(blind):
    request = {"region": HERE, "cluster": blind.name, "table": "primacy", "network": {}, "tags": {}}
    request["iam_path"] = "/"

    found = caller.rights(blind, request, [*permissions.ALWAYS, *permissions.for_secrets(parameters=True)])

    refused = {one.object for one in found if isinstance(one, Problem)}
    assert refused == {"iam:TagPolicy", "ssm:AddTagsToResource", "ssm:ListTagsForResource"}


@pytest.mark.parametrize("has_table", [True, False])
def test_an_outage_of_dynamodb_is_tolerated_only_once_the_table_exists(shop, has_table, monkeypatch):
    def is_down(**_):
        raise EndpointConnectionError(endpoint_url="dynamodb")

    if has_table:
        list(lease_table.settle(shop, shop.owner, shop.name, TEMPLATE))
    monkeypatch.setattr(shop("dynamodb"), "describe_table", is_down)

    with contextlib.nullcontext() if has_table else pytest.raises(EndpointConnectionError):
        assert shop.found(table=shop.name) == []


@pytest.mark.guard
def test_a_released_balancer_is_tagged_and_a_foreign_target_group_is_refused(lab, shop):
    elb, name = shop("elbv2"), name_of(shop.name)
    elb.create_target_group(Name=name, Protocol="TCP", Port=5432, VpcId=lab.vpc)
    tags = tag_list({"primacy:cluster": shop.name})
    elb.create_load_balancer(Name=name, Type="network", Scheme="internal", Subnets=[lab.subnet], Tags=tags)

    assert (shop.foreign(balancer=True), shop.adopts(balancer=True)) == (["target group"], ["load balancer"])
