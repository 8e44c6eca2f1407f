"""The writer's DNS name resolves in the VPCs of `vpc_ids`, and in no others."""

from __future__ import annotations

import pytest

from primacy.controller.partner import writer_dns
from primacy_base.common.errors import Failure

pytestmark = pytest.mark.slow

NAME, WEST, ADDRESS = "shop.db.internal", "eu-west-1", "10.1.11.4"


def new_vpc(lab, number, region="eu-central-1", has_hostnames=True):
    """Return a VPC's ID, and the address of an interface in it."""
    ec2 = lab.client("ec2", region=region)
    vpc = ec2.create_vpc(CidrBlock=f"10.{number}.0.0/16")["Vpc"]["VpcId"]
    ec2.modify_vpc_attribute(VpcId=vpc, EnableDnsHostnames={"Value": has_hostnames})
    subnet = ec2.create_subnet(VpcId=vpc, CidrBlock=f"10.{number}.1.0/24")["Subnet"]["SubnetId"]
    return vpc, ec2.create_network_interface(SubnetId=subnet)["NetworkInterface"]["PrivateIpAddress"]


def zones(lab):
    return [zone["Id"] for zone in lab.client("route53").list_hosted_zones()["HostedZones"]]


def associated(lab):
    (zone,) = zones(lab)
    return {vpc["VPCId"] for vpc in lab.client("route53").get_hosted_zone(Id=zone)["VPCs"]}


def test_the_name_resolves_in_listed_vpcs_for_as_long_as_they_are_listed(lab, shop):
    (near, in_near), (far, in_far), (_, elsewhere) = new_vpc(lab, 7), new_vpc(lab, 8, WEST), new_vpc(lab, 9)
    listed = {"name": NAME, "vpc_ids": [near, f"{WEST}/{far}"]}

    def resolved():
        return [lab.wires.network.recorded(NAME, asker) for asker in (in_near, in_far, elsewhere)]

    shop.step("check-vpcs", **listed)
    assert [shop.step("name", **listed)["changed"] for _ in range(2)] == [True, False]
    record = {"Name": NAME, "Type": "A", "TTL": 5, "ResourceRecords": [{"Value": ADDRESS}]}
    lab.client("route53").change_resource_record_sets(
        HostedZoneId=zones(lab)[0],
        ChangeBatch={"Changes": [{"Action": "UPSERT", "ResourceRecordSet": record}]},
    )
    assert resolved() == [[ADDRESS], [ADDRESS], []]

    assert shop.step("name", name=NAME, vpc_ids=[near])["changed"]
    assert resolved() == [[ADDRESS], [], []]

    shop.step("name")
    assert zones(lab) == []


@pytest.mark.guard
def test_a_vpc_that_was_associated_by_hand_keeps_the_name(lab, shop):
    listed, by_hand = new_vpc(lab, 7)[0], new_vpc(lab, 8)[0]
    shop.step("name", name=NAME, vpc_ids=[listed])
    lab.client("route53").associate_vpc_with_hosted_zone(
        HostedZoneId=zones(lab)[0], VPC={"VPCRegion": shop.region, "VPCId": by_hand}
    )

    shop.step("name")

    assert associated(lab) == {by_hand}


@pytest.mark.guard
def test_a_cluster_that_leaves_takes_nothing_that_its_partner_needs(lab, shop, standby):
    both, own = new_vpc(lab, 7)[0], new_vpc(lab, 8)[0]
    standby.own["writer_name"] = NAME
    for cluster in (standby, shop):
        cluster.step("record")
    shop.step("name", name=NAME, vpc_ids=[both, own, f"{WEST}/{standby.vpc}"])
    for step in ("check-vpcs", "name"):
        standby.step(step, name=NAME, vpc_ids=[f"{shop.region}/{both}"])

    shop.step("name", partner={})
    assert associated(lab) == {standby.vpc, both}

    standby.step("name")
    assert zones(lab) == []


def test_an_interrupted_first_run_is_given_up_whole(lab, shop, monkeypatch):
    share = writer_dns.Zones._share

    def crash(*arguments):
        share(*arguments)
        raise KeyboardInterrupt

    with monkeypatch.context() as patched:
        patched.setattr(writer_dns.Zones, "_share", crash)
        with pytest.raises(KeyboardInterrupt):
            shop.step("name", name=NAME, vpc_ids=[new_vpc(lab, 7)[0]])

    shop.step("name")

    assert zones(lab) == []


def test_a_vpc_in_which_the_name_would_not_resolve_is_refused_also_in_check_mode(lab, shop):
    taken = new_vpc(lab, 7)[0]
    lab.client("route53").create_hosted_zone(
        Name=NAME,
        CallerReference="another team's",
        VPC={"VPCRegion": shop.region, "VPCId": taken},
        HostedZoneConfig={"PrivateZone": True},
    )
    reasons = {
        taken: "another hosted zone",
        new_vpc(lab, 8, has_hostnames=False)[0]: "enableDnsHostnames",
        new_vpc(lab, 9, WEST)[0]: f"does not have in {shop.region}",
    }

    for vpc, reason in reasons.items():
        with pytest.raises(Failure, match=f"WriterDnsRefused.*{vpc}.*{reason}"):
            shop.step("check-vpcs", name=NAME, vpc_ids=[vpc], dry=True)
