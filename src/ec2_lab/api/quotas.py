"""The account's quotas for running instances and security groups.

Simulated:
- [documented] running standard instances count against vCPU quota L-1216C47A; a RunInstances or
  StartInstances over it starts nothing: VcpuLimitExceeded <EC2 user guide: On-Demand Instance quotas>
- [assumed] the quota is 64 vCPUs (a new AWS account has 5)
- [documented] a security group has 60 inbound and 60 outbound rules for each IP version (quota L-0EA8095F); a
  call that exceeds them adds none: RulesPerSecurityGroupLimitExceeded <VPC user guide: Amazon VPC quotas>
- [documented] an interface has 5 security groups (quota L-2AFB9258): SecurityGroupsPerInstanceLimitExceeded
  <VPC user guide: Amazon VPC quotas>
- [assumed (AWS counts its weight)] a rule with a prefix list counts once
- [assumed (AWS takes minutes to days, and only raises)] a quota change is granted at once
- [not simulated] other EC2 quotas
"""

from __future__ import annotations

import re
from typing import Any

from ec2_lab.api.answers import Answer, Refused, json_answer
from ec2_lab.api.calls import Call

CODE = "L-1216C47A"
RULES, GROUPS = "L-0EA8095F", "L-2AFB9258"
# Quota code → service code, name and default.
QUOTAS = {
    CODE: ("ec2", "Running On-Demand Standard (A, C, D, H, I, M, R, T, Z) instances", 64.0),
    RULES: ("vpc", "Inbound or outbound rules per security group", 60.0),
    GROUPS: ("vpc", "Security groups per network interface", 5.0),
}
_SOURCE = re.compile(
    r"(?:IpPermissions\..*\.)?(CidrIp|CidrIpv6|PrefixListId)|IpPermissions\..*\.Group(?:Id|Name)"
)
FAMILIES = tuple("acdhimrtz")
SERVICE = "servicequotas"
RUNNING = ("pending", "running")


class Quotas:
    """The quotas and their Service Quotas API. Use under the lock."""

    def __init__(self) -> None:
        self.values = {code: default for code, (_, _, default) in QUOTAS.items()}

    def answer(self, call: Call) -> Answer | None:
        """Handle a Service Quotas call about one of these quotas; return None for any other call."""
        code = call.json_body.get("QuotaCode", "")
        if call.service != SERVICE or code not in QUOTAS:
            return None
        service, name, default = QUOTAS[code]
        if call.json_body.get("ServiceCode") != service:
            raise Refused("NoSuchResourceException", f"The service has no quota {code}.")
        shown = {"ServiceCode": service, "QuotaCode": code, "QuotaName": name}
        if call.action in ("GetServiceQuota", "GetAWSDefaultServiceQuota"):
            value = self.values[code] if call.action == "GetServiceQuota" else default
            return json_answer({"Quota": {**shown, "Value": value, "Adjustable": True, "GlobalQuota": False}})
        if call.action == "RequestServiceQuotaIncrease":
            value = self.values[code] = float(call.json_body["DesiredValue"])
            return json_answer({"RequestedQuota": {**shown, "DesiredValue": value, "Status": "APPROVED"}})
        return None

    def check(self, call: Call, ec2: Any) -> None:
        """Raise Refused if the call would exceed a quota."""
        if call.action.startswith("AuthorizeSecurityGroup"):
            self._check_rules(call, ec2)
        groups = map(call.listed, ("SecurityGroupId", "NetworkInterface.1.SecurityGroupId", "GroupId"))
        if any(len(set(named)) > self.values[GROUPS] for named in groups):
            text = "The maximum number of security groups per interface has been reached."
            raise Refused("SecurityGroupsPerInstanceLimitExceeded", text)
        self._check_vcpus(call, ec2)

    def _check_rules(self, call: Call, ec2: Any) -> None:
        group = ec2.get_security_group_from_id(call.params.get("GroupId", ""))
        if group is None:
            return
        rules = group.ingress_rules if call.action.endswith("Ingress") else group.egress_rules
        sources = [
            *(next((key for key in rule.ip_range if key.startswith("Cidr")), None) for rule in rules),
            *(found[1] for found in map(_SOURCE.fullmatch, call.params) if found),
        ]
        if len(sources) - min(sources.count("CidrIp"), sources.count("CidrIpv6")) > self.values[RULES]:
            text = "The maximum number of rules per security group has been reached."
            raise Refused("RulesPerSecurityGroupLimitExceeded", text)

    def _check_vcpus(self, call: Call, ec2: Any) -> None:
        if call.action == "RunInstances":
            more = int(call.params.get("MaxCount", "1")) * vcpus(call.params.get("InstanceType", "m1.small"))
        elif call.action == "StartInstances":
            started = (ec2.get_instance_by_id(name) for name in call.listed("InstanceId"))
            more = sum(vcpus(i.instance_type) for i in started if i and i.state not in RUNNING)
        else:
            return
        present = [i for r in ec2.reservations.values() for i in r.instances if i.state in RUNNING]
        if more and sum(vcpus(i.instance_type) for i in present) + more > self.values[CODE]:
            raise Refused(
                "VcpuLimitExceeded",
                "You have requested more vCPU capacity than your current vCPU limit of"
                f" {self.values[CODE]:g} allows for the instance bucket that the specified instance type"
                " belongs to.",
            )


def vcpus(instance_type: str) -> int:
    """Return the vCPUs of a standard instance type; 0 for other types, which have separate quotas."""
    from moto.ec2.models.instance_types import INSTANCE_TYPES

    if not instance_type.startswith(FAMILIES):
        return 0
    return int(INSTANCE_TYPES.get(instance_type, {}).get("VCpuInfo", {}).get("DefaultVCpus", 1))
