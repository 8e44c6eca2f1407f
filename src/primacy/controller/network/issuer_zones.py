"""The private hosted zones through which nodes without egress reach the issuers of IAM logins' tokens.

The private DNS of the endpoint `sts-oidc` does not cover an issuer's own name. So each issuer gets a zone of
exactly that name, with an alias to the endpoint. A zone serves the whole VPC, and is shared and deleted with
the endpoint. Route 53 takes no tags in the creating call, so the caller reference marks these zones.
"""

from __future__ import annotations

import uuid
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from primacy.controller import aws, diff
from primacy.controller.aws import unless
from primacy.controller.network.endpoints import usable
from primacy.controller.network.vpc import Vpc
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import Owner, Standing, tag_list, tags_from
from primacy_base.common.wait import wait_until

if TYPE_CHECKING:
    from mypy_boto3_ec2.type_defs import DnsEntryTypeDef
    from mypy_boto3_route53 import Route53Client
    from mypy_boto3_route53.literals import ChangeActionType
    from mypy_boto3_route53.type_defs import (
        AliasTargetTypeDef,
        ChangeBatchTypeDef,
        GetHostedZoneResponseTypeDef,
        HostedZoneTypeDef,
        ListTagsForResourceRequestTypeDef,
        ResourceRecordSetOutputTypeDef,
        VPCTypeDef,
    )

SERVICE = "sts-oidc"
REFERENCE = "primacy-issuer-"


def apply(route53: Route53Client, vpc: Vpc, owner: Owner, issuers: Sequence[str], *, dry: bool) -> list[str]:
    """Point each issuer's name to the endpoint, and return the names that changed. Others' zones stay."""
    zones = {f"{name}.": zone for name, zone in aws.zones_of(route53, _reference_to(vpc))}
    changed = []
    for name in sorted({f"{urlsplit(issuer).hostname}." for issuer in issuers}):
        found = _if_primacys(route53, zones[name]) if name in zones else None
        zone = found["HostedZone"] if found else None
        if name in zones and not zone:
            continue
        if dry:
            changed += [name] if _is_outdated(route53, vpc, owner, name, zone) else []
            continue
        alias = _alias(vpc)  # first, because a zone without the record would hide the public name
        zone = (
            zone
            or route53.create_hosted_zone(
                Name=name,
                VPC=_reference_to(vpc),
                CallerReference=f"{REFERENCE}{uuid.uuid4()}",
                HostedZoneConfig={
                    "Comment": "An issuer of tokens for Primacy's IAM logins",
                    "PrivateZone": True,
                },
            )["HostedZone"]
        )
        record = _record(route53, zone)
        is_current = (
            record and "AliasTarget" in record and record["AliasTarget"]["DNSName"] == alias["DNSName"]
        )
        if not is_current:
            _change(route53, zone, "UPSERT", {"Name": name, "Type": "A", "AliasTarget": alias})
        changed += [name] if _tag(route53, owner, zone) or not is_current else []
    return changed


def _is_outdated(
    route53: Route53Client, vpc: Vpc, owner: Owner, name: str, zone: HostedZoneTypeDef | None
) -> bool:
    """Report what `apply` would change for one name."""
    if not zone or not (record := _record(route53, zone)):
        diff.creation(f"alias record {name}")
        return True

    target = record["AliasTarget"]["DNSName"] if "AliasTarget" in record else None
    wanted = _alias(vpc)["DNSName"] if _dns_entries(vpc) else "the new endpoint"
    if target != wanted:
        diff.change(f"alias record {name}", "target", target, wanted)
    if lacks_tags := _tag(route53, owner, zone, dry=True):
        diff.change(f"hosted zone {name}", "tags", "outdated", owner.tags())
    return target != wanted or lacks_tags


def remove(route53: Route53Client, vpc: Vpc) -> Iterator[tuple[str, bool]]:
    """Delete the zones. Yield each one's ID, and whether it is kept for others' records or VPCs."""
    # A controller that may not list the zones has created none.
    zones = unless(lambda: list(aws.zones_of(route53, _reference_to(vpc))), "AccessDenied") or ()
    issuer_zones = [zone_id for name, zone_id in zones if ".tokens.sts." in name]

    for zone_id in issuer_zones:
        description = _if_primacys(route53, zone_id)
        if not description:
            continue

        zone = description["HostedZone"]
        record = _record(route53, zone)
        records = route53.list_resource_record_sets(HostedZoneId=zone_id)["ResourceRecordSets"]
        has_other_records = any(one != record and one["Type"] not in ("NS", "SOA") for one in records)
        is_used = len(description["VPCs"]) > 1 or has_other_records

        if not is_used:
            if record:
                _change(route53, zone, "DELETE", record)
            route53.delete_hosted_zone(Id=zone_id)
        yield zone_id, is_used


def _if_primacys(route53: Route53Client, zone_id: str) -> GetHostedZoneResponseTypeDef | None:
    """Describe a zone, unless it is foreign. One of another account or of an AWS service cannot be read."""
    found = unless(lambda: route53.get_hosted_zone(Id=zone_id), "AccessDenied", "NoSuchHostedZone")
    return found if found and found["HostedZone"]["CallerReference"].startswith(REFERENCE) else None


def _reference_to(vpc: Vpc) -> VPCTypeDef:
    return aws.zone_vpc(vpc.ec2.meta.region_name, vpc.id)


def _dns_entries(vpc: Vpc) -> list[DnsEntryTypeDef]:
    found = usable(Vpc(vpc.ec2, vpc.id), "Interface", SERVICE)
    return [entry for one in found for entry in one.fields.get("DnsEntries", ())]


def _alias(vpc: Vpc) -> AliasTargetTypeDef:
    """Return the endpoint's regional name, which EC2 lists first. A new endpoint may not have it yet."""
    if not (entries := wait_until(lambda: _dns_entries(vpc), aws.VISIBLE_WITHIN_S, aws.STEP_S)):
        message = f"the interface endpoint for {SERVICE} in {vpc.id} has no DNS name yet."
        raise Failure("EndpointNotReady", message, "repeat the command.")
    name = entries[0]["DnsName"].lower().rstrip(".") + "."
    return {"DNSName": name, "HostedZoneId": entries[0]["HostedZoneId"], "EvaluateTargetHealth": False}


def _record(route53: Route53Client, zone: HostedZoneTypeDef) -> ResourceRecordSetOutputTypeDef | None:
    records = route53.list_resource_record_sets(HostedZoneId=zone["Id"])["ResourceRecordSets"]
    return next((one for one in records if (one["Name"], one["Type"]) == (zone["Name"], "A")), None)


def _change(
    route53: Route53Client,
    zone: HostedZoneTypeDef,
    action: ChangeActionType,
    record: ResourceRecordSetOutputTypeDef,
) -> None:
    batch: ChangeBatchTypeDef = {"Changes": [{"Action": action, "ResourceRecordSet": record}]}
    route53.change_resource_record_sets(HostedZoneId=zone["Id"], ChangeBatch=batch)


def _tag(route53: Route53Client, owner: Owner, zone: HostedZoneTypeDef, *, dry: bool = False) -> bool:
    """Give a zone that is ours, or that an interrupted run left without tags, the missing ones."""
    named: ListTagsForResourceRequestTypeDef = {
        "ResourceType": "hostedzone",
        "ResourceId": zone["Id"].rpartition("/")[2],
    }
    tags = tags_from(route53.list_tags_for_resource(**named)["ResourceTagSet"].get("Tags"))
    if owner.standing({**owner.tags(), **tags}) is not Standing.OURS:
        return False
    missing = tag_list(
        {key: value for key, value in reversed(owner.tags().items()) if tags.get(key) != value}
    )
    for start in () if dry else range(0, len(missing), 10):  # the most that one call takes
        route53.change_tags_for_resource(**named, AddTags=missing[start : start + 10])
    return bool(missing)
