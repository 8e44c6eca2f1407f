"""A snapshot of the whole account, through the API. It knows nothing of Primacy's names or rules."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from botocore.exceptions import ClientError

from primacy_base.common import copy_receipt
from tests.unit.ec2_lab.api_lab import Lab

REGIONS = ("eu-central-1", "eu-west-1", "eu-north-1")
ENDED = ("terminated", "deleted", "delete-complete", "DELETE_COMPLETE")  # AWS lists these for a while
# Fields that change with time or with reading, or that count other resources.
VOLATILE = {
    *("ResponseMetadata", "AvailableIpAddressCount", "ItemCount", "TableSizeBytes", "LastAccessedDate"),
    *("RoleLastUsed", "StateValue", "StateReason", "StateReasonData", "StateUpdatedTimestamp"),
    *("StateTransitionedTimestamp", "ExpirationTime"),
}
# Kind → the listing, the path to the resources in its answer, and the field with their ID.
EC2 = {
    "vpc": ("describe_vpcs", "Vpcs", "VpcId"),
    "subnet": ("describe_subnets", "Subnets", "SubnetId"),
    "route table": ("describe_route_tables", "RouteTables", "RouteTableId"),
    "internet gateway": ("describe_internet_gateways", "InternetGateways", "InternetGatewayId"),
    "network ACL": ("describe_network_acls", "NetworkAcls", "NetworkAclId"),
    "security group": ("describe_security_groups", "SecurityGroups", "GroupId"),
    "endpoint": ("describe_vpc_endpoints", "VpcEndpoints", "VpcEndpointId"),
    "connect endpoint": (
        "describe_instance_connect_endpoints",
        "InstanceConnectEndpoints",
        "InstanceConnectEndpointId",
    ),
    "NAT gateway": ("describe_nat_gateways", "NatGateways", "NatGatewayId"),
    "address": ("describe_addresses", "Addresses", "AllocationId"),
    "interface": ("describe_network_interfaces", "NetworkInterfaces", "NetworkInterfaceId"),
    "volume": ("describe_volumes", "Volumes", "VolumeId"),
    "key pair": ("describe_key_pairs", "KeyPairs", "KeyName"),
    "peering": ("describe_vpc_peering_connections", "VpcPeeringConnections", "VpcPeeringConnectionId"),
}
BUCKET_SETTINGS = ("versioning", "policy", "encryption", "lifecycle_configuration", "replication", "tagging")


class Key(NamedTuple):
    region: str  # empty for a global service
    kind: str
    name: str


Json = dict[str, Any]
Snapshot = dict[Key, Json]
Found = Iterator[tuple[str, str, Json]]  # kind, name, description
Clients = Callable[[str], Any]


class Account:
    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self._clients: dict[tuple[str, str], Any] = {}

    def client(self, service: str, region: str = REGIONS[0]) -> Any:
        if (service, region) not in self._clients:
            self._clients[service, region] = self.lab.client(service, region=region)
        return self._clients[service, region]

    def snapshot(self) -> Snapshot:
        """Return every resource with all its settings. `Tags` is a dict wherever a kind has tags."""
        regional = (_ec2, _keys, _tables, _secrets, _topics_and_logs, _balancers)
        readers = [(r, reader) for r in REGIONS for reader in regional]
        readers += [("", reader) for reader in (_iam, _buckets, _zones, _cloudwatch)]
        return {
            Key(region, kind, name): _ordered(described)
            for region, reader in readers
            for kind, name, described in reader(lambda one, at=region: self.client(one, at or REGIONS[0]))  # type: ignore[misc]
            if not _has_ended(described)
        }


def differences(before: Snapshot, after: Snapshot) -> dict[Key, object]:
    """Return, for each resource of `before` that differs, its fields before and after."""
    return {
        key: {name: (old.get(name), new.get(name)) for name in {*old, *new} if old.get(name) != new.get(name)}
        if (new := after.get(key))
        else "deleted"
        for key, old in before.items()
        if old != after.get(key)
    }


def _has_ended(described: Json) -> bool:
    state = described.get("State") or described.get("Status") or described.get("StackStatus")
    return (state.get("Name") or state.get("Code") if isinstance(state, dict) else state) in ENDED


def _ordered(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _ordered(each) for key, each in value.items() if key not in VOLATILE}
    if isinstance(value, list):
        return sorted(map(_ordered, value), key=lambda one: json.dumps(one, sort_keys=True, default=str))
    return value


def _tags(listed: Any, key: str = "Key", value: str = "Value") -> Json:
    return {"Tags": {tag[key]: tag[value] for tag in listed or ()}}


def _all(client: Any, listing: str, path: str, **asked: Any) -> list[Any]:
    if client.can_paginate(listing):
        return list(filter(None, client.get_paginator(listing).paginate(**asked).search(f"{path}[]")))
    return list(getattr(client, listing)(**asked)[path])


def _if_set(read: Callable[..., Json], **asked: Any) -> Json:
    try:
        return read(**asked)
    except ClientError as error:
        if error.response["ResponseMetadata"]["HTTPStatusCode"] != 404:
            raise
        return {}


def _ec2(of: Clients) -> Found:
    ec2 = of("ec2")
    for kind, (listing, path, name) in EC2.items():
        for one in _all(ec2, listing, path):
            for attribute in ("enableDnsSupport", "enableDnsHostnames") if kind == "vpc" else ():
                one.update(ec2.describe_vpc_attribute(VpcId=one[name], Attribute=attribute))
            yield kind, one[name], one | _tags(one.pop("TagSet", None) or one.get("Tags"))
    for one in _all(ec2, "describe_instances", "Reservations[].Instances"):
        protected = ec2.describe_instance_attribute(
            InstanceId=one["InstanceId"], Attribute="disableApiTermination"
        )
        yield "instance", one["InstanceId"], one | protected | _tags(one.get("Tags"))


def _iam(of: Clients) -> Found:
    iam = of("iam")
    for listed in _all(iam, "list_roles", "Roles"):
        named = {"RoleName": listed["RoleName"]}
        role = iam.get_role(**named)["Role"]
        inline = _all(iam, "list_role_policies", "PolicyNames", **named)
        role["Inline"] = [iam.get_role_policy(**named, PolicyName=name) for name in inline]
        role["Attached"] = _all(iam, "list_attached_role_policies", "AttachedPolicies", **named)
        yield "role", role["RoleName"], role | _tags(role.get("Tags"))
    for listed in _all(iam, "list_instance_profiles", "InstanceProfiles"):
        one = iam.get_instance_profile(InstanceProfileName=listed["InstanceProfileName"])["InstanceProfile"]
        one["Roles"] = [role["Arn"] for role in one["Roles"]]
        yield "instance profile", one["InstanceProfileName"], one | _tags(one.get("Tags"))
    for one in _all(iam, "list_policies", "Policies", Scope="Local"):
        named = {"PolicyArn": one["Arn"]}
        version = iam.get_policy_version(**named, VersionId=one["DefaultVersionId"])
        yield "policy", one["PolicyName"], one | version | _tags(iam.list_policy_tags(**named)["Tags"])


def _keys(of: Clients) -> Found:
    kms = of("kms")
    aliases = _all(kms, "list_aliases", "Aliases")
    for key in _all(kms, "list_keys", "Keys"):
        named = {"KeyId": key["KeyId"]}
        own = sorted(alias["AliasName"] for alias in aliases if alias.get("TargetKeyId") == key["KeyId"])
        if not any(alias.startswith("alias/aws/") for alias in own):
            found = kms.describe_key(**named) | kms.get_key_rotation_status(**named)
            found |= kms.get_key_policy(**named, PolicyName="default")
            tags = _tags(kms.list_resource_tags(**named)["Tags"], "TagKey", "TagValue")
            yield "KMS key", " ".join(own) or key["KeyId"], found | tags


def _buckets(of: Clients) -> Found:
    s3 = of("s3")
    for bucket in s3.list_buckets()["Buckets"]:
        named = {"Bucket": bucket["Name"]}
        found = {name: _if_set(getattr(s3, f"get_bucket_{name}"), **named) for name in BUCKET_SETTINGS}
        found["access"] = _if_set(s3.get_public_access_block, **named)
        listing = s3.list_object_versions(**named)
        versions = (*listing.get("Versions", ()), *listing.get("DeleteMarkers", ()))
        found["objects"] = [one for one in versions if one["Key"] != copy_receipt.KEY]  # each run renews it
        yield "bucket", bucket["Name"], found | _tags(found["tagging"].get("TagSet"))


def _tables(of: Clients) -> Found:
    store, stacks = of("dynamodb"), of("cloudformation")
    for name in _all(store, "list_tables", "TableNames"):
        table = store.describe_table(TableName=name)["Table"]
        tags = _all(store, "list_tags_of_resource", "Tags", ResourceArn=table["TableArn"])
        yield "table", name, table | _tags(tags)
        for item in _all(store, "scan", "Items", TableName=name):
            key = (str(*item[part["AttributeName"]].values()) for part in table["KeySchema"])
            yield "item", "/".join((name, *key)), item
    for stack in _all(stacks, "describe_stacks", "Stacks"):
        yield "stack", stack["StackName"], stack | _tags(stack.get("Tags"))


def _secrets(of: Clients) -> Found:
    manager, ssm = of("secretsmanager"), of("ssm")
    for one in _all(manager, "list_secrets", "SecretList", IncludePlannedDeletion=True):
        yield "secret", one["Name"], one | _tags(one.get("Tags"))
    for one in _all(ssm, "describe_parameters", "Parameters"):
        tags = ssm.list_tags_for_resource(ResourceType="Parameter", ResourceId=one["Name"])["TagList"]
        yield "parameter", one["Name"], one | _tags(tags)


def _topics_and_logs(of: Clients) -> Found:
    sns, logs = of("sns"), of("logs")
    for arn in (one["TopicArn"] for one in _all(sns, "list_topics", "Topics")):
        tags = sns.list_tags_for_resource(ResourceArn=arn)["Tags"]
        yield "topic", arn, sns.get_topic_attributes(TopicArn=arn) | _tags(tags)
    for one in _all(logs, "describe_log_groups", "logGroups"):
        tags = logs.list_tags_for_resource(resourceArn=one["arn"].removesuffix(":*"))
        yield "log group", one["logGroupName"], one | {"Tags": tags.get("tags", {})}


def _cloudwatch(of: Clients) -> Found:
    """The lab has one set of alarms for all regions."""
    watch = of("cloudwatch")
    for one in _all(watch, "describe_alarms", "MetricAlarms"):
        tags = watch.list_tags_for_resource(ResourceARN=one["AlarmArn"])["Tags"]
        yield "alarm", one["AlarmName"], one | _tags(tags)
    for name in (one["DashboardName"] for one in _all(watch, "list_dashboards", "DashboardEntries")):
        yield "dashboard", name, watch.get_dashboard(DashboardName=name)


def _balancers(of: Clients) -> Found:
    elb = of("elbv2")

    def tags(arn: str) -> Json:
        return _tags(elb.describe_tags(ResourceArns=[arn])["TagDescriptions"][0].get("Tags"))

    for one in _all(elb, "describe_load_balancers", "LoadBalancers"):
        named = {"LoadBalancerArn": one["LoadBalancerArn"]}
        found = one | elb.describe_load_balancer_attributes(**named) | tags(*named.values())
        yield "load balancer", one["LoadBalancerName"], found | {"State": ""}
        for listener in _all(elb, "describe_listeners", "Listeners", **named):
            yield "listener", listener["ListenerArn"], listener | tags(listener["ListenerArn"])
    for one in _all(elb, "describe_target_groups", "TargetGroups"):
        named = {"TargetGroupArn": one["TargetGroupArn"]}
        found = one | elb.describe_target_group_attributes(**named) | elb.describe_target_health(**named)
        yield "target group", one["TargetGroupName"], found | tags(*named.values())


def _zones(of: Clients) -> Found:
    route53 = of("route53")
    for zone in _all(route53, "list_hosted_zones", "HostedZones"):
        zone_id = zone["Id"].rpartition("/")[2]
        records = _all(route53, "list_resource_record_sets", "ResourceRecordSets", HostedZoneId=zone_id)
        tags = route53.list_tags_for_resource(ResourceType="hostedzone", ResourceId=zone_id)
        found = route53.get_hosted_zone(Id=zone_id) | {"Records": records}
        yield "hosted zone", f"{zone['Name']} {zone_id}", found | _tags(tags["ResourceTagSet"].get("Tags"))
