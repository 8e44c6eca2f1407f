"""Routes around a NAT instance while it is replaced."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import TYPE_CHECKING

from primacy.cli.hosts.survey import Survey
from primacy.controller import aws, replacement
from primacy_base.common.ownership import tag_of

if TYPE_CHECKING:
    from mypy_boto3_ec2.type_defs import InstanceTypeDef, RouteTableTypeDef

EVERYWHERE = "0.0.0.0/0"


def move_away(survey: Survey, host: str) -> None:
    """Point the host's default routes to another NAT instance, if one works."""
    others = [survey.instances[name] for name in survey.with_role("nat") if name in survey.answering - {host}]
    ready = [one for one in others if not tag_of(one, replacement.STEP)]
    if not ready:
        return

    for table in _tables_through(survey, [host]):
        _point(survey, table, ready[0])


def move_back(survey: Survey, host: str) -> None:
    """Point its zone's default routes to the host, unless they use something else than our NAT instances."""
    nat = survey.instances[host]
    in_zone = (aws.where("vpc-id", nat["VpcId"]), aws.where("availability-zone", replacement.zone_of(nat)))
    subnets = {subnet["SubnetId"] for subnet in aws.subnets(survey.ec2, *in_zone)}
    for table in _tables_through(survey, set(survey.with_role("nat")) - {host}):
        if any(link.get("SubnetId") in subnets for link in table["Associations"]):
            _point(survey, table, nat)


def _tables_through(survey: Survey, hosts: Collection[str]) -> Iterator[RouteTableTypeDef]:
    for nat in (survey.instances[host] for host in hosts):
        for table in aws.route_tables(survey.ec2, aws.where("vpc-id", nat["VpcId"])):
            routes = (route for route in table["Routes"] if route.get("DestinationCidrBlock") == EVERYWHERE)
            if any(route.get("NetworkInterfaceId") == _interface(nat) for route in routes):
                yield table


def _point(survey: Survey, table: RouteTableTypeDef, nat: InstanceTypeDef) -> None:
    survey.ec2.replace_route(
        RouteTableId=table["RouteTableId"],
        DestinationCidrBlock=EVERYWHERE,
        NetworkInterfaceId=_interface(nat),
    )


def _interface(instance: InstanceTypeDef) -> str:
    return instance["NetworkInterfaces"][0]["NetworkInterfaceId"]
