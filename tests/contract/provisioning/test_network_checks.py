"""Before anything changes, a cluster is refused what is not its own, and what could not work."""

from __future__ import annotations

from typing import Any

import pytest

from primacy.controller.network import endpoints
from primacy.controller.network.vpc import ACL, GROUP, INSTANCE, SUBNET, VPC, Vpc
from primacy.controller.preflight.findings import Finding, Problem
from primacy.controller.preflight.shared_network import SharedNetwork
from primacy_base.common.ownership import Owner, tag_list
from tests.contract.provisioning.neighbours import CIDR, HOME, ZONE, Cluster, contents, their_vpc
from tests.contract.provisioning.network_lab import ec2, lab
from tests.unit.ec2_lab.api_lab import Lab

__all__ = ["ec2", "lab"]

ISSUER = "a1b2.tokens.sts.global.api.aws"


def findings(cluster: Cluster, **needs: Any) -> list[Finding]:
    network = {**cluster.named, "cidr": CIDR, "way_out": cluster.way_out}
    request = {"cluster": cluster.name, "region": HOME, "network": network, "needs": needs}
    return SharedNetwork(cluster.ec2, cluster.lab.client("service-quotas"), request).check()


def errors(cluster: Cluster, **needs: Any) -> list[str]:
    return [one.error if isinstance(one, Problem) else "unknown" for one in findings(cluster, **needs)]


def clients(*networks: str) -> list[dict[str, Any]]:
    rules = [{"proto": "tcp", "ports": [5432, 8010, 9999], "from": list(networks)}]
    return [{"name": "db", "description": "db", "rules": rules}]


def hosts(count: int, prefix: str = "10.9.0") -> list[str]:
    return [f"{prefix}.{number}/32" for number in range(count)]


def admitted(ec2: Any, group_id: str, port: int = 5432) -> set[str]:
    (group,) = ec2.describe_security_groups(GroupIds=[group_id])["SecurityGroups"]
    return {
        r["CidrIp"] for rule in group["IpPermissions"] if rule["FromPort"] == port for r in rule["IpRanges"]
    }


def test_a_foreign_vpc_of_the_clusters_name_is_refused_unless_the_inventory_names_it(
    lab: Lab, ec2: Any
) -> None:
    named = their_vpc(ec2)
    ec2.create_tags(Resources=[named["vpc"]], Tags=tag_list({"Name": "shop"}))
    before = contents(ec2, named["vpc"])

    assert Cluster(lab, ec2, "shop").claim() == [VPC]
    assert Cluster(lab, ec2, "shop", **named).claim() == []
    assert contents(ec2, named["vpc"]) == before


@pytest.mark.parametrize("is_named", [False, True])
def test_foreign_resources_that_a_module_would_take_over_are_refused(
    lab: Lab, ec2: Any, is_named: bool
) -> None:
    shop = Cluster(lab, ec2, "shop", "nat-instances", their_vpc(ec2)["vpc"] if is_named else "")
    vpc = shop.vpc or shop.create("create_vpc", "vpc", CidrBlock=CIDR)
    ec2.create_subnet(VpcId=vpc, CidrBlock="10.7.1.0/24", AvailabilityZone=ZONE)
    ec2.create_security_group(VpcId=vpc, GroupName="shop-db", Description="theirs")
    name = [{"ResourceType": "network-acl", "Tags": tag_list({"Name": "shop-fence"})}]
    ec2.create_network_acl(VpcId=vpc, TagSpecifications=name)

    assert shop.claim(private_cidrs=[]) == [SUBNET, GROUP, ACL]
    assert shop.claim(private_cidrs=[], way_out="endpoints", groups=[], isolates=False) == []


def test_a_released_network_gets_its_tags_and_no_other_change(lab: Lab, ec2: Any) -> None:
    released = Cluster(lab, ec2, "shop", is_released=True).build(connect=True)
    shop = Cluster(lab, ec2, "shop", custom_tags={"team": "payments"})
    before = len(lab.api.region.history(10_000))

    assert shop.claim() == []

    calls = {str(call["action"]) for call in lab.api.region.history(10_000)[before:]}
    assert {call for call in calls if not call.startswith("Describe")} == {"CreateTags"}
    ours = [part for part in Vpc(ec2, released.vpc).all() if part.creator and part.kind != INSTANCE]
    assert [part for part in ours if not shop.owner.tags().items() <= part.tags.items()] == []


def test_contained_networks_need_no_rule_and_only_our_stale_rules_are_revoked(lab: Lab, ec2: Any) -> None:
    shop = Cluster(lab, ec2, "shop", **their_vpc(ec2))
    wanted = clients(CIDR, "10.8.0.0/16", *hosts(30, "10.7.0"))
    group = shop.step("groups", groups=wanted)["ids"]["db"]
    assert admitted(ec2, group) == {CIDR, "10.8.0.0/16"}
    assert not shop.step("groups", groups=wanted)["changed"]
    ec2.authorize_security_group_ingress(
        GroupId=group, IpProtocol="tcp", FromPort=5432, ToPort=5432, CidrIp="192.168.7.0/24"
    )

    shop.step("groups", groups=clients(CIDR))

    assert admitted(ec2, group) == {CIDR, "192.168.7.0/24"}


def test_a_former_port_stays_open_for_the_nodes_that_still_use_it(lab: Lab, ec2: Any) -> None:
    shop = Cluster(lab, ec2, "shop", **their_vpc(ec2))
    group = shop.step("groups", groups=clients(CIDR))["ids"]["db"]

    shop.step(
        "groups", groups=[clients()[0] | {"rules": [{"proto": "tcp", "ports": [6000], "from": [CIDR]}]}]
    )

    assert admitted(ec2, group) == admitted(ec2, group, 6000) == {CIDR}


def test_a_full_group_can_change_all_of_its_networks(lab: Lab, ec2: Any) -> None:
    shop = Cluster(lab, ec2, "shop", **their_vpc(ec2))
    shop.step("groups", groups=clients(*hosts(20)))

    assert errors(shop, groups=clients("10.9.0.0/24")) == []
    assert admitted(ec2, shop.step("groups", groups=clients("10.9.0.0/24"))["ids"]["db"]) == {"10.9.0.0/24"}


def test_new_and_existing_rules_are_counted_against_the_quota(lab: Lab, ec2: Any) -> None:
    assert errors(Cluster(lab, ec2, "shop"), groups=clients(*hosts(20))) == []
    assert errors(Cluster(lab, ec2, "shop"), groups=clients(*hosts(21))) == ["SecurityGroupQuota"]
    shop = Cluster(lab, ec2, "shop", **their_vpc(ec2))
    group = shop.step("groups", groups=clients(*hosts(1)))["ids"]["db"]
    by_hand = {"IpProtocol": "tcp", "FromPort": 22, "ToPort": 22, "IpRanges": [{"CidrIp": "192.168.7.0/24"}]}
    (rule,) = ec2.authorize_security_group_ingress(GroupId=group, IpPermissions=[by_hand])[
        "SecurityGroupRules"
    ]

    (problem,) = findings(shop, groups=clients(*hosts(20)))

    assert isinstance(problem, Problem)
    assert problem.remedy.endswith(rule["SecurityGroupRuleId"])


def test_the_endpoints_group_admits_every_block_of_the_vpc(lab: Lab, ec2: Any) -> None:
    named = their_vpc(ec2)
    ec2.associate_vpc_cidr_block(VpcId=named["vpc"], CidrBlock="100.64.0.0/16")

    shop = Cluster(lab, ec2, "shop", "endpoints", **named).build()

    assert admitted(ec2, shop.groups["api"], 443) == {CIDR, "100.64.0.0/16"}


@pytest.mark.parametrize("flaw", ["", "dns", "group", "state"])
def test_an_endpoint_that_is_reused_must_serve_the_nodes(lab: Lab, ec2: Any, flaw: str) -> None:
    shop = Cluster(lab, ec2, "shop", "endpoints", **their_vpc(ec2))
    group = ec2.create_security_group(VpcId=shop.vpc, GroupName="theirs", Description="theirs")["GroupId"]
    network = "10.7.12.0/24" if flaw == "group" else "10.7.11.0/24"
    ec2.authorize_security_group_ingress(
        GroupId=group, IpProtocol="tcp", FromPort=443, ToPort=443, CidrIp=network
    )
    created = ec2.create_vpc_endpoint(
        VpcId=shop.vpc,
        ServiceName=f"com.amazonaws.{HOME}.ec2",
        VpcEndpointType="Interface",
        SubnetIds=[shop.private],
        SecurityGroupIds=[group],
        PrivateDnsEnabled=flaw != "dns",
    )["VpcEndpoint"]
    if flaw == "state":
        lab.api.engine.backend.vpc_end_points[created["VpcEndpointId"]].state = "failed"

    assert errors(shop, services=["ec2"]) == (["EndpointUnusable"] if flaw else [])


def test_the_writers_name_needs_dns_hostnames_and_the_vpcs_resolver(lab: Lab, ec2: Any) -> None:
    shop = Cluster(lab, ec2, "shop", vpc=lab.vpc)
    assert errors(shop) == []
    assert errors(shop, writer_dns="db.example.com") == ["DnsOff"]

    ec2.modify_vpc_attribute(VpcId=lab.vpc, EnableDnsHostnames={"Value": True})
    assert errors(shop, writer_dns="db.example.com") == []

    options = ec2.create_dhcp_options(
        DhcpConfigurations=[{"Key": "domain-name-servers", "Values": ["10.0.0.53"]}]
    )
    ec2.associate_dhcp_options(DhcpOptionsId=options["DhcpOptions"]["DhcpOptionsId"], VpcId=lab.vpc)
    assert errors(shop, writer_dns="db.example.com") == ["unknown"]


def with_logins(cluster: Cluster) -> bool:
    placed = {"subnets": [cluster.private], "group": cluster.groups["api"]}
    done = cluster.step("interface-endpoints", services=["sts-oidc"], issuers=[f"https://{ISSUER}"], **placed)
    return bool(done["changed"])


def test_an_issuers_name_points_to_the_endpoint_until_its_last_user_leaves(lab: Lab, ec2: Any) -> None:
    named = their_vpc(ec2)
    shop, crm = (Cluster(lab, ec2, name, "endpoints", **named).build() for name in ("shop", "crm"))
    route53 = lab.client("route53")

    assert [with_logins(shop), with_logins(shop), with_logins(crm)] == [True, False, False]
    shop.tear_down()

    (zone,) = route53.list_hosted_zones()["HostedZones"]
    records = route53.list_resource_record_sets(HostedZoneId=zone["Id"])["ResourceRecordSets"]
    (endpoint,) = Vpc(ec2, crm.vpc).endpoints("Interface", "sts-oidc")
    assert [(r["Name"], r["AliasTarget"]["DNSName"].rstrip(".")) for r in records if r["Type"] == "A"] == [
        (f"{ISSUER}.", endpoint["DnsEntries"][0]["DnsName"].lower())
    ]
    crm.tear_down()
    assert route53.list_hosted_zones()["HostedZones"] == []


def test_a_foreign_zone_for_an_issuer_is_used_and_kept(lab: Lab, ec2: Any) -> None:
    shop, route53 = Cluster(lab, ec2, "shop", "endpoints", **their_vpc(ec2)).build(), lab.client("route53")
    here = {"VPC": {"VPCId": shop.vpc, "VPCRegion": HOME}, "HostedZoneConfig": {"PrivateZone": True}}
    route53.create_hosted_zone(Name=ISSUER, CallerReference="theirs", **here)
    before = route53.list_hosted_zones()["HostedZones"]

    with_logins(shop)
    shop.tear_down()

    assert route53.list_hosted_zones()["HostedZones"] == before


@pytest.mark.parametrize(
    ("cluster", "zone", "grows"), [("shop", "b", True), ("shop", "a", False), ("blog", "b", False)]
)
def test_only_the_clusters_own_interface_endpoint_grows_into_a_new_zone(
    lab: Lab, ec2: Any, cluster, zone, grows
):
    shop = Cluster(lab, ec2, "shop", "endpoints", **their_vpc(ec2)).build()
    created = ec2.create_subnet(VpcId=shop.vpc, CidrBlock="10.7.77.0/24", AvailabilityZone=HOME + zone)
    subnet = created["Subnet"]["SubnetId"]

    for _, change in endpoints.interface_changes(
        Vpc(ec2, shop.vpc), Owner(cluster, HOME), ["ec2"], [subnet], ""
    ):
        change()

    (endpoint,) = endpoints.usable(Vpc(ec2, shop.vpc), "Interface", "ec2")
    assert (subnet in endpoint["SubnetIds"]) == grows
