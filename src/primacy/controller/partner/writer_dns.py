"""The private hosted zone of `primacy_writer_dns`. It has the record's own name, so it hides no other name.

Only one cluster or pair may use it, because each primary's monitor keeps the record on itself. Each of the
two tags the zone and associates its own VPC, and the last one that leaves deletes it. CreateHostedZone takes
no tags, so until the first one is written, the zone's caller reference names its creator.

A cluster also tags the zone for each VPC of its `vpc_ids`, from before the association until after its end.
So it ends no association that a user made by hand, or that its partner still lists.
"""

from __future__ import annotations

import json
import re
import uuid
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from primacy.controller import aws
from primacy.controller.aws import items, unless, where
from primacy.controller.network.vpc import DnsAttribute, is_dns_on
from primacy.controller.ownership.guard import SOME_USER, complete_tags, refuse_foreign
from primacy.controller.partner import Refused, shared_secrets
from primacy.controller.partner.description import Description
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import CLUSTER, USER, Owner, Resource, Tags, tag_list, tag_of, tags_from

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_route53 import Route53Client
    from mypy_boto3_route53.type_defs import (
        ChangeBatchTypeDef,
        ListTagsForResourceRequestTypeDef,
        ResourceRecordSetOutputTypeDef,
    )
    from mypy_boto3_route53.type_defs import VPCTypeDef as Vpc

FILE = "writer-dns.json"  # in the secrets directory: {name, zone_id, vpc}, and vpc_ids if there are any
OURS = "primacy-"  # begins the caller reference of a zone that Primacy created
CREATOR = re.compile(rf"{OURS}([^.]+)\.([^.]+)\.")  # cluster and region; a release wrote only a UUID
TAGS_PER_CALL = 10
LISTED = "primacy:vpc:"  # followed by VPC:CLUSTER; the value is the VPC's region


@dataclass(frozen=True, slots=True)
class Zone:
    id: str
    reference: str
    vpcs: list[Vpc]
    resource: Resource

    def is_used_by(self, owner: Owner) -> bool:
        return owner.uses({**self.resource.implied_tags, **self.resource.tags})


def _zone(route53: Route53Client, name: str, vpc: Vpc) -> str:
    """Return the ID of the zone with this name that the VPC uses, or an empty string."""
    return next((zone for found, zone in aws.zones_of(route53, vpc) if found == name), "")


def _named(zone_id: str) -> ListTagsForResourceRequestTypeDef:
    return {"ResourceType": "hostedzone", "ResourceId": zone_id}


def vpc_of(one: Description) -> Vpc:
    return aws.zone_vpc(one["region"], one["vpc_id"])


def listed_vpc(entry: str, own_region: str) -> Vpc:
    """Return the VPC of an entry of `vpc_ids`."""
    region, _, vpc_id = entry.rpartition("/")
    return aws.zone_vpc(region or own_region, vpc_id)


class Zones:
    """The hosted zones as one cluster sees them."""

    def __init__(
        self, route53: Route53Client, ec2: EC2Client, owner: Owner, root: Path, partner: Description | None
    ) -> None:
        self._route53 = route53
        self._ec2 = ec2
        self._owner = owner
        self._root = root
        self._partner = partner
        self.recorded: dict[str, Any] = (
            json.loads((root / FILE).read_text()) if (root / FILE).is_file() else {}
        )
        self.warning = ""  # why a zone was kept

    def find(self, name: str, vpc_id: str) -> Zone | None:
        """Return the zone of this name in the cluster's VPC, or else in its partner's."""
        vpcs = [self._vpc(vpc_id), *([vpc_of(self._partner)] if self._partner else [])]
        found = (_zone(self._route53, name, vpc) for vpc in vpcs if vpc["VPCId"])
        return self._describe(zone_id) if (zone_id := next(filter(None, found), "")) else None

    def check(self, name: str, entry: str, ec2: EC2Client, users: Sequence[Owner]) -> None:
        """Refuse an entry of `vpc_ids` in which the name would not resolve. `ec2` is for its region."""
        vpc = listed_vpc(entry, self._owner.region)
        vpc_id = vpc["VPCId"]
        region = vpc["VPCRegion"]

        def refused(why: str, hint: str) -> Failure:
            message = f"primacy_writer_dns.vpc_ids has {entry}, {why}."
            return Failure("WriterDnsRefused", message, hint)

        if not ec2.describe_vpcs(Filters=[{"Name": "vpc-id", "Values": [vpc_id]}])["Vpcs"]:
            hint = "write REGION/vpc-ID for another region. For another account, see docs/how-to/connect.md."
            raise refused(f"which this account does not have in {region}", hint)
        options: dict[DnsAttribute, str] = {
            "enableDnsSupport": "--enable-dns-support",
            "enableDnsHostnames": "--enable-dns-hostnames",
        }
        for attribute, option in options.items():
            if not is_dns_on(ec2, vpc_id, attribute):
                command = f"aws ec2 modify-vpc-attribute --region {region} --vpc-id {vpc_id}"
                raise refused(f"whose {attribute} is off", f"{command} {option}")
        zone_id = _zone(self._route53, name, vpc)
        if zone_id and not any(map(self._describe(zone_id).is_used_by, users)):
            hint = f"choose another name, or disassociate {vpc_id} from that zone."
            raise refused(f"which resolves {name} by another hosted zone, {zone_id}", hint)

    def apply(self, name: str, vpc_id: str, vpc_ids: Sequence[str] = ()) -> bool:
        """Give up the recorded name unless it is `name`, and set up `name` if there is one. Raises Taken."""
        before = self.recorded
        vpc = self._vpc(vpc_id)
        owner = self._owner
        zone = self.find(name, vpc_id) if name else None
        refuse_foreign(owner, zone.resource if zone else None)
        if before and (before["name"], before["vpc"]) != (name, vpc):
            self._release(before["zone_id"], before["vpc"])
            (self._root / FILE).unlink()
        if not name:
            return bool(before)
        changed = zone is None or vpc not in zone.vpcs
        if zone is None:
            zone = self._create(name, vpc)
        elif changed:
            self._route53.associate_vpc_with_hosted_zone(HostedZoneId=zone.id, VPC=vpc)
        if zone.reference.startswith(OURS):
            changed |= complete_tags(replace(zone.resource, implied_tags=owner.user_tag()), owner)
        elif vpc_ids:
            message = f"the hosted zone {zone.resource.name} was not created by Primacy."
            raise Failure("WriterDnsRefused", message, "remove vpc_ids, and associate those VPCs yourself.")
        record: dict[str, object] = {"name": name, "zone_id": zone.id, "vpc": vpc}
        if not (self._root / FILE).is_file():  # so that teardown.yml finds what an interruption leaves
            changed |= self._record(record)
        changed |= self._share(zone, vpc, [listed_vpc(entry, owner.region) for entry in vpc_ids])
        return self._record(record | ({"vpc_ids": list(vpc_ids)} if vpc_ids else {})) or changed

    def _record(self, record: Mapping[str, object]) -> bool:
        return shared_secrets.write(self._root, {FILE: json.dumps(record, sort_keys=True).encode() + b"\n"})

    def _share(self, zone: Zone, own: Vpc, others: Sequence[Vpc]) -> bool:
        """Associate these other VPCs, and give up those that this cluster listed before."""
        route53 = self._route53
        named = _named(zone.id)
        tags = zone.resource.tags
        suffix = f":{self._owner.cluster}"
        changed = False
        # A partner that has the name associates its own VPC, which must outlast this cluster.
        partner = self._partner
        of_pair = [own, vpc_of(partner)] if partner and partner.get("writer_name") else [own]
        wanted = {f"{LISTED}{vpc['VPCId']}{suffix}": vpc for vpc in others if vpc not in of_pair}
        for key, vpc in wanted.items():
            if key not in tags:
                route53.change_tags_for_resource(**named, AddTags=tag_list({key: vpc["VPCRegion"]}))
            if vpc not in zone.vpcs:
                route53.associate_vpc_with_hosted_zone(HostedZoneId=zone.id, VPC=vpc)
            changed |= key not in tags or vpc not in zone.vpcs
        ours = {key for key in tags if key.startswith(LISTED) and key.endswith(suffix)}
        for key in sorted(ours - wanted.keys()):
            prefix = key.removesuffix(self._owner.cluster)
            vpc = aws.zone_vpc(tags[key], prefix.removeprefix(LISTED).rstrip(":"))
            is_needed = vpc in of_pair or any(other.startswith(prefix) for other in tags.keys() - {key})
            if vpc in zone.vpcs and not is_needed:
                route53.disassociate_vpc_from_hosted_zone(HostedZoneId=zone.id, VPC=vpc)
            route53.change_tags_for_resource(**named, RemoveTagKeys=[key])
            changed = True
        return changed

    def _vpc(self, vpc_id: str) -> Vpc:
        return aws.zone_vpc(self._owner.region, vpc_id)

    def _create(self, name: str, vpc: Vpc) -> Zone:
        owner = self._owner
        created = self._route53.create_hosted_zone(
            Name=name,
            VPC=vpc,
            CallerReference=f"{OURS}{owner.cluster}.{owner.region}.{uuid.uuid4().hex}",
            HostedZoneConfig={
                "Comment": f"The writer of the Primacy cluster {owner.cluster}",
                "PrivateZone": True,
            },
        )
        return self._describe(created["HostedZone"]["Id"].rpartition("/")[2])

    def _describe(self, zone_id: str) -> Zone:
        route53 = self._route53
        named = _named(zone_id)
        found = route53.get_hosted_zone(Id=zone_id)
        name = found["HostedZone"]["Name"].rstrip(".")
        reference = found["HostedZone"]["CallerReference"]
        tags = tags_from(route53.list_tags_for_resource(**named)["ResourceTagSet"].get("Tags"))
        has_users = any(key.startswith(USER) for key in tags)
        implied = {} if has_users else self._implied_users(zone_id, name, reference)
        pair = [self._owner, *([_owner_of(self._partner)] if self._partner else [])]
        # A released partner has not tagged the zone, and must still be able to leave it.
        is_joined = self._partner and not has_users and vpc_of(self._partner) in found["VPCs"]
        joined = pair[-1].user_tag() if is_joined and reference.startswith(OURS) else {}

        def add_tags(missing: Tags) -> None:
            # The users come first and together, because their first tag ends what the zone implies.
            listed = sorted(tag_list({**missing, **joined}), key=lambda tag: not tag["Key"].startswith(USER))
            for start in range(0, len(listed), TAGS_PER_CALL):
                route53.change_tags_for_resource(**named, AddTags=listed[start : start + TAGS_PER_CALL])

        resource = Resource(
            "hosted zone",
            f"{name} ({zone_id})",
            tags,
            add_tags,
            "choose another name in primacy_writer_dns, or remove that setting. If no cluster uses the zone"
            " any more, delete it.",
            may_be_shared=implied == SOME_USER or any(one.uses({**implied, **tags}) for one in pair),
            implied_tags=implied,
        )
        return Zone(zone_id, reference, found["VPCs"], resource)

    def _implied_users(self, zone_id: str, name: str, reference: str) -> Tags:
        """A release joined any zone of the name, and recorded it only in the secrets directory."""
        if creator := CREATOR.match(reference):
            return Owner(creator[1], creator[2]).user_tag()
        if self.recorded.get("zone_id") == zone_id:
            if not reference.startswith(OURS):
                return SOME_USER  # it stays in use, and is neither tagged nor deleted
            addresses = [one["Value"] for r in self._records(zone_id) for one in r.get("ResourceRecords", ())]
            holders = self._neighbours(self.recorded["vpc"], addresses)
            return Owner(holders[0] if holders else self._owner.cluster, self._owner.region).user_tag()
        is_partners = (
            self._partner and self._partner.get("writer_name") == name and reference.startswith(OURS)
        )
        return _owner_of(self._partner).user_tag() if self._partner and is_partners else {}

    def _neighbours(self, vpc: Vpc, addresses: list[str] | None = None) -> list[str]:
        """Return the other clusters that have instances in the VPC, or at these addresses in it."""
        filters = [where("vpc-id", vpc["VPCId"]), aws.NOT_TERMINATED]
        found = {
            tag_of(one, CLUSTER)
            for one in aws.instances(self._ec2, Filters=filters)
            if addresses is None or one.get("PrivateIpAddress") in addresses
        }
        return sorted(found - {"", self._owner.cluster})

    def _records(self, zone_id: str) -> list[ResourceRecordSetOutputTypeDef]:
        pages = self._route53.get_paginator("list_resource_record_sets").paginate(HostedZoneId=zone_id)
        found = items(pages, lambda page: page.get("ResourceRecordSets"))
        return [one for one in found if one["Type"] not in ("NS", "SOA")]

    def _release(self, zone_id: str, vpc: Vpc) -> None:
        """Leave a zone. The last user deletes it; any other removes its VPCs, and then its tag."""
        zone = unless(lambda: self._describe(zone_id), "NoSuchHostedZone")
        if zone is None:
            return

        kept = f"The hosted zone {zone.resource.name} was kept, because"
        is_ours = zone.reference.startswith(OURS) and zone.is_used_by(self._owner)
        if not is_ours or vpc["VPCRegion"] != self._owner.region:
            self.warning = f"{kept} it does not belong to this cluster."
            return

        if self._share(zone, vpc, ()):
            zone = self._describe(zone_id)
        records = self._records(zone_id)
        neighbours = [] if CREATOR.match(zone.reference) else self._neighbours(vpc)
        if not neighbours and zone.vpcs == [vpc]:
            if not self._delete(zone_id, records):  # it keeps its tag, so the cluster can take the name again
                self.warning = f"{kept} it has records other than the writer's."
            return

        if neighbours:
            self.warning = (
                f"{kept} it is from an earlier release, in which {neighbours[0]} may have joined it."
            )
        else:
            if vpc in zone.vpcs:
                self._route53.disassociate_vpc_from_hosted_zone(HostedZoneId=zone_id, VPC=vpc)
            self.warning = f"{kept} other VPCs use it."

        if self._owner.uses(zone.resource.tags):
            self._route53.change_tags_for_resource(
                **_named(zone_id), RemoveTagKeys=list(self._owner.user_tag())
            )

    def _delete(self, zone_id: str, records: Sequence[ResourceRecordSetOutputTypeDef]) -> bool:
        """Delete the writer's record, and then the zone. False if other records keep the zone."""
        apex = (f"{self.recorded['name']}.", "A")
        ours = [record for record in records if (record["Name"], record["Type"]) == apex]
        for record in ours:
            change: ChangeBatchTypeDef = {"Changes": [{"Action": "DELETE", "ResourceRecordSet": record}]}
            self._route53.change_resource_record_sets(HostedZoneId=zone_id, ChangeBatch=change)

        if len(ours) < len(records):
            return False
        self._route53.delete_hosted_zone(Id=zone_id)
        return True


def _owner_of(one: Description) -> Owner:
    return Owner(one["cluster"], one["region"])


def check_unshared(route53: Route53Client, name: str, partner: str, partner_vpc: Vpc) -> None:
    """Refuse to keep the name beside a former partner: both primaries would write the record."""
    if zone := _zone(route53, name, partner_vpc):
        raise Refused(
            f"{partner} also uses the name {name} of primacy_writer_dns",
            "remove that setting from the cluster that gives the name up, and run"
            f" `primacy -i ITS_INVENTORY apply` first. If {partner} is lost, disassociate"
            f" {partner_vpc['VPCId']} from the hosted zone {zone}",
        )
