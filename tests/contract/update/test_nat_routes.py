"""No default route points to a NAT instance while a playbook stops it. The routes are in the lab's API."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any
from unittest import mock

import pytest

from primacy.controller import nat_routes, replacement
from tests.contract.operator.fleet import ROLES, Fleet, fleet
from tests.support.plays import Call, Play

__all__ = ["fleet"]
pytestmark = pytest.mark.slow
NATS = ["nat-a", "nat-b"]


@pytest.fixture(scope="module", autouse=True)
def two_nat_instances() -> Iterator[None]:
    with mock.patch.dict(ROLES, {"nat-b": "nat"}):
        yield


def interface(fleet: Fleet, name: str) -> str:
    return str(fleet.account.instance(name)["NetworkInterfaces"][0]["NetworkInterfaceId"])


def route(fleet: Fleet, table_id: str, nat: str) -> str:
    fleet.ec2.create_route(
        RouteTableId=table_id, DestinationCidrBlock="0.0.0.0/0", NetworkInterfaceId=interface(fleet, nat)
    )
    return table_id


def target(fleet: Fleet, table_id: str) -> str:
    (table,) = fleet.ec2.describe_route_tables(RouteTableIds=[table_id])["RouteTables"]
    (used,) = filter(None, (one.get("NetworkInterfaceId") for one in table["Routes"]))
    return next(name for name in NATS if interface(fleet, name) == used)


def run_program(call: Call) -> dict[str, Any]:
    return {"result": nat_routes.main(step=call.arg("step"), **call.arg("request"))}


@pytest.mark.parametrize("error", ["", "InstanceTypeRefused"])
def test_resize_moves_the_routes_away_and_back_even_if_the_type_is_refused(fleet: Fleet, error: str) -> None:
    def stop(_: Call) -> dict[str, Any]:
        at_the_stop.append(target(fleet, table))
        return {}

    def start(call: Call) -> dict[str, Any]:
        return {"failed": bool(error) and call.arg("instance_type") == "t3.micro"}

    at_the_stop: list[str] = []
    table = route(fleet, fleet.lab.table, "nat-a")
    variables = {"primacy_role": "nat", "primacy_instance_types": {"nat": "t3.micro"}, "ec2_architecture": ""}
    types = {"nat-a": {"ec2_instance_type": "t3.nano"}, "nat-b": {"ec2_instance_type": "t3.micro"}}
    modules = {"stop_instance": stop, "ec2_instance": start, "nat_routes": run_program}
    modules["images"] = {"result": {"t3.micro": {"architecture": ""}}}
    play = Play({"nat": NATS, "up": NATS}, variables, modules, host_variables=types)

    play.run_playbook("change_instance_type.yml")

    assert (play.error, at_the_stop, target(fleet, table)) == (error, ["nat-b"], "nat-a")


@pytest.mark.parametrize(("is_dry_run", "expected"), [(False, "nat-a"), (True, "nat-b")])
def test_a_repeated_resize_moves_back_the_routes_of_an_instance_that_has_its_type(
    fleet: Fleet, is_dry_run: bool, expected: str
) -> None:
    table = route(fleet, fleet.lab.table, "nat-b")
    variables = {"primacy_role": "nat", "primacy_instance_types": {"nat": "t3.micro"}}
    variables |= {"ec2_instance_type": "t3.micro", "ansible_check_mode": is_dry_run}
    groups = {"nat": NATS, "up": ["nat-a"]}  # here, nat-b is in the same zone, and would take them again
    play = Play(groups, variables, {"nat_routes": run_program})

    play.run_playbook("change_instance_type.yml")

    assert (play.error, play.called("stop_instance"), target(fleet, table)) == ("", [], expected)


def test_a_table_of_another_zone_returns_only_if_this_run_has_moved_it(fleet: Fleet) -> None:
    def new_table(nat: str) -> str:
        return route(
            fleet, fleet.ec2.create_route_table(VpcId=fleet.lab.vpc)["RouteTable"]["RouteTableId"], nat
        )

    tables = [route(fleet, fleet.lab.table, "nat-b"), new_table("nat-a"), new_table("nat-b")]

    moved = nat_routes.move_away(fleet.ec2, "shop", "nat-a", NATS)
    assert {target(fleet, table) for table in tables} == {"nat-b"}

    nat_routes.move_back(fleet.ec2, "shop", "nat-a", moved)
    assert [target(fleet, table) for table in tables] == ["nat-a", "nat-a", "nat-b"]


def test_no_route_moves_to_an_instance_that_is_being_replaced(fleet: Fleet) -> None:
    route(fleet, fleet.lab.table, "nat-a")
    replacement.tag(fleet.ec2, fleet.ids["nat-b"], {replacement.STEP: replacement.JOINING})

    assert nat_routes.move_away(fleet.ec2, "shop", "nat-a", NATS) == []
