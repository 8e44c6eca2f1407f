"""Checks that the cluster fits into an existing VPC without disturbing its other users."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from botocore.exceptions import ClientError

from primacy.controller import aws
from primacy.controller.aws import code_of, where
from primacy.controller.network.vpc import EVERYWHERE, Part
from primacy.controller.preflight.findings import Finding, Problem, Unknown
from primacy_base.common.ownership import Owner

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.type_defs import (
        RouteTableTypeDef,
        RouteTypeDef,
        SecurityGroupTypeDef,
        SubnetTypeDef,
        VpcTypeDef,
    )


class Named:
    """The resources that the inventory names by ID. `ours` holds the cluster's network interfaces."""

    def __init__(self, ec2: EC2Client, request: dict[str, Any], ours: set[str]) -> None:
        self._ec2 = ec2
        self._owner = Owner(request["cluster"], request["region"])
        self._request = request["network"]
        self._ours = ours
        self._here = where("vpc-id", self._request["vpc_id"])
        self._subnets: dict[str, SubnetTypeDef] = {}
        self._tables: dict[str, RouteTableTypeDef] = {}

    def check(self) -> list[Finding]:
        """Run the checks. Route tables come last, because a wrong subnet can make them look wrong too."""
        if not self._request["vpc_id"]:
            return []
        try:
            vpc = self._ec2.describe_vpcs(VpcIds=[self._request["vpc_id"]])["Vpcs"][0]
        except ClientError as error:
            if not code_of(error).startswith("InvalidVpc"):
                raise
            return [self._no_vpc()]
        self._subnets = {s["SubnetId"]: s for s in aws.subnets(self._ec2, self._here)}
        self._tables = {t["RouteTableId"]: t for t in aws.route_tables(self._ec2, self._here)}
        findings = [*self._of_the_vpc(vpc), *self._of_subnets(), *self._of_groups()]
        return findings or [*self._of_tables(), *self._of_public_subnets(), *self._of_new_subnets()]

    def _no_vpc(self) -> Problem:
        return Problem(
            "VpcMissing",
            self._request["vpc_id"],
            "not in this region",
            "an existing VPC",
            "`aws ec2 describe-vpcs` lists them: set primacy_vpc_id, or primacy_region.",
        )

    def _of_the_vpc(self, vpc: VpcTypeDef) -> Iterator[Finding]:
        has = [
            a["CidrBlock"]
            for a in vpc["CidrBlockAssociationSet"]
            if a["CidrBlockState"]["State"] == "associated"
        ]
        if self._request["cidr"] not in has:
            yield Problem(
                "VpcNetworkDiffers",
                "primacy_vpc_cidr",
                self._request["cidr"],
                f"a CIDR block of {vpc['VpcId']}: {', '.join(has)}",
                f"Set primacy_vpc_cidr: {has[0]}. Security groups and pg_hba.conf admit this network.",
            )
        for endpoint in self._request["endpoints"]:
            for cidr in has:
                # An address inside primacy_vpc_cidr is rejected by an earlier check.
                if _within(endpoint["vip"], cidr) and cidr != self._request["cidr"]:
                    yield Problem(
                        "VirtualIpInsideVpc",
                        f"virtual IP of '{endpoint['name']}'",
                        endpoint["vip"],
                        f"an address outside {cidr}, another CIDR block of {vpc['VpcId']}",
                        "Choose an address that no connected network uses, such as 172.16.52.1.",
                    )

    def _of_subnets(self) -> Iterator[Finding]:
        for setting in ("private", "public"):
            for subnet_id, zone in zip(self._request[setting], self._request["azs"], strict=False):
                subnet = self._subnets.get(subnet_id)
                is_in = subnet["AvailabilityZone"] if subnet else f"not in {self._request['vpc_id']}"
                is_in += ", but IPv6-only" if subnet and not subnet.get("CidrBlock") else ""
                if is_in != zone:
                    yield Problem(
                        "SubnetInOtherZone" if subnet else "SubnetMissing",
                        f"subnet {subnet_id} of primacy_{setting}_subnet_ids",
                        is_in,
                        f"a subnet in {zone}",
                        "Name one subnet for each zone, in the order of primacy_azs.",
                    )

    def _of_groups(self) -> Iterator[Finding]:
        names = [f"{self._owner.cluster}-{role}" for role in ("db", "app", "nat", "api", "mon")]
        for group in aws.security_groups(self._ec2, self._here):
            if group["GroupName"] in names and not self._is_own(group):
                yield Problem(
                    "SecurityGroupTaken",
                    f"security group {group['GroupName']} ({group['GroupId']})",
                    "not created for this cluster",
                    "an unused name",
                    "Choose another name for primacy_cluster.",
                )

    def _of_tables(self) -> Iterator[Finding]:
        used = {self._table_of(subnet): subnet for subnet in self._request["private"]}
        for table_id in self._request["shared"]:
            if table_id not in self._tables:
                yield Problem(
                    "RouteTableMissing",
                    f"route table {table_id} of primacy_shared_route_table_ids",
                    f"not in {self._request['vpc_id']}",
                    "a route table of this VPC",
                    "remove it from the list, or replace it with one of: "
                    f"aws ec2 describe-route-tables --filters Name=vpc-id,Values={self._request['vpc_id']}",
                )
        for table_id in sorted(used.keys() - set(self._request["shared"])):
            others = [
                s
                for s in self._subnets
                if self._table_of(s) == table_id and s not in self._request["private"]
            ]
            if others:
                yield Problem(
                    "RouteTableShared",
                    f"route table {table_id} of {used[table_id]}",
                    f"also used by {', '.join(sorted(others))}",
                    "a table that only the cluster's subnets use, or one declared as shared",
                    f"Add {table_id} to primacy_shared_route_table_ids: these subnets then reach the virtual"
                    " IPs too. Or give the cluster's subnets their own route table.",
                )
        for table_id in sorted((used.keys() | set(self._request["shared"])) & self._tables.keys()):
            yield from self._of_routes(table_id)
        for table_id in sorted(used):
            yield from self._of_the_way_out(table_id)

    def _of_routes(self, table_id: str) -> Iterator[Finding]:
        for route in self._tables[table_id]["Routes"]:
            to = route.get("DestinationCidrBlock", EVERYWHERE)
            for endpoint in self._request["endpoints"]:
                if to == EVERYWHERE or not _within(endpoint["vip"], to) or self._is_ours(route):
                    continue
                # A route to a stopped instance is a blackhole, but its cluster will need it again.
                if to == f"{endpoint['vip']}/32" and (route["State"] == "active" or route.get("InstanceId")):
                    yield Problem(
                        "VirtualIpTaken",
                        f"virtual IP of '{endpoint['name']}'",
                        f"{endpoint['vip']}, which {table_id} routes to {_target(route)}",
                        "an unused address",
                        "Choose another one in primacy_vip_writer or primacy_endpoints.",
                    )
                elif to != f"{endpoint['vip']}/32":
                    yield Unknown(
                        f"whether a host behind {_target(route)} uses the virtual IP {endpoint['vip']}",
                        f"{table_id} routes {to} there; its subnets would reach the cluster instead",
                    )

    def _of_the_way_out(self, table_id: str) -> Iterator[Finding]:
        default = next(
            (r for r in self._tables[table_id]["Routes"] if r.get("DestinationCidrBlock") == EVERYWHERE), None
        )
        if default is None or self._is_ours(default):
            return
        if default["State"] != "active":
            yield Problem(
                "WayOutDead",
                f"default route of {table_id}",
                f"points to {_target(default)}, which no longer exists",
                "a working route, or none so that one is created",
                f"aws ec2 delete-route --route-table-id {table_id} --destination-cidr-block {EVERYWHERE}",
            )
        elif self._request["way_out"] == "nat-instances":
            yield Problem(
                "WayOutThere",
                f"default route of {table_id}",
                f"points to {_target(default)}",
                "none, because primacy_egress is nat-instances",
                "Set primacy_egress: nat-gateway to use the existing route and create no NAT instance.",
            )

    def _needs_public_subnets(self) -> bool:
        """True for NAT instances, and for NAT gateways if a private subnet has no default route yet."""
        if self._request["way_out"] != "nat-gateway":
            return bool(self._request["way_out"] == "nat-instances")
        tables = [self._tables[self._table_of(subnet)] for subnet in self._request["private"]]
        led = [any(r.get("DestinationCidrBlock") == EVERYWHERE for r in t["Routes"]) for t in tables]
        return not led or not all(led)

    def _of_new_subnets(self) -> Iterator[Finding]:
        """Check that the subnets to be created do not overlap existing ones."""
        wanted = [] if self._request["private"] else self._request["private_cidrs"]
        if self._needs_public_subnets() and not self._request["public"]:
            wanted = wanted + self._request["public_cidrs"]
            if len(self._request["public_cidrs"]) < len(self._request["azs"]):
                yield Problem(
                    "PublicSubnetsMissing",
                    "primacy_public_subnet_ids",
                    "not set, and subnets without a default route need NAT gateways",
                    "one public subnet for each zone",
                    "List existing subnets there, or set primacy_public_cidrs to have them created.",
                )
        for cidr in map(ipaddress.IPv4Network, wanted):
            for subnet in (one for one in self._subnets.values() if one.get("CidrBlock")):  # not IPv6-only
                if not self._is_own(subnet) and cidr.overlaps(ipaddress.IPv4Network(subnet["CidrBlock"])):
                    yield Problem(
                        "SubnetTaken",
                        f"CIDR block {cidr} of a new subnet",
                        f"overlaps {subnet['SubnetId']} ({subnet['CidrBlock']})",
                        f"a free part of {self._request['cidr']}",
                        "Change primacy_private_cidrs or primacy_public_cidrs, or name the subnet by its ID.",
                    )

    def _of_public_subnets(self) -> Iterator[Finding]:
        if not self._needs_public_subnets():
            return
        by_instances = self._request["way_out"] == "nat-instances"
        for subnet_id in self._request["public"]:
            routes = self._tables[self._table_of(subnet_id)]["Routes"]
            gateway = any(r.get("GatewayId", "").startswith("igw-") for r in routes if r["State"] == "active")
            public = self._subnets[subnet_id]["MapPublicIpOnLaunch"] or not by_instances
            if not (gateway and public):
                yield Problem(
                    "SubnetNotPublic",
                    f"subnet {subnet_id} of primacy_public_subnet_ids",
                    "assigns no public IPs" if gateway else "has no route to an internet gateway",
                    "a subnet from which NAT instances or gateways reach the internet",
                    f"aws ec2 modify-subnet-attribute --subnet-id {subnet_id} --map-public-ip-on-launch"
                    if gateway
                    else "Choose another subnet, or route its 0.0.0.0/0 to the internet gateway.",
                )

    def _table_of(self, subnet_id: str) -> str:
        links = [(link, table) for table in self._tables.values() for link in table["Associations"]]
        own = [table["RouteTableId"] for link, table in links if link.get("SubnetId") == subnet_id]
        main = [table["RouteTableId"] for link, table in links if link.get("Main")]
        return str((own + main)[0])

    def _is_own(self, found: SubnetTypeDef | SecurityGroupTypeDef) -> bool:
        return Part("", "", found).is_from(self._owner)

    def _is_ours(self, route: RouteTypeDef) -> bool:
        return route.get("NetworkInterfaceId") in self._ours


def _within(address: str, network: str) -> bool:
    return ipaddress.IPv4Address(address) in ipaddress.IPv4Network(network)


def _target(route: RouteTypeDef) -> str:
    """Return the ID of the route's target: a gateway, peering connection or network interface."""
    return (
        route.get("NatGatewayId")
        or route.get("TransitGatewayId")
        or route.get("VpcPeeringConnectionId")
        or route.get("NetworkInterfaceId")
        or route.get("GatewayId")
        or "something else"
    )
