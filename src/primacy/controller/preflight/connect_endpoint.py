"""Checks that the VPC has an Instance Connect Endpoint that can reach the hosts, or can get one."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from botocore.exceptions import ClientError

from primacy.controller.connect_endpoint import (
    CREATING,
    DELETING,
    endpoints,
    id_of,
    is_ours,
)
from primacy.controller.network.vpc import VPC, Vpc, created_by
from primacy.controller.preflight.findings import Finding, Problem
from primacy.controller.preflight.shared_network import admits, node_networks, shut_out
from primacy_base.common.ownership import Owner
from primacy_base.inventory.ec2_states import USABLE_ENDPOINTS

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.type_defs import Ec2InstanceConnectEndpointTypeDef

PER_REGION = 5  # EC2 User Guide, "Quotas for EC2 Instance Connect Endpoint"
SSH = 22


class ConnectEndpoint:
    """The endpoint that the inventory's ProxyCommand needs, if any."""

    def __init__(self, ec2: EC2Client, request: dict[str, Any]) -> None:
        self._ec2 = ec2
        self._request = request
        self._owner = Owner(request["cluster"], request["region"])

    def is_to_be_created(self) -> bool:
        if not self._request.get("connect_endpoint"):
            return False
        try:
            return not any(one["State"] in (*USABLE_ENDPOINTS, CREATING) for one in self._in_the_vpc())
        except ClientError:
            return False  # `check` reports it, and the other permissions can still be checked

    def check(self, *, new: bool) -> list[Finding]:
        """Run the checks. An existing cluster may have rules that its operator added for the endpoint."""
        if not self._request.get("connect_endpoint"):
            return []
        here = self._in_the_vpc()
        if not here:
            return list(self._of_the_quota())
        here = [one for one in here if one["State"] in (*USABLE_ENDPOINTS, CREATING)] or here
        others = [one for one in here if not is_ours(one, self._owner) and one["State"] != DELETING]
        return [problem for one in others for problem in self._of_another(one, new=new)]

    def _in_the_vpc(self) -> list[Ec2InstanceConnectEndpointTypeDef]:
        vpcs = [self._request["network"]["vpc_id"]]
        if not vpcs[0]:
            vpcs = [vpc.id for vpc in created_by(self._ec2, VPC, self._owner)]
        return [one for vpc in vpcs for one in endpoints(self._ec2, vpc)]

    def _of_the_quota(self) -> Iterator[Problem]:
        found = [one for one in endpoints(self._ec2) if one["State"] in (*USABLE_ENDPOINTS, CREATING)]
        if len(found) >= PER_REGION:
            yield Problem(
                "ConnectEndpointQuota",
                f"Instance Connect Endpoints in {self._request['region']}",
                ", ".join(f"{id_of(one)} in {one['VpcId']}" for one in found),
                f"fewer than AWS's quota of {PER_REGION}, because the cluster's VPC needs one",
                "Delete one with `aws ec2 delete-instance-connect-endpoint`, or set primacy_vpc_id to one of"
                " these VPCs.",
            )

    def _of_another(self, endpoint: Ec2InstanceConnectEndpointTypeDef, *, new: bool) -> Iterator[Problem]:
        name = id_of(endpoint)
        named = f"--region {self._request['region']} --instance-connect-endpoint-id {name}"
        if endpoint["State"] not in (*USABLE_ENDPOINTS, CREATING):
            remedy = f"aws ec2 delete-instance-connect-endpoint {named}"
            yield _unusable(name, endpoint["State"], "create-complete", remedy)
        elif new and endpoint.get("PreserveClientIp"):
            remedy = f"aws ec2 modify-instance-connect-endpoint {named} --no-preserve-client-ip"
            expected = "its own address as the source, because the hosts accept SSH only from the VPC"
            yield _unusable(name, "preserves client addresses", expected, remedy)
        elif new and not self._lets_ssh_out(endpoint):
            groups = endpoint["SecurityGroupIds"]
            remedy = (
                f"aws ec2 authorize-security-group-egress --region {self._request['region']} --group-id"
                f" {groups[0]} --protocol tcp --port {SSH} --cidr {self._request['network']['cidr']}"
            )
            yield _unusable(
                name, f"{', '.join(groups)} allows no SSH to the nodes", "an outbound rule", remedy
            )

    def _lets_ssh_out(self, endpoint: Ec2InstanceConnectEndpointTypeDef) -> bool:
        """No rule can name the cluster's security groups yet."""
        found = self._ec2.describe_security_groups(GroupIds=endpoint["SecurityGroupIds"])["SecurityGroups"]
        rules = [rule for group in found for rule in group["IpPermissionsEgress"] if admits(rule, SSH)]
        networks = node_networks(Vpc(self._ec2, endpoint["VpcId"]), self._request["network"])
        return any(rule.get("PrefixListIds") for rule in rules) or not shut_out(rules, networks)


def _unusable(name: str, value: str, expected: str, remedy: str) -> Problem:
    return Problem(
        "ConnectEndpointUnusable",
        f"Instance Connect Endpoint {name}, which leaves no room for another in the VPC",
        value,
        expected,
        f"{remedy}; or set provision_connect_endpoint: false and arrange SSH access yourself.",
    )
