"""Clusters' networks in the lab's API, built without Ansible, with today's tags or a release's."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from primacy.controller import connect_endpoint
from primacy.controller.network.__main__ import run
from primacy.controller.network.vpc import EVERYWHERE, NAT, Vpc, listed
from primacy.controller.ownership import network
from primacy_base.common.ownership import REGION, Owner, Standing, tag_list
from tests.unit.ec2_lab.api_fakes import until
from tests.unit.ec2_lab.api_lab import Lab

HOME, ZONE, CIDR = "eu-central-1", "eu-central-1a", "10.7.0.0/16"


@dataclass
class Cluster:
    """`named` holds the IDs in its inventory. Its methods do what the tasks of the same names do."""

    lab: Lab
    ec2: Any
    name: str
    way_out: str = "nat-gateway"
    vpc: str = ""
    private: str = ""
    is_released: bool = False
    custom_tags: dict[str, str] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.owner = Owner(self.name, HOME, self.custom_tags)
        self.named = {"vpc_id": self.vpc, "private": [self.private] if self.private else []}
        self.instances: list[str] = []

    def step(self, step: str, **more: Any) -> dict[str, Any]:
        named = [self.named["vpc_id"], *self.named["private"]]
        request = {"vpc_id": self.vpc, "named": named, "private": self.named["private"], **more}
        return run(
            lambda name: self.ec2 if name == "ec2" else self.lab.client(name), self.owner, step, request
        )

    def claim(self, **changes: Any) -> list[str]:
        """Tag what the finder yields, and return the kinds of what it finds foreign."""
        request = {
            **self.named,
            "public": [],
            "shared": [],
            "cidr": CIDR,
            "way_out": self.way_out,
            "isolates": True,
            "private_cidrs": ["10.7.11.0/24"],
            "public_cidrs": ["10.7.1.0/24"],
            "groups": ["db"],
            "services": ["ec2"] if self.way_out == "endpoints" else [],
            "connect_endpoint": True,
            **changes,
        }
        found = list(network.resources(lambda _: self.ec2, self.owner, request))
        for resource in found:
            if missing := resource.missing_tags(self.owner):
                resource.add_tags(missing)
        return [one.kind for one in found if one.standing(self.owner) is Standing.FOREIGN]

    def create(self, call: str, resource_type: str, **parameters: Any) -> str:
        tags = [{"ResourceType": resource_type, "Tags": tag_list(self.owner.tags())}]
        made = getattr(self.ec2, call)(TagSpecifications=tags, **parameters)
        key = call.removeprefix("create_").title().replace("_", "")
        return str(made.get("AllocationId") or made[key][f"{key}Id"])

    def subnet(self, cidr: str) -> tuple[str, str]:
        subnet = self.create("create_subnet", "subnet", VpcId=self.vpc, CidrBlock=cidr, AvailabilityZone=ZONE)
        table = self.create("create_route_table", "route-table", VpcId=self.vpc)
        self.ec2.associate_route_table(SubnetId=subnet, RouteTableId=table)
        return subnet, table

    def launch(self, role: str, subnet: str) -> tuple[str, str]:
        instance, interface = self.lab.run(role, SubnetId=subnet, SecurityGroupIds=[self.groups["db"]])
        self.ec2.create_tags(Resources=[instance], Tags=tag_list({**self.owner.tags(), "primacy:role": role}))
        self.lab.until_state(instance, "running")
        self.instances.append(instance)
        return instance, interface

    def build(self, *, connect: bool = False) -> Cluster:
        assert self.is_released or self.claim(connect_endpoint=connect) == []
        self.vpc = self.vpc or self.create("create_vpc", "vpc", CidrBlock=CIDR)
        self.ec2.modify_vpc_attribute(VpcId=self.vpc, EnableDnsHostnames={"Value": True})
        self.private = self.private or self.subnet("10.7.11.0/24")[0]
        self.table = Vpc(self.ec2, self.vpc).table_of(self.private).id
        rules = [{"proto": "tcp", "ports": [443], "from": ["vpc"]}]
        names = ["db", "api"] if self.way_out == "endpoints" else ["db"]
        self.groups = self.step(
            "groups", groups=[{"name": n, "description": n, "rules": rules} for n in names]
        )["ids"]
        if connect:
            connect_endpoint.create(self.ec2, self.owner, self.vpc, self.private)
        self.node, self.interface = self.launch("db", self.private)
        if self.way_out == "endpoints":
            self.step(
                "interface-endpoints", services=["ec2"], subnets=[self.private], group=self.groups["api"]
            )
        elif not Vpc(self.ec2, self.vpc).has_egress(self.private):
            self.ec2.create_route(RouteTableId=self.table, DestinationCidrBlock=EVERYWHERE, **self._egress())
        self.step("gateway-endpoints", tables=[self.table])
        if self.is_released:
            ours = [part.id for part in Vpc(self.ec2, self.vpc).all() if part.is_from(self.owner)]
            self.ec2.delete_tags(Resources=ours, Tags=[{"Key": REGION}])
        return self

    def _egress(self) -> dict[str, str]:
        gateway = self.create("create_internet_gateway", "internet-gateway")
        self.ec2.attach_internet_gateway(InternetGatewayId=gateway, VpcId=self.vpc)
        public, table = self.subnet("10.7.1.0/24")
        self.ec2.create_route(RouteTableId=table, DestinationCidrBlock=EVERYWHERE, GatewayId=gateway)
        if self.way_out == "nat-instances":
            self.egress = {"NetworkInterfaceId": self.launch("nat", public)[1]}
        else:
            address = self.create("allocate_address", "elastic-ip")
            nat = self.create("create_nat_gateway", "natgateway", SubnetId=public, AllocationId=address)
            until(lambda: all(one.state == "available" for one in listed(self.ec2, NAT, {})))
            self.egress = {"NatGatewayId": nat}
        return self.egress

    def terminate(self) -> None:
        if self.instances:
            self.step("routes", virtual_ips=[])
            self.ec2.terminate_instances(InstanceIds=self.instances)
        while self.instances:
            self.lab.until_state(self.instances.pop(), "terminated")

    def tear_down(self) -> list[str]:
        """Return the kinds of what is kept."""
        self.terminate()
        self.outcome = self.step("remove")
        return sorted({one["kind"] for one in self.outcome["kept"]})


def contents(ec2: Any, vpc_id: str) -> dict[str, str]:
    """Return every field of everything in the VPC, by ID. A subnet's count of free addresses is left out."""
    return {
        part.id: str({key: value for key, value in part.fields.items() if key != "AvailableIpAddressCount"})
        for part in Vpc(ec2, vpc_id).all()
    }


def their_vpc(ec2: Any) -> dict[str, Any]:
    """Create a VPC of somebody else, and return a cluster's settings for it."""
    vpc = ec2.create_vpc(CidrBlock=CIDR)["Vpc"]["VpcId"]
    ec2.modify_vpc_attribute(VpcId=vpc, EnableDnsHostnames={"Value": True})
    subnet = ec2.create_subnet(VpcId=vpc, CidrBlock="10.7.11.0/24", AvailabilityZone=ZONE)["Subnet"][
        "SubnetId"
    ]
    table = ec2.create_route_table(VpcId=vpc)["RouteTable"]["RouteTableId"]
    ec2.associate_route_table(SubnetId=subnet, RouteTableId=table)
    return {"vpc": vpc, "private": subnet}
