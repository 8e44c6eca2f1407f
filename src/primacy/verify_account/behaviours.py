"""What the agents and playbooks assume of EC2 and AWS's documents leave open."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any

from botocore.exceptions import ClientError

from primacy.verify_account.stage import Stage, wait

VIP = "172.16.52.1/32"
SHOWN_WITHIN_S = 5.0
STOPPED_WITHIN_S = 60.0  # timeout_s of primacy_fencing, unless the inventory says otherwise


def look(stage: Stage) -> list[dict[str, object]]:
    """In this order: each leaves what the next one needs."""
    ec2 = stage.ec2
    route = {"RouteTableId": stage.table, "DestinationCidrBlock": VIP}
    to_machine = {**route, "NetworkInterfaceId": stage.interface}
    missing = _answer(ec2.replace_route, **to_machine)
    ec2.create_route(**to_machine)
    return [
        _told(
            "ReplaceRoute refuses to replace a route that is not there",
            "InvalidRoute.NotFound" in missing or "no route defined" in missing,
            missing,
            "agents do not make a virtual address's route where it is missing: make it once by hand, with"
            " aws ec2 create-route",
        ),
        _told(
            "CreateRoute refuses a route that is there already",
            "RouteAlreadyExists" in (again := _answer(ec2.create_route, **to_machine)),
            again,
            "two agents that make the same route at once both believe that it leads to them, until they look"
            " again a few seconds later",
        ),
        _told(
            "ReplaceRoute answers a dry run",
            "DryRunOperation" in (dry := _answer(ec2.replace_route, **to_machine, DryRun=True)),
            dry,
            "`failoverctl doctor` cannot tell whether a node may move the virtual address: try a switchover",
        ),
        _shown_soon(stage, route),
        _acl_shown_soon(stage),
        *_stopped(stage),
    ]


def _shown_soon(stage: Stage, route: dict[str, str]) -> dict[str, object]:
    stage.ec2.replace_route(**route, GatewayId=stage.gateway)
    took_s = wait("the changed route", lambda: _route(stage).get("GatewayId") == stage.gateway, 0.2)
    stage.ec2.replace_route(**route, NetworkInterfaceId=stage.interface)
    wait("the route to the machine", lambda: _route(stage).get("NetworkInterfaceId") == stage.interface, 0.2)
    return _told(
        f"a changed route is shown within {SHOWN_WITHIN_S:g} s",
        took_s <= SHOWN_WITHIN_S,
        f"after {took_s:.1f} s",
        "agents change the route again until it is shown: harmless, but each failover makes more calls",
    )


def _acl_shown_soon(stage: Stage) -> dict[str, object]:
    def link() -> dict[str, Any]:
        by_subnet = [{"Name": "association.subnet-id", "Values": [stage.subnet]}]
        (acl,) = stage.ec2.describe_network_acls(Filters=by_subnet)["NetworkAcls"]
        return next(one for one in acl["Associations"] if one["SubnetId"] == stage.subnet)

    association = link()["NetworkAclAssociationId"]
    stage.ec2.replace_network_acl_association(AssociationId=association, NetworkAclId=stage.acl)
    took_s = wait("the changed network ACL", lambda: link()["NetworkAclId"] == stage.acl, 0.2)
    return _told(
        f"a subnet's changed network ACL is shown within {SHOWN_WITHIN_S:g} s",
        took_s <= SHOWN_WITHIN_S,
        f"after {took_s:.1f} s",
        "fencing by `isolate` takes that long: raise timeout_s of primacy_fencing, or use stop-instance",
    )


def _stopped(stage: Stage) -> list[dict[str, object]]:
    began = time.monotonic()
    stage.ec2.stop_instances(InstanceIds=[stage.machine], Force=True, SkipOsShutdown=True)
    wait("the machine to be stopped", lambda: stage.state() == "stopped", 1.0)
    took_s = time.monotonic() - began
    time.sleep(SHOWN_WITHIN_S)  # the time is what is tried: by then EC2 must show it
    state = _route(stage).get("State", "")
    return [
        _told(
            f"a machine that is stopped by force is `stopped` within {STOPPED_WITHIN_S:g} s",
            took_s <= STOPPED_WITHIN_S,
            f"after {took_s:.0f} s",
            "a failover with fencing by `stop-instance` waits that long: raise timeout_s of primacy_fencing"
            f" above {took_s:.0f}, or it ends without an answer",
        ),
        _told(
            "a route to a stopped machine is a `blackhole`",
            state == "blackhole",
            f"it is {state!r}",
            "`failoverctl status` shows a virtual address that leads to a stopped node as if it worked",
        ),
    ]


def _route(stage: Stage) -> dict[str, Any]:
    (table,) = stage.ec2.describe_route_tables(RouteTableIds=[stage.table])["RouteTables"]
    return next((r for r in table["Routes"] if r.get("DestinationCidrBlock") == VIP), {})


def _answer(call: Callable[..., object], **wish: object) -> str:
    try:
        call(**wish)
    except ClientError as error:
        return f"{error.response['Error']['Code']}: {error.response['Error']['Message']}"
    return "it was done"


def _told(behaviour: str, as_assumed: bool, found: str, means: str) -> dict[str, object]:
    return {"behaviour": behaviour, "as_assumed": as_assumed, "found": found, "means": means}
