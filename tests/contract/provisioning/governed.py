"""A cluster's roles and instances in the lab's API, built by the programs that the playbooks run."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import Any

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from ec2_lab.api import seed
from primacy.controller import iam_roles, machines, read_cluster
from primacy.controller.ownership import iam as finder
from primacy_base.common.ownership import Owner, Resource, tags_from
from tests.unit.ec2_lab.api_lab import Lab, fresh_lab
from tests.unit.roles.region import ROOT

REGION, ZONE = "eu-central-1", "eu-central-1a"
SHOP = Owner("shop", REGION, {"team": "Zahlungsverkehr Süd"})
TRUST = json.loads((ROOT / "roles/provision/files/assume-role.json").read_text())
DB1, APP1 = {"name": "db1", "role": "db", "az": ZONE}, {"name": "app1", "role": "app", "az": ZONE}


def allowing(resource: str) -> dict[str, Any]:
    statement = {"Effect": "Allow", "Action": ["dynamodb:GetItem", "dynamodb:PutItem"], "Resource": resource}
    return {"Version": "2012-10-17", "Statement": [statement]}


def public_key() -> str:
    key = Ed25519PrivateKey.generate().public_key()
    return key.public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode() + " a comment"


@dataclass
class Account:
    lab: Lab

    @cached_property
    def ec2(self) -> Any:
        return self.lab.client("ec2")

    @cached_property
    def iam(self) -> Any:
        return self.lab.client("iam")

    @cached_property
    def wish(self) -> machines.Request:
        return machines.Request(
            cluster="shop",
            region=REGION,
            vpc_id=self.lab.vpc,
            prefix="shop",
            public_key=public_key(),
            image={"owner": seed.DEBIAN_OWNER, "name": "debian-13-{arch}-*", "id": ""},
            machines=[DB1, APP1],
            types={"db": "t3.medium", "app": "t3.small"},
            groups={role: self.group(f"shop-{role}") for role in ("db", "app")},
            subnets={f"private-{ZONE}": self.lab.subnet},
            root_gib=16,
            data_volume={"VolumeSize": 20, "Iops": 0},
        )

    def group(self, name: str) -> str:
        return str(
            self.ec2.create_security_group(GroupName=name, Description=name, VpcId=self.lab.vpc)["GroupId"]
        )

    def policy(self, name: str) -> str:
        return str(
            self.iam.create_policy(PolicyName=name, PolicyDocument=json.dumps(allowing("*")))["Policy"]["Arn"]
        )

    def image(self, name: str, root: str = "/dev/sda1") -> str:
        from moto.ec2.models.amis import Ami

        backend = seed.ec2(REGION)
        image_id = f"ami-{len(backend.amis):017x}"
        more: dict[str, Any] = {"root_device_name": root, "architecture": "x86_64", "description": "Hardened"}
        backend.amis[image_id] = Ami(backend, image_id, name=name, **more)
        return image_id

    def roles(self, *names: str, owner: Owner = SHOP, **settings: Any) -> list[str]:
        inline = {"failover-agent": allowing(f"arn:aws:dynamodb:{owner.region}:*:table/primacy")}
        roles = {name: {"description": name, "inline": inline} for name in names or ("shop-db",)}
        return iam_roles.apply(
            self.iam, owner, iam_roles.Request(owner.cluster, owner.region, TRUST, roles, **settings)
        )

    def machines(self, **changes: Any) -> list[str]:
        changed = machines.Machines(self.ec2, self.iam, SHOP, replace(self.wish, **changes)).apply()
        for one in read_cluster.instances(self.ec2, "shop"):
            self.lab.until_state(one["InstanceId"], "running")
        return changed

    def instance(self, name: str) -> dict[str, Any]:
        (found,) = (
            one for one in read_cluster.instances(self.ec2, "shop") if tags_from(one["Tags"])["Name"] == name
        )
        return found

    def found(
        self, owner: Owner = SHOP, prefix: str = "shop", roles: tuple[str, ...] = ("db",)
    ) -> list[Resource]:
        clients = {"ec2": self.ec2, "iam": self.iam}
        return list(finder.resources(clients.__getitem__, owner, {"prefix": prefix, "roles": roles}))

    def calls(self, action: str) -> list[Any]:
        return [
            call["parameters"] for call in self.lab.api.region.history(10_000) if call["action"] == action
        ]


@pytest.fixture
def account(tmp_path: Path) -> Iterator[Account]:
    with fresh_lab(tmp_path) as lab:
        yield Account(lab)
