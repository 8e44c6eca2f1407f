"""Other people's resources of every kind that a cluster has, none with a tag of Primacy's."""

from __future__ import annotations

import hashlib
import json
from typing import Any

from ec2_lab.api import ACCOUNT
from tests.contract.provisioning.account import REGIONS, Account
from tests.unit.ec2_lab.test_api_governance import PUBLIC_KEY, TABLE, policy
from tests.unit.ec2_lab.test_api_rights import allow

HOME, _, FAR = REGIONS
THEIRS = [{"Key": "managed-by", "Value": "terraform"}]
FOR_RDS = policy(
    {"Effect": "Allow", "Principal": {"Service": "monitoring.rds.amazonaws.com"}, "Action": "sts:AssumeRole"}
)


def _named(kind: str, name: str) -> dict[str, Any]:
    return {"TagSpecifications": [{"ResourceType": kind, "Tags": [*THEIRS, {"Key": "Name", "Value": name}]}]}


def network(account: Account, name: str) -> tuple[str, list[str]]:
    """Create a VPC with the example's block and a cluster's names in it. Returns its ID and its subnets'."""
    ec2 = account.client("ec2")
    vpc = {"VpcId": ec2.create_vpc(CidrBlock="10.0.0.0/16", **_named("vpc", name))["Vpc"]["VpcId"]}
    gateway = ec2.create_internet_gateway(**_named("internet-gateway", name))["InternetGateway"]
    ec2.attach_internet_gateway(InternetGatewayId=gateway["InternetGatewayId"], **vpc)
    subnets = [
        ec2.create_subnet(
            **vpc,
            CidrBlock=f"10.0.{number}.0/24",
            AvailabilityZone=HOME + zone,
            **_named("subnet", f"{name}-private-{HOME}{zone}"),
        )["Subnet"]["SubnetId"]
        for number, zone in ((11, "a"), (12, "b"))
    ]
    ec2.create_route_table(**vpc, **_named("route-table", f"{name}-private-{HOME}a"))
    ec2.create_network_acl(**vpc, **_named("network-acl", f"{name}-fence"))
    for role in ("db", "app"):
        ec2.create_security_group(**vpc, GroupName=f"{name}-{role}", Description="theirs")
    service = {"ServiceName": f"com.amazonaws.{HOME}.ecr.api", "PrivateDnsEnabled": False}
    ec2.create_vpc_endpoint(**vpc, **service, VpcEndpointType="Interface", SubnetIds=subnets[:1])
    address = ec2.allocate_address(**_named("elastic-ip", f"{name}-nat-a"))["AllocationId"]
    ec2.create_nat_gateway(SubnetId=subnets[1], AllocationId=address, **_named("natgateway", f"{name}-nat-a"))
    ec2.create_volume(Size=1, AvailabilityZone=f"{HOME}a", **_named("volume", "db1"))
    account.lab.until_state(account.lab.run("db1", SubnetId=subnets[0])[0], "running")
    return vpc["VpcId"], subnets


def zone(account: Account, name: str, vpc: str) -> None:
    route53, where = account.client("route53"), {"VPCRegion": HOME, "VPCId": vpc}
    made = route53.create_hosted_zone(
        Name=name, CallerReference=name, VPC=where, HostedZoneConfig={"PrivateZone": True}
    )
    record = {"Name": name, "Type": "A", "TTL": 60, "ResourceRecords": [{"Value": "10.0.11.99"}]}
    changes = {"Changes": [{"Action": "CREATE", "ResourceRecordSet": record}]}
    route53.change_resource_record_sets(HostedZoneId=made["HostedZone"]["Id"], ChangeBatch=changes)


def namesakes(account: Account, cluster: str, table: str, subnet: str) -> list[str]:
    """Create, outside EC2's network, what has the names of this cluster and table. Returns the names."""
    account.client("ec2").import_key_pair(KeyName=cluster, PublicKeyMaterial=PUBLIC_KEY)
    return [
        f"key pair {cluster}",
        *_of_iam(account.client("iam"), cluster),
        *_of_storage(account, cluster, table),
        *_of_secrets(account, cluster),
        *_of_monitoring(account, cluster),
        *_of_balancer(account, cluster, subnet),
    ]


def _of_iam(iam: Any, cluster: str) -> list[str]:
    reads, names = policy(allow("s3:GetObject")), []
    for name in (f"{cluster}-{suffix}" for suffix in ("db", "mon", "host", "backup-copy")):
        iam.create_role(RoleName=name, AssumeRolePolicyDocument=FOR_RDS, Tags=THEIRS)
        iam.put_role_policy(RoleName=name, PolicyName="backup", PolicyDocument=reads)
        names.append(f"role {name}")
        if not name.endswith("copy"):
            iam.create_instance_profile(InstanceProfileName=name)
            iam.add_role_to_instance_profile(InstanceProfileName=name, RoleName=name)
            names.append(f"instance profile {name}")
    iam.create_policy(PolicyName=f"primacy-{cluster}.app", Path=f"/primacy/{cluster}/", PolicyDocument=reads)
    return [*names, f"policy primacy-{cluster}.app"]


def _of_storage(account: Account, cluster: str, table: str) -> list[str]:
    buckets = {f"primacy-{cluster}-{ACCOUNT}-{HOME}": HOME, f"primacy-{cluster}-{ACCOUNT}-{FAR}-copy": FAR}
    for name, region in buckets.items():  # empty, so that nothing but care keeps them
        where = {"LocationConstraint": region}
        account.client("s3", region).create_bucket(Bucket=name, CreateBucketConfiguration=where)
    account.client("dynamodb").create_table(TableName=table, **TABLE)
    theirs = {"Resources": {"T": {"Type": "AWS::SNS::Topic", "Properties": {"TopicName": table}}}}
    stack = f"primacy-store-{table}"
    account.client("cloudformation").create_stack(StackName=stack, TemplateBody=json.dumps(theirs))
    return [*(f"bucket {name}" for name in buckets), f"table {table}", f"stack {stack}"]


def _of_secrets(account: Account, cluster: str) -> list[str]:
    kms, secret = account.client("kms"), f"primacy/{cluster}/roles/report"
    aliases = [f"alias/primacy-{cluster}", f"alias/primacy/{cluster}/secrets"]
    for alias in aliases:
        kms.create_alias(AliasName=alias, TargetKeyId=kms.create_key()["KeyMetadata"]["KeyId"])
    account.client("secretsmanager").create_secret(Name=secret, SecretString="theirs")
    account.client("ssm").put_parameter(Name=f"/{secret}", Value="theirs", Type="String")
    return [*aliases, f"secret {secret}", f"parameter /{secret}"]


def _of_monitoring(account: Account, cluster: str) -> list[str]:
    group, alarm, board = (
        f"/primacy/{cluster}/agent",
        f"primacy-{cluster}-no-primary",
        f"primacy-{cluster}-{HOME}",
    )
    account.client("logs").create_log_group(logGroupName=group)
    watch = account.client("cloudwatch")
    metric = {"Namespace": "n", "MetricName": "m", "Statistic": "Sum", "Period": 60, "EvaluationPeriods": 1}
    watch.put_metric_alarm(AlarmName=alarm, Threshold=1, ComparisonOperator="LessThanThreshold", **metric)
    widget = {"type": "text", "properties": {"markdown": "theirs"}}
    watch.put_dashboard(DashboardName=board, DashboardBody=json.dumps({"widgets": [widget]}))
    return [f"log group {group}", f"alarm {alarm}", f"dashboard {board}"]


def _of_balancer(account: Account, cluster: str, subnet: str) -> list[str]:
    elb, name = (
        account.client("elbv2"),
        f"reader-{cluster}-{hashlib.sha256(cluster.encode()).hexdigest()[:8]}",
    )
    [found] = account.client("ec2").describe_subnets(SubnetIds=[subnet])["Subnets"]
    elb.create_target_group(Name=name, Protocol="TCP", Port=80, VpcId=found["VpcId"])
    elb.create_load_balancer(Name=name, Type="network", Scheme="internal", Subnets=[subnet])
    return [f"target group {name}", f"load balancer {name}"]
