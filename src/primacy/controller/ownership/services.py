"""Finds buckets, tables, secrets, KMS keys, CloudWatch, SNS, load balancers and hosted zones.

Each kind is looked up by the function that its own program uses before a change. The witness and the peering
involve other regions, which may be down, so `primacy.controller.partner` checks and tags them.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from primacy.controller import (
    aws,
    backup_bucket,
    backup_role,
    cloudwatch,
    lease_table,
    reader_balancer,
    threads,
)
from primacy.controller.aws import Client, where
from primacy.controller.backup_copy import excusing_outage, find_copy
from primacy.controller.ownership import keys
from primacy.controller.partner import shared_secrets, writer_dns
from primacy.controller.secret_store import published
from primacy.controller.secret_store.account import find_secret
from primacy.controller.sns_topic import Topic
from primacy_base.common.ownership import CLUSTER, Owner, Resource

Request = dict[str, Any]  # roles/ownership/vars/main/services.yml; a missing key is a feature that is off
Found = Iterator[Resource | None]


def resources(client: Client, owner: Owner, request: Request) -> Iterator[Resource]:
    finders = (finder(client, owner, request) for name, finder in _FINDERS.items() if request.get(name))
    for found in threads.each(list, finders):
        yield from filter(None, found)


def _table(client: Client, _owner: Owner, request: Request) -> Found:
    with lease_table.excusing_outage(client, request["table"]):
        yield from lease_table.find(client, request["table"])


def _bucket(client: Client, owner: Owner, request: Request) -> Found:
    account = client("sts").get_caller_identity()["Account"]
    bucket = owner.bucket(account)
    yield backup_bucket.find(client("s3"), bucket)
    if request.get("copy_region"):
        with excusing_outage(client, bucket, request["copy_region"]):  # `backup_copy` reports it
            yield find_copy(client, owner, bucket, request["copy_region"])[1]
    if request.get("copy_region") or request.get("copy_bucket"):
        yield backup_role.find(client("iam"), backup_role.name_of(request.get("iam_prefix") or owner.cluster))


def _volume_key(client: Client, owner: Owner, _request: Request) -> Found:
    yield keys.find(client("kms"), keys.for_volumes(owner.cluster))


def _secrets(client: Client, owner: Owner, request: Request) -> Found:
    manager = client("secretsmanager")
    yield keys.find(client("kms"), keys.for_secrets(owner.cluster))
    yield find_secret(manager, f"primacy/{owner.cluster}/controller", owner)
    policies = published.list_policies(client("iam"))

    def of_role(role: Request) -> Found:
        secret = f"primacy/{owner.cluster}/roles/{role['name']}"
        yield find_secret(manager, secret, owner)
        name = published.policy_name(request.get("iam_prefix") or owner.cluster, role["name"])
        policy = published.find_policy(client("iam"), policies.get(name.lower()))
        yield policy.resource if policy else None
        if role.get("has_parameter"):
            yield published.find_parameter(client("ssm"), owner, secret, policy)

    for found in threads.each(list, map(of_role, request.get("roles", ()))):
        yield from found


def _cloudwatch(client: Client, owner: Owner, _request: Request) -> Found:
    names = cloudwatch.Request(owner.region, owner.cluster)
    yield from cloudwatch.CloudWatch(names, client("cloudwatch"), client("logs")).resources()


def _topic(client: Client, owner: Owner, _request: Request) -> Found:
    yield Topic(client, owner).find()


def _balancer(client: Client, owner: Owner, _request: Request) -> Found:
    yield from reader_balancer.resources(client("elbv2"), owner)


def _writer_balancer(client: Client, owner: Owner, _request: Request) -> Found:
    yield from reader_balancer.resources(client("elbv2"), owner, "writer")


def _zone(client: Client, owner: Owner, request: Request) -> Found:
    """A name that is set up does without Route 53's API; `writer_dns.apply` checks it again."""
    root = Path(request["secrets_dir"])
    ec2 = client("ec2")
    name = request["writer_name"]
    tagged = [where(f"tag:{CLUSTER}", owner.cluster)]
    vpc_id = request.get("vpc_id") or next(
        (one["VpcId"] for one in ec2.describe_vpcs(Filters=tagged)["Vpcs"]), ""
    )
    partner = shared_secrets.record(shared_secrets.of_directory(root)).get("partner")
    zones = writer_dns.Zones(client("route53"), ec2, owner, root, partner)
    try:
        zone = zones.find(name, vpc_id)
    except aws.ERRORS:
        if zones.recorded.get("name") != name:
            raise
    else:
        yield zone.resource if zone else None


_FINDERS = {
    "table": _table,
    "bucket": _bucket,
    "volume_key": _volume_key,
    "secrets": _secrets,
    "cloudwatch": _cloudwatch,
    "topic": _topic,
    "balancer": _balancer,
    "writer_balancer": _writer_balancer,
    "writer_name": _zone,
}
