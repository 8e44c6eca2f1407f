"""A small test VPC with one instance. Everything is tagged, so that a later run can find it."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any

from botocore.exceptions import ClientError

TAG, VALUE = "primacy:verify", "account"
OURS = [{"Name": f"tag:{TAG}", "Values": [VALUE]}]
NETWORK = "10.255.255.0/28"  # the smallest possible; it is connected to no other network
STEP_S = 2.0
PATIENCE_S = 600.0


class Stage:
    """The test resources. `build` creates them, and `clear` removes whichever exist."""

    def __init__(self, ec2: Any) -> None:
        self.ec2 = ec2
        self.vpc = self.subnet = self.table = self.gateway = self.acl = ""
        self.machine = self.interface = ""

    def build(self, zone: str, owner: str, image: str) -> None:
        ec2 = self.ec2
        self.vpc = ec2.create_vpc(CidrBlock=NETWORK, **_tagged("vpc"))["Vpc"]["VpcId"]
        wait("the VPC", lambda: ec2.describe_vpcs(Filters=OURS)["Vpcs"])
        made = ec2.create_subnet(
            VpcId=self.vpc, CidrBlock=NETWORK, AvailabilityZone=zone, **_tagged("subnet")
        )
        self.subnet = made["Subnet"]["SubnetId"]
        made = ec2.create_route_table(VpcId=self.vpc, **_tagged("route-table"))
        self.table = made["RouteTable"]["RouteTableId"]
        made = ec2.create_internet_gateway(**_tagged("internet-gateway"))
        self.gateway = made["InternetGateway"]["InternetGatewayId"]
        ec2.attach_internet_gateway(InternetGatewayId=self.gateway, VpcId=self.vpc)
        made = ec2.create_network_acl(VpcId=self.vpc, **_tagged("network-acl"))
        self.acl = made["NetworkAcl"]["NetworkAclId"]
        self._start(owner, image)

    def _start(self, owner: str, image: str) -> None:
        found = self.ec2.describe_images(Owners=[owner], Filters=[{"Name": "name", "Values": [image]}])
        newest = max(found["Images"], key=lambda one: one["CreationDate"])["ImageId"]
        made = self.ec2.run_instances(
            ImageId=newest,
            InstanceType="t3.nano",
            MinCount=1,
            MaxCount=1,
            SubnetId=self.subnet,
            **_tagged("instance"),
        )["Instances"][0]
        self.machine = made["InstanceId"]
        self.interface = made["NetworkInterfaces"][0]["NetworkInterfaceId"]
        wait("the instance to run", lambda: self.state() == "running")

    def state(self) -> str:
        found = self.ec2.describe_instances(Filters=OURS)["Reservations"]
        states = [
            i["State"]["Name"] for r in found for i in r["Instances"] if i["InstanceId"] == self.machine
        ]
        return str(states[0]) if states else ""

    def clear(self) -> None:
        """Remove the resources in dependency order, waiting while EC2 releases them."""
        ec2 = self.ec2
        if machines := self._machines():
            ec2.terminate_instances(InstanceIds=machines)
            wait("the instance to terminate", lambda: not self._machines())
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
        found = self.ec2.describe_instances(Filters=OURS)["Reservations"]
        return [i["InstanceId"] for r in found for i in r["Instances"] if i["State"]["Name"] != "terminated"]


def wait(what: str, fact: Callable[[], object], step_s: float = STEP_S) -> float:
    """Poll until `fact` is true, and return the seconds it took. Raises TimeoutError."""
    began = time.monotonic()
    while not fact():
        if time.monotonic() - began > PATIENCE_S:
            raise TimeoutError(f"waited {PATIENCE_S:g} s for {what}")
        time.sleep(step_s)  # EC2 sends no notification
    return time.monotonic() - began


def _tagged(kind: str) -> dict[str, Any]:
    tags = [{"Key": TAG, "Value": VALUE}, {"Key": "Name", "Value": "primacy-verify-account"}]
    return {"TagSpecifications": [{"ResourceType": kind, "Tags": tags}]}


def _remove(call: Callable[..., object], **named: str) -> None:
    def gone() -> bool:
        try:
            call(**named)
        except ClientError as error:
            code = error.response["Error"]["Code"]
            if code == "DependencyViolation":
                return False
            if not code.endswith((".NotFound", ".NotAttached")):
                raise
        return True

    wait(f"{', '.join(named.values())} to be removed", gone)
