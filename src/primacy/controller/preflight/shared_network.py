"""Checks of the VPC's DNS, of the interface endpoints that the cluster reuses, and of its groups' size."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from botocore.exceptions import ClientError

from primacy.controller.aws import code_of
from primacy.controller.network import groups
from primacy.controller.network.endpoints import USABLE
from primacy.controller.network.vpc import (
    GROUP,
    INSTANCE,
    SUBNET,
    VPC,
    DnsAttribute,
    Part,
    Vpc,
    contains,
    is_dns_on,
    listed,
)
from primacy.controller.preflight.findings import Finding, Problem, Unknown
from primacy_base.common.ownership import Owner

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.type_defs import IpPermissionOutputTypeDef
    from mypy_boto3_service_quotas import ServiceQuotasClient

HTTPS = 443
RULES_QUOTA, DEFAULT_RULES = "L-0EA8095F", 60  # VPC User Guide, "Amazon VPC quotas"


class SharedNetwork:
    """The cluster's VPC, whether its own or a named one. `wish["needs"]` is `provision_network_needs`."""

    def __init__(self, ec2: EC2Client, quotas: ServiceQuotasClient, request: dict[str, Any]) -> None:
        self._ec2, self._quotas = ec2, quotas
        self._owner = Owner(request["cluster"], request["region"])
        self._network, self._needs = request["network"], request.get("needs") or {}

    def check(self) -> list[Finding]:
        if not self._needs and not self._network["vpc_id"]:
            return []
        vpc = Vpc.of_cluster(self._ec2, self._owner, self._network["vpc_id"])
        if vpc and not vpc.all(VPC):
            return []  # reported as VpcMissing
        findings = [
            finding for group in self._needs.get("groups", ()) for finding in self._of_rules(vpc, group)
        ]
        if vpc:
            findings += self._of_dns(vpc)
            for service in self._needs.get("services", ()):
                findings += self._of_endpoints(vpc, service)
        return findings

    def _of_rules(self, vpc: Vpc | None, group: groups.Wanted) -> Iterator[Finding]:
        name = f"security group {self._owner.cluster}-{group['name']}"
        settings = (
            "primacy_client_cidrs, postgresql_hba_entries, postgresql_iam_logins or primacy_prometheus_cidrs"
        )
        try:
            plan = groups.plan(vpc, self._owner, group, vpc.blocks() if vpc else [self._network["cidr"]])
        except ValueError as error:
            yield Problem("BadCidr", name, str(error), "networks such as 10.1.0.0/16", f"Correct {settings}.")
            return
        if not plan.missing or plan.count <= DEFAULT_RULES:
            return
        try:
            quota = int(
                self._quotas.get_service_quota(ServiceCode="vpc", QuotaCode=RULES_QUOTA)["Quota"]["Value"]
            )
        except ClientError as error:
            if code_of(error) != "NoSuchResourceException":  # the answer for a quota that was never changed
                yield Unknown(f"whether the {name} may have {plan.count} inbound rules", str(error))
                return
            quota = DEFAULT_RULES
        if plan.count > quota:
            remedy = f"Use fewer, wider networks in {settings}, or have AWS raise the quota {RULES_QUOTA}."
            if plan.extra:
                remedy += (
                    f" The inventory does not have these rules: {', '.join(map(str, sorted(plan.extra)))}."
                    " If no client needs them: aws ec2 revoke-security-group-ingress"
                    f" --region {self._owner.region} --group-id {plan.group_id}"
                    f" --security-group-rule-ids {' '.join(plan.extra.values())}"
                )
            yield Problem(
                "SecurityGroupQuota", name, f"{plan.count} inbound rules", f"at most {quota}", remedy
            )

    def _of_dns(self, vpc: Vpc) -> Iterator[Finding]:
        private = ["the interface endpoint for EC2"] if self._network.get("way_out") == "endpoints" else []
        private += [f"{name} of primacy_writer_dns" for name in [self._needs.get("writer_dns")] if name]
        wanted: dict[DnsAttribute, str] = {
            "enableDnsSupport": "DynamoDB",
            "enableDnsHostnames": " or ".join(private),
        }
        # site.yml turns both on in the cluster's own VPC.
        for attribute, names in wanted.items() if self._network["vpc_id"] else ():
            if names and not is_dns_on(self._ec2, vpc.id, attribute):
                option = re.sub("([A-Z])", r"-\1", attribute).lower()
                yield Problem(
                    "DnsOff",
                    vpc.id,
                    f"{attribute} is off",
                    f"on: without it hosts cannot resolve {names}",
                    f"aws ec2 modify-vpc-attribute --vpc-id {vpc.id} --{option}",
                )
        if private and (servers := self._own_dns_servers(vpc)):
            yield Unknown(
                f"whether hosts in {vpc.id} can resolve {' and '.join(private)}",
                f"its DHCP options name the DNS servers {', '.join(servers)}, which must forward such"
                " names to the VPC's Route 53 Resolver",
            )

    def _own_dns_servers(self, vpc: Vpc) -> list[str]:
        options = vpc.all(VPC)[0].fields.get("DhcpOptionsId", "default")
        if options == "default":
            return []
        (found,) = self._ec2.describe_dhcp_options(DhcpOptionsIds=[options])["DhcpOptions"]
        entries = (one for one in found["DhcpConfigurations"] if one["Key"] == "domain-name-servers")
        servers = [value["Value"] for entry in entries for value in entry["Values"]]
        return [server for server in servers if server not in ("AmazonProvidedDNS", "169.254.169.253")]

    def _of_endpoints(self, vpc: Vpc, service: str) -> Iterator[Finding]:
        """A running cluster is only warned, because it may reach the service in another way."""
        found = [one for one in vpc.endpoints("Interface", service) if one.state != "deleting"]
        found = [one for one in found if one.state in USABLE] or [o for o in found if o["PrivateDnsEnabled"]]
        flaws = [None if one.is_from(self._owner) else self._flaw(vpc, one, service) for one in found]
        if not flaws or not all(flaws):
            return
        flaw: Finding = next(one for one in flaws if one)
        if isinstance(flaw, Problem) and any(one.is_from(self._owner) for one in vpc.all(INSTANCE)):
            flaw = Unknown(f"whether the nodes can use the {flaw.object}", f"{flaw.value}. {flaw.remedy}")
        yield flaw

    def _flaw(self, vpc: Vpc, endpoint: Part, service: str) -> Finding | None:
        name, region = f"interface endpoint {endpoint.id} for {service}", f"--region {self._owner.region}"

        def unusable(value: str, expected: str, remedy: str) -> Problem:
            return Problem("EndpointUnusable", name, value, expected, f"Ask its owner for: aws ec2 {remedy}")

        if endpoint.state not in USABLE:
            return unusable(
                endpoint.state, "available", f"delete-vpc-endpoints {region} --vpc-endpoint-ids {endpoint.id}"
            )
        if not endpoint["PrivateDnsEnabled"] and service.replace("-", "_") not in self._needs.get("urls", ()):
            remedy = f"modify-vpc-endpoint {region} --vpc-endpoint-id {endpoint.id} --private-dns-enabled"
            return unusable("private DNS is off", "on, or the service's URL in primacy_endpoint_urls", remedy)
        ids = [group["GroupId"] for group in endpoint["Groups"]]
        found = listed(
            self._ec2, GROUP, {"group-id": ids} if ids else {"group-name": ["default"], "vpc-id": [vpc.id]}
        )
        rules = [rule for group in found for rule in group["IpPermissions"] if admits(rule, HTTPS)]
        ours = {g.id for g in vpc.all(GROUP) if g["GroupName"] == f"{self._owner.cluster}-db"}
        ours |= set(self._needs.get("group_ids", ()))
        closed = shut_out(rules, node_networks(vpc, self._network))
        if not closed or any(pair["GroupId"] in ours for r in rules for pair in r["UserIdGroupPairs"]):
            return None
        if any(rule.get("PrefixListIds") for rule in rules):
            return Unknown(f"whether the {name} admits {', '.join(closed)}", "its rules name a prefix list")
        return unusable(
            f"{', '.join(group.id for group in found)} does not admit {', '.join(closed)} on port {HTTPS}",
            "a rule for the nodes' subnets",
            f"authorize-security-group-ingress {region} --group-id {found[0].id} --protocol tcp"
            f" --port {HTTPS} --cidr {self._network['cidr']}",
        )


def node_networks(vpc: Vpc, network: dict[str, Any]) -> list[str]:
    """Return the CIDR blocks of the nodes' subnets."""
    with_ipv4 = (subnet for subnet in vpc.all(SUBNET) if subnet.fields.get("CidrBlock"))
    named = [subnet["CidrBlock"] for subnet in with_ipv4 if subnet.id in network.get("private", ())]
    return named or network.get("private_cidrs") or [network["cidr"]]


def admits(rule: IpPermissionOutputTypeDef, port: int) -> bool:
    is_tcp = rule["IpProtocol"] == "tcp"
    return bool(rule["IpProtocol"] == "-1" or (is_tcp and rule["FromPort"] <= port <= rule["ToPort"]))


def shut_out(rules: list[IpPermissionOutputTypeDef], networks: list[str]) -> list[str]:
    """Return the networks that none of the rules contains."""
    ranges = [one["CidrIp"] for rule in rules for one in rule.get("IpRanges", ())]
    return [network for network in networks if not any(contains(outer, network) for outer in ranges)]
