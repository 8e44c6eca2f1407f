"""In a crowded account, resources that have a cluster's names but are somebody else's stay as they are.

Method: the real playbooks, with full access and every feature on, between snapshots of the whole account.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from tests.contract.provisioning import strangers
from tests.contract.provisioning.account import Account, Snapshot, differences
from tests.contract.provisioning.operators import EVERY_FEATURE, Operator
from tests.unit.ec2_lab.api_fakes import until
from tests.unit.ec2_lab.s3_lab import fresh_s3

pytestmark = pytest.mark.playbook


@dataclass
class Crowd:
    account: Account
    vpc: str
    subnets: list[str]
    names: list[str]

    def operator(self, place: Path, **settings: Any) -> Operator:
        return Operator(self.account.lab, place, **EVERY_FEATURE | settings)

    def changes_since(self, before: Snapshot) -> dict[Any, object]:
        after = self.account.snapshot()
        return differences(before, after) | dict.fromkeys(after.keys() - before.keys(), "created")


@pytest.fixture(scope="module")
def crowd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Crowd]:
    with fresh_s3(tmp_path_factory.mktemp("lab")) as s3:
        account = Account(s3.region)
        vpc, subnets = strangers.network(account, "shop")
        strangers.zone(account, "shop.db.internal", vpc)
        names = strangers.namesakes(account, "shop", "primacy", subnets[0])
        until(lambda: account.client("ec2").describe_nat_gateways()["NatGateways"][0]["State"] != "pending")
        yield Crowd(account, vpc, subnets, names)


def test_provisioning_is_refused_and_lists_each_taken_name(crowd: Crowd, tmp_path: Path) -> None:
    before = crowd.account.snapshot()

    succeeded, said = crowd.operator(tmp_path).tries("provision.yml")

    assert crowd.changes_since(before) == {}
    assert not succeeded
    refusals = re.findall(r"ResourceTaken: (.*?) HINT", said)
    wanted = [".*".join(map(re.escape, name.split())) for name in (crowd.vpc, *crowd.names)]
    assert [name for name in wanted if not any(re.search(name, one) for one in refusals)] == []


def test_a_cluster_inside_the_foreign_vpc_is_refused_for_a_taken_name(crowd: Crowd, tmp_path: Path) -> None:
    before = crowd.account.snapshot()
    inside = {"primacy_vpc_id": crowd.vpc, "primacy_private_subnet_ids": crowd.subnets}

    succeeded, said = crowd.operator(tmp_path, **inside).tries("provision.yml")

    assert crowd.changes_since(before) == {}
    assert not succeeded
    assert re.search(r"(SecurityGroup|Resource)Taken: [^:]*shop-db", said), said[-3000:]


@pytest.mark.parametrize("is_inside", [False, True])
def test_teardown_leaves_foreign_resources_of_the_same_name_unchanged(
    crowd: Crowd, tmp_path: Path, is_inside: bool
) -> None:
    before = crowd.account.snapshot()
    inside = {"primacy_vpc_id": crowd.vpc, "primacy_private_subnet_ids": crowd.subnets}

    try:
        crowd.operator(tmp_path, **inside if is_inside else {}).tears_down_everything([])
    finally:
        assert crowd.changes_since(before) == {}
