"""Route 53's REST calls as IAM actions. Moto keeps the zones and their records.

Simulated:
- [documented] calls on a hosted zone are authorized on its ARN; a change also has the normalized names, the
  types and the actions of its records as condition keys <Route 53 developer guide: IAM policy conditions>
- [assumed (AWS: within 60 s)] a change is INSYNC at once
- [documented] the A records of a private zone resolve only in its VPCs, not in their peers <Route 53
  developer guide: working with private hosted zones>
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from ec2_lab.api import ACCOUNT
from ec2_lab.api.policies import Request

SERVICE = "route53"
_ACTIONS = {
    "POST hostedzone": "CreateHostedZone",
    "GET hostedzone": "ListHostedZones",
    "GET hostedzonesbyname": "ListHostedZonesByName",
    "GET hostedzonesbyvpc": "ListHostedZonesByVPC",
    "GET hostedzone/ID": "GetHostedZone",
    "DELETE hostedzone/ID": "DeleteHostedZone",
    "POST hostedzone/ID/rrset": "ChangeResourceRecordSets",
    "GET hostedzone/ID/rrset": "ListResourceRecordSets",
    "POST hostedzone/ID/associatevpc": "AssociateVPCWithHostedZone",
    "POST hostedzone/ID/disassociatevpc": "DisassociateVPCFromHostedZone",
    "GET change/ID": "GetChange",
    "GET tags/hostedzone/ID": "ListTagsForResource",
    "POST tags/hostedzone/ID": "ChangeTagsForResource",
}
_RESOURCE = re.compile(r"\b(hostedzone|change)/[^/]+")
_KEYS = {"normalizedrecordnames": "Name", "recordtypes": "Type", "actions": "Action"}


def parse(method: str, path: str) -> tuple[str, dict[str, str]]:
    """Return the call's action, and its resource as the parameter `Resource`."""
    below = path.strip("/").partition("/")[2]
    named = _RESOURCE.search(below)
    action = _ACTIONS.get(method + " " + _RESOURCE.sub(r"\1/ID", below), f"{method} {path}")
    return action, {"Resource": named[0]} if named else {}


def records(ec2: Any) -> Iterator[tuple[str, str, str]]:
    """Yield VPC, name and address of each A record in the private zones of this region's VPCs."""
    from moto.backends import get_backend

    for zone in get_backend("route53")[ACCOUNT]["aws"].zones.values():
        for vpc_id in (value for vpc in zone.vpcs for value in vpc.values() if value in ec2.vpcs):
            for one in (one for one in zone.rrsets if one.type == "A"):
                yield from ((vpc_id, one.name.lower().rstrip("."), address) for address in one.records)


def request(action: str, resource: str, body: bytes) -> Request:
    """Return the IAM request that must be allowed."""
    context = {"aws:requestedregion": ["us-east-1"]}
    for key, element in _KEYS.items() if action == "ChangeResourceRecordSets" else ():
        values = re.findall(f"<{element}>([^<]*)<", body.decode(errors="replace"))
        normalized = [name.lower().rstrip(".") for name in values]
        context[f"route53:changeresourcerecordsets{key}"] = normalized if element == "Name" else values
    return Request(f"{SERVICE}:{action}", f"arn:aws:route53:::{resource}" if resource else "*", context)
