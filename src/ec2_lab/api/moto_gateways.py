"""NAT gateways and interface endpoints, put right where moto differs from EC2.

Simulated:
- [documented (states), assumed (1 s each; AWS: minutes)] a NAT gateway is `pending`, then `available`; one
  that was deleted is `deleting`, then `deleted`, and still shown <EC2 API: NatGateway>
- [documented] a NAT gateway in a VPC without an internet gateway is made, and `failed` a moment later <VPC
  user guide: troubleshoot NAT gateways>
- [documented] its Elastic IP address stays allocated when it is deleted, and cannot be released before
  <VPC user guide: NAT gateways; EC2 API: ReleaseAddress>
- [documented] a route to a NAT gateway that is gone: `blackhole` <EC2 API: Route.State>
- [documented] NAT gateways are found by their tags <EC2 API: DescribeNatGateways>
- [documented] an internet gateway stays attached while something in the VPC has a public address, a subnet
  stays while something has an interface in it: DependencyViolation <EC2 API: DetachInternetGateway,
  DeleteSubnet>
- [documented] private DNS of an interface endpoint needs both DNS attributes of its VPC <VPC user guide:
  interface endpoints>
- [assumed (AWS: by its name)] an interface endpoint for EC2 with private DNS leads the API's address, which
  hosts of the lab know instead of a name, to the service
- [not simulated] the security groups of interface endpoints
"""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any

from moto.ec2.models import nat_gateways, vpcs
from moto.ec2.models.nat_gateways import NatGateway, NatGatewayBackend
from moto.ec2.utils import generic_filter

from ec2_lab.api.answers import Refused
from ec2_lab.api.calls import Call

CHANGING_S = 1.0
LIVE_STATES = ("pending", "available")


def apply(amend: Callable[..., None]) -> None:
    """Amend moto. Doing it twice changes nothing."""
    if hasattr(NatGateway, "amended"):
        return
    moto_describe = NatGatewayBackend.describe_nat_gateways

    def state(self: Any) -> str:
        stated, since = self.__dict__["_stated"]
        if 0 <= time.monotonic() - since < CHANGING_S:  # a frozen region outlives the monotonic clock
            return {"available": "pending", "deleted": "deleting", "failed": "pending"}[stated]
        return str(stated)

    def become(self: Any, stated: str) -> None:
        self.__dict__["_stated"] = (stated, time.monotonic())

    def describe(self: Any, filters: Any, ids: Any) -> list[Any]:
        tags = {name: values for name, values in (filters or {}).items() if name.startswith("tag")}
        return list(generic_filter(tags, moto_describe(self, filters, ids)))

    amend(NatGateway, state=property(state, become), amended=True)
    amend(NatGatewayBackend, describe_nat_gateways=describe)
    for module in (nat_gateways, vpcs):  # without an address an interface gets the next one of its subnet
        amend(module, random_private_ip=lambda: None)


def after(call: Call, backend: Any) -> None:
    """What a NAT gateway that was just made lacks, it finds out later."""
    if call.action == "CreateNatGateway":
        made = list(backend.nat_gateways.values())[-1]
        if not any(g.vpc and g.vpc.id == made.vpc_id for g in backend.internet_gateways.values()):
            made.state = "failed"
            made.failure_code = "Gateway.NotAttached"
            made.failure_message = f"Network {made.vpc_id} has no Internet gateway attached"


def settle(backend: Any) -> None:
    """One that is deleted lets go of its interface and its address."""
    for gateway in backend.nat_gateways.values():
        if gateway.state in ("deleted", "failed") and backend.enis.pop(gateway._eni.id, None):
            for address in backend.addresses:
                if address.eni is gateway._eni:
                    address.eni = address.association_id = None


def address_is_free(call: Call, backend: Any) -> None:
    wanted = call.params.get("AllocationId")
    for address in backend.addresses:
        if address.allocation_id == wanted and address.association_id:
            raise Refused("InvalidIPAddress.InUse", f"Address {address.public_ip} is in use.")


def nothing_is_public(call: Call, backend: Any) -> None:
    vpc = call.params.get("VpcId", "")
    if any(eni.vpc_id == vpc and eni.public_ip for eni in backend.enis.values()):
        raise Refused("DependencyViolation", f"Network {vpc} has some mapped public address(es).")


def subnet_is_empty(call: Call, backend: Any) -> None:
    subnet = call.params.get("SubnetId", "")
    if any(eni.subnet.id == subnet for eni in backend.enis.values()):
        raise Refused("DependencyViolation", f"The subnet '{subnet}' has dependencies and cannot be deleted.")


def dns_is_on(call: Call, backend: Any) -> None:
    private = call.params.get("PrivateDnsEnabled", "true") == "true"
    vpc = backend.vpcs.get(call.params.get("VpcId", ""))
    if not vpc or not private or call.params.get("VpcEndpointType") != "Interface":
        return
    if not (vpc.enable_dns_support and vpc.enable_dns_hostnames):
        raise Refused(
            "InvalidParameter",
            "Enabling private DNS requires both enableDnsSupport and enableDnsHostnames VPC attributes set to"
            f" true for {vpc.id}",
        )
