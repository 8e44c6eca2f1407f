"""Clusters as roles/partner presents them to its program, on the lab's API."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from tests.unit.ec2_lab.api_lab import IMAGE, Lab

from primacy.controller.ownership.guard import Taken
from primacy.controller.partner import Refused, shared_secrets
from primacy.controller.partner.__main__ import run

WITNESS = "eu-north-1"
EQUAL = {
    "postgresql_version": "17",
    "postgresql_port": "5432",
    "failover_agent_replication_port": "5433",
    "failover_agent_peer_port": "8009",
    "primacy_witness_region": WITNESS,
}


class Cluster:
    def __init__(self, lab: Lab, place: Path, name: str, region: str, number: int) -> None:
        self.name, self.region, self.root, self.number = name, region, place / name, number
        self.ec2, self.state = lab.client("ec2", region=region), "unattached"
        self.named: dict[str, str] = {}
        self.vpc = self.table = self.subnet = ""
        self.own: dict[str, Any] = {
            "cluster": name,
            "region": region,
            "generation": 1,
            "network": f"10.{number}.0.0/16",
            "vips": [f"172.16.{number}.1"],
            "equal": dict(EQUAL),
            "limits": {},
            "backup": None,
            "replication_auth": "password",
            "brings_data": False,
            "service_roles": [],
        }

    def names(self, other: Cluster) -> None:
        self.named = {"cluster": other.name, "region": other.region, "secrets_dir": str(other.root)}
        self.own["partner"] = other.name

    def step(self, name: str, /, **more: object) -> dict[str, Any]:
        wish = {"directory": str(self.root), "partner": self.named, "state": self.state, "own": self.own}
        wish |= {"dry": False, "silence": "", "client_cidrs": [], "name": "", "cluster": self.name}
        return run(name, wish | {"region": self.region, "vpc_id": self.vpc, "tables": [self.table]} | more)

    def refusal(self, name: str = "record", /, **more: object) -> str:
        """Return why the step is refused, and check that it wrote nothing."""
        before = self.files()
        with pytest.raises((Refused, Taken, ExceptionGroup)) as refused:
            self.step(name, **more)
        assert self.files() == before
        return " ".join(map(str, getattr(refused.value, "exceptions", [refused.value])))

    def build(self) -> None:
        """Do what site.yml does around the program: generate missing secrets, and launch a node."""
        self.step("record")
        for file in {"ca.key", "ca.crt", "system-identifier", "passwords/app", "passwords/replication"}:
            if file not in self.files():
                self.write(file, f"{file} of {self.name}")
        self.vpc = self.ec2.create_vpc(CidrBlock=self.own["network"])["Vpc"]["VpcId"]
        self.table = self.ec2.create_route_table(VpcId=self.vpc)["RouteTable"]["RouteTableId"]
        zone = {"CidrBlock": f"10.{self.number}.11.0/24", "AvailabilityZone": f"{self.region}a"}
        self.subnet = self.ec2.create_subnet(VpcId=self.vpc, **zone)["Subnet"]["SubnetId"]
        self.launch("db1")
        self.step("record")

    def launch(self, name: str, volume_gib: int = 20) -> None:
        tags = {"Name": name, "primacy:cluster": self.name, "primacy:role": "db"}
        tagged = [{"ResourceType": "instance", "Tags": [{"Key": k, "Value": v} for k, v in tags.items()]}]
        self.ec2.run_instances(
            ImageId=IMAGE,
            MinCount=1,
            MaxCount=1,
            SubnetId=self.subnet,
            TagSpecifications=tagged,
            BlockDeviceMappings=[{"DeviceName": "/dev/sdf", "Ebs": {"VolumeSize": volume_gib}}],
        )

    def write(self, file: str, text: str) -> None:
        shared_secrets.write(self.root, {file: text.encode()})

    def files(self) -> dict[str, str]:
        return {name: text.decode().strip() for name, text in shared_secrets.of_directory(self.root).items()}

    def partner(self) -> Any:
        return json.loads(self.files()["pair.json"])["partner"]

    def route_to(self, other: Cluster) -> dict[str, Any]:
        (table,) = self.ec2.describe_route_tables(RouteTableIds=[self.table])["RouteTables"]
        return next((r for r in table["Routes"] if r["DestinationCidrBlock"] == other.own["network"]), {})
