"""The private hosted zone of `primacy_writer_dns`. It has the record's own name, so it hides no other name.

Each cluster associates its own VPC with it, and the last one that leaves deletes it. The primary's monitor
keeps the record.
"""

from __future__ import annotations

import json
import uuid
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from primacy.partner import Refused, shared_secrets

FILE = "writer-dns.json"  # in the secrets directory: {name, zone_id, vpc}
OURS = "primacy-"  # begins the caller reference of a zone that Primacy created
Vpc = Mapping[str, str]  # {VPCRegion, VPCId}


def _zone(route53: Any, name: str, vpc: Vpc) -> str:
    """Return the ID of the zone with this name that the VPC uses, or an empty string."""
    page: dict[str, str] = {}
    while True:
        found = route53.list_hosted_zones_by_vpc(**vpc, **page)
        for zone in found["HostedZoneSummaries"]:
            if zone["Name"].rstrip(".") == name:
                return str(zone["HostedZoneId"]).rpartition("/")[2]
        if not found.get("NextToken"):
            return ""
        page = {"NextToken": found["NextToken"]}


def apply(route53: Any, root: Path, name: str, vpc: Vpc, partner_vpc: Vpc | None) -> bool:
    """Give up the recorded name unless it is `name`, and set up `name` unless it is empty."""
    file = root / FILE
    before = json.loads(file.read_text()) if file.is_file() else {}
    if before and (before["name"], before["vpc"]) != (name, vpc):
        _release(route53, before["zone_id"], before["vpc"])
        file.unlink()
    if not name:
        return bool(before)
    zone = existing = _zone(route53, name, vpc)
    if not zone and partner_vpc and (zone := _zone(route53, name, partner_vpc)):
        route53.associate_vpc_with_hosted_zone(HostedZoneId=zone, VPC=vpc)
    elif not zone:
        made = route53.create_hosted_zone(
            Name=name,
            VPC=vpc,
            CallerReference=f"{OURS}{uuid.uuid4()}",
            HostedZoneConfig={"Comment": "The writer of a Primacy cluster", "PrivateZone": True},
        )
        zone = made["HostedZone"]["Id"].rpartition("/")[2]
    record = json.dumps({"name": name, "zone_id": zone, "vpc": vpc}, sort_keys=True)
    return shared_secrets.write(root, {FILE: record.encode() + b"\n"}) or not existing


def _release(route53: Any, zone: str, vpc: Vpc) -> None:
    try:
        found = route53.get_hosted_zone(Id=zone)
    except route53.exceptions.NoSuchHostedZone:
        return
    if vpc not in found["VPCs"] or not found["HostedZone"]["CallerReference"].startswith(OURS):
        return
    if len(found["VPCs"]) > 1:
        route53.disassociate_vpc_from_hosted_zone(HostedZoneId=zone, VPC=vpc)
        return
    for record in route53.list_resource_record_sets(HostedZoneId=zone)["ResourceRecordSets"]:
        if (record["Type"], record["Name"]) == ("A", found["HostedZone"]["Name"]):
            change = {"Changes": [{"Action": "DELETE", "ResourceRecordSet": record}]}
            route53.change_resource_record_sets(HostedZoneId=zone, ChangeBatch=change)
    route53.delete_hosted_zone(Id=zone)


def check_unshared(route53: Any, name: str, partner: str, partner_vpc: Vpc) -> None:
    """Refuse to keep the name beside a former partner: both primaries would write the record."""
    if zone := _zone(route53, name, partner_vpc):
        raise Refused(
            f"{partner} also uses the name {name} of primacy_writer_dns",
            "remove that setting from the cluster that gives the name up, and run its site.yml first. If"
            f" {partner} is lost, disassociate {partner_vpc['VPCId']} from the hosted zone {zone}",
        )
