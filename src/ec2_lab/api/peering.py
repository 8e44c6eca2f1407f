"""VPC peering connections: the rules and filters that moto lacks.

Simulated:
- [documented] a request is `pending-acceptance` until it is accepted in the accepter's region; one between
  VPCs with overlapping CIDR blocks is `failed` <EC2 API: CreateVpcPeeringConnection>
- [documented (code), assumed (AWS may return the existing one)] a second connection between two VPCs:
  VpcPeeringConnectionAlreadyExists <EC2 API: error codes>
- [documented] a route to a connection that is not `active` is a `blackhole` <VPC peering guide: update your
  route tables>
- [documented] a security group rule cannot refer to a group in another region <VPC peering guide: update your
  security groups>
- [assumed] a connection has separate tags in each region, and changes its state at once
- [not simulated] the expiry of requests, DNS resolution, and connections between accounts
"""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Iterator
from typing import Any

from moto.ec2.models import ec2_backends
from moto.ec2.models.vpc_peering_connections import VPCPeeringConnection
from moto.ec2.responses.vpc_peering_connections import ActionResult, VPCPeeringConnections  # type: ignore[attr-defined]
from moto.ec2.utils import generic_filter

from ec2_lab.api import ACCOUNT, current_region
from ec2_lab.api.answers import Refused
from ec2_lab.api.calls import Call
from ec2_lab.model import Peering

LIVE_STATES = ("pending-acceptance", "active")


def apply(amend: Callable[..., None]) -> None:
    """Patch moto. Idempotent."""
    if hasattr(VPCPeeringConnection, "amended"):
        return
    moto_value = VPCPeeringConnection.get_filter_value

    def value(self: Any, name: str, *more: Any) -> Any:
        known = {"vpc-peering-connection-id": self.id, "status-code": self._status.code}
        for side, vpc in (("requester", self.vpc), ("accepter", self.peer_vpc)):
            about = {"vpc-id": vpc.id, "cidr-block": vpc.cidr_block, "owner-id": ACCOUNT}
            known |= {f"{side}-vpc-info.{key}": found for key, found in about.items()}
        return known[name] if name in known else moto_value(self, name, *more)

    def describe(self: Any) -> Any:
        backend, ids = self.ec2_backend, self._get_param("VpcPeeringConnectionIds", [])
        found = [backend.get_vpc_peering_connection(one) for one in ids or backend.vpc_pcxs]
        filtered = generic_filter(self._filters_from_querystring(), found)
        return ActionResult({"VpcPeeringConnections": list(filtered)})

    here = property(lambda _: ec2_backends[ACCOUNT][current_region()], lambda *_: None)  # it holds the tags
    amend(VPCPeeringConnection, get_filter_value=value, ec2_backend=here, amended=True)
    amend(VPCPeeringConnections, describe_vpc_peering_connections=describe)


def is_the_first(call: Call, backend: Any) -> None:
    wanted = {call.params.get("VpcId"), call.params.get("PeerVpcId")}
    for other in backend.vpc_pcxs.values():
        if {other.vpc.id, other.peer_vpc.id} == wanted and other._status.code in LIVE_STATES:
            raise Refused("VpcPeeringConnectionAlreadyExists", f"{other.id} already connects these VPCs.")


def exists(call: Call, backend: Any) -> None:
    """Reject a route to a connection of other VPCs, which moto allows."""
    name = call.params.get("VpcPeeringConnectionId")
    table = backend.route_tables.get(call.params.get("RouteTableId", ""))
    if name and table:
        found = backend.vpc_pcxs.get(name)
        if found is None or table.vpc_id not in (found.vpc.id, found.peer_vpc.id):
            raise Refused(
                "InvalidVpcPeeringConnectionID.NotFound",
                f"The vpcPeeringConnection ID '{name}' does not exist",
            )


def after(call: Call, backend: Any) -> None:
    """Fail a new request between overlapping VPCs, and show it in the accepter's region."""
    if call.action == "CreateVpcPeeringConnection":
        made = list(backend.vpc_pcxs.values())[-1]
        made.peer_vpc.ec2_backend.vpc_pcxs[made.id] = made  # moto forgets the regions of a loaded state
        if any(
            one.overlaps(other) for one in vpc_networks(made.vpc) for other in vpc_networks(made.peer_vpc)
        ):
            made._status.code = "failed"
            made._status.message = "Failed due to incorrect VPC-ID, Account ID, or overlapping CIDR range"


def view(backend: Any) -> Iterator[Peering]:
    """Yield the active connections that this region requested."""
    for one in backend.vpc_pcxs.values():
        if one._status.code == "active" and one.vpc.id in backend.vpcs:
            yield Peering(one.id, (one.vpc.id, one.peer_vpc.id))


def vpc_networks(vpc: Any) -> list[ipaddress.IPv4Network]:
    """Return all IPv4 CIDR blocks of the VPC."""
    return [ipaddress.IPv4Network(c["cidr_block"]) for c in vpc.get_cidr_block_association_set(ipv6=False)]
