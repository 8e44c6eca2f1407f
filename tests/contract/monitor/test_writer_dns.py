"""The serving primary keeps the writer's DNS name on its own address, in moto's Route 53."""

from __future__ import annotations

import uuid
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import pytest

from primacy.node.monitor import writer_dns
from primacy.node.monitor.config import WriterDns
from primacy.node.monitor.writer_dns import WriterRecord
from tests.contract.moto_server import REGION, MotoServer, administrator, client

NAME = "shop.db.internal."


class Zone:
    def __init__(self, url: str) -> None:
        self.url, self._admin = url, administrator("route53", url)
        vpc = administrator("ec2", url).create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]
        created = self._admin.create_hosted_zone(
            Name="db.internal",
            CallerReference=uuid.uuid4().hex,
            VPC={"VPCRegion": REGION, "VPCId": vpc},
            HostedZoneConfig={"PrivateZone": True},
        )
        self.id = created["HostedZone"]["Id"].rpartition("/")[2]

    def put(self, name: str, address: str) -> None:
        record = {"Name": name, "Type": "A", "TTL": 5, "ResourceRecords": [{"Value": address}]}
        changes = [{"Action": "UPSERT", "ResourceRecordSet": record}]
        self._admin.change_resource_record_sets(HostedZoneId=self.id, ChangeBatch={"Changes": changes})

    def addresses(self) -> dict[str, list[str]]:
        found = self._admin.list_resource_record_sets(HostedZoneId=self.id)["ResourceRecordSets"]
        return {r["Name"]: [v["Value"] for v in r["ResourceRecords"]] for r in found if r["Type"] == "A"}


class Node:
    def __init__(self, zone: Zone, address: str) -> None:
        self.serves, self.calls, self.refusal = True, [], ""
        self.status: dict[str, Any] = {"partner": None}
        self.route53 = client("route53", zone.url)
        self.route53.meta.events.register("before-call", self._called)
        settings = WriterDns(zone_id=zone.id, name="Shop.DB.internal")
        self.record = WriterRecord(
            lambda: self.route53,
            settings,
            address,
            lambda: self.serves,
            lambda found: writer_dns.may_replace(self.status, {address, "10.1.2.10"}, found),
            lambda *_, **__: None,
        )

    def _called(self, model: Any, **_: object) -> object:
        self.calls.append(verb := model.name.removesuffix("ResourceRecordSets"))
        if self.refusal and verb == "Change":  # documented: both have status 400; moto knows neither
            return SimpleNamespace(status_code=400), {"Error": {"Code": self.refusal, "Message": "wait"}}
        return None

    def run(self, since: int, until: int) -> None:
        for now in range(since, until):
            self.record.turn(now)


@pytest.fixture(scope="module")
def moto() -> Iterator[MotoServer]:
    with MotoServer() as server:
        yield server


@pytest.fixture
def zone(moto: MotoServer) -> Zone:
    return Zone(moto.url)


def test_the_primary_creates_the_record_verifies_it_and_then_only_reads_it_seldom(zone: Zone) -> None:
    zone.put("zoo.db.internal.", "10.0.1.10")
    node = Node(zone, "10.0.1.10")

    node.run(0, 1)
    assert zone.addresses() == {NAME: ["10.0.1.10"], "zoo.db.internal.": ["10.0.1.10"]}
    assert (node.calls, node.record.problem) == (["List", "Change", "List"], "")

    node.run(1, 100)
    node.calls.clear()
    node.run(100, 400)
    assert node.calls == ["List"] * 10


def test_a_node_that_does_not_serve_makes_no_call_and_takes_the_name_as_soon_as_it_does(zone: Zone) -> None:
    node = Node(zone, "10.1.1.10")
    node.run(0, 100)
    node.serves, node.calls = False, []
    zone.put(NAME, "10.0.1.10")

    node.run(100, 102)
    assert node.calls == []
    node.serves = True
    node.run(102, 103)
    assert zone.addresses() == {NAME: ["10.1.1.10"]}


def test_a_primary_that_is_deposed_while_it_reads_changes_nothing(zone: Zone) -> None:
    zone.put(NAME, "10.1.1.10")
    node = Node(zone, "10.0.1.10")
    node.route53.meta.events.register("after-call", lambda **_: setattr(node, "serves", False))

    node.run(0, 1)

    assert zone.addresses() == {NAME: ["10.1.1.10"]}


@pytest.mark.parametrize(("before", "after"), [("10.0.1.10", "10.0.1.10"), ("10.1.2.10", "10.1.1.10")])
def test_after_a_detach_the_name_stays_in_the_cluster_that_has_it(
    zone: Zone, before: str, after: str
) -> None:
    zone.put(NAME, before)
    node = Node(zone, "10.1.1.10")
    node.status = {"partner": {"state": "detached"}}

    node.run(0, 1)

    assert zone.addresses() == {NAME: [after]}


@pytest.mark.parametrize(("wrote_last", "after"), [(True, "10.1.1.10"), (False, "10.0.1.10")])
def test_the_cluster_of_the_last_term_takes_the_name(zone: Zone, wrote_last: bool, after: str) -> None:
    zone.put(NAME, "10.0.1.10")
    node = Node(zone, "10.1.1.10")
    node.status = {"partner": {"state": "detached", "wrote_last": wrote_last}}

    node.run(0, 1)

    assert zone.addresses() == {NAME: [after]}


@pytest.mark.parametrize(("at", "within_s"), [(5, writer_dns.CHECK_AT_FIRST_S), (100, writer_dns.CHECK_S)])
def test_a_late_call_of_the_deposed_primary_is_repaired(zone: Zone, at: int, within_s: float) -> None:
    node = Node(zone, "10.1.1.10")
    node.run(0, at)
    zone.put(NAME, "10.0.1.10")

    node.run(at, at + int(within_s))

    assert zone.addresses() == {NAME: ["10.1.1.10"]}


def test_a_record_that_keeps_leaving_the_primary_is_reported_until_it_stays(zone: Zone) -> None:
    production, copy = Node(zone, "10.0.1.10"), Node(zone, "10.0.1.20")
    production.run(0, 100)
    zone.put(NAME, "10.0.1.11")  # once, as by a deposed primary
    production.run(100, 200)
    assert production.record.problem == ""

    for now in range(200, 300):
        production.record.turn(now)
        copy.record.turn(now)
    assert "10.0.1.20" in production.record.problem

    production.run(300, 700)
    assert production.record.problem == ""


@pytest.mark.parametrize("refusal", ["Throttling", "PriorRequestNotComplete"])
def test_a_refused_change_is_reported_and_repeated_with_growing_pauses(zone: Zone, refusal: str) -> None:
    node = Node(zone, "10.1.1.10")
    node.refusal = refusal

    node.run(0, 60)
    assert refusal in node.record.problem
    assert 5 <= node.calls.count("Change") <= 12

    node.refusal = ""
    node.run(60, 77)
    assert (zone.addresses(), node.record.problem) == ({NAME: ["10.1.1.10"]}, "")
