"""The controller creates, corrects and deletes the load balancers, against the lab's API."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError
from tests.unit.ec2_lab.api_lab import Lab, fresh_lab
from tests.unit.ec2_lab.test_api_rights import refusal

from ec2_lab.api import balancers, moto_state, seed, view
from ec2_lab.vpc.balancers import ruleset
from primacy.controller import aws, reader_balancer
from primacy.controller.ownership import services
from primacy.controller.ownership.guard import is_foreign
from primacy.controller.preflight import controller_policy
from primacy.controller.reader_balancer import Balancer, name_of
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import Owner

pytestmark = pytest.mark.slow

CREATION = ("CreateTargetGroup", "ModifyTargetGroupAttributes", "CreateLoadBalancer", "CreateListener")


class Account:
    """A region with two zones, and the controller's secrets directory."""

    def __init__(self, lab: Lab, secrets: Path) -> None:
        self.lab, self.secrets, self.record = lab, secrets, secrets / "reader-balancer"
        self.side = "reader"
        self.only_checks = False
        self.elb, self.ec2 = lab.client("elbv2"), lab.client("ec2")
        other = self.ec2.create_subnet(
            VpcId=lab.vpc, CidrBlock="10.0.12.0/24", AvailabilityZone="eu-central-1b"
        )
        self.subnets = (lab.subnet, other["Subnet"]["SubnetId"])

    def run(self, verb: str, *words: str) -> list[str]:
        balancer = Balancer(self.elb, self.ec2, "shop", self.secrets, self.side, dry=self.only_checks)
        getattr(balancer, verb)(*words)
        return balancer.changed

    def create(self, check_port: str = "8010") -> list[str]:
        return self.run("create", self.lab.vpc, "5432", check_port, *self.subnets)

    def node(self) -> str:
        instance, _ = self.lab.run("db")
        self.lab.until_state(instance, "running")
        self.lab.wires.states[instance] = "healthy"
        return instance

    def stop(self, instance: str) -> None:
        self.ec2.stop_instances(InstanceIds=[instance])

    def group(self) -> dict[str, str]:
        return {"TargetGroupArn": self.elb.describe_target_groups()["TargetGroups"][0]["TargetGroupArn"]}

    def states(self) -> dict[str, str]:
        found = self.elb.describe_target_health(**self.group())["TargetHealthDescriptions"]
        return {one["Target"]["Id"]: one["TargetHealth"]["State"] for one in found}

    def targets(self) -> list[set[str]]:
        """Return the instances that each of the balancer's nodes sends connections to."""
        return [
            {t.instance_id for t in node.listeners[0].targets} for node in self.lab.wires.network.balancers
        ]

    def leftovers(self) -> list[Any]:
        return [
            *self.elb.describe_load_balancers()["LoadBalancers"],
            *self.elb.describe_target_groups()["TargetGroups"],
            *self.ec2.describe_network_interfaces()["NetworkInterfaces"],
            *self.secrets.glob("*-balancer*"),
        ]


@pytest.fixture
def account(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Account]:
    monkeypatch.setattr(reader_balancer, "STEP_S", 0.05)
    monkeypatch.setattr(balancers, "LINGERS_S", 0.3)
    with fresh_lab(tmp_path) as lab:
        yield Account(lab, tmp_path)


def test_every_zone_reaches_every_node_and_a_second_run_changes_nothing(account: Account) -> None:
    node = account.node()

    account.create()
    account.run("register", node)

    balancer = account.lab.wires.network.balancers[0]
    listener = balancer.listeners[0]
    assert (account.targets(), account.record.read_text()) == ([{node}, {node}], balancer.dns_name)
    assert (listener.check.port, listener.check.path, listener.check.statuses) == (8010, "/reader", {200})
    assert (listener.preserves_client_ip, listener.draining_s) == (True, 360000)
    assert account.create() + account.run("register", node) == []


def test_a_client_resolves_only_the_address_in_its_own_zone(account: Account) -> None:
    account.create()

    arn = account.elb.describe_load_balancers()["LoadBalancers"][0]["LoadBalancerArn"]
    found = account.elb.describe_load_balancer_attributes(LoadBalancerArn=arn)["Attributes"]
    assert {"Key": "dns_record.client_routing_policy", "Value": "availability_zone_affinity"} in found


def test_changed_settings_are_corrected(account: Account) -> None:
    node = account.node()
    account.create()
    account.run("register", node)
    arn = account.elb.describe_load_balancers()["LoadBalancers"][0]["LoadBalancerArn"]
    account.elb.modify_load_balancer_attributes(
        LoadBalancerArn=arn, Attributes=[{"Key": balancers.CROSS_ZONE, "Value": "false"}]
    )
    assert account.targets() == [{node}, set()]

    assert account.create("8020") == ["modify_target_group", "modify_load_balancer_attributes"]
    assert account.targets() == [{node}, {node}]


def test_a_stopped_node_stays_registered_without_traffic_and_a_removed_one_leaves(account: Account) -> None:
    stays, parked, removed, never = (account.node() for _ in range(4))
    account.create()
    account.run("register", stays, parked, removed)
    account.stop(parked)
    account.stop(never)

    account.run("register", stays, parked, never)

    assert account.states() == {stays: "healthy", parked: "unused"}
    assert account.targets() == [{stays}, {stays}]
    assert (
        refusal(account.elb.register_targets, **account.group(), Targets=[{"Id": never}])[0]
        == "InvalidTarget"
    )


def test_a_balancer_without_a_healthy_target_is_an_error(
    account: Account, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(reader_balancer, "PATIENCE_S", 0)
    node = account.node()
    account.lab.wires.states[node] = "unhealthy"
    account.create()

    with pytest.raises(Failure, match=f"BalancerNotReady.*{node}.*8010/reader"):
        account.run("register", node)


@pytest.mark.parametrize("then", ["create", "delete"])
@pytest.mark.parametrize("action", CREATION)
def test_an_interrupted_creation_is_finished_or_removed(account: Account, action: str, then: str) -> None:
    def crash(**_: object) -> None:
        raise KeyboardInterrupt

    event = f"after-call.elastic-load-balancing-v2.{action}"
    account.elb.meta.events.register(event, crash)
    with pytest.raises(KeyboardInterrupt):
        account.create()
    account.elb.meta.events.unregister(event, crash)
    assert account.record.exists()

    if then == "create":
        account.create()
        assert (account.create(), account.targets()) == ([], [set(), set()])
    else:
        account.run("delete")
        assert account.leftovers() == []


def test_deletion_waits_until_the_subnets_are_free(account: Account) -> None:
    account.create()
    assert refusal(account.ec2.delete_subnet, SubnetId=account.subnets[1])[0] == "DependencyViolation"

    account.run("delete")

    account.ec2.delete_subnet(SubnetId=account.subnets[1])
    assert (account.lab.wires.network.balancers, account.run("delete")) == ((), [])


@pytest.mark.guard
def test_a_balancer_of_the_same_name_without_the_tag_is_left_alone(account: Account) -> None:
    account.elb.create_load_balancer(
        Name=name_of("shop"), Type="network", Scheme="internal", Subnets=account.subnets
    )

    with pytest.raises(Failure, match="BalancerNameTaken"):
        account.create()

    assert (account.run("delete"), len(account.elb.describe_load_balancers()["LoadBalancers"])) == ([], 1)
    assert account.elb.describe_target_groups()["TargetGroups"] == []


def test_long_cluster_names_give_distinct_valid_names() -> None:
    names = {name_of(f"a-very-long-one-{end}") for end in ("one", "two")}

    assert len(names) == 2
    assert all(len(name) <= 32 and "--" not in name for name in names)


def test_a_frozen_region_keeps_its_balancer(account: Account, tmp_path: Path) -> None:
    account.create()
    account.run("register", account.node())

    moto_state.save(tmp_path / "frozen")
    moto_state.load(tmp_path / "frozen")

    assert (
        view.network([seed.ec2("eu-central-1")], set()).balancers == account.lab.wires.network.balancers != ()
    )


def test_the_writers_balancer_resets_sessions_only_once_another_node_is_primary(account: Account) -> None:
    account.side, old, new = "writer", account.node(), account.node()
    account.create()
    account.run("register", old, new)
    (listener,) = account.lab.wires.network.balancers[0].listeners

    def resets(state_of_new: str) -> bool:
        states = {(listener.group, old): "unhealthy", (listener.group, new): state_of_new}
        return "tcp reset" in ruleset("10.0.11.9", (listener,), states)

    assert (listener.check.path, listener.draining_s, listener.preserves_client_ip) == ("/primary", 0, True)
    assert (listener.check.unhealthy_after - 1) * listener.check.interval_s >= 10  # an agent's restart
    assert (resets("unhealthy"), resets("healthy")) == (False, True)
    assert account.create() + account.run("register", old, new) == []


@pytest.mark.guard
def test_deleting_the_writers_balancer_leaves_the_readers(account: Account) -> None:
    account.create()
    readers = account.leftovers()
    account.side = "writer"
    account.create()
    assert (account.secrets / "writer-balancer").read_text() not in ("", account.record.read_text())
    (account.secrets / "writer-balancer.verified").touch()

    account.run("delete")

    assert account.leftovers() == readers


def test_only_a_standby_cluster_may_have_no_primary_behind_the_writers_balancer(
    account: Account, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(reader_balancer, "PATIENCE_S", 0)
    account.side, node = "writer", account.node()
    account.lab.wires.states[node] = "unhealthy"
    account.create()

    assert account.run("register_standbys", node) == ["register_targets"]
    with pytest.raises(Failure, match=r"BalancerNotReady.*8010/primary"):
        account.run("register", node)


def test_a_namesake_of_the_writers_balancer_is_found_before_anything_changes(account: Account) -> None:
    account.elb.create_load_balancer(
        Name=name_of("shop", "writer"), Type="network", Scheme="internal", Subnets=account.subnets
    )
    owner = Owner("shop", "eu-central-1")

    def foreign(setting: str) -> list[str]:
        found = services.resources(account.lab.client, owner, {setting: True})
        return [one.kind for one in found if is_foreign(one, owner)]

    assert (foreign("balancer"), foreign("writer_balancer")) == ([], ["load balancer"])


def test_the_controllers_policy_covers_the_writers_balancer() -> None:
    inventory = {"primacy_cluster": "shop", "primacy_region": "eu-central-1", "primacy_writer_balancer": True}

    statements = controller_policy.build(controller_policy.Settings(inventory))["Statement"]

    (found,) = (one for one in statements if "elasticloadbalancing:CreateLoadBalancer" in one["Action"])
    assert any(arn.endswith(f"loadbalancer/net/{name_of('shop', 'writer')}/*") for arn in found["Resource"])


def test_calls_are_repeated_until_aws_knows_of_a_creation_or_deletion(
    account: Account, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(aws, "STEP_S", 0.01)
    early = dict.fromkeys(("DescribeTargetGroupAttributes", "CreateListener"), "TargetGroupNotFound")
    early |= {"DescribeListeners": "LoadBalancerNotFound", "DeleteTargetGroup": "ResourceInUse"}

    def refuse_once(model: Any, **_: object) -> None:
        if code := early.pop(model.name, ""):
            raise ClientError({"Error": {"Code": code}}, model.name)

    account.elb.meta.events.register("before-call", refuse_once)

    account.create()
    account.run("delete")

    assert (early, account.leftovers()) == ({}, [])


def test_check_mode_names_each_change_and_makes_none(account: Account) -> None:
    node = account.node()

    for step in (account.create, lambda: account.run("register", node), lambda: account.run("delete")):
        account.only_checks = True
        assert [bool(step()) for _ in range(2)] == [True, True]
        account.only_checks = False
        assert step()
        account.only_checks = True
        assert step() == []


def test_a_dry_run_finds_that_a_real_one_would_wait_or_fail(account: Account) -> None:
    def is_due() -> bool:
        balancer = Balancer(account.elb, account.ec2, "shop", account.secrets, dry=True)
        balancer.register(node)
        return balancer.is_due

    node = account.node()
    assert is_due()

    account.create()
    account.run("register", node)
    assert not is_due()

    account.lab.wires.states[node] = "unhealthy"
    assert is_due()
