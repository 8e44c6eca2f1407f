"""A small test VPC with three instances. Everything is tagged, so that a later run can find it."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from botocore.exceptions import ClientError

from primacy.common.ownership import Tags, tag_list
from primacy.common.wait import wait_until
from primacy.controller import aws
from primacy.controller.aws import code_of
from primacy.controller.verify_account import volume_growth
from primacy.controller.verify_account.connection_reset import CLIENT, ENDS, SERVER
from primacy.controller.verify_account.names import TAG, VALUE

if TYPE_CHECKING:
    from mypy_boto3_ec2.type_defs import FilterTypeDef

OURS: list[FilterTypeDef] = [{"Name": f"tag:{TAG}", "Values": [VALUE]}]
NETWORK = "10.255.255.0/28"  # the smallest possible; it is connected to no other network
STEP_S = 2.0
PATIENCE_S = 600.0


class Stage:
    """The test resources. `build` creates them, and `clear` removes whichever exist."""

    def __init__(self, ec2: Any, custom_tags: Tags) -> None:
        self.ec2 = ec2
        self._tags = tag_list({**custom_tags, TAG: VALUE, "Name": "primacy-verify-account"})
        self.vpc = self.subnet = self.table = self.gateway = self.acl = ""
        self.machine = self.interface = self.client = self.grower = ""

    def build(self, zone: str, image: str, instance_type: str) -> None:
        ec2 = self.ec2
        self.vpc = ec2.create_vpc(CidrBlock=NETWORK, **self._tagged("vpc"))["Vpc"]["VpcId"]
        wait("the VPC", lambda: ec2.describe_vpcs(Filters=OURS)["Vpcs"])
        created = ec2.create_subnet(
            VpcId=self.vpc, CidrBlock=NETWORK, AvailabilityZone=zone, **self._tagged("subnet")
        )
        self.subnet = created["Subnet"]["SubnetId"]
        created = ec2.create_route_table(VpcId=self.vpc, **self._tagged("route-table"))
        self.table = created["RouteTable"]["RouteTableId"]
        created = ec2.create_internet_gateway(**self._tagged("internet-gateway"))
        self.gateway = created["InternetGateway"]["InternetGatewayId"]
        ec2.attach_internet_gateway(InternetGatewayId=self.gateway, VpcId=self.vpc)
        created = ec2.create_network_acl(VpcId=self.vpc, **self._tagged("network-acl"))
        self.acl = created["NetworkAcl"]["NetworkAclId"]
        self._start(image, instance_type)

    def _start(self, image: str, instance_type: str) -> None:
        [described] = self.ec2.describe_images(ImageIds=[image])["Images"]
        ebs = {"VolumeType": "gp3", "DeleteOnTermination": True, "Encrypted": True}
        root_gib = next(
            one["Ebs"]["VolumeSize"]
            for one in described["BlockDeviceMappings"]
            if one["DeviceName"] == described["RootDeviceName"]
        )
        root = {"DeviceName": described["RootDeviceName"], "Ebs": ebs | {"VolumeSize": root_gib}}

        def launch(group: str, address: str, user_data: str, *volumes: object) -> Any:
            return self.ec2.run_instances(
                ImageId=image,
                InstanceType=instance_type,
                MinCount=1,
                MaxCount=1,
                SubnetId=self.subnet,
                SecurityGroupIds=[group],
                PrivateIpAddress=address,
                UserData=user_data,
                BlockDeviceMappings=[root, *volumes],
                MetadataOptions={"HttpTokens": "required"},
                **self._tagged("instance", "volume", "network-interface"),
            )["Instances"][0]

        server, client = self._group("server"), self._group("client")
        rule = {
            "IpProtocol": "tcp",
            "FromPort": ENDS.port,
            "ToPort": ENDS.port,
            "IpRanges": [{"CidrIp": NETWORK}],
        }
        self.ec2.authorize_security_group_ingress(GroupId=server, IpPermissions=[rule])
        created = launch(server, ENDS.vip, SERVER)
        self.machine = created["InstanceId"]
        self.interface = created["NetworkInterfaces"][0]["NetworkInterfaceId"]
        self.client = launch(client, ENDS.client, CLIENT)["InstanceId"]
        data = {"DeviceName": volume_growth.DEVICE, "Ebs": ebs | {"VolumeSize": volume_growth.FROM_GIB}}
        created = launch(client, volume_growth.ADDRESS, volume_growth.USER_DATA, data)
        self.grower = created["InstanceId"]
        launched = (self.machine, self.client, self.grower)
        wait("the instances to run", lambda: all(self.state(one) == "running" for one in launched))

    def _tagged(self, *kinds: str) -> dict[str, Any]:
        return {"TagSpecifications": [{"ResourceType": kind, "Tags": self._tags} for kind in kinds]}

    def _group(self, name: str) -> str:
        created = self.ec2.create_security_group(
            GroupName=name, Description=name, VpcId=self.vpc, **self._tagged("security-group")
        )
        by_id = [{"Name": "group-id", "Values": [created["GroupId"]]}]
        wait("the security group", lambda: self.ec2.describe_security_groups(Filters=by_id)["SecurityGroups"])
        return str(created["GroupId"])

    def state(self, machine: str) -> str:
        found = aws.instances(self.ec2, Filters=OURS)
        return next((str(one["State"]["Name"]) for one in found if one["InstanceId"] == machine), "")

    def clear(self) -> None:
        """Remove the resources in dependency order, waiting while EC2 releases them."""
        ec2 = self.ec2
        if machines := self._machines():
            ec2.terminate_instances(InstanceIds=machines)
            wait("the instances to terminate", lambda: not self._machines())
        for group in ec2.describe_security_groups(Filters=OURS)["SecurityGroups"]:
            _remove(ec2.delete_security_group, GroupId=group["GroupId"])
        for subnet in ec2.describe_subnets(Filters=OURS)["Subnets"]:
            _remove(ec2.delete_subnet, SubnetId=subnet["SubnetId"])
        for table in ec2.describe_route_tables(Filters=OURS)["RouteTables"]:
            _remove(ec2.delete_route_table, RouteTableId=table["RouteTableId"])
        for acl in ec2.describe_network_acls(Filters=OURS)["NetworkAcls"]:
            _remove(ec2.delete_network_acl, NetworkAclId=acl["NetworkAclId"])
        for gateway in ec2.describe_internet_gateways(Filters=OURS)["InternetGateways"]:
            named = {"InternetGatewayId": gateway["InternetGatewayId"]}
            for attachment in gateway["Attachments"]:
                _remove(ec2.detach_internet_gateway, VpcId=attachment["VpcId"], **named)
            _remove(ec2.delete_internet_gateway, **named)
        for vpc in ec2.describe_vpcs(Filters=OURS)["Vpcs"]:
            _remove(ec2.delete_vpc, VpcId=vpc["VpcId"])

    def _machines(self) -> list[str]:
        found = aws.instances(self.ec2, Filters=OURS)
        return [one["InstanceId"] for one in found if one["State"]["Name"] != "terminated"]


def wait(
    what: str, fact: Callable[[], object], step_s: float = STEP_S, within_s: float = PATIENCE_S
) -> float:
    """Poll until `fact` is true, and return the seconds it took. Raises TimeoutError."""
    began = time.monotonic()
    if not wait_until(fact, within_s, step_s):
        raise TimeoutError(f"waited {within_s:g} s for {what}")
    return time.monotonic() - began


def _remove(call: Callable[..., object], **named: str) -> None:
    def gone() -> bool:
        try:
            call(**named)
        except ClientError as error:
            code = code_of(error)
            if code == "DependencyViolation":
                return False
            if not code.endswith((".NotFound", ".NotAttached")):
                raise
        return True

    wait(f"{', '.join(named.values())} to be removed", gone)
