"""A cluster creates an Instance Connect Endpoint only where there is none, and deletes only its own."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError
from tests.unit.ec2_lab.test_api_connect import states, subnet_in
from tests.unit.roles.region import PlayFailed, Region, empty_region

from ec2_lab.api import connect_endpoints
from primacy.controller import connect_endpoint
from primacy.controller.network.__main__ import run
from primacy.controller.preflight.connect_endpoint import ConnectEndpoint
from primacy.controller.preflight.findings import Problem
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import Owner

pytestmark = pytest.mark.needs("ssh-keygen")

CIDR = "10.0.0.0/16"
TUNNEL = '-o ProxyCommand="aws ec2-instance-connect open-tunnel --instance-id {{ primacy_instance.id }}"'


@pytest.fixture
def region(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Region]:
    """A region whose endpoints change at once."""
    monkeypatch.setattr(connect_endpoints, "CHANGING_S", 0)
    monkeypatch.setattr(connect_endpoints, "UNLISTED_S", 0)
    with empty_region(tmp_path) as region:
        yield region


def create(region: Region, *subnets: str) -> dict[str, Any]:
    owner = Owner("primacy", "eu-central-1")
    return connect_endpoint.create(region.ec2, owner, region.lab.vpc, *subnets or [region.lab.subnet])


def remove(region: Region) -> list[str]:
    """Tear down the lab's network as the cluster's own, and return the IDs of what is kept."""
    lab = region.lab
    tags = [{"Key": "primacy:cluster", "Value": "primacy"}]
    region.ec2.create_tags(Resources=[lab.vpc, lab.subnet, lab.table], Tags=tags)
    request = {"vpc_id": lab.vpc, "named": [], "private": []}
    return [one["id"] for one in run(lab.client, Owner("primacy", "eu-central-1"), "remove", request)["kept"]]


def by_hand(region: Region, subnet: str = "", **more: object) -> str:
    made = region.ec2.create_instance_connect_endpoint(SubnetId=subnet or region.lab.subnet, **more)
    return connect_endpoint.id_of(made["InstanceConnectEndpoint"])


def full_subnet(region: Region) -> str:
    ec2 = region.ec2
    subnet = subnet_in(ec2, region.lab.vpc)
    for _ in range(11):
        ec2.create_network_interface(SubnetId=subnet)
    return subnet


def refusals(region: Region, *, new: bool = True) -> list[str]:
    network = {"vpc_id": region.lab.vpc, "cidr": CIDR}
    wish = {"connect_endpoint": True, "cluster": "primacy", "region": "eu-central-1", "network": network}
    return [one.error for one in ConnectEndpoint(region.ec2, wish).check(new=new) if isinstance(one, Problem)]


def test_our_endpoint_is_created_once_and_allows_only_outbound_ssh(region: Region) -> None:
    assert create(region)["changed"]
    assert create(region) == {"changed": False, "awaited": []}

    [endpoint] = connect_endpoint.endpoints(region.ec2)
    [group] = region.ec2.describe_security_groups(GroupIds=endpoint["SecurityGroupIds"])["SecurityGroups"]
    [rule] = group["IpPermissionsEgress"]
    assert (rule["FromPort"], rule["ToPort"], rule["IpRanges"][0]["CidrIp"]) == (22, 22, CIDR)
    assert group["IpPermissions"] == []


def test_an_endpoint_of_the_user_is_awaited_used_and_kept(
    region: Region, monkeypatch: pytest.MonkeyPatch
) -> None:
    theirs = by_hand(region)
    with monkeypatch.context() as slow:
        slow.setattr(connect_endpoints, "CHANGING_S", 600)
        assert create(region) == {"changed": False, "awaited": [theirs]}

    assert refusals(region) == []
    assert create(region) == {"changed": False, "awaited": []}
    assert remove(region) == [region.lab.subnet, region.lab.table, region.lab.vpc]
    assert states(region.ec2) == ["create-complete"]


def test_a_failed_endpoint_of_the_user_is_named_and_kept(region: Region) -> None:
    theirs = by_hand(region, full_subnet(region))

    assert refusals(region, new=False) == ["ConnectEndpointUnusable"]
    with pytest.raises(Failure, match=f"ConnectEndpointQuota.*{theirs}"):
        create(region)
    assert states(region.ec2) == ["create-failed"]


@pytest.mark.parametrize("flaw", ["preserves", "closed"])
def test_a_new_cluster_is_refused_an_endpoint_that_could_not_reach_it(region: Region, flaw: str) -> None:
    group = region.ec2.create_security_group(GroupName="g", Description="g", VpcId=region.lab.vpc)["GroupId"]
    if flaw == "closed":
        everything = {"IpProtocol": "-1", "IpRanges": [{"CidrIp": "0.0.0.0/0"}]}
        region.ec2.revoke_security_group_egress(GroupId=group, IpPermissions=[everything])
    by_hand(region, SecurityGroupIds=[group], PreserveClientIp=flaw == "preserves")

    assert refusals(region) == ["ConnectEndpointUnusable"]
    assert refusals(region, new=False) == []


def test_preflight_refuses_a_sixth_endpoint(region: Region) -> None:
    ec2 = region.ec2
    for _ in range(5):
        assert refusals(region) == []
        by_hand(region, subnet_in(ec2, ec2.create_vpc(CidrBlock=CIDR)["Vpc"]["VpcId"]))

    assert refusals(region) == ["ConnectEndpointQuota"]


@pytest.mark.playbook
def test_a_failure_is_reported_and_the_next_run_tries_another_subnet(region: Region) -> None:
    full = full_subnet(region)
    [failed] = create(region, full, region.lab.subnet)["awaited"]

    with pytest.raises(PlayFailed, match=r"ConnectEndpointNotReady[^.]*create-failed\s+There\s+are\s+no"):
        region.play("provision", "await_connect_endpoint", provision_awaited=failed)

    assert refusals(region) == []
    assert create(region, full, region.lab.subnet)["changed"]
    assert states(region.ec2) == ["delete-complete", "create-complete"]


def test_teardown_deletes_our_endpoint_after_the_inventory_has_stopped_using_it(region: Region) -> None:
    create(region)

    assert remove(region) == []

    assert states(region.ec2) == ["delete-complete"]
    assert region.ec2.describe_vpcs()["Vpcs"] == []


@pytest.mark.playbook
@pytest.mark.parametrize(
    ("arguments", "needed"),
    [
        (TUNNEL, True),
        ("-o ProxyJump=bastion", False),
        (f'{TUNNEL[:-1]} --instance-connect-endpoint-id e"', False),
    ],
)
def test_only_an_inventory_that_uses_the_endpoint_of_its_vpc_gets_one(
    region: Region, arguments: str, needed: bool
) -> None:
    (region.place / "ask.yml").write_text(
        "- hosts: localhost\n  gather_facts: false\n  vars_files: ['{{ defaults }}']\n"
        "  tasks: [ansible.builtin.debug: {msg: 'needed={{ provision_connect_endpoint }}'}]\n"
    )
    defaults = str(Path(__file__).parents[3] / "roles/provision/defaults/main.yml")

    said = region.run(
        region.place / "ask.yml",
        defaults=defaults,
        ansible_ssh_common_args=arguments,
        primacy_instance={"id": "i-0"},
    )

    assert f"needed={needed}" in said


def evacuate(region: Region, *subnets: str, **more: object) -> dict[str, object] | None:
    request = {"vpc_id": region.lab.vpc, "subnets": subnets, "avoided": ["eu-central-1a"], **more}
    return connect_endpoint.evacuate(region.ec2, Owner("primacy", "eu-central-1"), request)


@pytest.mark.parametrize("reason", ["foreign", "no other subnet", "check mode", "other zone"])
def test_an_endpoint_is_deleted_only_if_it_is_ours_and_must_and_can_move(region: Region, reason: str) -> None:
    other = subnet_in(region.ec2, region.lab.vpc)
    build = by_hand if reason == "foreign" else create
    build(region, other if reason == "other zone" else region.lab.subnet)
    subnets = [] if reason == "no other subnet" else [other]

    evacuate(region, *subnets, dry=reason == "check mode")

    assert states(region.ec2) == ["create-complete"]


def test_a_stuck_deletion_stops_only_a_run_without_jump_hosts_and_a_later_run_finishes_the_move(
    region: Region, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connect_endpoint, "PATIENCE_S", 0)
    other = subnet_in(region.ec2, region.lab.vpc)
    create(region)
    region.lab.api.region.lose_zone("eu-central-1a", stuck_endpoint=True)

    with pytest.raises(Failure, match=r"(?s)ConnectEndpointNotMoved.*primacy_ssh_cidrs"):
        evacuate(region, other)
    assert evacuate(region, other, has_jump_hosts=True) == {"changed": False, "awaited": []}

    region.lab.api.region.restore_zone("eu-central-1a")
    assert evacuate(region, other, has_jump_hosts=True) is None
    create(region, other)
    assert [one["SubnetId"] for one in connect_endpoint.endpoints(region.ec2)] == [other]


def test_a_refused_deletion_stops_only_a_run_without_jump_hosts(region: Region) -> None:
    def refuse(**_: object) -> None:
        raise ClientError({"Error": {"Code": "Unavailable"}}, "DeleteInstanceConnectEndpoint")

    create(region)
    ec2 = region.ec2
    owner = Owner("primacy", "eu-central-1")
    request = {"vpc_id": region.lab.vpc, "subnets": ["subnet-b"], "avoided": ["eu-central-1a"]}
    ec2.meta.events.register("before-call.ec2.DeleteInstanceConnectEndpoint", refuse)

    result = connect_endpoint.evacuate(ec2, owner, request | {"has_jump_hosts": True})

    assert result == {"changed": False, "awaited": []}
    with pytest.raises(Failure, match=r"(?s)ConnectEndpointNotMoved.*Unavailable.*primacy_ssh_cidrs"):
        connect_endpoint.evacuate(ec2, owner, request)
