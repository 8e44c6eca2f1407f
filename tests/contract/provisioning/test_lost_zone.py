"""The first zone is lost, and then EC2's API: the playbooks and the commands against the lab's API."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any

import pytest
import yaml

from ec2_lab.api import connect_endpoints
from primacy.controller import connect_endpoint, read_cluster
from primacy_base.common.ownership import tag_of
from tests.contract.provisioning.operators import Operator
from tests.unit.ec2_lab.api_lab import fresh_lab

pytestmark = pytest.mark.playbook

LOST = "eu-central-1a"


class Survivor(Operator):
    """Has two nodes in three zones, so that the third zone's egress is in the first."""

    def __init__(self, *where: Any, egress: str) -> None:
        super().__init__(
            *where,
            primacy_node_count=2,
            primacy_app_host=False,
            primacy_backup=False,
            primacy_egress=egress,
        )
        # The public addresses are invented, so no jump may leave this machine. The last file wins.
        (self.inventory / "group_vars/all/tests.yml").write_text(
            "primacy_ssh_jump_args: -o ProxyCommand=false"
        )
        with (self.place / "bin/aws").open("a") as script:
            script.write(f'echo "$*" >>{self.place}/tunnels\n')

    def environment(self) -> dict[str, str]:
        return super().environment() | {"AWS_MAX_ATTEMPTS": "1", "XDG_STATE_HOME": str(self.place)}

    def sets(self, **settings: object) -> None:
        self.settings |= settings
        (self.inventory / "group_vars/all/cluster.yml").write_text(yaml.safe_dump(self.settings))

    def types(self, program: str, *words: str) -> Any:
        (self.place / "tunnels").write_text("")
        return self._call(program, "-i", str(self.inventory), *words)

    def instances(self) -> dict[str, Any]:
        found = read_cluster.instances(self.ec2, self.settings["primacy_cluster"])
        return {tag_of(one, "Name"): one for one in found}

    def egress_zone(self, subnet_id: str) -> str:
        of_subnet = [{"Name": "association.subnet-id", "Values": [subnet_id]}]
        [table] = self.ec2.describe_route_tables(Filters=of_subnet)["RouteTables"]
        [route] = [one for one in table["Routes"] if one.get("DestinationCidrBlock") == "0.0.0.0/0"]
        nats = [*self.instances().values(), *self.ec2.describe_nat_gateways()["NatGateways"]]
        key = "NatGatewayId" if route.get("NatGatewayId") else "InstanceId"
        [nat] = [one for one in nats if one.get(key) == route[key]]
        return str(self.ec2.describe_subnets(SubnetIds=[nat["SubnetId"]])["Subnets"][0]["AvailabilityZone"])

    def public_ports(self) -> list[tuple[int, str]]:
        rules = self.ec2.describe_security_group_rules()["SecurityGroupRules"]
        inbound = [one for one in rules if not one["IsEgress"] and one.get("CidrIpv4")]
        return [
            (one["FromPort"], one["CidrIpv4"]) for one in inbound if not one["CidrIpv4"].startswith("10.")
        ]


class LostZone:
    egress: str

    @pytest.fixture(scope="class")
    @classmethod
    def operator(cls, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Survivor]:
        place = tmp_path_factory.mktemp("zone")
        with pytest.MonkeyPatch.context() as patch, fresh_lab(place) as lab:
            patch.setattr(connect_endpoints, "CHANGING_S", 0)
            patch.setattr(connect_endpoints, "UNLISTED_S", 0)
            operator = Survivor(lab, place, egress=cls.egress)
            operator.runs("provision.yml")
            assert connect_endpoint.endpoints(operator.ec2)[0]["AvailabilityZone"] == LOST

            lab.api.region.lose_zone(LOST)
            operator.sets(primacy_avoid_azs=[LOST])
            yield operator

    def test_access_moves_the_endpoint_and_tries_the_new_one(self, operator: Survivor) -> None:
        done = operator.types("primacy", "access")

        assert "no node answers" in done.stderr, "this region has no hosts"
        [endpoint] = connect_endpoint.endpoints(operator.ec2)
        assert endpoint["AvailabilityZone"] == "eu-central-1b"
        assert endpoint["DnsName"] in (operator.place / "tunnels").read_text()
        assert operator.public_ports() == []

    def test_the_zones_hosts_remain_members_but_are_skipped(self, operator: Survivor) -> None:
        groups = json.loads(operator.types("ansible-inventory", "--list").stdout)

        assert sorted(groups["db"]["hosts"]) == ["db1", "db2"]
        assert set(groups["up"]["hosts"]) & {"db1", "db2", "nat-a"} == {"db2"}

    def test_a_missing_node_and_its_egress_go_to_a_usable_zone(self, operator: Survivor) -> None:
        operator.ec2.terminate_instances(InstanceIds=[operator.instances()["db1"]["InstanceId"]])

        operator.runs("provision.yml")

        node = operator.instances()["db1"]
        assert node["Placement"]["AvailabilityZone"] == "eu-central-1c"
        assert operator.egress_zone(node["SubnetId"]) == "eu-central-1c"


class TestWithNatGateways(LostZone):
    egress = "nat-gateway"


class TestWithNatInstances(LostZone):
    egress = "nat-instances"

    def test_port_22_is_open_only_while_a_network_is_declared(self, operator: Survivor) -> None:
        operator.runs("access.yml", primacy_ssh_cidrs=["203.0.113.7"])
        assert operator.public_ports() == [(22, "203.0.113.7/32")]

        operator.runs("access.yml")
        assert operator.public_ports() == []

    def test_a_jump_keeps_its_proxy_or_is_not_made(self, operator: Survivor) -> None:
        def listed_with(proxy: str) -> Any:
            settings = {"primacy_ssh_cidrs": ["203.0.113.7"], "primacy_ssh_jump_args": f"-J {proxy}"}
            file = operator.inventory / "group_vars/all/the_last.yml"
            file.write_text(yaml.safe_dump(settings))
            try:
                return operator.types("ansible-inventory", "--host=db2")
            finally:
                file.unlink()

        known = listed_with("{{ ansible_playbook_python | basename }}.invalid")
        unknown = listed_with("{{ office_proxy }}")

        assert re.search(r"--jump i-\w+ 198\.18\..* --ssh=-J --ssh=python[\d.]*\.invalid", known.stdout)
        assert "--jump" not in unknown.stdout
        assert ["primacy_ssh_jump_args" in done.stderr for done in (known, unknown)] == [False, True]

    def test_without_the_api_tunnels_need_no_lookup_and_playbooks_refuse(self, operator: Survivor) -> None:
        [endpoint] = connect_endpoint.endpoints(operator.ec2)
        address = operator.instances()["db2"]["PrivateIpAddress"]
        operator.types("ansible-inventory", "--list")
        operator.sets(primacy_ssh_cidrs=["203.0.113.7"])  # any edit voids the commands' own cache
        operator.lab.api.region.ec2(reachable=False)

        for words in (("primacy", "status"), ("ansible", "db2", "-m", "raw", "-a", "true")):
            assert "EC2's API does not answer" in operator.types(*words).stderr
            tunnels = (operator.place / "tunnels").read_text()
            assert f"--private-ip-address={address}" in tunnels
            assert f"--instance-connect-endpoint-dns-name={endpoint['DnsName']}" in tunnels

        succeeded, output = operator.tries("hosts.yml")
        assert not succeeded
        assert "ClusterUnreadable: EC2's API does not answer" in output
