"""A VPC that was there before the cluster: whether the cluster fits and harms no neighbour."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator
from typing import Any

from botocore.exceptions import ClientError

from primacy.preflight.findings import Finding, Problem, Unknown

EVERYWHERE = "0.0.0.0/0"


class Named:
    """What the inventory names by its ids. `ours`: the network interfaces of the cluster's machines."""

    def __init__(self, ec2: Any, wish: dict[str, Any], ours: set[str]) -> None:
        self._ec2 = ec2
        self._cluster = wish["cluster"]
        self._wish = wish["network"]
        self._ours = ours
        self._here = [{"Name": "vpc-id", "Values": [self._wish["vpc_id"]]}]
        self._subnets: dict[str, Any] = {}
        self._tables: dict[str, Any] = {}

    def look(self) -> list[Finding]:
        """What is wrong with a table may follow from a wrong subnet, and is asked after it."""
        if not self._wish["vpc_id"]:
            return []
        try:
            vpc = self._ec2.describe_vpcs(VpcIds=[self._wish["vpc_id"]])["Vpcs"][0]
        except ClientError as error:
            if not error.response["Error"]["Code"].startswith("InvalidVpc"):
                raise
            return [self._no_vpc()]
        self._subnets = {s["SubnetId"]: s for s in self._all("describe_subnets", "Subnets")}
        self._tables = {t["RouteTableId"]: t for t in self._all("describe_route_tables", "RouteTables")}
        told = [*self._of_the_vpc(vpc), *self._of_subnets(), *self._of_groups()]
        return told or [*self._of_tables(), *self._of_public_subnets(), *self._of_new_subnets()]

    def _all(self, call: str, key: str) -> list[dict[str, Any]]:
        return [
            one for page in self._ec2.get_paginator(call).paginate(Filters=self._here) for one in page[key]
        ]

    def _no_vpc(self) -> Problem:
        return Problem(
            "VpcMissing",
            self._wish["vpc_id"],
            "not in this region",
            "a VPC that is there",
            "`aws ec2 describe-vpcs` lists them: set primacy_vpc_id, or primacy_region.",
        )

    def _of_the_vpc(self, vpc: dict[str, Any]) -> Iterator[Finding]:
        has = [
            a["CidrBlock"]
            for a in vpc["CidrBlockAssociationSet"]
            if a["CidrBlockState"]["State"] == "associated"
        ]
        if self._wish["cidr"] not in has:
            yield Problem(
                "VpcNetworkDiffers",
                "primacy_vpc_cidr",
                self._wish["cidr"],
                f"a network of {vpc['VpcId']}: {', '.join(has)}",
                f"Set primacy_vpc_cidr: {has[0]}. Security groups and pg_hba.conf let this network in.",
            )
        for endpoint in self._wish["endpoints"]:
            for cidr in has:
                if (
                    _within(endpoint["vip"], cidr) and cidr != self._wish["cidr"]
                ):  # that one is refused already
                    yield Problem(
                        "VirtualIpInsideVpc",
                        f"virtual address of '{endpoint['name']}'",
                        endpoint["vip"],
                        f"an address outside of {cidr}, which {vpc['VpcId']} has, too",
                        "Choose an address that nothing near the VPC uses, 172.16.52.1 for example.",
                    )
        yield from self._of_names(vpc["VpcId"])

    def _of_names(self, vpc_id: str) -> Iterator[Finding]:
        wanted = {"enableDnsSupport": "DynamoDB"}
        if self._wish["way_out"] == "endpoints":
            wanted["enableDnsHostnames"] = "the interface endpoint for EC2"
        for attribute, found_by_it in wanted.items():
            dns = self._ec2.describe_vpc_attribute(VpcId=vpc_id, Attribute=attribute)
            if not dns[attribute[0].upper() + attribute[1:]]["Value"]:
                option = re.sub("([A-Z])", r"-\1", attribute).lower()
                yield Problem(
                    "DnsOff",
                    vpc_id,
                    f"{attribute} is off",
                    f"on: without it no host finds {found_by_it}",
                    f"aws ec2 modify-vpc-attribute --vpc-id {vpc_id} --{option}",
                )

    def _of_subnets(self) -> Iterator[Finding]:
        for setting in ("private", "public"):
            for subnet_id, zone in zip(self._wish[setting], self._wish["azs"], strict=False):
                subnet = self._subnets.get(subnet_id)
                is_in = subnet["AvailabilityZone"] if subnet else f"not in {self._wish['vpc_id']}"
                if is_in != zone:
                    yield Problem(
                        "SubnetInOtherZone" if subnet else "SubnetMissing",
                        f"subnet {subnet_id} of primacy_{setting}_subnet_ids",
                        is_in,
                        f"a subnet in {zone}",
                        "Name one subnet for each zone, in the order of primacy_azs.",
                    )

    def _of_groups(self) -> Iterator[Finding]:
        names = [f"{self._cluster}-{role}" for role in ("db", "app", "nat", "api")]
        for group in self._all("describe_security_groups", "SecurityGroups"):
            if group["GroupName"] in names and _tags(group).get("primacy:cluster") != self._cluster:
                yield Problem(
                    "SecurityGroupTaken",
                    f"security group {group['GroupName']} ({group['GroupId']})",
                    "made by somebody else",
                    "a name that is free",
                    "Choose another name for primacy_cluster, also in aws_ec2.yml.",
                )

    def _of_tables(self) -> Iterator[Finding]:
        used = {self._table_of(subnet): subnet for subnet in self._wish["private"]}
        for table_id in self._wish["shared"]:
            if table_id not in self._tables:
                yield Problem(
                    "RouteTableMissing",
                    f"route table {table_id} of primacy_shared_route_table_ids",
                    f"not in {self._wish['vpc_id']}",
                    "a route table of this VPC",
                    f"aws ec2 describe-route-tables --filters Name=vpc-id,Values={self._wish['vpc_id']}",
                )
        for table_id in sorted(used.keys() - set(self._wish["shared"])):
            others = [
                s for s in self._subnets if self._table_of(s) == table_id and s not in self._wish["private"]
            ]
            if others:
                yield Problem(
                    "RouteTableShared",
                    f"route table {table_id} of {used[table_id]}",
                    f"also used by {', '.join(sorted(others))}",
                    "a table for the cluster's subnets alone, or your leave",
                    f"Add {table_id} to primacy_shared_route_table_ids: these subnets then reach the virtual"
                    " addresses, too. Or give the cluster's subnets a table of their own.",
                )
        for table_id in sorted((used.keys() | set(self._wish["shared"])) & self._tables.keys()):
            yield from self._of_routes(table_id)
        for table_id in sorted(used):
            yield from self._of_the_way_out(table_id)

    def _of_routes(self, table_id: str) -> Iterator[Finding]:
        for route in self._tables[table_id]["Routes"]:
            to = route.get("DestinationCidrBlock", EVERYWHERE)
            for endpoint in self._wish["endpoints"]:
                if to == EVERYWHERE or not _within(endpoint["vip"], to) or self._is_ours(route):
                    continue
                if to == f"{endpoint['vip']}/32" and route["State"] == "active":
                    yield Problem(
                        "VirtualIpTaken",
                        f"virtual address of '{endpoint['name']}'",
                        f"{endpoint['vip']}, which {table_id} leads to {_target(route)}",
                        "an address that nobody else uses",
                        "Choose another one in primacy_vip_writer or primacy_endpoints.",
                    )
                elif to != f"{endpoint['vip']}/32":
                    yield Unknown(
                        f"whether anybody behind {_target(route)} has the virtual address {endpoint['vip']}",
                        f"{table_id} leads {to} there; its subnets would reach the cluster instead",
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
                f"leads to {_target(default)}, which is gone",
                "one that works, or none: then it is made",
                f"aws ec2 delete-route --route-table-id {table_id} --destination-cidr-block {EVERYWHERE}",
            )
        elif self._wish["way_out"] == "nat-instances":
            yield Problem(
                "WayOutThere",
                f"default route of {table_id}",
                f"leads to {_target(default)}",
                "none, where primacy_way_out is nat-instances",
                "Set primacy_way_out: nat-gateway. What is there is then used, and no NAT instance is made.",
            )

    def _needs_public_subnets(self) -> bool:
        """For NAT instances, or for NAT gateways where a subnet has no way out yet."""
        if self._wish["way_out"] != "nat-gateway":
            return bool(self._wish["way_out"] == "nat-instances")
        tables = [self._tables[self._table_of(subnet)] for subnet in self._wish["private"]]
        led = [any(r.get("DestinationCidrBlock") == EVERYWHERE for r in t["Routes"]) for t in tables]
        return not led or not all(led)

    def _of_new_subnets(self) -> Iterator[Finding]:
        """Those that are to be made, against those that are there."""
        wanted = [] if self._wish["private"] else self._wish["private_cidrs"]
        if self._needs_public_subnets() and not self._wish["public"]:
            wanted = wanted + self._wish["public_cidrs"]
            if len(self._wish["public_cidrs"]) < len(self._wish["azs"]):
                yield Problem(
                    "PublicSubnetsMissing",
                    "primacy_public_subnet_ids",
                    "not set, and subnets without a way out need NAT gateways",
                    "one public subnet for each zone",
                    "Name them, or give primacy_public_cidrs: they are made then.",
                )
        for cidr in map(ipaddress.IPv4Network, wanted):
            for subnet in self._subnets.values():
                ours = _tags(subnet).get("primacy:cluster") == self._cluster
                if not ours and cidr.overlaps(ipaddress.IPv4Network(subnet["CidrBlock"])):
                    yield Problem(
                        "SubnetTaken",
                        f"network {cidr} of a subnet that is to be made",
                        f"overlaps {subnet['SubnetId']} ({subnet['CidrBlock']})",
                        f"a free part of {self._wish['cidr']}",
                        "Change primacy_private_cidrs or primacy_public_cidrs, or name the subnet by its id.",
                    )

    def _of_public_subnets(self) -> Iterator[Finding]:
        if not self._needs_public_subnets():
            return
        by_instances = self._wish["way_out"] == "nat-instances"
        for subnet_id in self._wish["public"]:
            routes = self._tables[self._table_of(subnet_id)]["Routes"]
            gateway = any(r.get("GatewayId", "").startswith("igw-") for r in routes if r["State"] == "active")
            public = self._subnets[subnet_id]["MapPublicIpOnLaunch"] or not by_instances
            if not (gateway and public):
                yield Problem(
                    "SubnetNotPublic",
                    f"subnet {subnet_id} of primacy_public_subnet_ids",
                    "gives machines no public address" if gateway else "has no route to an internet gateway",
                    "a subnet from which NAT instances or gateways reach the internet",
                    f"aws ec2 modify-subnet-attribute --subnet-id {subnet_id} --map-public-ip-on-launch"
                    if gateway
                    else "Name another subnet, or lead 0.0.0.0/0 of its route table to the internet gateway.",
                )

    def _table_of(self, subnet_id: str) -> str:
        links = [(link, table) for table in self._tables.values() for link in table["Associations"]]
        own = [table["RouteTableId"] for link, table in links if link.get("SubnetId") == subnet_id]
        main = [table["RouteTableId"] for link, table in links if link.get("Main")]
        return str((own + main)[0])

    def _is_ours(self, route: dict[str, Any]) -> bool:
        return route.get("NetworkInterfaceId") in self._ours


def _within(address: str, network: str) -> bool:
    return ipaddress.IPv4Address(address) in ipaddress.IPv4Network(network)


def _target(route: dict[str, Any]) -> str:
    """An internet gateway, a NAT gateway, a transit gateway, an interface…"""
    keys = ("NatGatewayId", "TransitGatewayId", "VpcPeeringConnectionId", "NetworkInterfaceId", "GatewayId")
    return next((str(route[key]) for key in keys if route.get(key)), "something else")


def _tags(found: dict[str, Any]) -> dict[str, str]:
    return {tag["Key"]: tag["Value"] for tag in found.get("Tags", ())}
